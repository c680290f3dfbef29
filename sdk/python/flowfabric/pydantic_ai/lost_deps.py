"""Reports a change to `deps` that is not saved. A cache changes correctly, so only a strict app fails."""

import contextlib
import logging
import math
import weakref
from collections.abc import Awaitable, Callable
from typing import Any

from .. import AsyncTask
from .._agents.context_changes import Snapshot
from .._agents.plain_objects import PlainObjects
from .._agents.steps import fail_run

MAX_INSPECTED_MEMBERS = 2000
MAX_INSPECTED_OBJECTS = 20
ADVICE = "Use FlowFabricDurability(save_deps=True) to save it, or save_deps=False if the agent doesn't need it."

log = logging.getLogger("flowfabric")
warned_steps: set[str] = set()
warned_invocations: weakref.WeakSet[AsyncTask] = weakref.WeakSet()


async def report_changes(deps: object, step: str, execute: Callable[[], Awaitable[dict[str, Any]]]) -> dict[str, Any]:
    """Returns the result of `execute`, with a mark if `deps` has changed."""
    is_strict = True
    snapshot, objects = Snapshot(None), PlainObjects(())
    with contextlib.suppress(Exception):  # an object that can't be inspected must not fail the tool
        snapshot = Snapshot(deps, math.inf if is_strict else MAX_INSPECTED_MEMBERS)
        objects = PlainObjects(snapshot.untracked[: None if is_strict else MAX_INSPECTED_OBJECTS])

    def check() -> bool:
        has_changed = False
        with contextlib.suppress(Exception):
            has_changed = bool(snapshot.changed() or objects.changed())
        problem = f"deps changed during the step {step}, and the change is lost when the run resumes"
        if has_changed and is_strict:
            raise fail_run(f"{problem}, which strict mode forbids. {ADVICE}")
        if has_changed and step not in warned_steps:
            warned_steps.add(step)
            log.warning("%s. %s", problem, ADVICE)
        return has_changed

    try:
        saved = await execute()
    except Exception:
        check()  # the next attempt may assign the same values, and so appear to change nothing
        raise
    return {**saved, "changed_deps": True} if check() else saved


def report_lost_change(saved: dict[str, Any], step: str) -> None:
    """Names a run that is affected, because it has skipped the step."""
    if saved.get("changed_deps") and (task := async_task()) not in warned_invocations:
        warned_invocations.add(task)
        log.warning("run %s resumed without the change that the step %s made to deps. %s", task.id, step, ADVICE)
