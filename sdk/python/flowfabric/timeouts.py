"""The timeout of a task, for runs that have none of their own, as those of curl. The server ends the others."""

import logging
import threading
import time

from .errors import FlowFabricError, TaskEnded
from .session import Session

log = logging.getLogger("flowfabric")

LOOK_S = 0.2


class Timeouts:
    def __init__(self) -> None:
        self._ends: dict[Session, tuple[float, int]] = {}
        self._lock = threading.Lock()
        self._is_watching = False

    def begin(self, session: Session, timeout_ms: int) -> None:
        with self._lock:
            self._ends[session] = time.monotonic() + timeout_ms / 1000, timeout_ms
            if not self._is_watching:
                self._is_watching = True
                threading.Thread(target=self._watch, name="flowfabric-timeouts", daemon=True).start()

    def end(self, session: Session) -> None:
        with self._lock:
            self._ends.pop(session, None)

    def _watch(self) -> None:
        while True:
            time.sleep(LOOK_S)
            with self._lock:
                if not self._ends:
                    self._is_watching = False
                    return
                now = time.monotonic()
                late = [(session, timeout_ms) for session, (end, timeout_ms) in self._ends.items() if end <= now]
            for session, timeout_ms in late:
                self.end(session)
                self._expire(session, timeout_ms)

    def _expire(self, session: Session, timeout_ms: int) -> None:
        try:
            if session.field("attempt_timeout_at") == "":
                reason = f"the attempt exceeded its timeout of {timeout_ms / 1000:g} s"
                session.fail(reason, "attempt_timeout", "timeout")
                session.end()
        except TaskEnded:
            pass
        except FlowFabricError as problem:
            log.warning("run %s exceeded its timeout, but the timeout cannot be recorded: %s", session.run_id, problem)
