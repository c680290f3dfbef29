"""Runs each of Pydantic AI's durable operations as a step, and charges the tokens that it used."""

import contextlib
from collections.abc import Awaitable, Callable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Literal, cast

from pydantic_ai import ModelResponse, RunContext, ToolsetTool, UserError
from pydantic_ai.durable_exec import (
    DurableOperation,
    DurableOperationBackend,
    EventStreamHandlerId,
    JournalOperationNamer,
    ModelRequestId,
    ToolsetCallToolId,
    durable_unit_scope,
    is_non_retryable,
    model_error_retry_after,
    record_durable_unit,
)
from pydantic_ai.exceptions import ModelRequestRejectedError

from .. import AsyncTask, BadValue, FlowFabricError, StepFailed, annotate_failure, current_step
from .._agents.context_changes import ContextChanges
from .._agents.names import MAX_NAME_BYTES, charge_key, model_step_name, shorten, step_key, tool_step_name
from .._agents.steps import MAX_RETRY_AFTER_S, StepOptions, async_task, check_options, is_nesting_error
from .saved_errors import decode_error, encode_error
from .step_keys import keys_of
from .tool_usage import ToolUsage, add_saved_usage


@dataclass
class TokenCount:
    total: int = 0


step_tokens: ContextVar[TokenCount | None] = ContextVar("flowfabric.step_tokens", default=None)


@dataclass
class StepBackend(DurableOperationBackend[StepOptions]):
    agent: str
    model_options: StepOptions
    tool_options: StepOptions
    has_event_handler: bool
    saves_deps: bool

    def bind(self, operation: DurableOperation[Any, Any, Any]) -> BoundStep:
        return BoundStep(self, operation)

    def config_for_tool(
        self, operation: DurableOperation[Any, Any, Any], *, tool: object | None, tool_name: str
    ) -> StepOptions | Literal[False]:
        metadata = tool.tool_def.metadata if isinstance(tool, ToolsetTool) else None
        options = (metadata or {}).get("flowfabric", {})
        return self.tool_options | check_options(options, f"tool {tool_name!r}", UserError)

    def registrations(self) -> Sequence[Callable[..., object]]:
        return ()

    def execution_attempt(self) -> int:
        return current_step().attempt + 1

    async def run_step(
        self, name: str, key: str, options: StepOptions, deps: object, function: Callable[[], Awaitable[dict[str, Any]]]
    ) -> dict[str, Any]:
        """Saves the step's changes to `deps`, and raises Pydantic AI's errors with their class."""
        changes = ContextChanges(deps)
        was_executed = False

        async def execute() -> Any:
            nonlocal was_executed
            was_executed = True
            return await (changes.record(function) if self.saves_deps else function())

        try:
            saved: dict[str, Any] = await async_task().options(key=step_key(key), **options).step(name, execute)
        except StepFailed as failure:
            record_durable_unit(executed=was_executed)
            details = failure.details.get("pydantic_ai_error") if isinstance(failure.details, dict) else None
            if error := details and decode_error(details):
                # Another attempt of the task would only read the same saved failure.
                raise annotate_failure(error, retryable=False) from failure.__cause__
            raise
        record_durable_unit(executed=was_executed)
        changes.restore(saved)
        return saved


class BoundStep:
    def __init__(self, backend: StepBackend, operation: DurableOperation[Any, Any, Any]) -> None:
        self._backend = backend
        self._operation = operation

    @property
    def operation(self) -> DurableOperation[Any, Any, Any]:
        return self._operation

    async def __call__(self, params: Any, *, config: object | None = None) -> Any:
        backend, operation = self._backend, self._operation
        if isinstance(operation.operation_id, EventStreamHandlerId) and not backend.has_event_handler:
            return None
        task = async_task()
        name = shorten(self._step_name(params), MAX_NAME_BYTES)
        key = keys_of(task).take(name, self._position(task, params))
        defaults = {"model": backend.model_options, "tool": backend.tool_options}.get(operation.config_role, {})
        options = cast(StepOptions, config or defaults)
        ctx = context_of(params)
        can_change_deps = backend.has_event_handler or operation.config_role != "model"
        deps = ctx.deps if ctx and can_change_deps else None
        saved = await backend.run_step(name, key, options, deps, lambda: execute_operation(operation, params))
        if isinstance(operation.operation_id, ModelRequestId) and ctx:
            keys_of(task).last_model_steps[ctx.run_id] = name, step_key(key)
        add_saved_usage(params, saved)
        if tokens := saved.get("tokens"):
            await task.options(key=charge_key(name, key)).charge("tokens", tokens)
        return operation.result_codec.load(saved["result"])

    def _step_name(self, params: Any) -> str:
        agent, operation_id = self._backend.agent, self._operation.operation_id
        if isinstance(operation_id, ModelRequestId):
            return model_step_name(agent)
        if isinstance(operation_id, ToolsetCallToolId):
            return tool_step_name(agent, params.name)
        if isinstance(operation_id, EventStreamHandlerId):
            return f"{agent}.event.{params.event.event_kind}"
        return JournalOperationNamer(agent).operation_name(operation_id).replace("__", ".")

    def _position(self, task: AsyncTask, params: Any) -> str:
        ctx = context_of(params)
        if ctx is None:
            return ""
        tool_call_id = getattr(getattr(params, "event", None), "tool_call_id", ctx.tool_call_id)
        return keys_of(task).position(self._backend.agent, ctx, tool_call_id)


def context_of(params: Any) -> RunContext[Any] | None:
    ctx: RunContext[Any] | None = getattr(params, "ctx", None) or params.run_context
    return ctx


async def execute_operation(operation: DurableOperation[Any, Any, Any], params: Any) -> dict[str, Any]:
    """Returns the step's result. It includes the tokens, so that every invocation makes the same charge."""
    tokens = TokenCount()
    step_tokens.set(tokens)  # each attempt has its own context
    usage = ToolUsage(params) if isinstance(operation.operation_id, ToolsetCallToolId) else None
    try:
        with durable_unit_scope():
            result = await operation.handler(usage.params if usage else params)
            encoded = operation.result_codec.dump(result)
    except Exception as error:
        if usage and isinstance(error, FlowFabricError) and is_nesting_error(error):
            problem = f"Tool {params.name!r} is a step, so it cannot contain the step, wait or child {error.field!r}"
            advice = "Define the async tool with durable=False."
            raise annotate_failure(UserError(f"{problem}. {advice}"), retryable=False) from error
        if usage and isinstance(error, UserError) and "`DeferredToolRequests` is not among" in str(error):
            problem = f"Tool {params.name!r} is a step, so an agent inside it cannot wait for an approval"
            error.args = (f"{problem}. Define the async tool with durable=False. {error}",)
        annotate_operation_error(error)
        raise
    response = getattr(result, "response", result)  # a streamed response may be wrapped
    if operation.config_role == "model" and isinstance(response, ModelResponse):
        tokens.total += response.usage.total_tokens
    saved = {"result": encoded, **(usage.saved_fields() if usage else {})}
    return {**saved, "tokens": tokens.total} if tokens.total else saved


def annotate_operation_error(error: Exception) -> None:
    retryable = not is_non_retryable(error) and not isinstance(error, ModelRequestRejectedError)
    retry_after = model_error_retry_after(error, maximum=MAX_RETRY_AFTER_S)
    if retry_after is not None or not retryable:
        annotate_failure(error, retryable=retryable, retry_after=retry_after)
    if encoded := encode_error(error):
        with contextlib.suppress(BadValue):  # too large, so the task gets StepFailed
            annotate_failure(error, details={"pydantic_ai_error": encoded})
