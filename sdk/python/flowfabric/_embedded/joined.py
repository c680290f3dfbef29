"""The embedded server of a file or a database. `ff-server --join` parses the URL, and finds or starts the server."""

import contextlib
import json
import os
import subprocess
import sys
import threading
import weakref
from collections.abc import Callable, Mapping

from .._transport.connection import Connection
from .._transport.urls import without_secrets
from .._util.forks import begin_anew_in_children
from ..errors import FlowFabricError, ServerAway
from .location import InUse, place_from
from .programs import NO_TERMINAL, server_command

SIGKILL = 9

joiners: list[subprocess.Popen[bytes]] = []  # kept until they have exited


class Descriptor:
    """A daemon closes all descriptors, and its own files then get their numbers."""

    def __init__(self, number: int) -> None:
        self.number, self._identity = number, os.fstat(number)

    def is_open(self) -> bool:
        with contextlib.suppress(OSError):
            return os.path.samestat(os.fstat(self.number), self._identity)
        return False

    def close(self) -> None:
        if self.is_open():
            os.close(self.number)


class Joined:
    """The server keeps running until `close`, until this object is collected, or until the process exits."""

    def __init__(self, store: str, settings: Mapping[str, str] | None = None) -> None:
        self.name = without_secrets(store)  # until the server has reported its own
        self._settings = {**(settings or {}), "FF_STORE_URL": store}
        self._directory = None if "://" in store or os.path.isabs(store) else os.getcwd()
        self._is_in_memory = store.startswith("memory:")
        self._membership: Descriptor | None = None
        self._terms: dict[str, str] = {}
        self._leave: Callable[[], object] = lambda: None
        self.begin_anew()
        begin_anew_in_children(self)

    def begin_anew(self) -> None:
        self._lock = threading.Lock()  # a fork shares the membership, and so keeps the server running too

    def connect(self, timeout_s: float) -> Connection:
        with self._lock:
            if self._terms:
                try:
                    return place_from(self._terms).connect(timeout_s)
                except FileNotFoundError, ConnectionError:
                    if self._is_in_memory:  # a new server would be empty
                        raise
            self._join()
            return place_from(self._terms).connect(timeout_s)

    def terms(self) -> dict[str, str]:
        """Empty until the server has been reached once."""
        return self._terms

    def membership(self) -> list[int]:
        """A process that inherits these descriptors also keeps the server running."""
        return [self._membership.number] if self._membership and self._membership.is_open() else []

    def close(self) -> None:
        self._leave()

    def _join(self) -> None:
        process = self._start_joiner()
        assert process.stdin and process.stdout and process.stderr
        membership, leave = Descriptor(process.stdin.fileno()), weakref.finalize(self, process.stdin.close)
        try:
            with process.stdout, process.stderr:
                line = process.stdout.readline()
                if not line and process.wait() == -SIGKILL:
                    raise InUse("ff-server was killed during startup", "check that the machine has enough memory")
                self.name, self._terms = read_address(line, b"" if line else process.stderr.readline())
            if "file" in self._terms and not self._is_in_memory:
                # Holding the joiner's lock lets it exit, so that the application has no child that it didn't start.
                membership = lock_users(self._terms["file"])
                close_joiner, leave = leave, weakref.finalize(self, membership.close)
                close_joiner()
                process.wait()
        except BaseException:
            leave()
            raise
        leave.atexit = False  # other exit handlers may still need the server
        self._leave()
        self._membership, self._leave = membership, leave

    def _start_joiner(self) -> subprocess.Popen[bytes]:
        command, pipe = [*server_command(), "--join"], subprocess.PIPE
        environment = {**os.environ, **self._settings}
        environment.pop("FF_ENCRYPTION_KEYS", None)
        try:
            process = subprocess.Popen[bytes](
                command, cwd=self._directory, env=environment, stdin=pipe, stdout=pipe, stderr=pipe, **NO_TERMINAL
            )
        except OSError as problem:
            raise ServerAway(f"cannot start {command[0]} ({problem.strerror}: {problem.filename})") from None
        joiners[:] = [joiner for joiner in [*joiners, process] if joiner.poll() is None]
        return process


def lock_users(base: str) -> Descriptor:
    assert sys.platform != "win32"
    import fcntl

    users = os.open(f"{base}.users", os.O_RDWR | os.O_CLOEXEC)
    fcntl.flock(users, fcntl.LOCK_SH)
    return Descriptor(users)


def read_address(line: bytes, complaint: bytes) -> tuple[str, dict[str, str]]:
    """Returns the store's name, and the terms for `place_from`."""
    if not line:
        reason = complaint.decode(errors="replace").strip() or "ff-server exited without a message"
        advice = "install the version of ff-server that matches this SDK"
        raise FlowFabricError(reason, code="config", field="FLOWFABRIC_SERVER", advice=advice)
    joined = json.loads(line)
    if "warning" in joined:
        import logging  # slow to import

        logging.getLogger("flowfabric").warning("%s", joined["warning"])
    if (error := joined.get("error")) and error["retryable"]:
        raise InUse(error["message"], error["advice"])
    if error:
        raise FlowFabricError(error["message"], code=error["code"], field="store", advice=error["advice"])
    if "socket" in joined:  # a long path is reported through a link that ends with the joiner
        return joined["name"], {"file": os.path.realpath(joined["socket"]).removesuffix(".sock")}
    return joined["name"], {"address_file": joined["address_file"]}
