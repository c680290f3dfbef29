"""The clients of limits.txt. Each is a caller and a running worker on a store in the current folder."""

from __future__ import annotations

import contextlib
import os
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import ops_worker
from callers import Caller, CCaller, OpsCaller, PythonCaller, RunsCaller, ShellCaller, SqlCaller, output_of
from flowfabric import App
from python_worker import definer
from servers import Postgres, Valkey, running, serving

if TYPE_CHECKING:
    from collections.abc import Iterator

HERE = Path(__file__).resolve().parent
QUEUES = ["probe", "q" * 63, "q" * 64]
TASKS = ["probe", "t" * 255, "t" * 256]


@dataclass
class Client:
    caller: Caller
    url: str
    step_encoding: str = ""  # that the worker saves with each step

    def tail(self, run: str) -> bytes:
        return output_of(os.environ["FF"], "--url", self.url, "tail", run)


@contextlib.contextmanager
def worker_process(*command: str, prints_ready: bool = False) -> Iterator[None]:
    with subprocess.Popen(command, stdout=subprocess.PIPE if prints_ready else None) as process:
        try:
            assert not process.stdout or process.stdout.readline() == b"ready\n"
            yield
        finally:
            process.terminate()
    assert process.returncode in (0, 143), process.returncode


@contextlib.contextmanager
def ops_worker_thread(port: int, queues: list[str]) -> Iterator[None]:
    stop = threading.Event()
    thread = threading.Thread(target=ops_worker.work, args=(port, queues, stop))
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def open_store(kind: str, name: str) -> Iterator[str]:
    """The URL of a store in the current folder."""
    if kind == "sqlite":
        yield f"sqlite:{Path.cwd()}/{name}.db"
        return
    daemon = {"postgres": Postgres, "valkey": Valkey}[kind](Path.cwd())
    with running(daemon):
        yield daemon.url


@contextlib.contextmanager
def open_client(name: str, queues: list[str] = QUEUES, store_kind: str = "sqlite") -> Iterator[Client]:
    work = Path.cwd()
    with contextlib.ExitStack() as stack:
        url = store = stack.enter_context(open_store("postgres" if name == "sql" else store_kind, name))
        if not name.endswith("_file"):
            port = stack.enter_context(serving(store, work)).port
            url = f"http://127.0.0.1:{port}"
        if name.startswith("py"):
            app = App(url.removeprefix("sqlite:"))
            define = definer(app, is_async="async" in name)
            for task in TASKS:
                define(task)
            stack.enter_context(app.worker(queues=queues))
            yield Client(PythonCaller(app, define), url, "json")
        elif name == "shell":
            command = [os.environ["FF"], "--url", url, "work", *queues, "--", "sh", str(HERE / "shell_worker.sh")]
            stack.enter_context(worker_process(*command))
            yield Client(ShellCaller(url), url, "output")
        elif name in ("c", "c_file"):
            stack.enter_context(worker_process(os.environ["FF_C_CLIENT"], url, "work", *queues, prints_ready=True))
            yield Client(CCaller(url), url)
        else:
            stack.enter_context(ops_worker_thread(port, queues))
            callers = {"ops": OpsCaller, "runs": RunsCaller}
            yield Client(SqlCaller(port, store) if name == "sql" else callers[name](port), url)
