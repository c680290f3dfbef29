"""An in-memory engine whose clock is controlled by the test."""

import contextlib
import datetime
import logging
import threading
import time

from ._client.unserved_queues import UnservedQueues
from ._definition.registry import Tasks
from ._embedded.joined import Joined
from ._transport.client import Client
from ._transport.connection import Connection
from ._util.timestamps import parse_datetime
from .app import App, apps_with_schedules
from .duration import Duration, milliseconds
from .errors import BadValue, FlowFabricError
from .run import epoch_ms, is_on_worker_loop
from .runtime.dispatch.inline import InlineClient
from .worker import DEFAULT_THREADS, Worker

log = logging.getLogger("flowfabric")

KEEP_MS = 100 * 366 * 86_400_000  # finished runs stay available for inspection
ADVANCE_MS = 3_600_000  # the longest that the server takes to move the clock
HANDLER_MS = 30_000  # of real time, after which the clock stops waiting for a handler

open_tests: list[TestApp] = []


def moment(text: datetime.datetime | str) -> datetime.datetime:
    if isinstance(text, datetime.datetime):
        return text
    try:
        return parse_datetime(text)
    except ValueError:
        raise BadValue(
            "start", f"{text!r} is not a valid date and time", 'use a value such as "2027-03-28T00:55:00Z"'
        ) from None


class NotEntered:
    name = "TestApp"

    def connect(self, timeout_s: float) -> Connection:
        raise FlowFabricError(
            "this TestApp has not been started",
            code="config",
            advice="use it in a with statement: `with TestApp(app) as test`",
        )

    def terms(self) -> dict[str, str]:
        return {}


class TestApp(App):
    """An in-memory store with a worker and a clock that your test controls. Use it in a `with` statement.

    Inside the block, the app uses this store instead of its own, and its tasks run without `app.worker()`. The clock
    moves only when you call `advance`. The pytest fixture `flowfabric_app` provides a started `TestApp()`.
    Isolated tasks run in the test's process, so that your mocks apply to them.

    Args:
        app: The app to test. By default, every `App` in the process is redirected.
        start: The initial time, as a `datetime` or a string such as `"2027-03-28T00:55:00Z"`. Defaults to the current
            time.
        inline: Run sync tasks on the thread that enters the block, with its database connections and a copy of its
            context variables. Each sync call of that thread, such as `submit`, executes all due runs and skips their
            backoffs. If a run without a parent fails permanently, the call raises the original exception. The pytest
            fixture `flowfabric_inline` sets this option.

    Raises:
        BadValue: `start` is not a valid date and time.
    """

    __test__ = False  # pytest would otherwise collect this class

    def __init__(
        self, app: App | None = None, *, start: datetime.datetime | str | None = None, inline: bool = False
    ) -> None:
        self.tasks = app.tasks if app else Tasks()
        self._task_defaults = app._task_defaults if app else {}
        self.client = Client(NotEntered())
        if app:
            self.client.keys = app.client.keys
        self._start_ms = None if start is None else epoch_ms(moment(start))
        self._stands_for = app
        self._is_inline = inline
        self._open = contextlib.ExitStack()
        self._workers: list[tuple[Tasks, Worker]] = []
        self._lock = threading.Lock()

    def __enter__(self) -> TestApp:
        with contextlib.ExitStack() as opened:
            self.client = self._serve(opened)
            open_tests.append(self)
            opened.callback(self._redirect_to_newest_test)
            opened.callback(open_tests.remove, self)
            self._redirect_to_newest_test()
            self._workers = []
            self._open = opened.pop_all()
        try:
            self.connect()  # schedules may start runs before the first call
        except BaseException:
            self._open.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._open.close()

    def connect(self) -> Client:
        return self.work_for(self)

    def work_for(self, app: App) -> Client:
        """Start a worker for the app's tasks, unless it has one. The SDK calls this on the app's first call."""
        with self._lock:
            worker = next((worker for tasks, worker in self._workers if tasks is app.tasks), None)
            if worker:
                worker._update()  # for tasks and limits that were defined since
            elif app.tasks:
                # The clock takes a waiting claim to mean that its worker is idle. `threads` makes it the only claim.
                worker = Worker(self.client, app.tasks, threads=DEFAULT_THREADS, process_options=None)
                if isinstance(self.client, InlineClient):
                    self.client.attach(worker._dispatcher, worker._add_queue)
                self._open.enter_context(worker)
                if self._is_inline:
                    self._open.callback(worker.stop, 0)  # no thread is left to execute its queued runs
                self._workers.append((app.tasks, worker))
        return self.client

    @property
    def now(self) -> datetime.datetime:
        """The current time of the test clock, in UTC."""
        return datetime.datetime.fromtimestamp(self._now_ms() / 1000, datetime.UTC)

    def advance(
        self,
        length: Duration | datetime.datetime = 0.0,
        /,
        *,
        days: float = 0,
        hours: float = 0,
        minutes: float = 0,
        seconds: float = 0,
    ) -> None:
        """Move the clock forward, and run everything that becomes due on the way: sleeps, timeouts, retries and
        schedules.

        It returns when the worker has processed that work and called the `on_failure` hooks. It waits at most 30
        seconds of real time for a task or hook that is still running.

        Args:
            length: A duration, or the `datetime` to advance to. Defaults to 0, which only runs what is already due.
            days: Days to add to a duration.
            hours: Hours to add to a duration.
            minutes: Minutes to add to a duration.
            seconds: Seconds to add to a duration.

        Raises:
            BadValue: The duration is invalid, or the `datetime` is before `now`.
        """
        if is_on_worker_loop() and any(task.is_async for tasks, _ in self._workers for task in tasks.values()):
            log.warning("advance() blocks the event loop that runs async tasks. Use `await test.aadvance()` instead.")
        if isinstance(length, datetime.datetime):
            to = epoch_ms(length)
        else:
            more = datetime.timedelta(days=days, hours=hours, minutes=minutes, seconds=seconds)
            to = self._now_ms() + milliseconds(length, "length") + milliseconds(more, "length")
        if to < self._now_ms():
            raise BadValue(
                "length",
                f"{length} is before the current test time",
                "use a later time, because the clock only moves forward",
            )
        for app in [self] if self._stands_for else [self, *apps_with_schedules]:
            if app.stand_in is self or app is self:
                self.work_for(app)
        for _, worker in list(self._workers):
            worker._update()
        if isinstance(self.client, InlineClient):
            with self.client.executing_due_runs():
                self._move_clock(to)
        else:
            self._move_clock_and_wait_for_hooks(to)
        if self.client.unserved_queues:
            self.client.perform(self.client.unserved_queues.warn())

    def _move_clock_and_wait_for_hooks(self, to: int) -> None:
        """Failure hooks run in the background and may submit runs, so this repeats until no attempt has failed."""
        dispatchers = [worker._dispatcher for tasks, worker in list(self._workers) if tasks.hooks.on_failure]
        deadline = None
        while not deadline or time.monotonic() < deadline:
            reported = sum(dispatcher.reports.count for dispatcher in dispatchers)
            self._move_clock(to)
            deadline = deadline or time.monotonic() + HANDLER_MS / 1000
            for dispatcher in dispatchers:
                dispatcher.wait_for_reports(deadline - time.monotonic())
            if reported == sum(dispatcher.reports.count for dispatcher in dispatchers):
                return

    def _move_clock(self, to: int) -> None:
        self.client.call("advance_clock", waiting_ms=ADVANCE_MS, to=to, has_wait_ms=True, wait_ms=HANDLER_MS)

    async def aadvance(
        self,
        length: Duration | datetime.datetime = 0.0,
        /,
        *,
        days: float = 0,
        hours: float = 0,
        minutes: float = 0,
        seconds: float = 0,
    ) -> None:
        """The async form of `advance`. Use it inside `app.lifespan()`, where async tasks need the test's event loop."""
        from ._util.in_thread import in_thread  # imports asyncio, which is slow

        moving = in_thread(lambda: self.advance(length, days=days, hours=hours, minutes=minutes, seconds=seconds))
        await self.client.await_for_run(moving)

    def _redirect_to_newest_test(self) -> None:
        newest = next((test for test in reversed(open_tests) if test._stands_for is self._stands_for), None)
        if not self._stands_for:
            App.stand_in = newest
        elif newest:
            self._stands_for.stand_in = newest
        else:
            del self._stands_for.stand_in

    def _now_ms(self) -> int:
        return int(self.client.call("server_time_ms").body["now_ms"])

    def _serve(self, opened: contextlib.ExitStack) -> Client:
        settings = {"FF_TEST_CLOCK": str(self._start_ms or 1), "FF_DEV_MODE": "1", "FF_RETENTION_MS": str(KEEP_MS)}
        place = opened.enter_context(contextlib.closing(Joined("memory:", settings)))
        client = InlineClient(place, lambda: self._move_clock(self._now_ms())) if self._is_inline else Client(place)
        client.clock_stands = True
        client.unserved_queues = None if self._is_inline else UnservedQueues()
        client.keys = self.client.keys
        opened.callback(client.close)
        return client
