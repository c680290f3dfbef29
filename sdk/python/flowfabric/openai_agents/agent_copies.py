"""Copies of a program's agents whose models, tools, guardrails and handoffs run as steps."""

import copy
import dataclasses
from typing import Any, cast

from agents import Agent, Handoff, RunContextWrapper, Tool

from .agent_run import AgentRun, Saved, usage_error
from .guardrails import durable_guardrails
from .models import durable_model
from .tools import durable_tool

ORIGINAL = "_flowfabric_original"


def original_of(agent: Agent[Any]) -> Agent[Any]:
    return cast(Agent[Any], getattr(agent, ORIGINAL, agent))


class AgentCopies:
    def __init__(self, run: AgentRun) -> None:
        self._run = run
        self._copies: dict[int, Agent[Any]] = {}

    def hooks(self) -> list[object]:
        return [agent.hooks for agent in self._copies.values()]

    def copy_of(self, agent: Agent[Any]) -> Agent[Any]:
        run, agent = self._run, original_of(agent)
        if id(agent) in self._copies:
            return self._copies[id(agent)]
        durable = self._copies[id(agent)] = copy.copy(agent)

        async def get_all_tools(run_context: RunContextWrapper[Any]) -> list[Tool]:
            """The library calls this at the start of each turn. The list includes the tools of MCP servers."""
            run.agent = agent.name
            tools = await type(agent).get_all_tools(durable, run_context)
            own = {tool.name for tool in agent.tools}
            return [
                durable_tool(run, one, is_from_mcp=bool(agent.mcp_servers) and one.name not in own) for one in tools
            ]

        vars(durable).update({ORIGINAL: agent, "get_all_tools": get_all_tools})
        durable.model = durable_model(run, agent.model)
        durable.input_guardrails = durable_guardrails(run, agent.input_guardrails)
        durable.output_guardrails = durable_guardrails(run, agent.output_guardrails)
        durable.handoffs = [
            self._durable_handoff(one) if isinstance(one, Handoff) else self.copy_of(one) for one in agent.handoffs
        ]
        return durable

    def _durable_handoff(self, handoff: Handoff[Any, Any]) -> Handoff[Any, Any]:
        run = self._run
        self._find_target(handoff.agent_name)  # fails before the first model call

        async def invoke(context: RunContextWrapper[Any], arguments: str) -> Agent[Any]:
            async def execute() -> Saved:
                return {"result": (await handoff.on_invoke_handoff(context, arguments)).name}

            name = f"{run.agent}.handoff.{handoff.agent_name}"
            saved = await run.step(name, run.position(), execute, context=context.context)
            return self._find_target(saved["result"])

        return dataclasses.replace(handoff, on_invoke_handoff=invoke)

    def _find_target(self, name: str) -> Agent[Any]:
        """A `Handoff` reveals its agent only by calling `on_handoff`, which must not be repeated."""
        if name not in self._run.settings.handoff_targets:
            advice = "List the agent in DurableRunner(handoff_targets=[…])."
            raise usage_error(f"A resumed run could not find {name!r}, which is the target of a handoff(…). {advice}")
        return self.copy_of(self._run.settings.handoff_targets[name])
