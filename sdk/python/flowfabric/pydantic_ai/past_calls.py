"""What earlier invocations did with a tool call. A deploy that changes `requires_approval` must not overrule that."""

from typing import Any

from pydantic_ai import RunContext, ToolCallPart

from .._agents.names import approval_name, step_key
from .._agents.steps import async_task
from ..runtime.machine.history import Step
from .step_keys import keys_of

UNSHORTENED_BYTES = 100  # `shorten` leaves at least this much of a name unchanged


class PastCall:
    def __init__(self, agent: str, ctx: RunContext[Any], call: ToolCallPart) -> None:
        task = async_task()
        self._agent = agent
        self._keys = keys_of(task)
        self._steps = task._calls.session.invocation.history.steps
        self._position = self._keys.position(agent, ctx, call.tool_call_id)
        self._was_asked = (approval_name(agent, call.tool_name, self._position), "") in self._steps

    def was_stopped_by_approval(self) -> bool:
        return self._was_asked and self._find_tool_step() is None

    def finished_without_approval(self) -> bool:
        """If this invocation has already passed the tool's step, the tool itself is asking for approval."""
        step = None if self._was_asked else self._find_tool_step()
        return bool(step and step.seq and not self._keys.is_taken(step.id[0], self._position))

    def _find_tool_step(self) -> Step | None:
        """A toolset can rename a tool, so the step may not have the name that the model has called."""
        prefix, wanted = f"{self._agent}.tool.".encode()[:UNSHORTENED_BYTES], step_key(self._position)
        for (name, key), step in self._steps.copy().items():
            if key == wanted and name.encode().startswith(prefix):
                return step
        return None
