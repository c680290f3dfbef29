"""Executes sync tasks on a test's own thread, for `TestApp(inline=True)`.

The worker claims runs as usual, but queues their functions here. Whenever the test's thread would wait for the server,
a helper thread waits instead, and the test's thread executes the queued functions.
"""

import collections
import concurrent.futures
import contextlib
import contextvars
import functools
import math
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, TypeVar

from ..._client.finding import RunPages
from ..._embedded.location import Place
from ..._transport.client import Client
from ..._transport.connection import Request
from ..._transport.exchange import Exchange
from ..._transport.long_polls import Waiter
from ..._util.django_transactions import note_outer_transactions
from ...errors import FlowFabricError, StepFailed
from ...hooks import FailedAttempt
from ..machine.history import Fields
from .dispatcher import Dispatcher

T = TypeVar("T")

MAX_SKIPPED_BACKOFFS = 100  # for each run in one call, so that endless retries don't hang a test
MAX_STALL_S = 5  # for which another thread waits while the test's thread executes nothing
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
        self._queue_adders: list[Callable[[str], bool]] = []
        self._jobs: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()  # None only wakes the thread
        self._executed = 0
        self._executed_at = 0.0
        self._queued_at: collections.deque[float] = collections.deque()  # of each job that has not started
        self._context: contextvars.Context | None = None  # of the test's current call
        self._failures: list[BaseException] = []
        self._skipped: collections.Counter[str] = collections.Counter()

    def attach(self, dispatcher: Dispatcher, add_queue: Callable[[str], bool]) -> None:
        self._queue_adders.append(add_queue)
        self._dispatchers.append(dispatcher)
        dispatcher.start_functions = dispatcher.reports.start_report = self._enqueue
        dispatcher.reports.observer = self._note_failure

    def perform(self, exchange: Exchange[T], waiter: Waiter | None = None) -> T:
        with self.executing_due_runs():
            return super().perform(exchange, waiter)

    def send(self, request: Request, waiter: Waiter | None = None) -> Any:
        send = functools.partial(super().send, request, waiter)
        if request.waiting_ms and waiter:  # only a wait for a run has a waiter
            return self.wait_for_run(send)
        if not request.waiting_ms or threading.current_thread() is not self._thread:
            return send()
        # A moving clock ends backoffs itself, and skipping them would race with it.
        return self._execute_during(send, skips_backoffs=False)

    def wait_for_run(self, wait: Callable[[], T]) -> T:
        if threading.current_thread() is self._thread:
            return self._execute_during(wait, skips_backoffs=True)
        outcome = self._start_waiting(wait)
        while not concurrent.futures.wait([outcome], timeout=POLL_S).done:
            self._reject_stalled_wait()
        return outcome.result()

    async def asend(self, request: Request, waiter: Waiter | None = None) -> Any:
        sending = super().asend(request, waiter)
        return await (self.await_for_run(sending) if request.waiting_ms else sending)

    async def await_for_run(self, waiting: Awaitable[T]) -> T:
        """Without this, an async test would wait forever for a sync task."""
        import asyncio

        future = asyncio.ensure_future(waiting)
        try:
            while not future.done():
                if threading.current_thread() is self._thread:
                    self._execute_queued()
                else:
                    self._reject_stalled_wait()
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
            self._queued_at.append(time.monotonic())
            self._jobs.put(job)

    def _reject_stalled_wait(self) -> None:
        """The test's thread may be waiting for this one, as it does in the test client of an ASGI application."""
        queued_at = min(self._queued_at.copy(), default=math.inf)
        if self._context is None and time.monotonic() - max(queued_at, self._executed_at) > MAX_STALL_S:
            raise FlowFabricError(
                "this thread is waiting for a run, but an inline test executes sync tasks only on the test's thread",
                code="config",
                field="inline",
                advice="wait on the test's thread, or use TestApp without inline=True",
            )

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
            if executed == self._executed and not self._skip_backoffs() and not self._serve_other_queues():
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

    def _serve_other_queues(self) -> bool:
        """A submission can name a queue that no task declares. Returns whether a worker has added a queue."""
        pages = RunPages({}, ["queued", "scheduled"], None, None)
        names: set[str] = set()
        while pages.has_more:
            names.update(run.queue for run in super().perform(pages.read_next(self.keys)))
        return any([add_queue(name) for add_queue in self._queue_adders for name in names])

    def _start_waiting(self, wait: Callable[[], T]) -> concurrent.futures.Future[T]:
        outcome: concurrent.futures.Future[T] = concurrent.futures.Future()

        def wait_and_wake() -> None:
            try:
                outcome.set_result(wait())
            except Exception as problem:
                outcome.set_exception(problem)
            self._jobs.put(None)

        threading.Thread(target=wait_and_wake, name="flowfabric-inline", daemon=True).start()
        return outcome

    def _execute_during(self, wait: Callable[[], T], *, skips_backoffs: bool) -> T:
        outcome = self._start_waiting(wait)
        while not outcome.done():
            job = None
            with contextlib.suppress(queue.Empty):
                job = self._jobs.get(timeout=POLL_S)
            if job:
                self._execute(job)
            elif skips_backoffs:
                self._skip_backoffs()
                self._serve_other_queues()
        return outcome.result()

    def _execute_queued(self) -> None:
        while not self._jobs.empty():
            if job := self._jobs.get():
                self._execute(job)

    def _execute(self, job: Callable[[], object]) -> None:
        name, outer = self._thread.name, self._context  # an attempt renames its thread
        self._context = contextvars.copy_context() if outer is None else outer
        self._executed += 1
        self._queued_at.popleft()
        context = self._context.copy()
        try:
            context.run(note_outer_transactions)
            context.run(job)
        finally:
            self._executed_at = time.monotonic()
            self._thread.name, self._context = name, outer
