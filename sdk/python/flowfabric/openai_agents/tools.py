"""Makes each call of a function tool a step."""

import copy
import inspect
import logging
from typing import Any

from agents import (
    ApplyPatchTool,
    ComputerTool,
    CustomTool,
    FunctionTool,
    LocalShellTool,
    ShellTool,
    Tool,
    ToolOriginType,
    ToolTimeoutError,
)
from agents.tool import (
    get_function_tool_origin,
    invoke_function_tool,
    maybe_invoke_function_tool_failure_error_function,
    set_function_tool_failure_error_function,
)
from agents.tool_context import ToolContext

from .. import FlowFabricError, NonRetryable, RetryAfter
from .._agents.names import tool_step_name
from .._agents.steps import is_nesting_error
from .._agents.typed_values import decode
from ..failure_annotations import annotations_of
from .agent_run import AgentRun, Saved, calling_tool, encode_output, usage_error
from .approvals import durable_approval_rule
from .guardrails import durable_guardrails
from .saved_responses import USAGE

log = logging.getLogger("flowfabric")

NESTED_APPROVAL = (
    "An agent inside a step cannot wait for an approval. Call `await runner.run(…)` in an async function tool, and "
    "list that tool in DurableRunner(plain_tools=[…])."
)


def durable_tool(run: AgentRun, tool: Tool) -> Tool:
    is_local_shell = isinstance(tool, ShellTool) and tool.executor is not None
    if is_local_shell or isinstance(tool, ApplyPatchTool | ComputerTool | CustomTool | LocalShellTool):
        raise usage_error(f"The calls of a {type(tool).__name__} cannot be saved. Use a function_tool instead.")
    if not isinstance(tool, FunctionTool):
        return tool  # a hosted tool is part of the model's call
    calls, is_plain = ToolCalls(run, tool), tool.name in run.settings.plain_tools
    if is_plain and origin_of(tool) == ToolOriginType.AGENT_AS_TOOL:
        advice = "Call `await runner.run(…)` in an async function tool instead."
        raise usage_error(f"Tool {tool.name!r} comes from as_tool, so it cannot be in plain_tools. {advice}")
    durable = set_function_tool_failure_error_function(copy.copy(tool), None)
    durable.on_invoke_tool = calls.invoke_plainly if is_plain else calls.invoke_as_step
    durable.timeout_seconds = None  # it applies inside the step, so its outcome is saved
    durable.needs_approval = durable_approval_rule(run, tool)
    durable.tool_input_guardrails = durable_guardrails(run, tool.tool_input_guardrails)
    durable.tool_output_guardrails = durable_guardrails(run, tool.tool_output_guardrails)
    return durable


class ToolCalls:
    def __init__(self, run: AgentRun, tool: FunctionTool) -> None:
        self._run = run
        self._tool = tool

    async def invoke_plainly(self, context: ToolContext[Any], arguments: str) -> Any:
        token = calling_tool.set(f"{self._run.agent}:{self._run.position(context.tool_call_id)}/")
        try:
            return await self._invoke(context, arguments)
        except FlowFabricError as error:
            self._run.error = error
            raise
        finally:
            calling_tool.reset(token)

    async def invoke_as_step(self, context: ToolContext[Any], arguments: str) -> Any:
        run, tool, usage = self._run, self._tool, context.usage

        async def execute() -> Saved:
            before = USAGE.dump_python(usage, mode="json")
            context.usage = copy.deepcopy(usage)  # so that concurrent agent tools don't count each other's tokens
            try:
                output = await self._invoke(context, arguments)
                added = subtract(USAGE.dump_python(context.usage, mode="json"), before)
            finally:
                context.usage = usage
            if output is None and origin_of(tool) == ToolOriginType.AGENT_AS_TOOL:  # the agent was interrupted
                raise usage_error(NESTED_APPROVAL)
            spent = {"usage": added, "tokens": added["total_tokens"]} if added["requests"] else {}
            return {"result": encode_output(output), **spent}

        name, position = tool_step_name(run.agent, tool.name), run.position(context.tool_call_id)
        shared = context.context if receives_context(tool) else None
        saved = await run.step(name, position, execute, options=run.settings.tool_options, context=shared)
        if "usage" in saved:
            usage.add(USAGE.validate_python(saved["usage"]))
        return decode(saved["result"])

    async def _invoke(self, context: ToolContext[Any], arguments: str) -> Any:
        """The library would report every exception to the model, including a cancellation request."""
        tool = self._tool
        raising = set_function_tool_failure_error_function(copy.copy(tool), None)
        try:
            return await invoke_function_tool(function_tool=raising, context=context, arguments=arguments)
        except Exception as error:
            if is_nesting_error(error):
                problem = f"Tool {tool.name!r} is a step, so it cannot contain a step, a wait or a child run"
                raise usage_error(f"{problem}. List it in DurableRunner(plain_tools=[…]).") from error
            is_for_engine = isinstance(error, FlowFabricError | NonRetryable | RetryAfter) or annotations_of(error)
            # A saved error message would not pass the check against an output schema.
            if is_for_engine or isinstance(error, ToolTimeoutError) or tool.output_json_schema:
                raise
            message = await maybe_invoke_function_tool_failure_error_function(
                function_tool=tool, context=context, error=error
            )
            if message is None:
                raise
            log.warning("tool %s raised %s, which is reported to the model", tool.name, type(error).__name__)
            return message


def origin_of(tool: FunctionTool) -> ToolOriginType | None:
    origin = get_function_tool_origin(tool)
    return origin.type if origin else None


def receives_context(tool: FunctionTool) -> bool:
    if function := getattr(tool, "__wrapped__", None):
        return bool(inspect.signature(function).parameters.keys() - tool.params_json_schema.get("properties", {}))
    return origin_of(tool) != ToolOriginType.MCP


def subtract(after: Any, before: Any) -> Any:
    """The usage that was added between two dumps."""
    if isinstance(after, dict):
        return {name: subtract(value, (before or {}).get(name)) for name, value in after.items()}
    if isinstance(after, list):
        return after[len(before or ()) :]
    return after - (before or 0) if isinstance(after, int | float) else after
