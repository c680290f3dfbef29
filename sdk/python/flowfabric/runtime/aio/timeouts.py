"""Makes the timers of `asyncio.wait_for`, `asyncio.timeout`, `asyncio.wait` and AnyIO survive a suspension.

Before a run is suspended, each timer's remaining time is saved as a sleep. A later invocation sets the timer again, and
fires it when that sleep ends. A timer is identified by the last outcome that the function had received when it was set.
"""

import asyncio
import contextvars
import math
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

from ..machine.history import StepId
from ..machine.invocation import Invocation
from ..machine.operations import Request

TIMEOUT_STEP = "asyncio timeout"


class SavedTimeout(Request):
    """Ends with the block that it limits, so it never receives a cancellation request."""

    is_cleanup = is_timeout = True

    def __init__(self, key: str, duration_s: float) -> None:
        super().__init__("sleep", TIMEOUT_STEP, key, "wait", {"duration_ms": max(1, math.ceil(duration_s * 1000))})


class Timer:
    saved: SavedTimeout | None = None

    def __init__(self, handle: asyncio.TimerHandle, callback: Callable[..., object], args: tuple[Any, ...], after: int):
        self.handle = handle
        self.after = after
        self.branch = asyncio.current_task()
        self.context = contextvars.copy_context()
        self._callback = callback
        self._args = args

    def fire(self, loop: asyncio.AbstractEventLoop) -> None:
        if self.handle.cancelled():
            return
        self.handle.cancel()
        scope: Any = getattr(self._callback, "__self__", None)
        if hasattr(scope, "deadline"):  # the callback of AnyIO's cancel scope checks the clock
            scope.deadline = loop.time()
        else:
            self._callback(*self._args)


class Timeouts:
    """The methods other than `add` need the invocation's lock, and a function that has settled."""

    last_fired: StepId | None = None

    def __init__(self, invocation: Invocation, loop: asyncio.AbstractEventLoop) -> None:
        self._invocation = invocation
        self._loop = loop
        self._timers: list[Timer] = []

    def add(self, handle: asyncio.TimerHandle, callback: Callable[..., object], args: tuple[Any, ...]) -> None:
        if not (self._timers and self._timers[-1].handle is handle):  # `call_later` calls `call_at`
            self._timers.append(Timer(handle, callback, args, self._invocation.delivered))

    def update(self, is_busy: Callable[[Any], bool]) -> None:
        """Withdraws the sleeps of cancelled timers, and resumes those that an earlier invocation has saved."""
        for timer in self._timers:
            if timer.handle.cancelled() and timer.saved and not timer.saved.is_closed:
                self._invocation.abandon(timer.saved)
        self._timers = [timer for timer in self._timers if not timer.handle.cancelled()]
        for timer, key in self._unsaved():
            step = self._invocation.history.steps.get((TIMEOUT_STEP, key))
            if step and not (timer.branch and is_busy(timer.branch)):  # such a timer limits I/O, and not a wait
                self._open(timer, key)

    def save(self) -> bool:
        """Returns whether there was a timer to save."""
        unsaved = list(self._unsaved())
        for timer, key in unsaved:
            self._open(timer, key)
        return bool(unsaved)

    def _unsaved(self) -> Iterator[tuple[Timer, str]]:
        counts: Counter[int] = Counter()
        for timer in self._timers:
            if timer.saved is None and not timer.handle.cancelled():
                while self._invocation.is_used((TIMEOUT_STEP, key := f"{timer.after}.{counts[timer.after]}")):
                    counts[timer.after] += 1
                counts[timer.after] += 1
                yield timer, key

    def _open(self, timer: Timer, key: str) -> None:
        sleep = timer.saved = SavedTimeout(key, timer.handle.when() - self._loop.time())

        def wake() -> None:
            if sleep.error is None and sleep.step.state == "completed":
                self.last_fired = sleep.id
                self._loop.call_soon(timer.fire, self._loop, context=timer.context)

        sleep.wake, sleep.branch = wake, timer.branch
        self._invocation.open(sleep)
