"""The embedded ff-server: joins a running server, or starts one."""

import contextlib
import fcntl
import json
import os
import subprocess
import threading
from collections.abc import Mapping
from pathlib import Path

from .._transport.connection import Connection
from .._util.forks import begin_anew_in_children
from ..errors import FlowFabricError
from .location import InUse, Owner
from .open_errors import StartFailed, not_yours, read_start_failure, refusal
from .programs import server_command
from .upgrade import find_older_server, stop_server

# Environment variables that are meant for other servers, or for the application's own telemetry and service manager.
NOT_INHERITED_PREFIXES = ("OTEL_", "WATCHDOG_", "LISTEN_")
NOT_INHERITED = (
    "FF_API_TOKEN",
    "FF_API_TOKEN_HASHES",
    "FF_ACCESS_FILE",
    "FF_LISTEN_ADDR",
    "FF_BACKEND",
    "FF_TLS_CERT",
    "FF_TLS_KEY",
    "FF_ENCRYPTION_KEYS",
    "FF_ENV_FILE",
    "JOURNAL_STREAM",
    "NOTIFY_SOCKET",
)
SHELL = "/bin/sh"
MAX_STARTS = 3  # a server that exits without an error from its store may have been killed
NAME_MAX = 80  # bytes; with /proc/self/fd/N/ and .sock, the name must fit in a socket address
NOBODY = (FileNotFoundError, ConnectionRefusedError)  # no process serves the file

child_servers: list[subprocess.Popen[bytes]] = []  # those started without a shell


def use(lock: Path) -> int:
    """Registers this process as a user of the server until it exits. Waits while an old server is stopping."""
    users = os.open(lock, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    fcntl.flock(users, fcntl.LOCK_SH)
    return users


def start(store_url: str, lock: Path, log: Path, listen: str, settings: Mapping[str, str]) -> int:
    """Returns the port that the server listens on. The caller must hold the lock."""
    environment = {
        name: value
        for name, value in os.environ.items()
        if name not in NOT_INHERITED and not name.startswith(NOT_INHERITED_PREFIXES)
    }
    environment |= {"FF_LOG": "warn,server=info", "FF_LOG_FORMAT": "text"}
    environment |= {"FF_SHUTDOWN_GRACE_MS": "300", **settings}  # it exits only when it has no users
    command = [*server_command(), "--listen", listen, "--users", str(lock)]
    if store_url.startswith(("sqlite:", "memory:")):
        command += ["--store-url", store_url]
    else:
        environment["FF_STORE_URL"] = store_url  # every user can read a command line, and this URL has a password
    starts = 0
    while not (announcement := spawn_detached(command, environment, log)):
        starts += 1
        failure = read_start_failure(log.read_text(errors="replace"))
        if failure.store_code or starts == MAX_STARTS:
            raise failure
    return int(json.loads(announcement)["port"])


def spawn_detached(command: list[str], environment: Mapping[str, str], log: Path) -> bytes:
    """Returns the first line that the program prints, or nothing if it exits first.

    The server may outlive this process, so a shell starts it in the background and exits. That keeps it out of the
    application's child processes. Some container images have no shell, and there it stays a child.
    """
    has_shell = os.access(SHELL, os.X_OK)
    with log.open("wb") as errors:
        try:
            process = subprocess.Popen(
                [SHELL, "-c", '"$@" &', "sh", *command] if has_shell else command,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
                start_new_session=True,
            )
        except OSError as problem:
            raise StartFailed(f"cannot start {command[0]} ({problem.strerror})") from None
    assert process.stdout
    with process.stdout:
        line = process.stdout.readline()
    if has_shell or not line:
        process.wait()
    else:
        child_servers[:] = [server for server in [*child_servers, process] if server.poll() is None]
    return line


class Embedded(Owner):
    """A server that this user's processes share through the socket PATH.sock. The first to need it starts it."""

    def __init__(self, name: str, path: str = "") -> None:
        super().__init__(path)
        self.name = name
        self._users = -1
        self._has_joined = False
        self.begin_anew()
        begin_anew_in_children(self)

    def begin_anew(self) -> None:
        self._lock = threading.Lock()  # the file lock is shared with the parent

    def connect(self, timeout_s: float) -> Connection:
        with self._lock:
            if self._users < 0:
                self._use()
            may_replace = not self._has_joined
            with contextlib.suppress(*NOBODY):
                connection = super().connect(timeout_s)
                if not may_replace or not find_older_server(connection):
                    self._has_joined = True
                    return connection
                connection.close()
                self._migrate_beside_older_server(timeout_s)
            self._has_joined = True
            self._use()  # the files may have been deleted in the meantime
            with open(self._beside(".log"), "ab") as turn:
                fcntl.flock(turn, fcntl.LOCK_EX)  # one process starts it, the others wait
                with contextlib.suppress(*NOBODY):
                    connection = super().connect(timeout_s)
                    if not may_replace or not (older := find_older_server(connection)):
                        return connection
                    connection.close()
                    stop_server(older)
                self._start()
            return super().connect(timeout_s)

    def terms(self) -> dict[str, str]:
        return {"file": self.path or self._claim_path()}

    def _beside(self, ending: str) -> Path:
        return Path(self.path + ending)

    def _use(self) -> None:
        self.path = self._claim_path()
        try:
            previous, self._users = self._users, use(self._beside(".users"))
        except OSError as problem:
            raise self._unusable(problem) from None
        if previous >= 0:
            os.close(previous)

    def _migrate_beside_older_server(self, timeout_s: float) -> None:
        """A file has one owner, so only the server that replaces the older one can migrate it."""

    def _claim_path(self) -> str:
        return self.path

    def _unusable(self, problem: OSError) -> FlowFabricError:
        raise NotImplementedError

    def _start(self) -> None:
        raise NotImplementedError


class File(Embedded):
    """A SQLite file, and the process that owns it."""

    def __init__(self, path: Path) -> None:
        path = Path(os.path.realpath(path))  # the socket lies beside the file, not beside a link to it
        if (size := len(os.fsencode(path.name))) > NAME_MAX:
            problem = f"the file name of {path} is {size} bytes long, and the limit is {NAME_MAX}"
            raise FlowFabricError(problem, code="config", field="store", advice="use a shorter name")
        super().__init__(str(path), str(path))

    def _unusable(self, problem: OSError) -> FlowFabricError:
        return not_yours(Path(self.path), problem)

    def _start(self) -> None:
        try:
            start(f"sqlite:{self.path}", self._beside(".users"), self._beside(".log"), "none", {})
        except StartFailed as problem:
            if problem.store_code != "store_busy":
                raise refusal(Path(self.path), str(problem), problem.store_code) from None
            # Or its last owner is still shutting down.
            raise InUse(f"another program is using {self.path}", "stop that program first") from None
