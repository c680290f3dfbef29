"""Makes each check of a guardrail a step. A guardrail often asks a model, so its verdict could otherwise change."""

import copy
from collections.abc import Sequence
from typing import Any

from agents import GuardrailFunctionOutput, RunContextWrapper, ToolGuardrailFunctionOutput

from .._agents.steps import is_in_step
from .._agents.typed_values import decode
from .agent_run import AgentRun, Saved, await_if_needed, encode_output


def durable_guardrails(run: AgentRun, guardrails: Sequence[Any] | None) -> list[Any]:
    return [durable_guardrail(run, guardrail) for guardrail in guardrails or ()]


def durable_guardrail(run: AgentRun, guardrail: Any) -> Any:
    async def check(subject: Any, *arguments: Any) -> Any:
        if is_in_step():
            return await await_if_needed(guardrail.guardrail_function(subject, *arguments))

        async def execute() -> Saved:
            verdict = await await_if_needed(guardrail.guardrail_function(subject, *arguments))
            outcome = verdict.behavior if is_for_tool else bool(verdict.tripwire_triggered)
            return {"result": outcome, "info": encode_output(verdict.output_info)}

        is_for_tool = not isinstance(subject, RunContextWrapper)
        wrapper: Any = subject.context if is_for_tool else subject
        # An input guardrail runs concurrently with the first turn, so its key has no turn.
        position = run.position(wrapper.tool_call_id) if is_for_tool else run.label
        saved = await run.step(f"{run.agent}.guardrail.{durable.name}", position, execute, context=wrapper.context)
        verdict_class = ToolGuardrailFunctionOutput if is_for_tool else GuardrailFunctionOutput
        return verdict_class(decode(saved["info"]), saved["result"])

    durable = copy.copy(guardrail)
    durable.name, durable.guardrail_function = guardrail.get_name(), check
    return durable
