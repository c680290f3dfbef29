"""Floods a queue, and measures what counting, pausing, cancelling and deleting the backlog costs."""

import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from distance.client import Client, Worker
from peers import servers
from peers.report import Row, Rows
from peers.servers import Store
from servers import FfServer

from .bystander import measure_latencies, open_console, p95
from .displayed_counts import read_displayed_counts
from .stores import STORES, shards
from .usage import Stopwatch, peak_mb

BACKLOG_STORES = STORES | {"Shards": shards}
SHAPES = ("plain", "limited")
FLOOD, LIMIT, BATCH = "flood", "provider", 1000
PHASES = ("counted", "paused", "resumed", "cancelled", "deleted")


class Backlog:
    """The runs of the task and queue FLOOD on one server."""

    def __init__(self, server: FfServer, store: Store, programs: Path) -> None:
        self.port, self.pids = server.port, [server.process.pid, *store.pids]
        self._command = [str(programs / "ff"), "--url", server.origin]
        self.runs = 0

    def ff(self, *arguments: str) -> str:
        return subprocess.check_output([*self._command, "-q", *arguments], text=True)

    def flood(self, runs: int, is_limited: bool) -> None:
        """Behind a limit, one more run holds the limit's only slot."""
        run = {"task": FLOOD, "queue": FLOOD, "input": "x" * 100, "tags": {"import": "bad"}}
        run |= {"limits": [LIMIT]} if is_limited else {}

        def submit(count: int) -> None:
            with contextlib.closing(Client(self.port)) as client:
                submitted = client.request("/v1/runs/batch", {"runs": [run] * count})["runs"]
            if not all(one.get("created") for one in submitted):
                raise RuntimeError(f"a batch failed: {submitted!r:.300}")

        with contextlib.closing(Worker(self.port, FLOOD)) as worker:
            if is_limited:
                self.ff("limit", "set", LIMIT, "--running", "1")
                submit(1)
                while not worker.claim():
                    pass
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(submit, [BATCH] * (runs // BATCH)))
        self.runs = runs + is_limited

    def cancel(self) -> Row:
        """Returns the CPU time of a run in ff, the server and the database, and the memory of ff."""
        command = [*self._command, "-q", "cancel", "--queue", FLOOD, "--tag", "import=bad", "--yes"]
        watch, memory, cancelled = Stopwatch(*self.pids), 0.0, 0
        with subprocess.Popen(command, stdout=subprocess.PIPE) as ff:
            while ff.stdout and (lines := ff.stdout.read(1 << 16)):
                cancelled += lines.count(b"\n")
                with contextlib.suppress(IndexError):  # ff has exited
                    memory = peak_mb(ff.pid)
            _, status, usage = os.wait4(ff.pid, 0)
        elapsed_ms, cpu_ms = watch.read()
        if status or cancelled != self.runs:
            raise RuntimeError(f"ff cancel ended with status {status} after {cancelled} of {self.runs} runs")
        cpu_us = cpu_ms * 1000 + (usage.ru_utime + usage.ru_stime) * 1e6
        return {"cancel_cpu": cpu_us / self.runs, "cancel_s": elapsed_ms / 1000, "ff_mb": memory}

    def delete(self) -> Row:
        watch = Stopwatch(*self.pids)
        selection = f"lane_id={FLOOD}", "tag_key=import", "tag_value=bad", "retention_ms=1"
        deleted = json.loads(self.ff("call", "trim_retention", *selection, f"batch_size={2 * self.runs}"))["count"]
        elapsed_ms, cpu_ms = watch.read()
        if deleted != self.runs:
            raise RuntimeError(f"trim_retention deleted {deleted} of {self.runs} runs")
        return {"delete_cpu": cpu_ms * 1000 / self.runs, "delete_s": elapsed_ms / 1000}


def measure_counting(backlog: Backlog, store: Store, runs: int, window_s: float) -> Row:
    """Call it when the flood has just ended."""
    time.sleep(window_s)
    counts = read_displayed_counts(backlog.port, FLOOD, backlog.ff)
    if wrong := {name: count for name, count in counts.items() if abs(count - runs) > runs / 100}:
        print(f"  counts that are not within 1% of {runs}: {wrong}", file=sys.stderr)
    if store.url.startswith("postgres"):
        servers.sql(store.url, "VACUUM ANALYZE")  # otherwise autovacuum would count as counting
    watch = Stopwatch(*backlog.pids)
    time.sleep(window_s)
    elapsed_ms, cpu_ms = watch.read()
    error = max(abs(count - runs) for count in counts.values()) / runs
    return {"count_error": 100 * error, "count_cpu": 100 * cpu_ms / elapsed_ms}


def measure_phases(backlog: Backlog, store: Store, runs: int, shape: str, window_s: float) -> Row:
    port, row, latencies = backlog.port, {}, {}

    def wait() -> None:
        time.sleep(window_s / 2)

    with open_console(port, FLOOD):
        usual = measure_latencies(port, wait)
        backlog.flood(runs, shape == "limited")
        row |= measure_counting(backlog, store, runs, window_s)
        latencies["counted"] = measure_latencies(port, wait)
        for phase, command, other_tasks in ("paused", "pause", [FLOOD]), ("resumed", "resume", []):
            backlog.ff("tasks", command, FLOOD)
            latencies[phase] = measure_latencies(port, wait, other_tasks)
        backlog.ff("tasks", "pause", FLOOD)
        latencies["cancelled"] = measure_latencies(port, lambda: row.update(backlog.cancel()))
        latencies["deleted"] = measure_latencies(port, lambda: row.update(backlog.delete()))
        usual += measure_latencies(port, wait)
    return row | {"usual": p95(usual)} | {phase: p95(latencies[phase]) / p95(usual) for phase in PHASES}


def measure_backlog(name: str, shape: str, runs: int, programs: Path, window_s: float) -> Row:
    with servers.scratch_folder() as folder, BACKLOG_STORES[name](folder, 0) as store:
        server = FfServer(store.url, folder / "servers.log", program="ff-server", folder=folder)
        server.use_build(programs)
        with servers.disposable(server):
            figures = measure_phases(Backlog(server, store, programs), store, runs, shape, window_s)
    return {"store": name, "shape": shape, "runs": runs, **figures}


def measure_backlogs(
    name: str, shapes: Sequence[str], sizes: Sequence[int], programs: Path, window_s: float
) -> Iterator[Row]:
    """Compares the cost of a cancellation with that of the first size. Reports each row at once, as a row is slow."""
    for shape in shapes:
        rows: Rows = []
        for runs in sizes:
            row = measure_backlog(name, shape, runs, programs, window_s)
            row |= {"cancel_ratio": row["cancel_cpu"] / rows[0]["cancel_cpu"]} if rows else {}
            print(json.dumps(row), file=sys.stderr)
            rows.append(row)
        yield from rows
