"""Keeps the worker's leases alive through a separate process (renewer.py), which a held GIL cannot block."""

import contextlib
import json
import logging
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

from ..._embedded.interpreter import find_interpreter
from ..._embedded.joined import Joined
from ..._embedded.location import Place
from ..._embedded.programs import NO_TERMINAL
from ..protocol.commands import PROTOCOL
from ..renewer import Renewer
from .lease_file import LeaseFile
from .probes import ProbeServer, ProbeState
from .running_steps import RunningSteps, map_table
from .unconfirmed import Unconfirmed

log = logging.getLogger("flowfabric")

RESTART_S = 1.0
ADDRESS_POLL_S = 0.1
SPARE_ENTRIES = 128  # in the lease file, before it is compacted
RENEWER = Path(__file__).parents[1] / "renewer.py"

# On Windows the renewer gets no console. If stop() killed it while a hidden console was starting, the console's host
# process could survive and keep the renewer's output open, and stop() would wait forever.
if sys.platform == "win32":
    DETACHED: dict[str, Any] = {"creationflags": subprocess.DETACHED_PROCESS | subprocess.CREATE_NEW_PROCESS_GROUP}
else:
    DETACHED = NO_TERMINAL


class Leases:
    is_supervised = False  # a supervisor replaces this process, so the renewer may end it if it freezes
    restart_pipes: Collection[int] = ()  # with which the renewer restarts it instead (restarter.py)
    probe_state: ProbeState | None = None
    probe_server: ProbeServer | None = None

    def __init__(self, place: Place, worker_id: str, lease_ms: int, register_again: Callable[[], None]) -> None:
        self.worker_id = worker_id
        self.lease_ms = lease_ms
        self.running_steps = RunningSteps()
        self._place = place
        self._register_again = register_again
        self._python = find_interpreter() if RENEWER.is_file() else None
        if sys.platform == "win32" and self._python:
            # A virtual environment's python.exe starts the interpreter as a child, which can survive stop().
            self._python = getattr(sys, "_base_executable", self._python)
        self.has_renewer = bool(self._python)
        self.unconfirmed = Unconfirmed(map_table(self.running_steps.source)) if self._python else None
        self._file: LeaseFile | None = None
        self._lock = threading.Lock()
        self._stopped = threading.Event()
        self._process: subprocess.Popen[str] | None = None
        renew = self._supervise if self._python else self._renew_in_this_process
        self._thread = threading.Thread(target=renew, name="flowfabric-leases", daemon=True)

    def start(self) -> None:
        self._file = LeaseFile()
        if self._python and self._place.terms():
            self._start_process()
        self._thread.start()

    def stop(self) -> None:
        self._stopped.set()
        with self._lock:
            if self._process:
                self._process.kill()
        self._thread.join()
        self.close_probes()
        with self._lock:
            if self._file:
                self._file.close()
                self.running_steps.close()
            self._file = None

    def close_probes(self) -> None:
        if self.probe_server:
            self.probe_server.close()

    def update(self, held: Collection[str], added: Collection[str] = (), dropped: Collection[str] = ()) -> None:
        """`held` is every lease of the worker after the change.

        A dropped lease must leave the heartbeats, because a failover can lose the commit that ended it. Renewing the
        lease would then keep its run from every worker.
        """
        with self._lock:
            if self._file and self._file.count > 3 * len(held) + SPARE_ENTRIES:
                self._file.replace(held)
            elif self._file:
                self._file.append(added, dropped)

    def _terms(self) -> dict[str, Any]:
        assert self._file
        return {
            "pid": os.getpid(),
            "worker": self.worker_id,
            "protocol": PROTOCOL,
            "place": self._place.terms(),
            "lease_ms": self.lease_ms,
            "file": self._file.path or self._file.descriptor,
            "is_supervised": self.is_supervised,
            "restart_pipes": [*self.restart_pipes],
            "steps": self.running_steps.source,
        }

    def _start_process(self) -> None:
        with self._lock:
            if self._stopped.is_set():
                self._process = None
                return
            assert self._python
            terms = self._terms()
            inherited: list[int] = []
            if self.probe_state:
                terms["probe_state"] = self.probe_state.source
            if sys.platform != "win32":
                if self.probe_server:
                    terms["listener"] = self.probe_server.listener.fileno()
                inherited = [int(terms[name]) for name in ("file", "steps", "probe_state", "listener") if name in terms]
                # If this is the embedded server's last user, the server must outlive it to get the renewer's report.
                inherited += self._place.membership() if isinstance(self._place, Joined) else []
            self._process = subprocess.Popen(
                [self._python, "-I", "-S", str(RENEWER)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
                pass_fds=[*inherited, *self.restart_pipes],
                **DETACHED,
            )
            assert self._process.stdin
            with contextlib.suppress(OSError):  # the process may have exited
                print(json.dumps(terms), file=self._process.stdin, flush=True)

    def _wait_for_address(self) -> bool:
        """An embedded server may not have started yet. False if the worker stops first."""
        while not self._place.terms():
            if self._stopped.wait(ADDRESS_POLL_S):
                return False
        return True

    def _supervise(self) -> None:
        if not self._process and self._wait_for_address():
            self._start_process()
        while process := self._process:
            assert process.stdout
            for _ in process.stdout:
                self._register_again()
            with contextlib.suppress(OSError), process:
                pass
            if self._stopped.wait(RESTART_S):
                return
            log.warning("the lease renewal process exited with status %s, starting a replacement", process.returncode)
            self._start_process()

    def _renew_in_this_process(self) -> None:
        """There is no interpreter to start. A task that holds the GIL for a whole lease then loses its run."""
        if self._wait_for_address():
            with contextlib.closing(Renewer(self._terms(), self._register_again, self.probe_state)) as renewer:
                renewer.renew(lambda seconds: not self._stopped.wait(seconds))
