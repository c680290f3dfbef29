"""The middleware that makes an agent's model calls and tool calls steps."""

from collections.abc import Awaitable, Callable, Collection
from typing import Any

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse
from langchain.agents.structured_output import StructuredOutputError
from langgraph.prebuilt.tool_node import ToolCallRequest

from .._agents.context_changes import Snapshot
from .._agents.names import tool_step_name
from .._agents.steps import DEFAULT_MODEL_RETRIES, StepOptions, check_options
from ..failure_annotations import blame_saved_result
from .callbacks import inline_tool
from .graph_run import can_start_steps, current_node, current_run, last_segment, reject_in_task
from .models import StepModel
from .state_changes import call_checking_state
from .steps import GraphStep


class FlowFabricMiddleware(AgentMiddleware[Any, Any, Any]):
    """Runs each model call and tool call as a step. List it last, and wrap the agent with `durable`.

    Args:
        model_options: The step options of model calls. By default, a call is retried three times.
        tool_options: The step options of tool calls. They default to the task's options.
        inline_tools: The names of async tools that are not steps, so that they can wait or contain steps.
    """

    def __init__(
        self,
        *,
        model_options: StepOptions | None = None,
        tool_options: StepOptions | None = None,
        inline_tools: Collection[str] = (),
    ) -> None:
        if isinstance(inline_tools, str) or not all(isinstance(name, str) for name in inline_tools):
            raise ValueError(f"Invalid inline_tools: {inline_tools!r}. Use a list of tool names.")
        defaults = StepOptions(retries=DEFAULT_MODEL_RETRIES)
        self._model_options = defaults | check_options(model_options or {}, "model_options", ValueError)
        self._tool_options = check_options(tool_options or {}, "tool_options", ValueError)
        self._inline_tools = frozenset(inline_tools)

    def wrap_model_call(self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], Any]) -> Any:
        reject_in_task("A sync call of an agent", "`await durable(agent).ainvoke(…)`")
        return handler(request)

    def wrap_tool_call(self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Any]) -> Any:
        reject_in_task("A sync call of an agent", "`await durable(agent).ainvoke(…)`")
        return handler(request)

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]]
    ) -> ModelResponse[Any]:
        if not can_start_steps():
            return await handler(request)
        run, node = current_run(), current_node()
        run.start_turn(node)
        run.has_mutable_context = run.has_mutable_context or bool(Snapshot(request.runtime.context).mutable)
        model: Any = StepModel(request.model, self._model_options, run.turn_position(node))
        try:
            return await handler(request.override(model=model))
        except StructuredOutputError as error:  # a retry of the task would parse the same saved response again
            if step_id := run.step_nodes.get(last_segment(node)):
                blame_saved_result(error, step_id)
            raise

    async def awrap_tool_call(
        self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Awaitable[Any]]
    ) -> Any:
        if not can_start_steps():
            return await handler(request)
        run, node, call = current_run(), current_node(), request.tool_call
        if call["name"] in self._inline_tools:
            token = inline_tool.set(call["name"])
            try:
                return await handler(request)
            finally:
                inline_tool.reset(token)
        name = tool_step_name(run.agent_name(node), call["name"])
        position = f"{run.turn_position(node)}.{call['id']}"
        step = GraphStep(run, name, position, self._tool_options, request.state, request.runtime.context, is_tool=True)
        return await step.perform(lambda: call_checking_state(run, name, request.state, lambda: handler(request)))
