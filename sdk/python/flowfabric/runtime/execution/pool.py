"""The worker's threads. A job never waits for another one, but quick jobs share a thread instead of waking one each."""

import contextvars
import logging
import sys
import threading
from collections import deque
from collections.abc import Callable

log = logging.getLogger("flowfabric")

IDLE_S = 10.0


def django_cleanup() -> Callable[[], None] | None:
    """Django has a database connection for each thread, and checks whether it is still usable only after a request."""
    database, conf = sys.modules.get("django.db"), sys.modules.get("django.conf")
    if database is None or (conf and not conf.settings.configured):
        return None
    cleanup: Callable[[], None] | None = getattr(database, "close_old_connections", None)  # it may be importing
    return cleanup


class Pool:
    """While jobs are queued, exactly one more thread is being woken. If the running jobs are quick, the queue is empty
    by the time that thread gets the GIL. If they block, the thread takes a job and wakes the next one.
    """

    def __init__(self) -> None:
        self._jobs: deque[Callable[[], object]] = deque()
        self._idle: list[threading.Lock] = []  # each idle thread waits for its own lock
        self._is_waking = False
        self._lock = threading.Lock()

    def run(self, *jobs: Callable[[], object]) -> None:
        self._jobs.extend(jobs)
        self._wake_one()

    def _wake_one(self) -> None:
        with self._lock:
            if self._is_waking or not self._jobs:
                return
            self._is_waking = True
            if self._idle:
                self._idle.pop().release()
                return
        try:
            threading.Thread(target=self._work, name="flowfabric-pool", daemon=True).start()
        except RuntimeError as problem:
            self._is_waking = False
            log.warning("cannot start a thread, so work waits for a running one: %s", problem)

    def _work(self) -> None:
        alarm = threading.Lock()
        alarm.acquire()
        self._is_waking = False
        while True:
            while self._run_next():
                pass
            with self._lock:
                if self._jobs:
                    continue
                self._idle.append(alarm)
            if not alarm.acquire(timeout=IDLE_S):
                with self._lock:
                    if alarm in self._idle:
                        self._idle.remove(alarm)
                        return
                alarm.acquire()
            self._is_waking = False

    def _run_next(self) -> bool:
        try:
            job = self._jobs.popleft()
        except IndexError:
            return False
        if self._jobs and not self._is_waking:
            self._wake_one()
        try:
            contextvars.Context().run(job)
            if close_old_connections := django_cleanup():
                close_old_connections()
        except Exception:
            log.exception("unexpected error in a worker thread")
        return True
