"""Explains why a test's runs stay queued. Tests may leave a queue unserved on purpose, so this is never an error."""

import logging
from collections.abc import Iterable

from .._transport.connection import Request
from .._transport.exchange import Exchange

log = logging.getLogger("flowfabric")


class UnservedQueues:
    def __init__(self) -> None:
        self._tasks: set[str] = set()
        self._served: set[str] = set()
        self._last_warning = ""

    def note_worker(self, tasks: Iterable[str], queues: Iterable[str]) -> None:
        self._served.update(queues)
        self._tasks.update(tasks)

    def explain(self) -> Exchange[str]:
        """Looks at every task, because the test may be waiting for the parent of such a run. Empty if there is none."""
        page = yield Request("GET", "/v1/runs?status=queued&limit=100")
        queues = sorted({run["queue"] for run in page["runs"] if run["task"] in self._tasks} - self._served)
        if not queues:
            return ""
        return (
            f"TestApp serves only the queues that tasks declare, so the runs in {queues} stay queued. "
            f"To execute them, add `with app.worker(queues={queues}, threads=8):` to the test, or use inline=True."
        )

    def warn(self) -> Exchange[None]:
        message = yield from self.explain()
        if message and message != self._last_warning:
            self._last_warning = message
            log.warning("%s", message)
