"""Drives an app with 100 tasks, its ff-server and PostgreSQL one action at a time, so that their work is repeatable.

Each app in drivers/ takes the server's URL as its last argument. It reads lines that have a command and a number, and
prints "done" after each:

    work N      starts a worker with N slots
    stop        stops the worker
    start       submits a run, and waits until its handler has started
    steps N     makes that handler save N steps
    finish      makes that handler return
    enqueue N   submits N jobs in one call
    bulk N      does the same, and waits until every handler has started
    listen N    submits a run that waits for N signals
    signal      sends one of them
    serve N     submits a run that replies to N requests
    request     sends one of them, and waits for the reply
    open N      submits a run that streams N items, and starts a reader
    emit        makes that run emit one item, and waits until the reader has it
    children N  runs a task that awaits N children, one after the other
    sleeps N    runs a task that sleeps N times
"""

import contextlib
import os
import signal
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from peers.servers import disposable
from servers import FfServer, Postgres

from .recorder import RoundTrip, recording

DRIVERS = Path(__file__).resolve().parent / "drivers"
IDLE_CHECKS = 3


def is_busy(pid: int) -> bool:
    """Includes the descendants, but not the calling thread. A thread that waits for a core counts as busy."""
    with contextlib.suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            state = (thread / "stat").read_bytes().rpartition(b") ")[2][:1]
            if state in b"RD" and int(thread.name) != threading.get_native_id():
                return True
            if int(thread.name) == pid and any(map(is_busy, map(int, (thread / "children").read_bytes().split()))):
                return True
    return False


@dataclass(frozen=True)
class Session:
    postgres: Postgres
    server: FfServer
    app: subprocess.Popen[str]
    trips: list[RoundTrip]

    def perform(self, command: str, count: int = 0) -> list[RoundTrip]:
        """Returns the round trips from the command until all processes are idle again."""
        first = len(self.trips)
        print(command, count, file=self.app.stdin, flush=True)
        if not self.app.stdout or self.app.stdout.readline() != "done\n":
            raise RuntimeError(f"the app failed in '{command} {count}'. The server logged:\n{self.server.output()}")
        idle_checks = 0
        while idle_checks < IDLE_CHECKS:
            seen = len(self.trips)
            time.sleep(0.003)
            idle_checks = 0 if is_busy(os.getpid()) or len(self.trips) > seen else idle_checks + 1
        return self.trips[first:]


@contextlib.contextmanager
def open_session(
    folder: Path, program: Path, driver: Sequence[str], wrapper: Sequence[str] = (), **settings: str
) -> Iterator[Session]:
    """`program` is the ff-server, `wrapper` is a command that runs it, and `settings` are its variables."""
    postgres = Postgres(folder, "--autovacuum=off", "--checkpoint_timeout=1d")
    trips: list[RoundTrip] = []
    with disposable(postgres), recording(postgres.port, trips) as port:
        server = FfServer(postgres.url.replace(f":{postgres.port}", f":{port}"), folder / "server.log", program=program)
        server.command[:0] = wrapper
        server.environment |= settings
        pipe, command = subprocess.PIPE, [*driver, server.origin]
        with disposable(server), subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, process_group=0) as app:
            try:
                yield Session(postgres, server, app, trips)
            finally:
                os.killpg(app.pid, signal.SIGKILL)
