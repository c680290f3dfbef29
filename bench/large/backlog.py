"""Floods a queue, and measures what counting, pausing, cancelling and deleting the backlog costs."""

import contextlib
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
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
PAIRS = 5
UNWANTED, WANTED = "bad", "good"  # values of the tag `import`; the others number the samples


@dataclass(frozen=True)
class Settings:
    sizes: Sequence[int]
    programs: Path
    window_s: float
    most_removed: int | None


class Backlog:
    """The runs of the task and queue FLOOD on one server."""

    def __init__(self, server: FfServer, store: Store, programs: Path) -> None:
        self.port, self.pids, self.store_url = server.port, [server.process.pid, *store.pids], store.url
        self._command = [str(programs / "ff"), "--url", server.origin, "-q"]
        self.runs_by_tag: dict[str, int] = {}

    def ff(self, *arguments: str) -> str:
        return subprocess.check_output([*self._command, *arguments], text=True)

    def flood(self, runs_by_tag: dict[str, int], is_limited: bool) -> None:
        """Behind a limit, one more run holds the limit's only slot."""
        run = {"task": FLOOD, "queue": FLOOD, "input": "x" * 100, "limits": [LIMIT] if is_limited else []}

        def submit(tag: str, count: int) -> None:
            with contextlib.closing(Client(self.port)) as client:
                response = client.request("/v1/runs/batch", {"runs": [run | {"tags": {"import": tag}}] * count})
            if not all(one.get("created") for one in response["runs"]):
                raise RuntimeError(f"a batch failed: {response!r:.300}")

        with contextlib.closing(Worker(self.port, FLOOD)) as worker:
            if is_limited:
                self.ff("limit", "set", LIMIT, "--running", "1")
                submit(WANTED, 1)
                while not worker.claim():
                    pass
        batches = [(tag, min(BATCH, left)) for tag, runs in runs_by_tag.items() for left in range(runs, 0, -BATCH)]
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda batch: submit(*batch), batches))
        self.runs_by_tag = runs_by_tag

    def cancel(self, tag: str) -> Row:
        """Returns the CPU time of a run in ff, the server and the database, and the memory of ff."""
        command = [*self._command, "cancel", "--task", FLOOD, "--tag", f"import={tag}", "--yes"]
        watch, memory, cancelled, runs = Stopwatch(*self.pids), 0.0, 0, self.runs_by_tag[tag]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as ff:
            while ff.stdout and (lines := ff.stdout.read(1 << 16)):
                cancelled += lines.count(b"\n")
                with contextlib.suppress(IndexError):  # ff has exited
                    memory = peak_mb(ff.pid)
            _, status, usage = os.wait4(ff.pid, 0)
        elapsed_ms, cpu_ms = watch.read()
        if status or cancelled != runs:
            raise RuntimeError(f"ff cancel ended with status {status} after {cancelled} of {runs} runs")
        cpu_us = cpu_ms * 1000 + (usage.ru_utime + usage.ru_stime) * 1e6
        return {"removed": runs, "cancel_cpu": cpu_us / runs, "cancel_s": elapsed_ms / 1000, "ff_mb": memory}

    def delete(self, tag: str) -> Row:
        watch, runs = Stopwatch(*self.pids), self.runs_by_tag[tag]
        selection = f"lane_id={FLOOD}", "tag_key=import", f"tag_value={tag}", "retention_ms=1"
        deleted = json.loads(self.ff("call", "trim_retention", *selection, f"batch_size={2 * runs}"))["count"]
        elapsed_ms, cpu_ms = watch.read()
        if deleted != runs:
            raise RuntimeError(f"trim_retention deleted {deleted} of {runs} runs")
        return {"delete_cpu": cpu_ms * 1000 / runs, "delete_s": elapsed_ms / 1000}


@contextlib.contextmanager
def empty_backlog(name: str, programs: Path) -> Iterator[Backlog]:
    with servers.scratch_folder() as folder, BACKLOG_STORES[name](folder, 0) as store:
        server = FfServer(store.url, folder / "servers.log", program="ff-server", folder=folder)
        server.use_build(programs)
        with servers.disposable(server):
            yield Backlog(server, store, programs)


def divide_runs(runs: int, settings: Settings) -> dict[str, int]:
    """The samples for the cost of a cancellation have the same size in every backlog."""
    samples = {str(pair): min(settings.sizes) // (4 * PAIRS) for pair in range(PAIRS)}
    rest = runs - sum(samples.values())
    removed = min(rest, settings.most_removed or rest)
    return samples | {UNWANTED: removed, WANTED: rest - removed}


def measure_counting(backlog: Backlog, window_s: float) -> Row:
    """Call it when the flood has just ended."""
    time.sleep(window_s)
    runs, counts = sum(backlog.runs_by_tag.values()), read_displayed_counts(backlog.port, FLOOD, backlog.ff)
    if wrong := {name: count for name, count in counts.items() if abs(count - runs) > runs / 100}:
        print(f"counts that are not within 1% of {runs}: {wrong}", file=sys.stderr)
    if backlog.store_url.startswith("postgres"):
        servers.sql(backlog.store_url, "VACUUM ANALYZE")  # otherwise autovacuum would count as counting
    watch = Stopwatch(*backlog.pids)
    time.sleep(window_s)
    elapsed_ms, cpu_ms = watch.read()
    error = max(abs(count - runs) for count in counts.values()) / runs
    return {"count_error": 100 * error, "count_cpu": 100 * cpu_ms / elapsed_ms}


def compare_latency(
    phase: str, backlog: Backlog, control: Backlog, action: Callable[[], object], other_tasks: Sequence[str] = ()
) -> Row:
    """The control gets the same jobs at the same time, so that the machine's load affects both figures."""
    affected: list[float] = []

    def measure_affected() -> None:
        affected.extend(measure_latencies(backlog.port, action, other_tasks))

    usual = measure_latencies(control.port, measure_affected)
    return {phase: p95(affected) / p95(usual), f"{phase}_usual": p95(usual)}


def measure_waiting(backlog: Backlog, control: Backlog, runs: int, shape: str, settings: Settings) -> Row:
    """Floods the queue, and leaves its task paused."""

    def wait() -> None:
        time.sleep(settings.window_s / 3)

    with open_console(backlog.port, FLOOD):
        backlog.flood(divide_runs(runs, settings), shape == "limited")
        row = measure_counting(backlog, settings.window_s) | compare_latency("counted", backlog, control, wait)
        for phase, command, other_tasks in ("paused", "pause", [FLOOD]), ("resumed", "resume", []):
            backlog.ff("tasks", command, FLOOD)
            row |= compare_latency(phase, backlog, control, wait, other_tasks)
    backlog.ff("tasks", "pause", FLOOD)
    return row


def compare_cancellations(backlogs: Sequence[Backlog]) -> list[float]:
    """Returns the median cost of a cancellation in each backlog, as a multiple of that in the first."""
    rounds = []
    for pair in range(PAIRS):
        order = 1 if pair % 2 else -1
        rounds.append([backlog.cancel(str(pair))["cancel_cpu"] for backlog in backlogs[::order]][::order])
    return [statistics.median(costs[index] / costs[0] for costs in rounds) for index in range(len(backlogs))]


def measure_removal(backlog: Backlog, control: Backlog) -> Row:
    costs: Row = {}
    with open_console(backlog.port, FLOOD):
        cancelled = compare_latency("cancelled", backlog, control, lambda: costs.update(backlog.cancel(UNWANTED)))
        deleted = compare_latency("deleted", backlog, control, lambda: costs.update(backlog.delete(UNWANTED)))
    return costs | cancelled | deleted


def measure_backlogs(name: str, shape: str, settings: Settings) -> Rows:
    """Each size has a store of its own. A row takes minutes, so it is also printed as soon as it is complete."""
    with contextlib.ExitStack() as stack:
        control = stack.enter_context(empty_backlog(name, settings.programs))
        backlogs: list[Backlog] = []
        rows: Rows = []
        for runs in settings.sizes:
            backlogs.append(stack.enter_context(empty_backlog(name, settings.programs)))
            figures = measure_waiting(backlogs[-1], control, runs, shape, settings)
            rows.append({"store": name, "shape": shape, "runs": runs, **figures})
        if len(backlogs) > 1:
            for row, ratio in zip(rows[1:], compare_cancellations(backlogs)[1:], strict=True):
                row["cancel_ratio"] = ratio
        for row, backlog in zip(rows, backlogs, strict=True):
            row |= measure_removal(backlog, control)
            print(json.dumps(row), file=sys.stderr)
    return rows
