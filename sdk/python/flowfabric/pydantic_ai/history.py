"""Saves a conversation's history while a turn proceeds, because a cancelled run executes no more steps."""

import asyncio
import inspect
from collections.abc import Callable, Sequence
from typing import Any

from pydantic_ai import (
    AgentRunResult,
    ApprovalRequired,
    ModelMessage,
    ModelRequest,
    ModelRequestPart,
    RunContext,
    ToolCallPart,
    ToolDefinition,
    ToolReturn,
    ToolReturnPart,
    UserPromptPart,
)
from pydantic_ai.capabilities import AbstractCapability, ValidatedToolArgs, WrapToolExecuteHandler
from pydantic_ai.exceptions import ToolFailedError, ToolRetryError
from pydantic_ai.models import ModelRequestContext

from .._agents.names import step_key
from .._agents.steps import UNKNOWN_OUTCOME, async_task, is_in_step, is_in_task
from .step_keys import keys_of

STEP_NAME = "save history"


class SaveHistory(AbstractCapability[Any]):
    """Passes the messages so far to `save` before each model call, around each tool call and at the end of the run.

    Each list is a valid `message_history` for the next turn, even if this turn is stopped. A tool that is still running
    has a result that says that its outcome is unknown. In a task, each call of `save` is a step.

    Args:
        save: A sync or async function that replaces the stored history with its argument.
    """

    def __init__(self, save: Callable[[list[ModelMessage]], object]) -> None:
        self._save = save
        self._lock = asyncio.Lock()
        self._messages: list[ModelMessage] = []
        self._results: dict[str, Sequence[ModelRequestPart]] = {}  # of the current round, by the call's ID

    async def for_run(self, ctx: RunContext[Any]) -> SaveHistory:
        return SaveHistory(self._save)

    async def before_model_request(
        self, ctx: RunContext[Any], request_context: ModelRequestContext
    ) -> ModelRequestContext:
        self._results = {}
        await self._save_messages(ctx, None, request_context.messages)
        return request_context

    async def wrap_tool_execute(
        self,
        ctx: RunContext[Any],
        *,
        call: ToolCallPart,
        tool_def: ToolDefinition,
        args: ValidatedToolArgs,
        handler: WrapToolExecuteHandler,
    ) -> Any:
        await self._save_result(ctx, call, result_parts(call, tool_def, UNKNOWN_OUTCOME))
        try:
            result = await handler(args)
        except ApprovalRequired:
            await self._save_result(ctx, call, [])
            raise
        except (ToolRetryError, ToolFailedError) as error:
            part = error.tool_retry if isinstance(error, ToolRetryError) else error.tool_failed
            await self._save_result(ctx, call, [part])
            raise
        await self._save_result(ctx, call, result_parts(call, tool_def, result))
        return result

    async def after_run(self, ctx: RunContext[Any], *, result: AgentRunResult[Any]) -> AgentRunResult[Any]:
        await self._save_messages(ctx, None, result.all_messages())
        return result

    async def _save_result(self, ctx: RunContext[Any], call: ToolCallPart, parts: Sequence[ModelRequestPart]) -> None:
        self._results[call.tool_call_id] = parts
        all_parts = [part for result in self._results.values() for part in result]
        all_parts.sort(key=lambda part: isinstance(part, UserPromptPart))  # providers need the results first
        await self._save_messages(ctx, call.tool_call_id, [*ctx.messages, ModelRequest(all_parts, state="interrupted")])

    async def _save_messages(self, ctx: RunContext[Any], call_id: str | None, messages: Sequence[ModelMessage]) -> None:
        self._messages = list(messages)
        if is_in_step() or not is_in_task():
            await self._write_latest()
            return
        task = async_task()
        keys = keys_of(task)
        key = keys.take(STEP_NAME, keys.position(STEP_NAME, ctx, call_id))
        await task.options(key=step_key(key)).step(STEP_NAME, self._write_latest)

    async def _write_latest(self) -> None:
        async with self._lock:  # tools run in parallel
            if inspect.isawaitable(pending := await asyncio.to_thread(self._save, self._messages)):
                await pending


def result_parts(call: ToolCallPart, tool: ToolDefinition, result: object) -> list[ModelRequestPart]:
    """Mirrors the library, which never shows the metadata of a `ToolReturn` to the model."""
    returned: ToolReturn[Any] = result if isinstance(result, ToolReturn) else ToolReturn(result)
    part = ToolReturnPart(call.tool_name, returned.return_value, call.tool_call_id, metadata=returned.metadata)
    # The library may deny a capability's tool the authority of the user, which a user prompt has.
    return [part, UserPromptPart(returned.content)] if returned.content and not tool.capability_id else [part]
