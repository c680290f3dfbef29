"""Step keys that are the same in every invocation, whatever the order in which parallel tools start.

A key such as `1.2.call_7` means the agent's first run in this task, its second turn, and the tool call with that ID.
The ID is stable because it is part of a saved model response. Keys are stored, so their format must not change.
"""

import weakref
from collections import Counter
from contextvars import ContextVar
from typing import Any

from pydantic_ai import RunContext

from .. import AsyncTask

calling_tool: ContextVar[str] = ContextVar("flowfabric.calling_tool", default="")  # set in tools that aren't steps


class StepKeys:
    """The counters of one invocation."""

    def __init__(self) -> None:
        self._agent_runs: dict[str | None, str] = {}  # by Pydantic AI's run ID, which differs in each invocation
        self.last_model_steps: dict[str | None, tuple[str, str]] = {}  # the name and key, by the same ID
        self._run_counts: Counter[tuple[str, str]] = Counter()
        self._step_counts: Counter[tuple[str, str]] = Counter()

    def agent_run(self, agent: str, ctx: RunContext[Any]) -> str:
        if ctx.run_id not in self._agent_runs:
            caller = calling_tool.get()
            label = (ctx.metadata or {}).get("flowfabric_key")
            if label is None:
                self._run_counts[agent, caller] += 1
            self._agent_runs[ctx.run_id] = caller + (
                str(self._run_counts[agent, caller]) if label is None else f"[{label}]"
            )
        return self._agent_runs[ctx.run_id]

    def position(self, agent: str, ctx: RunContext[Any], tool_call_id: str | None) -> str:
        turn = f"{self.agent_run(agent, ctx)}.{ctx.run_step}"
        return f"{turn}.{tool_call_id}" if tool_call_id else turn

    def is_taken(self, name: str, position: str) -> bool:
        return (name, position) in self._step_counts

    def take(self, name: str, position: str) -> str:
        """Numbers the repetitions of a step at one position, such as a second request to a fallback model."""
        self._step_counts[name, position] += 1
        count = self._step_counts[name, position]
        return position if count == 1 else f"{position}#{count}"


keys_by_invocation: weakref.WeakKeyDictionary[AsyncTask, StepKeys] = weakref.WeakKeyDictionary()


def keys_of(task: AsyncTask) -> StepKeys:
    """Each invocation has its own task object."""
    return keys_by_invocation.setdefault(task, StepKeys())
