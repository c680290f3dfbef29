"""The tasks that a worker holds: a process of their own renews their leases (renewer.py)."""

import contextlib
import json
import logging
import os
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from .client import Client
from .errors import FlowFabricError
from .interpreter import find_interpreter
from .renewer import Renewer
from .session import Session
from .slots import Slots

log = logging.getLogger("flowfabric")

AGAIN_S = 1.0  # after that process has ended by itself
WARN_EVERY_S = 30.0
RENEWER = Path(__file__).with_name("renewer.py")


class Leases:
    def __init__(self, client: Client, lease_ms: int) -> None:
        self._client = Client(client.place, patience_s=0)  # the renewer reports an outage every second
        self._next_warning = 0.0
        self._python = find_interpreter() if RENEWER.is_file() else None
        self._lease_ms = lease_ms
        self._slots: Slots
        self._held: dict[str, tuple[Session, int]] = {}
        self._lock = threading.Lock()
        self._over = threading.Event()
        self._process: subprocess.Popen[str] | None = None
        renew = self._listen if self._python else self._renew_in_this_process
        self._thread = threading.Thread(target=renew, name="flowfabric-leases", daemon=True)

    def start(self) -> None:
        self._slots = Slots()
        if self._python:
            self._process = self._begin()
        self._thread.start()

    def stop(self) -> None:
        self._over.set()
        with self._lock:
            if self._process:
                self._process.kill()
        self._thread.join()
        self._client.close()
        with self._lock:
            self._held.clear()  # handlers that hang end later
            self._slots.close()

    def hold(self, session: Session) -> None:
        with self._lock:
            if session.name not in self._held:
                self._held[session.name] = session, self._slots.put(session.name, session.handle)

    def drop(self, session: Session) -> None:
        with self._lock:
            if held := self._held.pop(session.name, None):
                self._slots.clear(held[1])

    def _begin(self) -> "subprocess.Popen[str] | None":
        """None: the worker has stopped."""
        assert self._python
        command = [self._python, "-I", "-S", str(RENEWER)]
        with self._lock:
            if self._over.is_set():
                return None
            self._process = subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
                start_new_session=True,
                pass_fds=[self._slots.file],
            )
            assert self._process.stdin
            with contextlib.suppress(OSError), self._process.stdin as told:  # it may have ended
                told.write(json.dumps(self._terms()) + "\n")
            return self._process

    def _terms(self) -> dict[str, Any]:
        place = self._client.place.terms()
        return {"worker": os.getpid(), "place": place, "lease_ms": self._lease_ms, "file": self._slots.file}

    def _renew_in_this_process(self) -> None:
        """Without an interpreter to start. A task that holds the GIL for a whole lease then loses its run."""
        Renewer(self._terms(), self._hear).keep(lambda seconds: not self._over.wait(seconds))

    def _listen(self) -> None:
        process = self._process
        while process:
            assert process.stdout
            for line in process.stdout:
                self._hear(line.strip())
            with contextlib.suppress(OSError), process:
                pass
            if self._over.wait(AGAIN_S):
                return
            log.warning("the lease renewal process exited with status %s, starting a replacement", process.returncode)
            process = self._begin()

    def _hear(self, word: str) -> None:
        if self._over.is_set():
            return
        if word == "away":
            try:
                self._client.close()  # a connection from before the outage would fail without restarting the server
                self._client.call("server_time_ms")  # starts it, if it is this app's own
            except FlowFabricError as problem:
                if time.monotonic() >= self._next_warning:
                    self._next_warning = time.monotonic() + WARN_EVERY_S
                    log.warning("cannot renew leases, and will keep retrying: %s", problem)
            return
        with self._lock:
            held = self._held.get(word)
        if held:
            held[0].end()
