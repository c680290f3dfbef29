"""Claims tasks and runs their handlers on threads."""

import contextlib
import logging
import math
import os
import queue
import signal
import sys
import threading
import time
import types
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any

from . import sigterm
from .attempt import fail, perform
from .claims import Claims
from .client import Client
from .completions import Completion, Completions
from .cron import put_schedules
from .duration import Duration, milliseconds
from .errors import FlowFabricError, ServerAway
from .handler import Handler
from .leases import Leases
from .loop import Loop
from .names import choose_queues
from .pool import Pool
from .session import Session
from .takeover import instance_name, take_over
from .tasks import Tasks
from .timeouts import Timeouts

if TYPE_CHECKING:
    import asyncio

log = logging.getLogger("flowfabric")

LOOK_S = 1.0  # at threads whose task was lost
WAIT_S = 0.1  # for the end of others
TOGETHER_S = 0.001
AWAY_S = 1.0  # before the next claim, after one that was refused
SIGNAL_CHECK_S = 0.5
RELEASE_S = 5.0  # how long a stopping worker keeps trying to release its runs
UNKNOWN_MS = 10_000  # before another worker may get what this one does not know


class Worker:
    """Runs an app's tasks in background threads. Create it with `App.worker` and use it in a `with` statement.

    Leaving the block calls `stop`. If the worker was started on the main thread and the program has no SIGTERM handler,
    SIGTERM also leaves the block: it makes `wait` return, or raises `SystemExit` if `wait` was never called.

    If the server or its database is unavailable, the worker logs a warning and keeps retrying. The error is never
    raised in a task or recorded as its failure.
    """

    def __init__(
        self,
        client: Client,
        tasks: Tasks,
        *,
        queues: Collection[str] = (),
        threads: int = 8,
        lease_ms: int = 15_000,
        grace_ms: int = 30_000,
        loop: "asyncio.AbstractEventLoop | None" = None,
        lanes: Collection[str] = (),
    ) -> None:
        self._client = client
        terms = {"worker_id": "python", "worker_instance_id": instance_name(), "lease_ttl_ms": lease_ms}
        self._claims = Claims(client, terms)
        self._asks_once = Client(client.place, patience_s=0)
        self._tasks = tasks
        self._threads = threads
        self._lanes = choose_queues(queues, lanes)  # none: those of the tasks
        self._grace_s = grace_ms / 1000
        self._process = os.getpid()
        self._stopping = threading.Event()
        self._is_terminated = False
        self._wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()  # unlike an Event, safe in a signal handler
        self._waits = False
        self._changed = threading.Condition()
        self._sessions: set[Session] = set()  # tasks that are held
        self._handlers: set[Session] = set()  # those of them whose handlers are at work
        self._pool = Pool()
        self._timeouts = Timeouts()
        self._completions = Completions()
        self._leases = Leases(client, lease_ms)
        self._claimer = threading.Thread(target=self._claim_all, name="flowfabric-claims", daemon=True)
        self._loop = Loop(loop)
        self._must_put_schedules = True

    def __enter__(self) -> "Worker":
        if not self._tasks:
            raise FlowFabricError(
                "cannot start a worker because the app has no tasks",
                code="config",
                field="tasks",
                advice="define one with @app.task()",
            )
        if sys.platform == "win32":
            raise FlowFabricError(
                "workers are not supported on Windows",
                code="config",
                field="tasks",
                advice="use a Linux container or WSL",
            )
        with contextlib.suppress(ServerAway):  # it may still come
            self._asks_once.refuse_old_server()
        self._put_schedules()
        sigterm.catch(self._terminate)
        self._leases.start()
        self._loop.start()
        self._claimer.start()
        self._tasks.heard_by.add(self._claims.interrupt)  # the claim that waits does not ask for a task that is new
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self.stop()
        finally:
            sigterm.release(self._terminate)

    def wait(self, timeout: Duration | None = None) -> bool:
        """Block until the process receives SIGTERM. Use it in a program that only runs a worker.

        Args:
            timeout: How long to block. Defaults to no limit.

        Returns:
            `True` after SIGTERM, or `False` if the timeout passed first.
        """
        self._waits = True
        deadline = math.inf if timeout is None else time.monotonic() + milliseconds(timeout, "timeout") / 1000
        while not self._is_terminated and (remaining_s := deadline - time.monotonic()) > 0:
            # A signal that reaches another thread does not wake this one, and Python runs handlers only here.
            with contextlib.suppress(queue.Empty):
                self._wakeups.get(timeout=min(remaining_s, SIGNAL_CHECK_S))
        return self._is_terminated

    def stop(self, grace: Duration | None = None) -> None:
        """Stop taking new runs, wait for active runs to finish, and release the rest to other workers.

        Releasing a run does not use a retry. A step that was still in progress runs again on the next worker.

        Args:
            grace: How long to wait for active runs. Defaults to the worker's `grace`.
        """
        if self._process != os.getpid() or self._stopping.is_set():
            return  # a fork has none of the threads, and the tasks are its parent's
        grace_s = self._grace_s if grace is None else milliseconds(grace, "grace") / 1000
        self._stopping.set()
        self._tasks.heard_by.discard(self._claims.interrupt)
        self._claims.interrupt()
        with self._changed:
            self._changed.notify_all()
        self._claimer.join()
        self._claims.join()
        try:
            self._wait_for_work(grace_s)
        finally:  # also when somebody is tired of waiting
            deadline = time.monotonic() + RELEASE_S  # for all runs together, in case the server is unreachable
            for session in self._held():
                client = Client(self._client.place, patience_s=deadline - time.monotonic())
                session.give_back(client=client)
                client.close()
            self._leases.stop()
            self._loop.stop()
            self._asks_once.close()

    def _wait_for_work(self, grace_s: float) -> None:
        def at_work() -> list[str]:  # without handlers that hang though their tasks are gone
            return [session.claimed["execution_kind"] for session in self._sessions if not session.ended.is_set()]

        with self._changed:
            self._changed.wait_for(lambda: not self._sessions, min(grace_s, LOOK_S))
            if at_work() and grace_s > LOOK_S:
                names = ", ".join(sorted(at_work()))
                log.warning(
                    "waiting up to %g s for %s to finish. Press Ctrl-C to release the runs now.",
                    grace_s - LOOK_S,
                    names,
                )
                self._changed.wait_for(lambda: not at_work(), grace_s - LOOK_S)

    def _terminate(self, _number: int, _frame: types.FrameType | None) -> None:
        self._is_terminated = True
        self._wakeups.put(None)
        if not self._waits:
            raise SystemExit(128 + signal.SIGTERM)

    def _held(self) -> list[Session]:
        with self._changed:
            return list(self._sessions)

    def _put_schedules(self) -> None:
        """If the server is unreachable, the worker starts anyway and tries again before each claim."""
        if self._must_put_schedules:
            self._must_put_schedules = False  # an invalid schedule is reported once and does not block claims
            try:
                put_schedules(self._client, self._tasks)
            except ServerAway:
                self._must_put_schedules = True

    # ---- claiming ----

    def _claim_all(self) -> None:
        try:
            take_over(self._client, {*self._sought(), "default"})
        except FlowFabricError as problem:
            log.info(
                "cannot take over the runs of crashed workers, so they resume when their leases expire: %s", problem
            )
        while not self._stopping.is_set():
            with self._changed:
                self._changed.wait_for(lambda: self._free() > 0 or self._stopping.is_set(), LOOK_S)
            if self._free() * 2 < self._threads:
                self._stopping.wait(TOGETHER_S)  # quick tasks end together, and one claim is for all of them
            free, since = self._free(), self._claims.interruptions
            if self._stopping.is_set():
                return
            if free < 1:
                continue
            kinds = [] if self._lanes else list(self._tasks)  # submitted without a lane
            try:
                self._put_schedules()
                for session in self._claims.ask(self._sought(), kinds, since, max=free, apart=self._is_idle()):
                    alone_s = session.claimed["kept"].get("alone_ms", 0) / 1000
                    if alone_s:
                        self._begin_alone(session, alone_s)
                    else:
                        self._begin(session)
            except FlowFabricError as problem:
                log.warning("cannot claim runs, and will keep retrying: %s", problem)
                self._stopping.wait(AWAY_S)

    def _free(self) -> int:
        """A handler that hangs keeps its thread, but nobody's place."""
        return self._threads - sum(not session.ended.is_set() for session in list(self._handlers))

    def _is_idle(self) -> bool:
        """Nothing here would be lost with this process."""
        return all(session.ended.is_set() for session in self._held())

    def _sought(self) -> list[str]:
        return sorted(self._lanes or {task.lane for task in list(self._tasks.values())})

    def _begin_alone(self, session: Session, at_most_s: float) -> None:
        """Its worker died: if it kills this process as well, it takes no neighbours along."""
        self._leases.hold(session)
        self._wait_until(self._is_idle, at_most_s)
        self._begin(session)
        self._wait_until(session.ended.is_set, at_most_s)
        if session.ended.is_set():
            self._leases.drop(session)

    def _wait_until(self, over: Callable[[], bool], at_most_s: float) -> None:
        end = time.monotonic() + at_most_s
        while not over() and not self._stopping.is_set() and time.monotonic() < end:
            with self._changed:
                self._changed.wait(WAIT_S)

    def _begin(self, session: Session) -> None:
        kind = session.claimed.get("execution_kind", "")
        handler = self._tasks.get(kind)
        if self._stopping.is_set():
            session.give_back()
        elif handler is None:
            log.warning(
                "run %s belongs to the task %r, which this worker does not define. Releasing it for another worker.",
                session.run_id,
                kind,
            )
            session.give_back(self._client.call("server_time_ms").body["now_ms"] + UNKNOWN_MS)
        else:
            with self._changed:
                self._sessions.add(session)
                self._handlers.add(session)
            self._leases.hold(session)
            self._pool.run(kind, lambda: self._perform(session, handler))

    def _perform(self, session: Session, handler: Handler[..., Any]) -> None:
        def end(problem: FlowFabricError | None) -> None:
            if problem:
                fail(session, handler.name, problem)
            self._leases.drop(session)
            session.end()
            with self._changed:
                self._sessions.discard(session)
                self._changed.notify_all()

        session.retries = handler.retries
        if handler.timeout_ms:
            self._timeouts.begin(session, handler.timeout_ms)
        result = perform(session, handler, self._loop)
        self._timeouts.end(session)
        with self._changed:
            self._handlers.discard(session)
            self._changed.notify_all()
        if result is None:
            end(None)
        else:
            self._completions.add(Completion(session, result, end))
