"""Calls the function of a step in an async task, on the event loop or in a thread."""

import asyncio
import contextvars
import inspect
import time
from typing import Any

from ..._codec.lazy_values import consume_lazy
from ..._codec.unsaved import Unsaved
from ..._util.django_locale import bind_locale
from ..execution.session import Session
from ..execution.step_attempt import StepAttempt, StepCall
from .event_loop import EventLoop

POLL_S = 0.02


class StepExecution:
    """Executes the attempts of one step. Their callbacks do not count as the task function's, so timers and signals are
    delivered while a step runs.
    """

    _finished: asyncio.Future[None] | None = None  # exists while `wait` is called

    def __init__(self, session: Session, loop: EventLoop, call: StepCall) -> None:
        self.operation = call.operation
        self._session = session
        self._loop = loop
        self._call = call
        self._context = contextvars.copy_context()
        self._attempt: StepAttempt | None = None
        self._cancellable: asyncio.Task[None] | None = None

    def start(self) -> None:
        if not self.operation.is_closed or self.is_awaited():
            self._attempt = attempt = StepAttempt(self._session, self._call)
            self._cancellable = self._context.run(self._loop.loop.create_task, self._execute(attempt))
            if self._session.services.supervise_step:
                attempt.cancel_coroutine = lambda: self._loop.submit(self._cancel_coroutine)

    def cancel(self, delay_s: float = 0) -> None:
        """A coroutine gets `delay_s` to return a late result. A sync function always runs to its end."""
        if self._attempt:
            self._attempt.abandon()
        if delay_s > 0:
            self._loop.call_later(delay_s, self._cancel_coroutine)
        else:
            self._cancel_unless_undoable()

    def _cancel_unless_undoable(self) -> None:
        is_calling = self.operation.began and self._cancellable and not self._cancellable.done()
        if is_calling and time.monotonic() < self._session.undoable_until:
            self._loop.call_later(POLL_S, self._cancel_unless_undoable)
        else:
            self._cancel_coroutine()

    def _cancel_coroutine(self) -> None:
        if self._attempt and self._cancellable:
            self._attempt.drop_result()
            self._cancellable.cancel()

    async def wait(self, timeout_s: float) -> None:
        """Waits for the current attempt, which may not have called its function yet."""
        self._finished = self._loop.loop.create_future()
        try:
            await asyncio.wait([self._finished], timeout=timeout_s)
        finally:
            self._finished = None

    def is_awaited(self) -> bool:
        return self._finished is not None

    def is_in_thread(self) -> bool:
        return self._attempt is not None and self._cancellable is None

    def _time_out(self, attempt: StepAttempt) -> None:
        attempt.time_out()
        if self._cancellable:
            self._cancellable.cancel()

    async def _execute(self, attempt: StepAttempt) -> None:
        call = self._call
        for seconds in attempt.pauses():
            await asyncio.sleep(seconds)
        if not attempt.may_begin():
            return
        timeout_ms = attempt.timeout_ms
        timer = timeout_ms and self._loop.call_later(timeout_ms / 1000, lambda: self._time_out(attempt))
        try:
            with attempt:
                if inspect.iscoroutinefunction(call.function):
                    value = consume_lazy(await call.function(*call.args, **call.kwargs))
                else:
                    value = await self._call_in_thread(attempt)
        except BaseException as problem:  # even SystemExit only fails the step
            attempt.fail(problem)
        else:
            attempt.complete(value)
        finally:
            if timer:
                timer.cancel()
            if self._finished and not self._finished.done():
                self._finished.set_result(None)

    async def _call_in_thread(self, attempt: StepAttempt) -> Any:
        call, context = self._call, contextvars.copy_context()
        function = bind_locale(lambda: consume_lazy(call.function(*call.args, **call.kwargs)))
        returned: asyncio.Future[tuple[Any, BaseException | None]] = self._loop.loop.create_future()

        def work() -> None:
            outcome: tuple[Any, BaseException | None]
            try:
                outcome = context.run(function), None
            except BaseException as problem:
                outcome = None, problem
            self._loop.submit(lambda: None if returned.done() else returned.set_result(outcome))

        task, self._cancellable = self._cancellable, None
        self._session.services.pool.run(work)
        value, problem = await returned
        if problem is not None:
            raise problem
        if type(value) is Unsaved or not inspect.isawaitable(value) or attempt.is_unwanted():
            return value
        self._cancellable = task
        return consume_lazy(await value)
