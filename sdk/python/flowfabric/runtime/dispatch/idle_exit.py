"""Measures how long a worker has been idle, for `exit_when_idle`. The dispatcher's lock guards everything here."""

import time
from collections.abc import Callable, Iterable

from .claims import Source

MAX_WAIT_MS = 1000


class IdleExit:
    def __init__(self, after_ms: int, on_idle: Callable[[], None]) -> None:
        self.wait_ms = min(after_ms, MAX_WAIT_MS)  # of each claim
        self.on_idle = on_idle
        self._after_ms = after_ms
        self._claimed_at: dict[Source, float] = {}
        self._idle_ms: dict[Source, float] = {}

    def reset(self) -> None:
        self._claimed_at.clear()
        self._idle_ms.clear()

    def note_idle_claim(self, source: Source) -> None:
        self._claimed_at[source] = time.monotonic()

    def note_empty_response(self, source: Source) -> None:
        """A claim counts for at most its wait, because any further time may have been an outage."""
        if source in self._claimed_at:
            waited_ms = (time.monotonic() - self._claimed_at.pop(source)) * 1000
            self._idle_ms[source] = self._idle_ms.get(source, 0) + min(waited_ms, self.wait_ms)

    def is_due(self, sources: Iterable[Source]) -> bool:
        return min((self._idle_ms.get(one, 0) for one in sources if not one.is_retired), default=0) >= self._after_ms
