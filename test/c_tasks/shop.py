"""Runs the worker of shop.c on a store, controls its orders with `ff`, and checks their ledger."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from e2e.support.http_api import ALL_SCOPES, serving
from e2e.support.stores import empty_store
from servers import ff_output, isolate_home, temporary_folder, until

EFFECTS = ("charge", "pack", "send", "refund")
FINISHED = ("completed", "failed", "cancelled", "timed_out")


class Shop:
    def __init__(self, url: str, folder: Path) -> None:
        self.url, self.folder = url, folder
        self.workers: list[subprocess.Popen[bytes]] = []

    def start_worker(self, drain_ms: int = 0, **variables: str) -> None:
        command = [os.environ["FF_C_SHOP"], self.url, str(drain_ms)]
        environment = {**os.environ, "FF_API_TOKEN": "work", **variables}
        with (self.folder / "ledger").open("a") as ledger:
            worker = subprocess.Popen(command, cwd=self.folder, env=environment, stdout=ledger)
        self.workers.append(worker)
        until(lambda: ("opened", str(worker.pid)) in self.events("worker"), "the worker to open the store")
        until(lambda: f'"pid":{worker.pid},' in self.call("list_workers", "limit=100"), "the worker to register")

    def kill_workers(self) -> None:
        while self.workers:
            self.workers[-1].kill()
            self.workers.pop().wait()

    def ff(self, *arguments: str) -> str:
        return ff_output("--url", self.url, *arguments)

    def call(self, *arguments: str) -> str:
        return json.dumps(json.loads(self.ff("call", *arguments, "-o", "json")), separators=(",", ":"))

    def describe(self, run: str) -> Any:
        return json.loads(self.call("read_run_history", f"execution_id={run}"))["page"]

    def await_status(self, run: str, *wanted: str) -> None:
        until(lambda: self.describe(run)["status"] in wanted + FINISHED, f"{run} to be {wanted}")
        assert self.describe(run)["status"] not in set(FINISHED) - set(wanted), self.ff("get", run)

    def retry(self, run: str) -> None:
        """A cancelled run is dismissed. No other retry may need force."""
        is_cancelled = self.describe(run)["status"] == "cancelled"
        self.ff("retry", run, *(["--force"] if is_cancelled else []))

    def events(self, order: str) -> list[tuple[str, str]]:
        lines = [line.split() for line in (self.folder / "ledger").read_text().split("\n")[:-1]]
        return [(event, detail) for name, event, detail in lines if name == order]

    def effects(self, order: str) -> list[str]:
        return [event for event, _ in self.events(order) if event in EFFECTS]

    def await_event(self, order: str, event: str, point: str) -> None:
        until(lambda: (event, point) in self.events(order), f"{order} to have {event} {point}")

    def await_handler(self, order: str, status: str = "completed") -> str:
        handler = until(lambda: dict(self.events(order)).get("handler"), f"the failure handler of {order}")
        self.await_status(handler, status)
        return handler

    def check_ledger(self, order: str, expected: list[str], may_repeat: str = "") -> None:
        """Applies the calls to a provider that deduplicates by idempotency key. `expected` must remain."""
        events = self.events(order)
        keys: set[str] = set()
        standing: list[str] = []
        running = ""
        for event, detail in events:
            if event == "returned":
                running = ""
            if event not in EFFECTS:
                continue
            assert running in ("", may_repeat), f"{event} overlaps {running}: {events}"
            running = event
            if detail in keys:
                assert event == may_repeat, f"{event} was repeated: {events}"
            else:
                standing = [] if event == "refund" else [*standing, event]
            keys.add(detail)
        assert standing == expected, f"{order} leaves {standing}: {events}"


@contextlib.contextmanager
def open_shop(store: str) -> Iterator[Shop]:
    """The store is sqlite, postgres or valkey, which the worker embeds, or http."""
    os.environ.update(FF_API_TOKEN=ALL_SCOPES, FF_DEV_MODE="1")
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(temporary_folder())
        isolate_home(folder)
        if store == "sqlite":
            url = f"sqlite:{folder}/shop.db"
        elif store == "http":
            url = stack.enter_context(serving()).origin
        else:
            url = stack.enter_context(empty_store(store))[0]
        shop = Shop(url, folder)
        stack.callback(shop.kill_workers)
        yield shop
