"""Private servers on free loopback ports. Each syncs its log before it acknowledges a write."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

from distance.proxy import Proxy

ROOT = Path(__file__).resolve().parents[2]
INSTALLED = ROOT / "build/peers"
FF = Path(os.environ.get("FF") or ROOT / "build/release/ff").resolve()
FF_SERVER = FF.with_name("ff-server")
START_TIMEOUT_S = 120


@dataclass(frozen=True)
class Store:
    url: str
    pids: list[int]
    environment: dict[str, str] = field(default_factory=dict)


Server = Callable[[Path], contextlib.AbstractContextManager[Store]]


@contextlib.contextmanager
def scratch_folder() -> Iterator[Path]:
    """Uses /var/tmp unless TMPDIR is set, because /tmp is often in memory, where a sync costs nothing."""
    with tempfile.TemporaryDirectory(prefix="ff-bench-", dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
        yield Path(folder)


def cpu_seconds(*pids: int) -> float:
    """Returns the CPU time of the processes and all their descendants, including those that have exited."""
    total = 0.0
    for pid in pids:
        with contextlib.suppress(OSError):
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            total += sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                total += cpu_seconds(*map(int, children.read_text().split()))
    return total


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as taken:
        return [taken.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def serving(command: list[str], folder: Path, is_up: Callable[[], bool], **environment: str) -> Iterator[int]:
    log_path = folder / "servers.log"
    with log_path.open("ab") as log:
        server = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log, env=os.environ | environment)
    try:
        deadline = time.monotonic() + START_TIMEOUT_S
        while not is_up():
            if server.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"{command[0]} did not start:\n{log_path.read_text()[-2000:]}")
            time.sleep(0.02)
        yield server.pid
    finally:
        server.send_signal(signal.SIGQUIT if "-D" in command else signal.SIGKILL)  # PostgreSQL stops its children
        server.wait()


def valkey_program() -> str:
    return shutil.which("valkey-server") or "redis-server"


def postgres_program(name: str) -> str:
    versions = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda folder: float(folder.parent.name))
    return str(versions[-1] / name) if versions else name


@contextlib.contextmanager
def valkey(folder: Path) -> Iterator[Store]:
    [port] = free_ports(1)
    command = [valkey_program(), "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    command += ["--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"]
    with serving(command, folder, lambda: is_listening(port)) as pid:
        yield Store(f"redis://127.0.0.1:{port}", [pid])


@contextlib.contextmanager
def postgres(folder: Path) -> Iterator[Store]:
    [port] = free_ports(1)
    as_user: list[str] = []
    if os.geteuid() == 0:  # PostgreSQL doesn't run as root
        shutil.chown(folder, "postgres")
        as_user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
    create = [*as_user, postgres_program("initdb"), "-D", "data", "-U", "bench", "-A", "trust", "-E", "UTF8"]
    subprocess.run(create, cwd=folder, check=True, capture_output=True)
    settings = ["listen_addresses=127.0.0.1", f"port={port}", "unix_socket_directories=", "synchronous_commit=on"]
    settings += ["shared_buffers=512MB", "max_wal_size=4GB", "max_connections=200"]
    command = [*as_user, postgres_program("postgres"), "-D", "data", *(f"--{setting}" for setting in settings)]
    probe = [postgres_program("pg_isready"), "-q", "-h", "127.0.0.1", "-p", str(port), "-U", "bench", "-d", "postgres"]
    with serving(command, folder, lambda: subprocess.run(probe).returncode == 0) as pid:
        yield Store(f"postgresql://bench@127.0.0.1:{port}/postgres", [pid])


@contextlib.contextmanager
def distant_postgres(folder: Path) -> Iterator[Store]:
    """Adds 2 ms to each round trip."""
    with postgres(folder) as store:
        port = urlsplit(store.url).port or 0
        with contextlib.closing(Proxy(port, delay_ms=2)) as proxy:
            yield Store(store.url.replace(f":{port}", f":{proxy.port}"), store.pids)


def sql(url: str, statement: str) -> str:
    return subprocess.check_output([postgres_program("psql"), "-XAtq", url, "-c", statement], text=True).strip()


@contextlib.contextmanager
def flowfabric_sqlite(folder: Path) -> Iterator[Store]:
    """Starts the server that `App("tasks.db")` would start, so that its CPU time is known."""
    command = [str(FF_SERVER), "--listen", "none", "--store-url", "sqlite:tasks.db"]
    with serving(command, folder, (folder / "tasks.db.sock").exists) as pid:
        yield Store(str(folder / "tasks.db"), [pid])


@contextlib.contextmanager
def flowfabric_server(folder: Path, store_url: str, **environment: str) -> Iterator[Store]:
    [port] = free_ports(1)
    command = [str(FF_SERVER), "--listen", f"127.0.0.1:{port}", "--store-url", store_url]
    with serving(command, folder, lambda: is_listening(port), **environment) as pid:
        yield Store(f"http://127.0.0.1:{port}", [pid])


def flowfabric_on(database: Server) -> Server:
    @contextlib.contextmanager
    def serve(folder: Path) -> Iterator[Store]:
        with database(folder) as store, flowfabric_server(folder, store.url) as server:
            yield Store(server.url, server.pids + store.pids)

    return serve


@contextlib.contextmanager
def temporal(folder: Path) -> Iterator[Store]:
    port, http, metrics = free_ports(3)
    command = [str(INSTALLED / "temporal/bin/temporal"), "server", "start-dev", "--headless", "--ip", "127.0.0.1"]
    command += ["--port", str(port), "--http-port", str(http), "--metrics-port", str(metrics)]
    command += ["--db-filename", "temporal.db"]
    command += ["--sqlite-pragma", "journal_mode=WAL", "--sqlite-pragma", "synchronous=FULL"]
    for setting in (
        "frontend.enableServerVersionCheck=false",  # the check contacts a host on the internet
        "system.enableActivityEagerExecution=true",
        "matching.numTaskqueueReadPartitions=1",
        "matching.numTaskqueueWritePartitions=1",
    ):
        command += ["--dynamic-config-value", setting]
    with serving(command, folder, lambda: b"Temporal Server:" in (folder / "servers.log").read_bytes()) as pid:
        yield Store(f"127.0.0.1:{port}", [pid])


@contextlib.contextmanager
def restate(folder: Path) -> Iterator[Store]:
    ingress, admin, node, handlers = free_ports(4)
    [program] = INSTALLED.glob("node/node_modules/@restatedev/restate-server-*/bin/restate-server")
    settings = {
        "DO_NOT_TRACK": "1",
        "RESTATE_DISABLE_TELEMETRY": "true",
        "RESTATE_LOG_FILTER": "warn",
        "RESTATE_BASE_DIR": str(folder / "data"),
        "RESTATE_LISTEN_MODE": "tcp",
        "RESTATE_BIND_IP": "127.0.0.1",
        "RESTATE_BIND_PORT": str(node),
        "RESTATE_INGRESS__BIND_PORT": str(ingress),
        "RESTATE_ADMIN__BIND_PORT": str(admin),
    }
    with serving(
        [str(program), "--no-logo"], folder, lambda: all(map(is_listening, (admin, ingress))), **settings
    ) as pid:
        ports = {"PEER_INGRESS": str(ingress), "PEER_ADMIN": str(admin), "PEER_HANDLERS": str(handlers)}
        yield Store(f"http://127.0.0.1:{ingress}", [pid], ports)
