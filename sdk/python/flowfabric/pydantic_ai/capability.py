"""The capability that connects an agent to the running task."""

import asyncio
import contextlib
import functools
from collections.abc import AsyncIterable, AsyncIterator, Mapping
from contextvars import ContextVar
from typing import Any

from pydantic_ai import (
    Agent,
    AgentRunResult,
    AgentStreamEvent,
    ApprovalRequired,
    DeferredToolRequests,
    DeferredToolResults,
    ModelResponse,
    PartDeltaEvent,
    PartStartEvent,
    RunContext,
    TextPart,
    TextPartDelta,
    ToolCallPart,
    ToolDefinition,
    ToolDenied,
    UnexpectedModelBehavior,
    UserError,
)
from pydantic_ai.agent import EventStreamHandler
from pydantic_ai.capabilities import (
    ValidatedToolArgs,
    WrapModelRequestHandler,
    WrapOutputProcessHandler,
    WrapRunHandler,
    WrapToolExecuteHandler,
)
from pydantic_ai.durable_exec import JSON_CODEC, BaseDurabilityCapability, DurabilityEngineSpec, replay_scope
from pydantic_ai.models import Model, ModelRequestContext
from pydantic_ai.output import OutputContext
from pydantic_ai.tools import AgentDepsT

from .. import Duration, milliseconds
from .._agents.approvals import TIMEOUT_MESSAGE, approval_question
from .._agents.context_changes import Snapshot
from .._agents.conversations import Conversation
from .._agents.names import approval_name
from .._agents.steps import DEFAULT_MODEL_RETRIES, StepOptions, async_task, check_options, is_in_step, is_in_task
from .._agents.stream import emit_text
from ..failure_annotations import blame_saved_result
from .backend import StepBackend, step_tokens
from .output_step import fail_output_step, may_call_function, run_output_step, running_output_step
from .past_calls import PastCall
from .step_keys import calling_tool, keys_of

# Separate from `calling_tool`, which is a part of the stored step keys.
calling_output: ContextVar[str] = ContextVar("flowfabric.calling_output", default="")


class FlowFabricDurability(BaseDurabilityCapability[AgentDepsT]):
    """Makes each model call and tool call a step while the agent runs in an async task. Elsewhere it has no effect.

    Args:
        stream: If `True`, `agent.run` streams its model calls, so that their text reaches the run's stream. The text
            of calls that are streamed anyway, as with `agent.run_stream`, always does.
        model_options: The step options of model calls. `retries` defaults to 3.
        tool_options: The step options of tool calls. A tool's `metadata={"flowfabric": {…}}` overrides them.
        approvals: If `False`, tool calls that need approval don't become approvals of the run.
        approval_timeout: How long to wait for an approval before the tool call is denied. Defaults to no limit.
        save_deps: Whether a tool's changes to `deps` are saved with its step. Use `False` if `deps` has only caches
            and clients, whose changes may be lost when the run resumes.
        save_output: Whether the output function and the validators of a final output run as one step, with
            `tool_options`. By default, they do if the output has a function. Use `False` if a function waits, uses
            steps or runs another durable agent.
        models: Other model instances that the agent may use, by an ID of your choice.
        event_stream_handler: Receives the agent's events inside steps, so it isn't called again for saved steps.
        name: The prefix of the step names. Defaults to the agent's name.
    """

    engine_spec = DurabilityEngineSpec(
        engine_name="FlowFabric",
        durable_unit_noun="step",
        durable_container_noun="task",
        codec=JSON_CODEC,
        serialization_failure=lambda error: UserError(f"The result of a step cannot be stored as JSON: {error}"),
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        tool_config_key="flowfabric",
    )

    def __init__(
        self,
        *,
        stream: bool = False,
        model_options: StepOptions | None = None,
        tool_options: StepOptions | None = None,
        approvals: bool = True,
        approval_timeout: Duration | None = None,
        save_deps: bool = True,
        save_output: bool | None = None,
        models: Mapping[str, Model] | None = None,
        event_stream_handler: EventStreamHandler[AgentDepsT] | None = None,
        name: str | None = None,
    ) -> None:
        super().__init__(models=models, event_stream_handler=self._handle_events, name=name)
        self._is_streaming = stream
        model_options = check_options(model_options or {}, "models", UserError)
        self._model_options = StepOptions(retries=DEFAULT_MODEL_RETRIES) | model_options
        self._tool_options = check_options(tool_options or {}, "tools", UserError)
        self._handles_approvals = approvals
        if approval_timeout is not None:  # fails now, not in the first run that needs an approval
            milliseconds(approval_timeout, "approval_timeout")
        self._approval_timeout = approval_timeout
        self._saves_deps = save_deps is not False
        self._saves_output = save_output
        self._user_event_handler = event_stream_handler

    @property
    def in_durable_context(self) -> bool:
        """Steps cannot be nested, so an agent that runs inside a step is a part of that step."""
        return is_in_task() and not is_in_step()

    @property
    def has_wrap_run_event_stream(self) -> bool:
        return self._user_event_handler is not None or (self._is_streaming and is_in_task())

    def get_durable_operation_backend(self) -> StepBackend:
        has_event_handler = self._user_event_handler is not None
        return StepBackend(self.name, self._model_options, self._tool_options, has_event_handler, self._saves_deps)

    async def wrap_run(self, ctx: RunContext[AgentDepsT], *, handler: WrapRunHandler) -> AgentRunResult[Any]:
        if running_output_step.get():  # a crash would repeat all of this agent's tool calls
            raise fail_output_step(f"hand off to the durable agent {self.name!r}")
        if not self.in_durable_context:
            return await super().wrap_run(ctx, handler=handler)
        keys = keys_of(async_task())
        keys.agent_run(self.name, ctx)  # numbers the agent's runs in the order they start
        # Hooks repeat their changes to `deps`, so those must keep their order among the saved changes.
        is_sequential = self._saves_deps and Snapshot(ctx.deps).mutable
        tool_order = (
            Agent.parallel_tool_call_execution_mode("sequential") if is_sequential else contextlib.nullcontext()
        )
        conversation = contextlib.closing(Conversation(ctx.deps, calling_tool.get() + calling_output.get()))
        try:
            with conversation, tool_order, replay_scope():  # keeps saved steps out of Pydantic AI's traces and metrics
                return await super().wrap_run(ctx, handler=handler)
        except UnexpectedModelBehavior as error:  # a retry of the task would parse the same saved response again
            if step_id := keys.last_model_steps.get(ctx.run_id):
                blame_saved_result(error, step_id)
            raise

    async def wrap_model_request(
        self, ctx: RunContext[AgentDepsT], *, request_context: ModelRequestContext, handler: WrapModelRequestHandler
    ) -> ModelResponse:
        response = await super().wrap_model_request(ctx, request_context=request_context, handler=handler)
        if tokens := step_tokens.get():  # the agent was called by another agent's tool, whose step is charged
            tokens.total += response.usage.total_tokens
        return response

    async def wrap_tool_execute(
        self,
        ctx: RunContext[AgentDepsT],
        *,
        call: ToolCallPart,
        tool_def: ToolDefinition,
        args: ValidatedToolArgs,
        handler: WrapToolExecuteHandler,
    ) -> Any:
        caller = calling_tool.get()
        if self.in_durable_context:
            is_unapproved_step = tool_def.durable is not False and not ctx.tool_call_approved
            if is_unapproved_step and PastCall(self.name, ctx, call).was_stopped_by_approval():
                raise ApprovalRequired
            caller = f"{self.name}:{keys_of(async_task()).position(self.name, ctx, call.tool_call_id)}/"
        token = calling_tool.set(caller)
        try:
            return await super().wrap_tool_execute(ctx, call=call, tool_def=tool_def, args=args, handler=handler)
        finally:
            calling_tool.reset(token)

    async def wrap_output_process(
        self,
        ctx: RunContext[AgentDepsT],
        *,
        output_context: OutputContext,
        output: Any,
        handler: WrapOutputProcessHandler,
    ) -> Any:
        process = functools.partial(
            super().wrap_output_process, ctx, output_context=output_context, output=output, handler=handler
        )
        if self.in_durable_context and not ctx.partial_output and self._is_output_saved(output_context, output):
            return await run_output_step(self.get_durable_operation_backend(), ctx, process)
        # An agent waits for its output function, so a handoff from there is not a concurrent conversation.
        token = calling_output.set(f"{calling_output.get()}output/")
        try:
            return await process()
        finally:
            calling_output.reset(token)

    def _is_output_saved(self, context: OutputContext, output: object) -> bool:
        if self._saves_output is not None:
            return self._saves_output
        # A run that began with unsaved output functions may have steps or waits inside them.
        is_lenient = async_task()._calls.session.invocation.claim.get("lenient")
        return not is_lenient and may_call_function(context, output)

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[AgentDepsT], *, requests: DeferredToolRequests
    ) -> DeferredToolResults | None:
        if not (self._handles_approvals and requests.approvals and self.in_durable_context):
            return None
        calls = {call.tool_call_id: call for call in requests.approvals}
        questions = (self._ask(ctx, call, requests.validated_args.get(call_id)) for call_id, call in calls.items())
        return requests.build_results(approvals=dict(zip(calls, await asyncio.gather(*questions), strict=True)))

    async def _ask(
        self, ctx: RunContext[AgentDepsT], call: ToolCallPart, arguments: dict[str, Any] | None
    ) -> bool | ToolDenied:
        if PastCall(self.name, ctx, call).finished_without_approval():
            return True
        task, tool = async_task(), f"{self.name}.{call.tool_name}"
        key = keys_of(task).take(tool, keys_of(task).position(self.name, ctx, call.tool_call_id))
        name = approval_name(self.name, call.tool_name, key)
        question = approval_question(call.tool_name, call.args_as_dict() if arguments is None else arguments)
        try:
            return await task.approval(name, question, timeout=self._approval_timeout)
        except TimeoutError:
            return ToolDenied(TIMEOUT_MESSAGE)

    async def _handle_events(self, ctx: RunContext[AgentDepsT], events: AsyncIterable[AgentStreamEvent]) -> None:
        forwarded = emit_text_events(events)
        if self._user_event_handler:
            await self._user_event_handler(ctx, forwarded)
        async for _ in forwarded:  # the user's handler may have stopped early
            pass


async def emit_text_events(events: AsyncIterable[AgentStreamEvent]) -> AsyncIterator[AgentStreamEvent]:
    async for event in events:
        text = ""
        if isinstance(event, PartStartEvent) and isinstance(event.part, TextPart):
            text = event.part.content
        elif isinstance(event, PartDeltaEvent) and isinstance(event.delta, TextPartDelta):
            text = event.delta.content_delta
        emit_text(text)
        yield event
