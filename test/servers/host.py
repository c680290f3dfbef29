"""The ports, programs and temporary folders of this machine."""

import atexit
import contextlib
import os
import shutil
import socket
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

HOST = "127.0.0.1"
SKIPPED = 77
TMPFS = "/dev/shm"
TMPFS_FREE_BYTES = 4 << 30  # enough for all the tests that run concurrently


def free_port() -> int:
    """Reserves a port until this process exits, so that no other socket takes it while its server is down.

    The socket stays bound without listening. Only Linux lets a server with SO_REUSEADDR bind such a port.
    """
    holder = socket.socket()
    holder.bind((HOST, 0))
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    port: int = holder.getsockname()[1]
    if sys.platform == "linux":
        atexit.register(holder.close)
    else:
        holder.close()
    return port


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def find_program(name: str) -> str | None:
    """Also searches Debian's folders outside the PATH, and avoids its slow Perl wrapper for PostgreSQL's clients."""
    found = shutil.which(name)
    if found and Path(found).resolve().name != "pg_wrapper":
        return found
    versions = sorted(Path("/usr/lib/postgresql").glob("[0-9]*/bin"), key=lambda folder: -float(folder.parent.name))
    return shutil.which(name, path=os.pathsep.join([*map(str, versions), "/usr/sbin"]))


def program(name: str) -> str:
    """Returns the program's path. If it is missing, skips the test, or fails the test in CI."""
    if found := find_program(name):
        return found
    print(f"{name} is not installed. Run `./dev setup` to install it.", file=sys.stderr)
    sys.exit(1 if os.environ.get("CI") else SKIPPED)


def _can_use_tmpfs() -> bool:
    """A container's tmpfs is usually too small, and so is any tmpfs for the stores of the soak tier."""
    if sys.platform != "linux" or {"TMPDIR", "FF_SOAK"} & os.environ.keys() or not os.access(TMPFS, os.W_OK):
        return False
    status = os.statvfs(TMPFS)
    return status.f_bavail * status.f_frsize >= TMPFS_FREE_BYTES and not status.f_flag & os.ST_NOEXEC


def _save_logs(folder: Path) -> None:
    logs = [path for path in folder.rglob("*log") if (path.name == "log" or path.suffix == ".log") and path.is_file()]
    if not logs:
        return
    saved = Path(tempfile.mkdtemp(prefix="ff-test-logs-"))
    for log in logs:
        shutil.copyfile(log, saved / "-".join(log.relative_to(folder).parts))
    print(f"The servers' logs are saved in {saved}", file=sys.stderr)


@contextlib.contextmanager
def temporary_folder() -> Iterator[Path]:
    """Yields a folder that PostgreSQL's user can enter, unlike pytest's folders.

    The engine rejects a database that has fsync turned off. So the folder is in memory if possible, where a sync is
    free. Set TMPDIR to choose another location. If the block fails, the logs in the folder are saved.
    """
    with tempfile.TemporaryDirectory(prefix="ff-test-", dir=TMPFS if _can_use_tmpfs() else None) as folder:
        os.chmod(folder, 0o755)
        try:
            yield Path(folder)
        except (Exception, SystemExit) as error:
            if not isinstance(error, SystemExit) or error.code not in (None, 0, SKIPPED):
                with contextlib.suppress(OSError):  # must not hide the test's own error
                    _save_logs(Path(folder))
            raise
