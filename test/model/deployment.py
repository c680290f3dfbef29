"""A server with a test clock on an empty store, and the connections to it. Many histories share one deployment."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import socket
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from servers import FfServer, Postgres, Valkey, running, shared_cluster, temporary_folder, until

START = 1_893_456_000_000  # 2030-01-01
SHARDS = 3
TIMEOUT_S = 120
IDLE_S = 5  # reconnect well before the server closes an idle connection


class Rejected(Exception):
    """An error response, on any route."""


def poll(timeout_s: float) -> Iterator[None]:
    """Yields at growing intervals until the timeout."""
    deadline = time.monotonic() + timeout_s
    for attempt in itertools.count():
        yield
        if time.monotonic() > deadline:
            return
        time.sleep(min(attempt**2 / 1000, 0.1))


class Deployment(contextlib.ExitStack):
    def start(self, store: str, server: str, typescript_sdk: str) -> None:
        store_url = self.start_server(store, server)
        command = ["node", str(pathlib.Path(__file__).with_name("client.cjs")), typescript_sdk, self.url]
        self.node = self.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.database = self.connect_database(store_url) if store_url.startswith("postgres") else None

    def start_server(self, store: str, server: str) -> str:
        """Returns the URL of the store."""
        store_url, self.now = self.start_store(store, self.enter_context(temporary_folder())), START
        self.shards = SHARDS if store in ("shards", "cluster") else 1
        self.prefixes = (f"h{number}-" for number in itertools.count())
        settings = {"FF_TEST_CLOCK": str(START), "FF_DEV_MODE": "1", "FF_SEARCH": "off", "FF_SHUTDOWN_GRACE_MS": "100"}
        settings |= {"FF_METRICS": "0", "FF_WORKER_THREADS": "1"}
        log = pathlib.Path(f"{store}.log")
        log.unlink(missing_ok=True)
        daemon = self.enter_context(running(FfServer(f"memory:model:{store_url}", log, settings, program=server)))
        self.server, self.url = daemon.process, daemon.origin
        until(lambda: self.connect(daemon.port))
        return store_url

    def url_for(self, version: int) -> str:
        """The server of this version of the application, and of its worker."""
        return self.url

    def start_store(self, store: str, work: pathlib.Path) -> str:
        if store == "sqlite":
            return f"sqlite:{work}/model.db?synchronous=off"
        if store == "cluster":
            return shared_cluster().new_store_url()
        daemon = Postgres(work, "-F") if store == "postgres" else Valkey(work, "--appendonly", "no", "--save", "")
        self.enter_context(running(daemon))
        return f"{daemon.url}?shards={SHARDS}" if store == "shards" else daemon.url

    def spawn(self, command: list[str], **options: Any) -> subprocess.Popen:
        process = self.enter_context(subprocess.Popen(command, **options))
        self.callback(process.terminate)
        return process

    def connect(self, port: int) -> bool:
        assert self.server.poll() is None, "the server has exited; see its log in the current directory"
        self.socket = self.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_S))
        self.responses = self.enter_context(self.socket.makefile("rb"))
        self.port, self.used_at = port, time.monotonic()
        with contextlib.suppress(Rejected):
            return bool(self.call("capabilities"))
        return False

    def connect_database(self, url: str) -> Any:
        """Also makes the SQL function read the test clock, from the setting `model.now`."""
        import psycopg

        database = self.enter_context(psycopg.connect(url, autocommit=True))
        [source] = database.execute("SELECT pg_get_functiondef('flowfabric.submit'::regproc)").fetchone()
        assert "clock_timestamp()" in source
        database.execute(source.replace("clock_timestamp()", "to_timestamp(current_setting('model.now')::int8/1e3)"))
        return database

    def request(self, path: str, body: Any = None) -> Any:
        """Doesn't use http.client, whose parser would take a third of the test's time."""
        if time.monotonic() - self.used_at > IDLE_S:
            self.connect(self.port)
        self.used_at = time.monotonic()
        method, content = ("GET", "") if body is None else ("POST", json.dumps(body))
        headers = f"Host: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: {len(content)}"
        self.socket.sendall(f"{method} {path} HTTP/1.1\r\n{headers}\r\n\r\n{content}".encode())
        head = b"".join(itertools.takewhile(bytes.strip, self.responses)).decode()
        if not head:
            raise ConnectionError("the server closed the connection")
        text = self.responses.read(int(re.search(r"(?i)content-length: (\d+)", head)[1])).decode()
        if int(head.split()[1]) >= 400:
            raise Rejected(text)
        return json.loads(text)

    def call(self, operation: str, **arguments: Any) -> Any:
        return self.request(f"/v1/ops/{operation}", arguments)

    def set_time(self, now: int) -> None:
        """Returns when the server has done what is due. It doesn't wait for workers."""
        self.now = self.call("advance_clock", to=now, wait_ms=0)["now_ms"]

    def ff(self, *arguments: str) -> str:
        command = [os.environ["FF"], "--url", self.url, *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        assert done.returncode >= 0, done
        if done.returncode:
            raise Rejected(done.stderr)
        return done.stdout.strip()
