"""Rejects a step that changes the graph's state in place, because a resumed run would skip that change."""

from collections.abc import Awaitable, Callable
from typing import Any

from .._agents.context_changes import Snapshot, difference, members_of
from .graph_run import GraphRun


async def call_checking_state(
    run: GraphRun, step: str, state: Any, call: Callable[[], Awaitable[Any]], *, is_copy: bool = False
) -> Any:
    """A step that has its own copy of the state may change the parts that it returns."""
    snapshot = Snapshot(state)
    result = await call()
    returned = Snapshot(result).paths if is_copy else {}
    for holder, old in snapshot.mutable:
        path, change = snapshot.paths[id(holder)], difference(holder, old, members_of(holder))
        # LangGraph itself ignores a change to the outermost object.
        if path and change and id(holder) not in returned and not is_bookkeeping(path, change):
            snapshot.roll_back()
            raise run.fail(
                f"The step {step!r} changed {path[0]!r} in the state in place, which would be lost when the run "
                "resumes. Change a copy, and return it as an update. A tool returns Command(update=…)."
            )
    return result


def is_bookkeeping(path: list[Any], change: dict[str, Any]) -> bool:
    """LangGraph assigns the IDs of messages in place, and a provider may normalize their content blocks."""
    return path[0] == "messages" and (len(path) > 2 or list(change.get("set", ())) == ["id"])
