"""Makes the timers of `asyncio.wait_for`, `asyncio.timeout`, `asyncio.wait` and AnyIO survive a suspension.

Before a run is suspended, each timer's remaining time is saved as a sleep. A later invocation sets the timer again, and
fires it when that sleep ends. A timer is identified by an operation that it limits. If there is none, the last outcome
that the function had received when it set the timer identifies it.
"""

import asyncio
import contextvars
import hashlib
import itertools
import json
import math
from collections import Counter
from collections.abc import Callable, Container, Iterator
from typing import Any

from ..machine.history import StepId
from ..machine.invocation import Invocation
from ..machine.operations import Operation, Request
from .task_groups import awaiting_frames

TIMEOUT_STEP = "asyncio timeout"


class SavedTimeout(Request):
    """Ends with the block that it limits, so it never receives a cancellation request."""

    is_cleanup = is_timeout = True

    def __init__(self, key: str, duration_s: float) -> None:
        super().__init__("sleep", TIMEOUT_STEP, key, "wait", {"duration_ms": max(1, math.ceil(duration_s * 1000))})


class Timer:
    saved: SavedTimeout | None = None
    key: str | None = None  # exists once it limits an operation
    innermost_of: Operation | None = None  # the latest operation that no later timer limits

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

    def limits_one_attempt(self) -> bool:
        """`wait_for(task.step(…))` limits a call of the step's function. Its backoff must not use up that time."""
        step = self.innermost_of
        if step is None or step.is_closed or step.kind != "step":
            return False
        frames = awaiting_frames(self.branch.get_coro() if self.branch else None)
        return any(
            caller.f_code is asyncio.wait_for.__code__ and called.f_globals.get("__name__") == "flowfabric.async_task"
            for caller, called in itertools.pairwise(frames)
        )


class Timeouts:
    """The methods other than `add` and `note_operation` need the invocation's lock, and a function that has settled."""

    last_fired: StepId | None = None

    def __init__(
        self, invocation: Invocation, loop: asyncio.AbstractEventLoop, on_fired: Callable[[object], None]
    ) -> None:
        """`on_fired` receives the branch that set the timer."""
        self._on_fired = on_fired
        self._invocation = invocation
        self._loop = loop
        self._timers: list[Timer] = []

    def add(self, handle: asyncio.TimerHandle, callback: Callable[..., object], args: tuple[Any, ...]) -> None:
        if not (self._timers and self._timers[-1].handle is handle):  # `call_later` calls `call_at`
            self._timers.append(Timer(handle, callback, args, self._invocation.delivered))

    def note_operation(self, operation: Operation, branches: Container[object]) -> None:
        """The timers of `branches` limit the operation. A replay may open operations in another order."""
        if not operation.step_ids:
            return
        timers = [timer for timer in self._timers if timer.branch in branches and not timer.handle.cancelled()]
        for depth, timer in enumerate(reversed(timers)):
            key = hashlib.sha256(json.dumps([*operation.id, operation.ordinal, depth]).encode()).hexdigest()[:16]
            while self._has_ended_before_retry(key, timer):
                key += "+"
            if timer.key is None or (TIMEOUT_STEP, key) in self._invocation.history.steps:
                timer.key = key
        if timers:
            timers[-1].innermost_of = operation

    def _has_ended_before_retry(self, key: str, timer: Timer) -> bool:
        """If a manual retry has redone a step that precedes the timer, the timer starts again."""
        step = self._invocation.history.steps.get((TIMEOUT_STEP, key))
        return bool(step and 0 < step.seq <= timer.after and self._invocation.claim.get("retried"))

    def update(self, is_busy: Callable[[Any], bool]) -> None:
        """Withdraws the sleeps of cancelled timers, and resumes those that an earlier invocation has saved."""
        for timer in self._timers:
            if timer.handle.cancelled() and timer.saved and not timer.saved.is_closed:
                self._invocation.abandon(timer.saved)
        self._timers = [timer for timer in self._timers if not timer.handle.cancelled()]
        for timer, key in self._unsaved():
            step = self._invocation.history.steps.get((TIMEOUT_STEP, key))
            if step and (timer.key or not (timer.branch and is_busy(timer.branch))):  # or else it limits I/O
                self._open(timer, key)

    def has_timers(self) -> bool:
        return bool(self._timers)

    def save(self) -> bool:
        """Returns whether there was a timer to save."""
        unsaved = [(timer, key) for timer, key in self._unsaved() if not timer.limits_one_attempt()]
        for timer, key in unsaved:
            self._open(timer, key)
        return bool(unsaved)

    def _unsaved(self) -> Iterator[tuple[Timer, str]]:
        counts: Counter[int] = Counter()
        for timer in self._timers:
            if timer.saved or timer.handle.cancelled():
                continue
            if timer.key:
                yield timer, timer.key
                continue
            while self._invocation.is_used((TIMEOUT_STEP, key := f"{timer.after}.{counts[timer.after]}")):
                counts[timer.after] += 1
            counts[timer.after] += 1
            yield timer, key

    def _open(self, timer: Timer, key: str) -> None:
        sleep = timer.saved = SavedTimeout(key, timer.handle.when() - self._loop.time())

        def wake() -> None:
            if sleep.error is None and sleep.step.state == "completed":
                self.last_fired = sleep.id
                self._on_fired(timer.branch)
                self._loop.call_soon(timer.fire, self._loop, context=timer.context)

        sleep.wake, sleep.branch = wake, timer.branch
        self._invocation.open(sleep)
