"""Drives the invocation of a sync task. A thread that waits for an operation has settled, so it calls `advance`."""

import contextvars
import sys
import threading
import time
import traceback
from collections.abc import Collection
from typing import Any

from ..._codec.lazy_values import consume_lazy
from ..._util.django_locale import bind_locale
from ...errors import TaskEnded
from ..machine.cancel_delivery import CancelDelivery
from ..machine.cancellation import has_effect, is_caused_by_request
from ..machine.operations import Operation
from .session import Session
from .step_attempt import StepAttempt, StepCall

QUIET_S = 0.05  # in a task that uses several threads, how long a thread may take from one call to the next
REPLAY_QUIET_S = 5.0  # the same, if the history shows that a call is still to come
THREAD_MODULES = ("threading", "concurrent.futures.thread")


class Threads:
    _grace_timer: threading.Timer | None = None

    def __init__(self, session: Session, main_thread: int) -> None:
        self._session = session
        self._alarms: list[threading.Lock] = []  # each waiting thread blocks on its own
        self._main_thread = main_thread
        self._has_other_threads = False
        self._last_call = 0.0
        self._receivers: dict[Any, Operation] = {}  # by thread, the last operation that raised a cancellation request

    @staticmethod
    def of(session: Session, main_thread: int) -> Threads:
        """The driver is created on first use, because many tasks have no steps."""
        invocation = session.invocation
        driver = invocation.driver
        if driver is None:
            with invocation.lock:
                driver = invocation.driver = invocation.driver or Threads(session, main_thread)
        assert isinstance(driver, Threads)
        return driver

    def notify(self) -> None:
        while self._alarms:
            self._alarms.pop(0).release()
        if cancellation := self._session.invocation.cancellation:
            self._update_grace_timer(cancellation)

    def _update_grace_timer(self, cancellation: CancelDelivery) -> None:
        is_blocked = cancellation.is_blocked(self._session.invocation)
        if is_blocked and not self._grace_timer:
            grace_s = min(self._session.services.grace_s, threading.TIMEOUT_MAX)
            self._grace_timer = threading.Timer(grace_s, self._interrupt_steps, [cancellation])
            self._grace_timer.daemon = True
            self._grace_timer.start()
        elif self._grace_timer and not is_blocked:
            self._grace_timer.cancel()
            self._grace_timer = None

    def _interrupt_steps(self, cancellation: CancelDelivery) -> None:
        """A step occupies the task's thread, so the run is released and its next invocation raises the request."""
        invocation = self._session.invocation
        with invocation.lock:
            if self._grace_timer is not threading.current_thread() or not cancellation.is_blocked(invocation):
                return
            for attempt in list(self._session.running):
                if isinstance(attempt, StepAttempt):
                    attempt.drop_result()
                    attempt.abandon()
            invocation.end("release")

    def has_other_branches(self) -> bool:
        return self._has_other_threads

    def has_timeouts(self) -> bool:
        return False

    def save_timeouts(self) -> bool:
        return False

    def is_handling_request(self, owed: Collection[object]) -> bool:
        """A handler may pass its steps to other threads, which don't inherit its exception."""
        handled = map(sys._current_exceptions().get, (self._main_thread, *self._receivers))
        return any(map(is_caused_by_request, handled))

    def is_unaware_of_request(self, operation: Operation) -> bool:
        """An executor starts its next job before the task function reads the error of the last job."""
        return operation.branch != self._main_thread and all(map(self.has_ended_branch, self._receivers.values()))

    def has_ended_branch(self, operation: Operation) -> bool:
        """An error that ends a thread or the job of an executor has their frames in its traceback."""
        frames = traceback.walk_tb(operation.error.__traceback__ if operation.error else None)
        return any(frame.f_globals.get("__name__") in THREAD_MODULES for frame, _ in frames)

    def patience_s(self, branch: object = None) -> float:
        """Other threads may be about to open operations, and Python cannot tell."""
        return max(0, self._last_call + QUIET_S - time.monotonic()) if self._has_other_threads else 0

    def replay_patience_s(self) -> float:
        return max(0, self._last_call + REPLAY_QUIET_S - time.monotonic()) if self._has_other_threads else 0

    def perform(self, operation: Operation, call: StepCall | None = None, *, is_repeatable: bool = False) -> None:
        """Blocks until the operation has its outcome. If it is a step, this thread executes the step's function."""
        invocation = self._session.invocation
        with invocation.lock:
            if invocation.is_ended:
                raise TaskEnded
            if (handled := sys.exc_info()[1]) is not None:
                self._session.check_cleanup(operation, handled)
            operation.branch = threading.get_ident()
            if operation.branch != self._main_thread:
                self._has_other_threads = True
            operation.wake = self._wake
            invocation.open(operation, is_repeatable=is_repeatable, handled=handled)
            self._wait(operation, call)
        while call and not operation.is_closed:
            self._execute(call)
            with invocation.lock:
                self._wait(operation, call)

    def finish_forgotten_work(self) -> None:
        """The function has returned. Blocks until the steps and children of its other threads have finished."""
        invocation = self._session.invocation
        with invocation.lock:
            if invocation.is_ended or not any(map(has_effect, invocation.pending)):
                return
            while not invocation.is_ended and (any(map(has_effect, invocation.pending)) or self.patience_s()):
                self._wait_for_change(self.patience_s() or None)
            if invocation.is_ended:
                raise TaskEnded

    def wind_down(self) -> None:
        """The function has raised a cancellation request. Blocks until its other threads have cleaned up."""
        invocation = self._session.invocation
        with invocation.lock:
            while not invocation.is_ended:
                delay_s = invocation.advance()
                if delay_s != 0 and not invocation.is_ended:
                    self._wait_for_change(delay_s)

    def _wake(self) -> None:
        """A lone thread is either the caller of `advance`, or is notified of the response that caused this call."""
        if self._has_other_threads:
            self._last_call = time.monotonic()
            while self._alarms:
                self._alarms.pop(0).release()

    def _wait_for_change(self, timeout_s: float | None) -> None:
        """Releases the invocation's lock meanwhile. A `threading.Condition` would add 5% to the cost of a step."""
        lock, alarm = self._session.invocation.lock, threading.Lock()
        alarm.acquire()
        self._alarms.append(alarm)
        lock.release()
        try:
            alarm.acquire(True, -1 if timeout_s is None else timeout_s)
        finally:
            lock.acquire()

    def _wait(self, operation: Operation, call: StepCall | None) -> None:
        """Returns when the operation has its outcome, or when its function must be executed."""
        invocation = self._session.invocation
        if self._has_other_threads:
            self._last_call = time.monotonic()
        while not operation.is_closed:
            if invocation.is_ended:
                raise TaskEnded
            if call and call.operation.must_execute:
                break
            delay_s = invocation.advance()
            if delay_s != 0 and not invocation.is_ended and not (call and call.operation.must_execute):
                self._wait_for_change(delay_s)
        if operation.has_cancel_record:
            self._receivers[operation.branch] = operation
        if self._has_other_threads:
            self._last_call = time.monotonic()

    def _execute(self, call: StepCall) -> None:
        attempt = StepAttempt(self._session, call)
        for seconds in attempt.pauses():
            time.sleep(seconds)
        if not attempt.may_begin():
            return
        if attempt.timeout_ms is None:
            call_function(attempt, call)
            return
        if self._session.services.client.is_inline:  # another thread would have another database connection
            timer = threading.Timer(min(attempt.timeout_ms / 1000, threading.TIMEOUT_MAX), attempt.time_out)
            timer.daemon = True
            timer.start()
            contextvars.copy_context().run(call_function, attempt, call)
            timer.cancel()
            return
        context, started, returned = contextvars.copy_context(), threading.Event(), threading.Event()
        call_in_locale = bind_locale(call_function)

        def call_in_pool() -> None:
            context.run(call_in_locale, attempt, call, started)
            returned.set()
            started.set()  # the function is not called if middleware fails

        self._session.services.pool.run(call_in_pool)
        started.wait()  # waiting for a thread does not count toward the timeout
        if not returned.wait(attempt.timeout_ms / 1000):
            attempt.time_out()


def call_function(attempt: StepAttempt, call: StepCall, started: threading.Event | None = None) -> None:
    try:
        with attempt:
            if started:
                started.set()
            value = consume_lazy(call.function(*call.args, **call.kwargs))
    except BaseException as problem:  # even SystemExit only fails the step
        if attempt.is_abort(problem):
            raise
        attempt.fail(problem)
    else:
        attempt.complete(value)
