"""Finds Django transactions that don't cover what they seem to cover. Django is used only if it is loaded."""

import functools
import logging
import sys
from contextvars import ContextVar

log = logging.getLogger("flowfabric")

outer_blocks = ContextVar("flowfabric.outer_blocks", default=0)  # those of the test that runs a task inline


def count_atomic_blocks() -> int:
    """The number of `transaction.atomic()` blocks that are open on this thread."""
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    if connections is None or sys.modules["django"].VERSION < (4, 1):
        return 0
    if not sys.modules["django.conf"].settings.configured:
        return 0
    return sum(len(connection.atomic_blocks) for connection in connections.all(initialized_only=True))


def note_outer_transactions() -> None:
    outer_blocks.set(count_atomic_blocks())


def is_in_task_transaction() -> bool:
    return count_atomic_blocks() > outer_blocks.get()


@functools.lru_cache(maxsize=1024)
def warn_of_test_transaction(task: str) -> None:
    log.warning(
        "task %s was submitted inside a Django transaction, such as that of a TestCase. It runs on another connection, "
        "so it can't see uncommitted rows, and its writes are not rolled back. "
        "Use TestApp(app, inline=True) or the fixture flowfabric_inline, or submit with transaction=.",
        task,
    )
