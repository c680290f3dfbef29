"""A deployment without servers. Every process has an embedded engine of its own, and they share one database."""

import json
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import servers

from .container import Container, send_signal
from .databases import DATABASES, POSTGRES_SETTINGS
from .deployment import SHOP, find_engines
from .ledger import Ledger
from .machine import Machine, clean_environment
from .releases import Release

NODES = {"postgres": lambda folder: servers.Postgres(folder, *POSTGRES_SETTINGS), "valkey": servers.Valkey}
REPEAT_FOREVER = 'while :; do TMPDIR=$(mktemp -d) "$@"; sleep 0.5; done'


class EmbeddedDeployment:
    def __init__(self, machine: Machine, ledger: Ledger, release: Release, store: str, shards: int) -> None:
        self.machine = machine
        self.ledger = ledger
        self._release = release
        self._store = store
        self._node = NODES[store](machine.folder)
        self._url = DATABASES[store].url_format.format(self._node.port) + (f"?shards={shards}" if shards > 1 else "")
        self.start_database()

    def start_database(self) -> None:
        self._database = self.machine.start_daemon(self._store, self._node, stop_signal=self._node.stop_signal)

    def crash_database(self) -> None:
        self._database.stop(DATABASES[self._store].crash_signal)

    def start_worker(self, name: str, language: str, slots: int) -> Container:
        """Doesn't wait for the worker, because the database may be down."""
        commands = {"python": [sys.executable, SHOP / "till.py"], "node": [self._release.node, SHOP / "till.cjs"]}
        return self._start(name, [*commands[language], "work", slots])

    def start_cron(self, name: str) -> Container:
        """Runs a short script again and again, each time with a new engine."""
        return self._start(name, ["sh", "-c", REPEAT_FOREVER, "cron", sys.executable, SHOP / "till.py", "count"])

    def kill_worker(self, worker: Container) -> None:
        self.ledger.record("kill", pod=worker.name, part="worker")
        worker.kill()

    def lose_machine(self, worker: Container) -> None:
        """Stops the processes permanently. Engines on this machine would notice an exit, and not wait for the lease."""
        self.ledger.record("kill", pod=worker.name, part="machine")
        send_signal(worker.list_processes(), signal.SIGSTOP)

    def kill_engine(self, worker: Container) -> None:
        engines = find_engines(worker)
        assert engines, f"{worker.name} has no embedded engine of its own"
        self.ledger.record("kill", pod=worker.name, part="engine")
        send_signal(engines, signal.SIGKILL)

    def submit(self, language: str, key: str) -> None:
        self.run_ff("submit", f"sale-{language}", "--queue", language, "--key", key, json.dumps({"key": key}))

    def run_ff(self, *args: str) -> None:
        environment = clean_environment() | self._release.environment | {"FF_URL": self._url}
        command, timeout_s = [self._release.programs / "ff", *args], self.machine.patience_s
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=timeout_s)
        assert done.returncode == 0, f"{command} failed: {done.stdout}{done.stderr}"

    def _start(self, name: str, command: list[str | Path | int]) -> Container:
        private = tempfile.mkdtemp(dir=self.machine.folder)  # processes with one TMPDIR would share an engine
        environment = self._release.environment | {"TMPDIR": private, "SHOP_POD": name, "SHOP_STORE": self._url}
        return self.machine.start(name, command, lambda: True, environment)
