"""Threads of the main process that watch the tasks in the pool. They run no application code, because Celery forks."""

import contextlib
import functools
import logging
import threading
import time
import weakref
from collections.abc import Callable

from ...runtime.dispatch.dispatcher import Dispatcher
from ..revocation import REVOKED, TERMINATED, find_termination_signal
from .feeder import Feeder
from .held_run import HeldRun
from .step_notes import read_notes

log = logging.getLogger("flowfabric")

CHECK_S = 0.1
WATCH_AFTER_S = 0.2  # most tasks end sooner, and need no request for events
SIGNAL_CHECK_S = 1.0  # while a revoked task is running


class Supervisor:
    def __init__(self, feeder: Feeder, dispatcher: Dispatcher, follow_worker: Callable[[], None]) -> None:
        self._feeder = feeder
        self._dispatcher = dispatcher
        self._follow_worker = follow_worker
        self._revoked: weakref.WeakSet[HeldRun] = weakref.WeakSet()
        self._stopped = threading.Event()

    def start(self) -> None:
        threading.Thread(target=self._check_all, name="flowfabric-supervisor", daemon=True).start()
        if self._feeder.node.step_sockets:
            threading.Thread(target=self._apply_notes, name="flowfabric-steps", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()
        if sockets := self._feeder.node.step_sockets:
            with contextlib.suppress(OSError):
                sockets[1].send(b"")

    def _apply_notes(self) -> None:
        assert self._feeder.node.step_sockets
        reader, writer = self._feeder.node.step_sockets
        with reader, writer:
            for lease, method, *arguments in read_notes(reader):
                with self._feeder.lock:
                    if held := self._feeder.by_lease.get(lease):
                        getattr(held.steps, method)(*arguments)

    def _check_all(self) -> None:
        while not self._stopped.wait(CHECK_S):
            try:
                self._follow_worker()
                if self._feeder.worker.can_interrupt:
                    self._check_tasks()
            except Exception:
                log.exception("unexpected error while supervising the pool")

    def _check_tasks(self) -> None:
        feeder, now = self._feeder, time.monotonic()
        has_long_task = False
        for held in filter(HeldRun.is_executing, feeder.active()):
            run = held.run
            with feeder.lock:
                held.steps.take_new_overdue()
                if run.is_lost or now >= held.kill_at or held.steps.must_kill():
                    held.kill()
            if run.cancel_reason in (REVOKED, TERMINATED) and held.is_message and held not in self._revoked:
                self._revoked.add(held)
                self._dispatcher.pool.run(functools.partial(self._terminate_on_request, held))
            if feeder.worker.forks and now - held.began > WATCH_AFTER_S:
                has_long_task = True
                if not run.is_ended:
                    self._dispatcher.watch(run)
        if has_long_task:
            feeder.loop.post_if_idle(feeder.worker.notice_dead_processes)

    def _terminate_on_request(self, held: HeldRun) -> None:
        while held.is_executing():
            if name := find_termination_signal(self._feeder.node.store, held.headers["id"]):
                self._feeder.loop.post(functools.partial(held.terminate, name))
                return
            if self._stopped.wait(SIGNAL_CHECK_S):
                return
