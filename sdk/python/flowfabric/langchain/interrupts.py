"""Answers a graph's interrupts. Those of HumanInTheLoopMiddleware become approvals."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from .. import Duration
from .._agents.approvals import TIMEOUT_MESSAGE, approval_question
from .._agents.names import MAX_NAME_BYTES, approval_name, shorten
from .graph_run import GraphRun, Metadata

InterruptHandler = Callable[[str, Any], Awaitable[Any]]


@dataclass
class InterruptPolicy:
    handler: InterruptHandler | None
    approval_timeout: Duration | None

    async def answer_all(self, run: GraphRun) -> dict[str, Any]:
        """Returns the resume values by interrupt ID."""
        pending = sorted(run.interrupts.values(), key=lambda pair: run.node_position(pair[1]))
        run.interrupts.clear()
        answers = await asyncio.gather(*(self._answer(run, node, interrupt.value) for interrupt, node in pending))
        return {interrupt.id: answer for (interrupt, _), answer in zip(pending, answers, strict=True)}

    async def _answer(self, run: GraphRun, node: Metadata, value: Any) -> Any:
        if self.handler:
            position = run.take(f"{run.name}:", run.node_position(node))
            return await self.handler(shorten(f"{run.name}:{position}", MAX_NAME_BYTES), value)
        match value:
            case {"action_requests": actions, "review_configs": reviews} if all(map(is_yes_or_no, reviews)):
                questions = (self._ask(run, node, action, str(number)) for number, action in enumerate(actions, 1))
                return {"decisions": await asyncio.gather(*questions)}
            case {"type": "tool_approval", "tool_call_id": call_id}:
                return await self._ask(run, node, value, call_id)
        raise run.fail(
            f"The node {node['langgraph_node']!r} raised an interrupt that is not a tool call to approve or reject. "
            "Answer it with durable(graph, on_interrupt=…)."
        )

    async def _ask(self, run: GraphRun, node: Metadata, action: dict[str, Any], call: str) -> dict[str, str]:
        agent, tool = run.agent_name(node), action["name"]
        name = approval_name(agent, tool, run.take(f"{agent}.{tool}:", f"{run.turn_position(node)}.{call}"))
        question = approval_question(tool, action["args"])
        try:
            is_approved = await run.task.approval(name, question, timeout=self.approval_timeout)
        except TimeoutError:
            return {"type": "reject", "message": TIMEOUT_MESSAGE}
        return {"type": "approve" if is_approved else "reject"}


def is_yes_or_no(review: dict[str, Any]) -> bool:
    return {"approve", "reject"} <= set(review["allowed_decisions"])
