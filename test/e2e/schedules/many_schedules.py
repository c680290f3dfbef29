"""Counts the statements and schedule rows of an idle engine, a deploy, the overview and `ff doctor`."""

import contextlib
import datetime
import os
import pathlib
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from distance.client import Client
from distance.statements import PARSERS, count_statements
from servers import Postgres, Valkey, ff, run_cases, running, serving

IS_SOAK = bool(os.environ.get("FF_SOAK"))
SCHEDULES, IDLE_S = (100_000, 60) if IS_SOAK else (1200, 2)  # some background work repeats every minute
MARK = "marked-schedule"  # a tag, so it occurs once in each row and in no index
WRITERS = 32
POLL_S = 0.75  # the shortest interval of a scanner


class Meter:
    """A proxy that counts the statements to a database, and the schedules that come back."""

    def __init__(self, port: int, protocol: str) -> None:
        self.statements = self.rows = 0
        self._target, self._parser = port, PARSERS[protocol]
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def measure(self, name: str, action: Callable[[], object]) -> tuple[int, int]:
        """Returns the statements and the rows."""
        self.statements = self.rows = 0
        action()
        print(f"{name}: {self.statements} statements, {self.rows} schedule rows", flush=True)
        return self.statements, self.rows

    def _accept(self) -> None:
        while True:
            engine, database = self._listener.accept()[0], socket.create_connection(("127.0.0.1", self._target))
            for args in (engine, database, self._count_statements), (database, engine, self._count_rows):
                threading.Thread(target=relay, args=args, daemon=True).start()

    def _count_statements(self, data: bytes) -> bytes:
        count, rest = count_statements(self._parser, data)
        self.statements += count
        return rest

    def _count_rows(self, data: bytes) -> bytes:
        self.rows += data.count(MARK.encode())
        return data[1 - len(MARK) :]


def relay(source: socket.socket, target: socket.socket, count: Callable[[bytes], bytes]) -> None:
    """`count` returns the bytes that it needs to see again."""
    rest = b""
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            rest = count(rest + data)
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def create_schedules(port: int, first: int) -> None:
    """They are due in about half a year, and their names sort before all others."""
    month = (datetime.datetime.now(datetime.UTC).month + 5) % 12 + 1
    with contextlib.closing(Client(port)) as client:
        for user in range(first, SCHEDULES, WRITERS):
            fields = {"name": f"a-{user}", "cron": f"{user % 60} 9 1 {month} *", "task": "digest", "input": user}
            assert client.request("/v1/schedule", {**fields, "tags": {"app.mark": MARK}})["created"]


def check_store(work: pathlib.Path, database: Postgres | Valkey, protocol: str) -> None:
    """Each action also has to find the one schedule that needs attention."""
    meter = Meter(database.port, protocol)
    with running(database), serving(database.url.replace(f":{database.port}", f":{meter.port}"), work) as server:
        url = f"http://127.0.0.1:{server.port}"

        def request(path: str, body: object = None) -> str:
            with contextlib.closing(Client(server.port)) as client:
                return str(client.request(path, body))

        def deploy(task: dict[str, object]) -> str:
            return request("/v1/worker/register", {"protocol": 1, "worker": "w", "lease_ms": 3600000, "tasks": [task]})

        def check_cheap(name: str, action: Callable[[], str], expected: str) -> int:
            outputs, began = list[str](), time.monotonic()
            statements, rows = meter.measure(name, lambda: outputs.append(action()))
            assert expected in outputs[0], outputs
            assert rows <= 5 + (time.monotonic() - began) / POLL_S, "each poll may read only the next schedule"
            return statements

        def stay_idle() -> str:
            time.sleep(IDLE_S)
            return ""

        deploy({"name": "removed", "schedules": [{"cron": "@yearly"}]})
        before = check_cheap(f"idle for {IDLE_S} s", stay_idle, "")
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(create_schedules, [server.port] * WRITERS, range(WRITERS)))
        after = check_cheap(f"idle for {IDLE_S} s with {SCHEDULES} schedules", stay_idle, "")
        assert not IS_SOAK or after <= 1.25 * before + 10  # an overloaded machine polls irregularly
        check_cheap("deploy", lambda: deploy({"name": "digest"}), '"removed" still fires')
        check_cheap("overview", lambda: request("/v1/overview"), "attention")
        check_cheap("doctor", lambda: ff("--url", url, "doctor").stdout, "for example removed")
        check_cheap("list of a task", lambda: ff("--url", url, "schedule", "list", "--task=removed").stdout, "@yearly")
        assert meter.measure("a page of 100", lambda: request("/v1/schedules?task=digest&limit=100"))[1] >= 100


def postgres(work: pathlib.Path) -> None:
    """On PostgreSQL."""
    check_store(work, Postgres(work), "postgres")


def valkey(work: pathlib.Path) -> None:
    """On Valkey."""
    check_store(work, Valkey(work), "valkey")


run_cases([postgres, valkey])
