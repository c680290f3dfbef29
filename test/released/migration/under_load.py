"""A store that 0.6.0 serves unraised is migrated while orders arrive, and then rolled back to 0.6.0.

usage: under_load.py postgres|valkey|sharded

A ledger of effects shows that no run was lost and that no step was repeated.
"""

import concurrent.futures
import contextlib
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from released import check
from released.migration.store import (
    CURRENT,
    VERSION_0_6,
    Store,
    build_of,
    post,
    run_store_cases,
    started_store,
    unraised_recording,
)
from released.stored_format import SHARED_FORMAT
from servers import FfServer, running, until

BACKLOG = 1100  # Valkey indexes 1,000 rows at a time
ORDER_STEPS = ("charge", "ship", "confirm")


class Shop:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.expected: Counter[str] = Counter()
        self.runs: list[str] = []
        (store.work / "ledger.txt").touch()

    def effects(self) -> Counter[str]:
        return Counter((self.store.work / "ledger.txt").read_text().splitlines())

    def expect_progress(self) -> None:
        before = len(self.effects())
        until(lambda: len(self.effects()) >= before + 10 * len(ORDER_STEPS), "more orders to be processed")

    def submit_backlog(self, server: FfServer) -> None:
        for first in range(0, BACKLOG, 100):
            keys = [f"backlog-{number}" for number in range(first, first + 100)]
            runs = [{"task": "backlog", "key": key, "input": {"key": key}} for key in keys]
            post(server, "runs/batch", runs=runs)
            self.expected.update(f"{key} done" for key in keys)

    @contextlib.contextmanager
    def orders_arriving(self, server: FfServer) -> Iterator[None]:
        """Every submission must succeed, although the schema changes."""

        def submit_orders() -> None:
            while not stopping.wait(0.03):
                key = f"order-{len(self.runs)}"
                self.runs.append(post(server, "runs", task="order", key=key, input={"key": key})["id"])
                self.expected.update(f"{key} {step}" for step in ORDER_STEPS)

        stopping = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            submitter = pool.submit(submit_orders)
            try:
                yield
            finally:
                stopping.set()
                submitter.result()

    @contextlib.contextmanager
    def working(self, server: FfServer, source: Path, *queues: str) -> Iterator[None]:
        """Runs a worker with the Python SDK of that source tree."""
        command = [sys.executable, "-B", str(Path(__file__).with_name("ledger_worker.py")), server.origin, *queues]
        environment = self.store.environment | {"PYTHONPATH": str(source / "sdk/python")}
        with subprocess.Popen(command, cwd=self.store.work, env=environment) as worker:
            try:
                yield
                assert worker.poll() is None, "the worker has exited"
            finally:
                worker.terminate()

    def audit(self, server: FfServer) -> None:
        def count_unfinished() -> int:
            statuses = "queued,running,sleeping,throttled,awaiting_children"
            pages = (server.ask("GET", f"/v1/runs?task={task}&status={statuses}")[1] for task in ("order", "backlog"))
            return sum(len(page["runs"]) for page in pages)

        until(lambda: self.effects().keys() >= self.expected.keys() and not count_unfinished(), "all runs to finish")
        assert self.effects() == self.expected, self.effects() - self.expected
        assert {server.ask("GET", f"/v1/runs/{run}")[1]["status"] for run in self.runs} == {"completed"}
        print(f"{len(self.runs)} orders and {BACKLOG} queued runs had each effect once")


def migrate_and_roll_back(kind: str) -> None:
    previous = build_of(VERSION_0_6)
    old_source, new_source = previous.parents[1], check.HERE.parents[1]
    store_format = 8 if kind == "sharded" else 7
    with started_store(kind, unraised_recording(kind, store_format)) as store, running(store.server(previous)) as old:
        shop = Shop(store)
        shop.submit_backlog(old)
        with shop.orders_arriving(old), shop.working(old, old_source, "order", "ship"):
            shop.expect_progress()
            assert store.oldest_format() == store_format
            with running(store.server(CURRENT)) as new:
                assert store.oldest_format() == SHARED_FORMAT
                assert new.call("read_config")["schema_raised"] == "no"
                shop.expect_progress()
                with shop.working(new, new_source, "order", "ship", "backlog"):
                    until(lambda: any(effect.startswith("backlog") for effect in shop.effects()))
                    shop.expect_progress()
            shop.expect_progress()
        old.stop()
        old.start()
        with shop.working(old, old_source, "order", "ship", "backlog"):
            shop.audit(old)
        assert store.oldest_format() == SHARED_FORMAT


run_store_cases([migrate_and_roll_back])
