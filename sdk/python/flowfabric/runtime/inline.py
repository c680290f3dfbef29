"""Executes sync tasks on a test's own thread, for `TestApp(inline=True)`.

The worker claims runs as usual, but queues their functions here. Whenever the test's thread would wait for the server,
a helper thread waits instead, and the test's thread executes the queued functions.
"""

import collections
import concurrent.futures
import contextlib
import contextvars
import functools
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, TypeVar

from .._client.finding import RunPages
from .._embedded.location import Place
from .._transport.client import Client
from .._transport.connection import Request
from .._transport.exchange import Exchange
from .._transport.long_polls import Waiter
from .._util.django_transactions import note_outer_transactions
from ..errors import FlowFabricError, StepFailed
from ..hooks import FailedAttempt
from .dispatcher import Dispatcher
from .history import Fields

T = TypeVar("T")

MAX_SKIPPED_BACKOFFS = 100  # for each run in one call, so that endless retries don't hang a test
POLL_S = 0.02
RESPONSE_POLL_S = 0.001


class InlineClient(Client):
    """`wait_for_workers` blocks until the server has no due work, without moving its clock."""

    is_inline = True

    def __init__(self, place: Place, wait_for_workers: Callable[[], object]) -> None:
        super().__init__(place)
        self._wait_for_workers = wait_for_workers
        self._thread = threading.current_thread()
        self._dispatchers: list[Dispatcher] = []
        self._jobs: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()  # None only wakes the thread
        self._executed = 0
        self._context: contextvars.Context | None = None  # of the test's current call
        self._failures: list[BaseException] = []
        self._skipped: collections.Counter[str] = collections.Counter()

    def attach(self, dispatcher: Dispatcher) -> None:
        self._dispatchers.append(dispatcher)
        dispatcher.start_functions = dispatcher.reports.start_report = self._enqueue
        dispatcher.reports.observer = self._note_failure

    def perform(self, exchange: Exchange[T], waiter: Waiter | None = None) -> T:
        with self.executing_due_runs():
            return super().perform(exchange, waiter)

    def send(self, request: Request, waiter: Waiter | None = None) -> Any:
        send = functools.partial(super().send, request, waiter)
        if not request.waiting_ms or threading.current_thread() is not self._thread:
            return send()
        # Only a wait for a run has a waiter. A moving clock ends backoffs itself, and skipping them would race with it.
        return self._execute_during(send, skips_backoffs=waiter is not None)

    async def asend(self, request: Request, waiter: Waiter | None = None) -> Any:
        sending = super().asend(request, waiter)
        return await (self.aexecute_during(sending) if request.waiting_ms else sending)

    async def aexecute_during(self, waiting: Awaitable[T]) -> T:
        """Without this, an async test would wait forever for a sync task."""
        import asyncio

        future = asyncio.ensure_future(waiting)
        try:
            while threading.current_thread() is self._thread and not future.done():
                self._execute_queued()
                await asyncio.wait([future], timeout=POLL_S)
            return await future
        finally:
            future.cancel()

    @contextlib.contextmanager
    def executing_due_runs(self) -> Iterator[None]:
        """Surrounds a call of the test. It has no effect on calls from tasks and from other threads."""
        if self._context is not None or threading.current_thread() is not self._thread:
            yield
            return
        self._context = contextvars.copy_context()
        self._skipped.clear()
        try:
            self._settle()
            try:
                yield
            except FlowFabricError:
                self._settle()  # the call may have failed because its run did
                raise
            self._settle()
        finally:
            self._context = None

    def _enqueue(self, *jobs: Callable[[], object]) -> None:
        for job in jobs:
            self._jobs.put(job)

    def _note_failure(self, claim: Fields, failure: FailedAttempt) -> None:
        problem = failure.exception
        if isinstance(problem, KeyboardInterrupt):
            self._skipped[failure.run_id] = MAX_SKIPPED_BACKOFFS
            self._failures.insert(0, problem)
        elif failure.final and not claim.get("parent"):
            self._failures.append((problem.__cause__ or problem) if isinstance(problem, StepFailed) else problem)

    def _settle(self) -> None:
        while True:
            executed = self._executed
            self._wait_for_workers()
            while any(dispatcher.has_unconfirmed_endings() for dispatcher in self._dispatchers):
                time.sleep(RESPONSE_POLL_S)  # the response may still cause a failure report
            self._execute_queued()
            if executed == self._executed and not self._skip_backoffs():
                break
        failures, self._failures = self._failures, []
        if failures:
            raise failures[0]

    def _skip_backoffs(self) -> bool:
        """Returns whether any run has become ready."""
        pages, before = RunPages({}, "retrying", None, None), self._skipped.total()
        while pages.has_more:
            for run in super().perform(pages.read_next(self.keys)):
                if self._skipped[run.id] >= MAX_SKIPPED_BACKOFFS:
                    continue
                self._skipped[run.id] += 1
                try:
                    self.call("retry_now", execution_id=run.id)
                except FlowFabricError as problem:
                    if problem.code != "execution_not_eligible":  # the run's status has changed in the meantime
                        raise
        return self._skipped.total() > before

    def _execute_during(self, wait: Callable[[], T], *, skips_backoffs: bool) -> T:
        outcome: concurrent.futures.Future[T] = concurrent.futures.Future()

        def wait_and_wake() -> None:
            try:
                outcome.set_result(wait())
            except Exception as problem:
                outcome.set_exception(problem)
            self._jobs.put(None)

        threading.Thread(target=wait_and_wake, name="flowfabric-inline", daemon=True).start()
        while not outcome.done():
            job = None
            with contextlib.suppress(queue.Empty):
                job = self._jobs.get(timeout=POLL_S)
            if job:
                self._execute(job)
            elif skips_backoffs:
                self._skip_backoffs()
        return outcome.result()

    def _execute_queued(self) -> None:
        while not self._jobs.empty():
            if job := self._jobs.get():
                self._execute(job)

    def _execute(self, job: Callable[[], object]) -> None:
        name, outer = self._thread.name, self._context  # an attempt renames its thread
        self._context = contextvars.copy_context() if outer is None else outer
        self._executed += 1
        context = self._context.copy()
        try:
            context.run(note_outer_transactions)
            context.run(job)
        finally:
            self._thread.name, self._context = name, outer
