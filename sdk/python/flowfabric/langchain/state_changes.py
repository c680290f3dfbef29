"""Rejects a step that changes the graph's state in place, because a resumed run would skip that change."""

from collections.abc import Awaitable, Callable, Container
from contextvars import ContextVar
from typing import Any

from langchain_core.messages import BaseMessage

from .._agents.context_changes import Snapshot, difference, members_of
from .._agents.plain_objects import PlainObjects
from .graph_run import GraphRun

step_state: ContextVar[Any] = ContextVar("flowfabric.step_state", default=None)


async def call_checking_state(
    run: GraphRun, step: str, state: Any, call: Callable[[], Awaitable[Any]], *, is_copy: bool = False
) -> Any:
    """A step that has its own copy of the state may change the parts that it returns."""
    snapshot = Snapshot(state)
    objects = PlainObjects(snapshot.untracked)
    step_state.set(state)  # each attempt has its own context

    def reject_changes(allowed: Container[int]) -> None:
        changed = [holder for holder, old in snapshot.possibly_changed() if has_changed(holder, old)]
        for holder in changed + objects.changed():
            # LangGraph itself ignores a change to the outermost object.
            if (path := snapshot.paths[id(holder)]) and id(holder) not in allowed:
                snapshot.roll_back()
                raise run.fail(
                    f"The step {step!r} changed {path[0]!r} in the state in place, which would be lost when the run "
                    "resumes. Change a copy, and return it as an update. A tool returns Command(update=…)."
                )

    try:
        result = await call()
    except Exception:
        if not is_copy:  # the next attempt would start from the changed state
            reject_changes(())
        raise
    reject_changes(Snapshot(result).paths if is_copy else ())
    return result


def has_changed(holder: Any, old: dict[Any, Any]) -> bool:
    """LangGraph assigns the IDs of messages in place."""
    new = members_of(holder)
    if old.get("id", "") is None and isinstance(holder, BaseMessage):
        new["id"] = None
    return bool(difference(holder, old, new))


def snapshot_message_parts() -> Snapshot:
    """A provider may adapt content blocks to its request in place. Roll that back when its call ends."""
    holders = Snapshot(step_state.get()).mutable
    messages = (fields for holder, fields in holders if "content" in fields and isinstance(holder, BaseMessage))
    parts = (part for fields in messages for part in fields.values())
    return Snapshot([part for part in parts if part is not None and type(part) is not str])
