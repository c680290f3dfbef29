"""A server with a store of its own, a driver that works on it, and what a scenario asks of them."""

import base64
import contextlib
import hashlib
import http.client
import itertools
import json
import os
import re
import secrets
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from child_processes import driver_launch, wait_for_exit
from proxy import Proxy

sys.path.append(str(Path(__file__).resolve().parents[2] / "test"))

from servers import FfServer, Postgres, Valkey, shared_cluster

LIMITED_ENTRY = {"name": "driver", "scopes": "read+submit+work+operate", "tasks": ["play"], "events": ["*"]}
READS = re.compile(r"/v1/ops/(read|get|list|describe)_")
DATABASES: dict[str, type[Postgres | Valkey]] = {"postgres": Postgres, "valkey": Valkey}
LEASE_S = 6  # a shorter lease can expire on a busy machine, and then a step runs again
OUTAGE_S = 7  # longer than the lease
SHARDS = f"?shards={count}" if (count := os.environ.get("CONFORMANCE_SHARDS")) else ""
ON_CLUSTER = os.environ.get("CONFORMANCE_CLUSTER") == "1"


class World:
    def __init__(self, folder: Path, drivers: Sequence[list[str]], store: str, is_limited: bool) -> None:
        store = "valkey" if SHARDS else store
        self._database = None if store == "sqlite" or ON_CLUSTER else DATABASES[store](folder)
        self._store_url = self._database.url + SHARDS if self._database else f"sqlite:{folder}/store.db"
        if ON_CLUSTER:
            self._store_url = shared_cluster().new_store_url()
        self._folder = folder
        self._token = secrets.token_hex(16)
        self._limited_token = secrets.token_hex(16) if is_limited else ""
        self._drivers = itertools.cycle(drivers)
        self.proxy = Proxy()

    def __enter__(self) -> World:
        if self._database:
            self._database.start()
        try:
            self._start_server()
        except BaseException:
            if self._database:
                self._database.stop()
            raise
        self._start_driver()
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.ExitStack() as cleanup:  # runs in reverse order, and continues after a timeout
            if self._database:
                cleanup.callback(self._database.stop)
            cleanup.callback(self.proxy.close)
            cleanup.callback(self._server.stop)
            cleanup.callback(wait_for_exit, self._driver)
            cleanup.callback(self._driver.terminate)

    def restart_database(self, step: str) -> None:
        """Lets a gated step return while the database is down, so that saving its result fails at first."""
        database = shared_cluster() if ON_CLUSTER else self._database
        assert database
        database.stop()
        saves = self.proxy.commands["save_step"]
        (self._folder / f"effects.{step}").touch()
        deadline = time.monotonic() + 60
        while self.proxy.commands["save_step"] == saves and time.monotonic() < deadline:
            time.sleep(0.01)
        time.sleep(OUTAGE_S)
        database.start()
        while time.monotonic() < deadline:
            with contextlib.suppress(RuntimeError):
                self.call("query_executions", limit=1)
                return
            time.sleep(0.05)

    def restart_server(self) -> None:
        self._server.kill()
        self._start_server()

    def next_driver(self) -> None:
        self._driver.kill()
        wait_for_exit(self._driver)
        self._start_driver()

    def effects(self) -> list[str]:
        file = self._folder / "effects"
        return file.read_text(encoding="utf-8").splitlines() if file.exists() else []

    def ask(self, path: str, text: str) -> Any:
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json"}
        deadline = time.monotonic() + 60
        while True:
            connection = http.client.HTTPConnection("127.0.0.1", self.proxy.server, timeout=60)
            connection.request("POST", path, text.encode(), headers)
            answer = connection.getresponse()
            body = json.loads(answer.read())
            connection.close()
            if answer.status < 400:
                return body
            # A read can meet a connection to a database that the scenario has restarted.
            if not (READS.match(path) and body.get("retryable") and time.monotonic() < deadline):
                raise RuntimeError(f"{path}: {body}")
            time.sleep(0.1)

    def call(self, operation: str, **arguments: Any) -> Any:
        body = self.ask(f"/v1/ops/{operation}", json.dumps(arguments))
        outcome = next(iter(body), "")  # "Created" and the like, with the rest inside
        return body[outcome] if isinstance(body, dict) and outcome[:1].isupper() else body

    def submit(self, text: str, policy: Any, lane: str | None, subject: str | None = None) -> str:
        """text: the input, sent as it is written. Without a lane it is for who knows the kind."""
        rules = {"retry_policy": {"max_retries": 3}, "auto_reclaim_delay_ms": 0, **(policy or {})}
        about = json.dumps({"kind": "play", "policy": rules, "lane": lane, **({"subject": subject} if subject else {})})
        return str(self.ask("/v1/runs", f'{about[:-1]}, "input": {text}}}')["id"])

    def signal(self, run: str, name: str, value: Any) -> None:
        self.call("send_signal", execution_id=run, name=name, payload=encoded(value), payload_encoding="json")

    def state(self, run: str) -> str:
        return str(self.call("read_execution_state", execution_id=run)["public_state"])

    def result(self, run: str) -> Any:
        return json.loads(base64.b64decode(self.call("get_execution_result", execution_id=run)["payload"]))

    def _start_server(self) -> None:
        settings = {"FF_API_TOKEN": self._token}
        if self._limited_token:
            hashes, path = [hashlib.sha256(self._limited_token.encode()).hexdigest()], self._folder / "access.json"
            path.write_text(json.dumps({"tokens": [{**LIMITED_ENTRY, "hashes": hashes}]}), encoding="utf-8")
            settings["FF_ACCESS_FILE"] = str(path)
        self._server = start_server(self._store_url, self._folder / "log", settings)
        self.proxy.server = self._server.port

    def _start_driver(self) -> None:
        url = f"http://127.0.0.1:{self.proxy.port}"
        token = self._limited_token or self._token
        settings = {"FF_URL": url, "FF_API_TOKEN": token, "EFFECTS": str(self._folder / "effects")}
        settings["LEASE_S"] = str(LEASE_S)
        command, environment = driver_launch(next(self._drivers), settings)
        self._driver = subprocess.Popen(command, env=environment)


def memory_store_url() -> str:
    """Returns the URL of a new store that supports the test clock."""
    return f"memory:model:{shared_cluster().new_store_url()}" if ON_CLUSTER else f"memory:{SHARDS}"


def start_server(store_url: str, log: Path, settings: dict[str, str]) -> FfServer:
    settings = {**settings, "FF_LOG": "warn,server=info", "FF_LOG_FORMAT": "text"}
    settings["FF_ALLOW_UNAUTHENTICATED"] = "1"  # macOS and Windows would require a token
    server = FfServer(store_url, log, settings, program=os.environ.get("FLOWFABRIC_SERVER", "ff-server"), any_port=True)
    server.start()
    return server


def encoded(value: Any) -> str:
    return base64.b64encode(json.dumps(value).encode()).decode()
