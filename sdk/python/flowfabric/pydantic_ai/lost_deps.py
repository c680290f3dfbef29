"""Reports a change to `deps` that is not saved. A cache changes correctly, so only a strict app fails."""

import contextlib
import logging
import math
from collections.abc import Iterator

from .. import NonRetryable
from .._agents.context_changes import Snapshot
from .._agents.plain_objects import PlainObjects
from .._agents.steps import async_task

MAX_INSPECTED_MEMBERS = 2000
ADVICE = "Use FlowFabricDurability(save_deps=True) to save it, or save_deps=False if the agent doesn't need it."

log = logging.getLogger("flowfabric")
warned_steps: set[str] = set()


@contextlib.contextmanager
def reporting_changes(deps: object, step: str) -> Iterator[None]:
    session = async_task()._calls.session
    is_strict = session.definition.strict
    snapshot, objects, has_changed = None, PlainObjects(()), False
    with contextlib.suppress(Exception):  # an object that can't be inspected must not fail the tool
        if is_strict or step not in warned_steps:
            snapshot = Snapshot(deps, math.inf if is_strict else MAX_INSPECTED_MEMBERS)
            objects = PlainObjects(snapshot.untracked if is_strict else ())
    yield
    with contextlib.suppress(Exception):
        has_changed = bool(snapshot and (snapshot.changes() or objects.changed()))
    if not has_changed:
        return
    problem = f"deps changed during the step {step}, and the change is lost when the run resumes"
    if is_strict:
        session.violation = NonRetryable(f"{problem}, which strict mode forbids. {ADVICE}")
        raise session.violation
    warned_steps.add(step)
    log.warning("%s. %s", problem, ADVICE)
