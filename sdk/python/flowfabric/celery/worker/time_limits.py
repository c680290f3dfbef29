"""A pool process's half of the time limits. The worker keeps the time, because a task can freeze its own process."""

import contextlib
import math
import signal
import time
from collections.abc import Iterator

from celery.exceptions import SoftTimeLimitExceeded

from ...runtime.isolation.isolated_host import WorkerChannel


class TimeLimits:
    """Enforces nothing until `enable` is called, which only the prefork pool does."""

    def __init__(self) -> None:
        self._channel: WorkerChannel | None = None
        self._soft_deadline = math.inf

    def enable(self, channel: WorkerChannel) -> None:
        self._channel = channel
        signal.signal(signal.SIGUSR1, self._raise_if_due)

    @contextlib.contextmanager
    def enforce(self, soft_s: float | None, hard_s: float | None) -> Iterator[None]:
        if not (self._channel and (soft_s or hard_s)):
            yield
            return
        self._soft_deadline = time.monotonic() + float(soft_s or math.inf)
        self._channel.send(("time_limits", float(soft_s or math.inf), float(hard_s or math.inf)))
        try:
            yield
        finally:
            self._soft_deadline = math.inf
            self._channel.send(("time_limits", math.inf, math.inf))

    def _raise_if_due(self, *_: object) -> None:
        if time.monotonic() >= self._soft_deadline:  # otherwise the signal was meant for the previous task
            raise SoftTimeLimitExceeded
