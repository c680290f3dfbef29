"""Warns if a tool changes `deps` and the change is not saved. A cache does that correctly, so the tool succeeds."""

import contextlib
import logging
from collections.abc import Iterator

from .._agents.context_changes import Snapshot

MAX_INSPECTED_MEMBERS = 2000

log = logging.getLogger("flowfabric")
warned_steps: set[str] = set()


@contextlib.contextmanager
def warning_of_changes(deps: object, step: str) -> Iterator[None]:
    snapshot = None
    with contextlib.suppress(Exception):  # an object that can't be inspected must not fail the tool
        snapshot = None if step in warned_steps else Snapshot(deps, MAX_INSPECTED_MEMBERS)
    yield
    with contextlib.suppress(Exception):
        if snapshot and snapshot.changes():
            warned_steps.add(step)
            log.warning(
                "deps changed during the step %s, and the change is lost when the run resumes. Use "
                "FlowFabricDurability(save_deps=True) to save it, or save_deps=False if the agent doesn't need it.",
                step,
            )
