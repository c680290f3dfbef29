"""The embedded server for a PostgreSQL or Valkey URL, which the processes of one user on one machine share."""

import contextlib
import errno
import fcntl
import hmac
import os
import stat
import tempfile
from pathlib import Path

from ..errors import FlowFabricError
from .database_urls import DatabaseUrl
from .embedded import Embedded, start
from .joined import Joined
from .location import InUse
from .open_errors import StartFailed

SALT_BYTES = 32
MAX_FOLDERS = 100
SELECTING_VARIABLES = b"PG", b"SSL_CERT_"


class Database(Embedded):
    def __init__(self, url: DatabaseUrl) -> None:
        super().__init__(url.shown)
        self._url = url

    def _claim_path(self) -> str:
        """The name appears in the server's command line, so it is salted against guessing the password from it."""
        try:
            folder = private_folder()
            variables = (b"=".join(item) for item in os.environb.items())
            settings = (variable for variable in variables if variable.startswith(SELECTING_VARIABLES))
            identity = b"\0".join([os.fsencode(self._url.secret), *sorted(settings)])  # as in `ff-server --join`
            digest = hmac.new(read_salt(folder), identity, "sha256")
        except OSError as problem:
            raise self._unusable(problem) from None
        return str(folder / digest.hexdigest()[:24])

    def _migrate_beside_older_server(self, timeout_s: float) -> None:
        """`ff-server --join` replaces that server only after the migration, so its programs keep working."""
        with contextlib.closing(Joined(self.name, self._url.secret)) as joined:
            joined.connect(timeout_s).close()

    def _unusable(self, problem: OSError) -> FlowFabricError:
        message = f"cannot create the embedded server's socket in {problem.filename} ({problem.strerror})"
        return FlowFabricError(message, code="config", field="store", advice="set TMPDIR to a writable directory")

    def _start(self) -> None:
        try:
            start(self._url.secret, self._beside(".users"), self._beside(".log"), f"unix:{self.path}.sock", {})
        except StartFailed as failure:
            reason = str(failure).removeprefix("ff-server: ")
            if failure.is_retryable:
                advice = "check that the database is running and reachable"
                raise InUse(f"cannot reach {self.name} ({reason})", advice) from None
            raise FlowFabricError(f"cannot open {self.name}: {reason}", code="config", field="store") from None


def private_folder() -> Path:
    """Anyone can create names in the temporary directory, so a name that belongs to another user is skipped."""
    parent, number = Path(tempfile.gettempdir()), 0
    while True:
        folder = parent / f"flowfabric-{os.geteuid()}{f'-{number}' if number else ''}"
        with contextlib.suppress(FileExistsError):
            folder.mkdir(0o700)
        found = folder.lstat()
        if stat.S_ISDIR(found.st_mode) and found.st_uid == os.geteuid() and not found.st_mode & 0o077:
            return folder
        number += 1
        if number == MAX_FOLDERS:
            raise PermissionError(errno.EACCES, "it has no directory that only this user can open", str(parent))


def read_salt(folder: Path) -> bytes:
    with open(folder / "salt", "a+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        if not os.fstat(file.fileno()).st_size:
            file.write(os.urandom(SALT_BYTES))
        file.seek(0)
        return file.read()
