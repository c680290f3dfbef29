"""PostgreSQL, with a data directory that is copied from a template, and PgBouncer."""

import os
import signal
import socket
import stat
import struct
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from .daemon import Daemon
from .host import HOST, free_port, is_listening, program
from .polling import TIMEOUT_S

UNPRIVILEGED_ID = 65534  # PostgreSQL and PgBouncer don't run as root
TEMPLATES = Path("/tmp")  # tests change HOME and TMPDIR
TEMPLATE_VERSION = 1  # increase it when you change Postgres.run_initdb
PROTOCOL_VERSION = 3 << 16
CANNOT_CONNECT_NOW = b"C57P03\0"
PGBOUNCER_INI = """
[databases]
postgres = host=127.0.0.1 port={target_port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = users
{settings}
"""


def give_to_postgres(path: Path) -> None:
    if os.geteuid() == 0:
        os.chown(path, UNPRIVILEGED_ID, UNPRIVILEGED_ID)


def run_sql(url: str, statements: str) -> str:
    """Returns the rows, one on each line."""
    command = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url]
    return subprocess.check_output(command, input=statements, text=True).strip()


def _unprivileged(name: str, *arguments: str) -> list[str]:
    setpriv = ["setpriv", f"--reuid={UNPRIVILEGED_ID}", f"--regid={UNPRIVILEGED_ID}", "--clear-groups"]
    return [*(setpriv if os.geteuid() == 0 else []), program(name), *arguments]


def _create_folder(folder: Path) -> Path:
    folder.mkdir()
    folder.parent.chmod(folder.parent.stat().st_mode | stat.S_IXOTH)
    give_to_postgres(folder)
    return folder


class Postgres(Daemon):
    """A durable server with the superuser `app`. `settings` are options of the `postgres` program.

    Copies of the template have the same system identifier, so the engine takes them for one cluster. For an unrelated
    cluster, pass `create=Postgres.run_initdb`.
    """

    stop_signal = signal.SIGINT  # disconnects the clients instead of waiting for them

    def __init__(
        self, work: Path, *settings: str, port: int = 0, create: Callable[[Postgres], None] | None = None
    ) -> None:
        self.port = port or free_port()
        self.url = f"postgres://app@{HOST}:{self.port}/postgres"
        folder = _create_folder(work / f"postgres-{self.port}")
        self.data = folder / "data"
        command = _unprivileged("postgres", "-D", "data", "-h", HOST, "-p", str(self.port), "-k", "", *settings)
        super().__init__(command, folder, folder / "log", self._accepts_logins)
        (create or Postgres._copy_template)(self)

    def sql(self, statements: str, url: str | None = None) -> str:
        return run_sql(url or self.url, statements)

    def disconnect_clients(self) -> None:
        """Closes the engines' connections, as a firewall or an idle timeout does."""
        self.sql("SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE application_name = 'flowfabric'")

    def run_tool(self, name: str, *arguments: str, stdin: bytes = b"") -> None:
        """Runs a program as the server's user. The caller's variables must not end up in the template."""
        environment = {"PATH": os.environ["PATH"], "PGDATA": "data"}
        subprocess.check_output(_unprivileged(name, *arguments), input=stdin, cwd=self.folder, env=environment)

    def run_initdb(self) -> None:
        self.run_tool("initdb", "-U", "app", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync")

    def _copy_template(self) -> None:
        """The template is one archive, so neither an interruption nor a cleanup of /tmp can leave a part of it."""
        import fcntl  # not available on Windows

        initdb = Path(program("initdb"))
        template = TEMPLATES / f"ff-postgres-app{TEMPLATE_VERSION}-{os.geteuid()}-{initdb.stat().st_mtime:.0f}.tar"
        with initdb.open("rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not template.exists():
                self.run_initdb()
                with tempfile.NamedTemporaryFile(dir=TEMPLATES, prefix="ff-postgres-partial-") as partial:
                    subprocess.run(["tar", "-cf", "-", "data"], cwd=self.folder, stdout=partial, check=True)
                    os.link(partial.name, template)
                return
        if template.lstat().st_uid != os.geteuid():
            raise RuntimeError(f"{template} belongs to another user. Delete it.")
        subprocess.run(["tar", "-xmf", template, "--numeric-owner"], cwd=self.folder, check=True)

    def _accepts_logins(self) -> bool:
        """Does what pg_isready does, without starting a process for each poll."""
        fields = b"user\0app\0database\0postgres\0\0"
        with socket.create_connection((HOST, self.port), TIMEOUT_S) as connection:
            connection.sendall(struct.pack("!II", 8 + len(fields), PROTOCOL_VERSION) + fields)
            response = connection.recv(4096)
        return bool(response) and CANNOT_CONNECT_NOW not in response


class PgBouncer(Daemon):
    """A pooler for the server at `target_port`. `settings` are lines of its configuration file."""

    def __init__(self, work: Path, target_port: int, settings: str) -> None:
        self.port = free_port()
        self.stop_signal = signal.SIGKILL  # after SIGTERM, versions from 1.23 wait for their clients
        self._settings = settings
        folder = _create_folder(work / f"pgbouncer-{self.port}")
        command = _unprivileged("pgbouncer", "pgbouncer.ini")
        super().__init__(command, folder, folder / "log", lambda: is_listening(self.port))
        self.configure(target_port)

    def configure(self, target_port: int) -> None:
        """A running pooler reads the new configuration when it gets SIGHUP."""
        configuration = PGBOUNCER_INI.format(target_port=target_port, port=self.port, settings=self._settings)
        for name, text in ("users", '"app" ""\n'), ("pgbouncer.ini", configuration):
            (self.folder / name).write_text(text)
            give_to_postgres(self.folder / name)
