"""Turns the tool calls that interrupt an agent into approvals of the run."""

import asyncio
import json
from typing import Any

from agents import FunctionTool, RunContextWrapper, RunResult, RunResultStreaming, RunState, ToolApprovalItem

from .._agents.approvals import TIMEOUT_MESSAGE, approval_question
from .._agents.names import approval_name, step_key, tool_step_name
from .agent_run import AgentRun, Saved, await_if_needed
from .tool_arguments import are_converted

UNSHORTENED_BYTES = 100  # `shorten` leaves at least this much of a name unchanged


async def ask_for_approvals(run: AgentRun, result: RunResult | RunResultStreaming) -> RunState[Any]:
    """Returns the state from which the agent continues."""
    state = result.to_state()

    async def ask(call: ToolApprovalItem) -> None:
        tool = call.name or "tool"
        try:
            arguments = json.loads(call.arguments or "{}")
        except ValueError:
            arguments = call.arguments
        name = approval_name(run.agent, tool, run.position(call.call_id))
        try:
            if await run.task.approval(name, approval_question(tool, arguments), timeout=run.settings.approval_timeout):
                state.approve(call)
            else:
                state.reject(call)
        except TimeoutError:
            state.reject(call, rejection_message=TIMEOUT_MESSAGE)

    await asyncio.gather(*map(ask, result.interruptions))
    return state


def durable_approval_rule(run: AgentRun, tool: FunctionTool) -> Any:
    """Returns the tool's `needs_approval`. A call keeps its first decision, even if a deploy changes the rule."""
    rule, steps = tool.needs_approval, run.invocation.history.steps
    prefix = f"{run.agent}.{tool.name}:".encode()[:UNSHORTENED_BYTES]
    if rule is False and not any(name.encode().startswith(prefix) for name, _ in steps.copy()):
        return False

    async def needs_approval(context: RunContextWrapper[Any], arguments: dict[str, Any], call_id: str) -> bool:
        position = run.position(call_id)

        async def decide() -> Saved:
            assert callable(rule)
            is_needed = are_converted(tool, arguments) or await await_if_needed(rule(context, arguments, call_id))
            return {"result": bool(is_needed)}

        is_needed = bool(rule)
        if callable(rule):
            name = f"{run.agent}.check.{tool.name}"
            is_needed = (await run.step(name, position, decide, context=context.context))["result"]
        if (approval_name(run.agent, tool.name, position), "") in steps:
            return True
        step = steps.get((tool_step_name(run.agent, tool.name), step_key(position)))
        return is_needed and not (step and step.seq)

    return needs_approval
