"""Makes each call of a function tool a step."""

import asyncio
import copy
import inspect
from typing import Any

from agents import ApplyPatchTool, ComputerTool, CustomTool, FunctionTool, LocalShellTool, ShellTool, Tool, UserError
from agents.tool_context import ToolContext

from .. import CancelRequested, FlowFabricError
from .._agents.names import tool_step_name
from .._agents.steps import UNKNOWN_OUTCOME
from .._agents.typed_values import decode
from .agent_run import AgentRun, Saved, calling_tool, encode_output, usage_error
from .approvals import durable_approval_rule
from .guardrails import durable_guardrails
from .saved_responses import USAGE
from .tool_errors import invoke_tool

WITHHELD = "This tool call has finished. Its output is withheld, because a guardrail may reject it."
NESTED_APPROVAL = (
    "An agent inside a step cannot wait for an approval. Call `await runner.run(…)` in an async function tool, and "
    "list that tool in DurableRunner(plain_tools=[…])."
)


def durable_tool(run: AgentRun, tool: Tool, *, is_from_mcp: bool) -> Tool:
    is_local_shell = isinstance(tool, ShellTool) and tool.executor is not None
    if is_local_shell or isinstance(tool, ApplyPatchTool | ComputerTool | CustomTool | LocalShellTool):
        raise usage_error(f"The calls of a {type(tool).__name__} cannot be saved. Use a function_tool instead.")
    if not isinstance(tool, FunctionTool):
        return tool  # a hosted tool is part of the model's call
    calls, is_plain = ToolCalls(run, tool, is_from_mcp), tool.name in run.settings.plain_tools
    if is_plain and not has_own_function(tool):
        advice = "Call `await runner.run(…)` in an async function tool instead."
        raise usage_error(f"Tool {tool.name!r} is not a Python function, so it cannot be in plain_tools. {advice}")
    durable = copy.copy(tool)
    durable.on_invoke_tool = calls.invoke
    durable.timeout_seconds = None  # it applies inside the step, so its outcome is saved
    durable.needs_approval = durable_approval_rule(run, tool)
    durable.tool_input_guardrails = durable_guardrails(run, tool.tool_input_guardrails)
    durable.tool_output_guardrails = durable_guardrails(run, tool.tool_output_guardrails)
    return durable


class ToolCalls:
    def __init__(self, run: AgentRun, tool: FunctionTool, is_from_mcp: bool) -> None:
        self._run = run
        self._tool = tool
        self._is_from_mcp = is_from_mcp

    async def invoke(self, context: ToolContext[Any], arguments: str) -> Any:
        is_plain = self._tool.name in self._run.settings.plain_tools
        self._run.round[context.tool_call_id] = context, UNKNOWN_OUTCOME
        try:
            output = await (self._invoke_plainly if is_plain else self._invoke_as_step)(context, arguments)
        except asyncio.CancelledError:
            if self._run.invocation.is_ended:  # the library would report the cancellation to the model, and continue
                raise UserError("The invocation stopped, for example because the run was suspended.") from None
            raise
        self._run.round[context.tool_call_id] = context, self._stored_output(output)
        return output

    def _stored_output(self, output: Any) -> Any:
        return WITHHELD if self._tool.tool_output_guardrails else output

    async def _invoke_plainly(self, context: ToolContext[Any], arguments: str) -> Any:
        token = calling_tool.set(f"{self._run.agent}:{self._run.position(context.tool_call_id)}/")
        invocation = self._run.invocation
        was_cancelled = invocation.cancellation and invocation.cancellation.is_raised
        try:
            output = await invoke_tool(self._tool, context, arguments)
            if not was_cancelled and invocation.cancellation and invocation.cancellation.is_raised:
                raise CancelRequested(invocation.cancel_reason or "")  # a failure_error_function has caught it
            return output
        except FlowFabricError as error:
            self._run.error = error
            raise
        finally:
            calling_tool.reset(token)

    async def _invoke_as_step(self, context: ToolContext[Any], arguments: str) -> Any:
        run, tool, usage = self._run, self._tool, context.usage

        async def execute() -> Saved:
            if run.session is not None:  # a cancellation must arrive before the next turn reads the session
                with run.invocation.lock:
                    run.invocation.host.watch(run.invocation)
            before = USAGE.dump_python(usage, mode="json")
            context.usage = copy.deepcopy(usage)  # so that concurrent agent tools don't count each other's tokens
            try:
                output = await invoke_tool(tool, context, arguments)
                added = subtract(USAGE.dump_python(context.usage, mode="json"), before)
            finally:
                context.usage = usage
            run.round[context.tool_call_id] = context, self._stored_output(output)  # even if the step is never saved
            if output is None and not has_own_function(tool):  # an agent from `as_tool` was interrupted
                raise usage_error(NESTED_APPROVAL)
            spent = {"usage": added, "tokens": added["total_tokens"]} if added["requests"] else {}
            guarded = {"has_guardrails": True} if tool.tool_output_guardrails else {}  # for recovery.py
            return {"result": encode_output(output), **spent, **guarded}

        name, position = tool_step_name(run.agent, tool.name), run.position(context.tool_call_id)
        shared = context.context if receives_context(tool) and not self._is_from_mcp else None
        saved = await run.step(name, position, execute, options=run.settings.tool_options, context=shared)
        if "usage" in saved:
            usage.add(USAGE.validate_python(saved["usage"]))
        return decode(saved["result"])


def has_own_function(tool: FunctionTool) -> bool:
    """False for the tools that the library builds from agents and MCP servers."""
    return hasattr(tool, "__wrapped__") or not type(tool.on_invoke_tool).__module__.startswith("agents.")


def receives_context(tool: FunctionTool) -> bool:
    if function := getattr(tool, "__wrapped__", None):
        return bool(inspect.signature(function).parameters.keys() - tool.params_json_schema.get("properties", {}))
    return True


def subtract(after: Any, before: Any) -> Any:
    """The usage that was added between two dumps."""
    if isinstance(after, dict):
        return {name: subtract(value, (before or {}).get(name)) for name, value in after.items()}
    if isinstance(after, list):
        return after[len(before or ()) :]
    return after - (before or 0) if isinstance(after, int | float) else after
