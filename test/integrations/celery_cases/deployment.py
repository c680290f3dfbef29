"""The application in shop.py with its own queue and ledger, as a producer and an operator see it."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import celery
import flowfabric.celery
from ledger import Ledger

PATIENCE_S = 90


class Servers(NamedTuple):
    folder: Path
    valkey: str
    store: str


def eventually(check: Callable[[], Any], pause_s: float = 0.05) -> Any:
    deadline = time.monotonic() + PATIENCE_S
    while not (found := check()):
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(pause_s)
    return found


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def get(result: Any, **options: Any) -> Any:
    return result.get(timeout=PATIENCE_S, **options)


class Deployment:
    """`system` is "celery", "adapter", or "adapter+redis", which keeps the results in Redis."""

    def __init__(self, servers: Servers, system: str, **settings: Any) -> None:
        self.queue = uuid.uuid4().hex[:12]
        self.folder = servers.folder / self.queue
        self.folder.mkdir()
        self.ledger = Ledger(self.folder)
        self.store = flowfabric.App(servers.store)
        settings = {
            "broker_url": servers.valkey if system == "celery" else f"flowfabric+{servers.store}",
            "result_backend": "flowfabric" if system == "adapter" else servers.valkey,
            "task_default_queue": self.queue,
            "accept_content": ["json", "pickle"],
            **settings,
        }
        library = celery if system == "celery" else flowfabric.celery
        self.app = library.Celery("shop")
        self.app.conf.update(settings)
        if settings["result_backend"] == servers.valkey:
            # Celery 5.6 unsubscribes twice, which Valkey 8.0 rejects unless another subscription is left.
            self.app.backend.result_consumer.consume_from("unused")
        self.environment = os.environ | {
            "SHOP_LIBRARY": library.__name__,
            "SHOP_SETTINGS": json.dumps(settings),
            "C_FORCE_ROOT": "1",
            "PYTHONPATH": os.pathsep.join([str(Path(__file__).parent), os.environ.get("PYTHONPATH", "")]),
        }
        self._workers: list[subprocess.Popen[bytes]] = []
        self._printed = 0

    def __enter__(self) -> Deployment:
        return self

    def __exit__(self, *_: object) -> None:
        for worker in self._workers:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(worker.pid, signal.SIGKILL)
            worker.wait()
        self.print_logs()

    def s(self, task: str, *args: Any, **kwargs: Any) -> Any:
        return self.app.signature(f"shop.{task}", args, kwargs)

    def send(self, task: str, *args: Any, **options: Any) -> Any:
        return self.app.send_task(f"shop.{task}", args, **options)

    def await_entries(self, name: str, count: int = 1) -> list[Any]:
        eventually(lambda: len(self.ledger.read(name)) >= count)
        return self.ledger.read(name)

    def await_status(self, task_id: str, status: str) -> flowfabric.Run[Any]:
        run = self.store.find(task_id)
        eventually(lambda: run.status == status)
        return run

    def retry_failed_run(self, task_id: str) -> flowfabric.Run[Any]:
        run = self.await_status(task_id, "failed")
        for report in self.store.runs(task=f"{run.describe().task}.after_failure", queue=self.queue):
            report.result(PATIENCE_S)
        run.retry()
        return self.await_status(task_id, "completed")

    def spawn(self, *words: str, **variables: str) -> subprocess.Popen[bytes]:
        command, environment = [Path(sys.executable).with_name("celery"), *words], self.environment | variables
        with (self.folder / "log").open("a") as log:
            process = subprocess.Popen(
                command, cwd=self.folder, env=environment, stdout=log, stderr=log, start_new_session=True
            )
        self._workers.append(process)
        return process

    def start_worker(self, *options: str, app: str = "shop", **variables: str) -> subprocess.Popen[bytes]:
        name = f"w{len(self._workers)}@{self.queue}"
        worker = self.spawn("-A", app, "worker", "-n", name, "-c", "2", "-l", "INFO", *options, **variables)
        eventually(lambda: f"{name} ready" in self.log() or worker.poll() is not None)
        assert worker.poll() is None, self.log()
        return worker

    def log(self) -> str:
        return (self.folder / "log").read_text() if self._workers else ""

    def print_logs(self) -> None:
        text = self.log()
        print(text[self._printed :])
        self._printed = len(text)
