"""Calls a function tool with its timeout and its error handling, but keeps FlowFabric's errors from the model."""

import asyncio
import copy
import logging
from typing import Any

from agents import FunctionTool, RunConfig, ToolErrorFormatterArgs, ToolTimeoutError
from agents.tool_context import ToolContext

from .. import FlowFabricError, NonRetryable, RetryAfter, Snooze
from ..context import running_step
from ..failure_annotations import annotations_of
from .agent_run import await_if_needed, usage_error

log = logging.getLogger("flowfabric")


async def invoke_tool(tool: FunctionTool, context: ToolContext[Any], arguments: str) -> Any:
    """A tool with the default error handling reveals its exception only to the `tool_error_formatter`."""
    context = copy.copy(context)
    config = context.run_config = copy.copy(context.run_config or RunConfig())
    formatter = config.tool_error_formatter
    errors: list[Exception] = []

    async def format_error(failure: ToolErrorFormatterArgs[Any]) -> Any:
        if (error := failure.error) is not None:
            own_errors = (FlowFabricError, NonRetryable, RetryAfter, Snooze)
            is_for_engine = isinstance(error, own_errors) or annotations_of(error)
            # A saved error message would not pass the check against an output schema.
            if is_for_engine or tool.output_json_schema:
                errors.append(error)
                return None
            log.warning("tool %s raised %s, which is reported to the model", failure.tool_name, type(error).__name__)
        return await await_if_needed(formatter(failure)) if formatter else None

    config.tool_error_formatter = format_error
    try:
        output = await invoke_with_timeout(tool, context, arguments)
    finally:
        if (step := running_step.get()) and step._has_nested_call:  # a failure_error_function can hide that error
            problem = f"Tool {tool.name!r} is a step, so it cannot contain a step, a wait or a child run"
            raise usage_error(f"{problem}. List it in DurableRunner(plain_tools=[…]).")
    if errors:
        raise errors[0]
    return output


async def invoke_with_timeout(tool: FunctionTool, context: ToolContext[Any], arguments: str) -> Any:
    if tool.timeout_seconds is None:
        return await tool.on_invoke_tool(context, arguments)
    call = asyncio.ensure_future(tool.on_invoke_tool(context, arguments))
    try:
        return await asyncio.wait_for(call, tool.timeout_seconds)
    except TimeoutError:
        if not call.cancelled():  # the tool's own error
            raise
    error = ToolTimeoutError(tool_name=tool.name, timeout_seconds=tool.timeout_seconds)
    if tool.timeout_behavior == "raise_exception":
        raise error
    formatter = tool.timeout_error_function
    return await await_if_needed(formatter(context, error)) if formatter else str(error)
