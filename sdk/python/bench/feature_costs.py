"""Compares convenient features with the cheapest way to do the same work, in alternating pairs. Lower is better.

usage: feature_costs.py [--pairs N] [--scale FACTOR] [GROUP...]

The caller and the worker share this process, and use a SQLite file. Every result is verified. The CPU time is that of
this process, so it excludes the server. The group `typed` includes Pydantic models if Pydantic is installed.
"""

import argparse
import asyncio
import contextlib
import gc
import importlib
import json
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from flowfabric import App, AsyncTask, Task


@dataclass(frozen=True)
class Comparison:
    """Both functions return the number of items that they have processed."""

    title: str
    feature: Callable[[], int]
    baseline_title: str
    baseline: Callable[[], int]


@dataclass
class OrderLine:
    sku: str
    quantity: int
    unit_price: float
    options: list[str]


def record_types() -> Iterator[tuple[str, Any]]:
    yield "dicts", dict
    yield "dataclasses", OrderLine
    with contextlib.suppress(ImportError):
        pydantic = importlib.import_module("pydantic")
        yield "Pydantic models", pydantic.create_model("OrderLineModel", **OrderLine.__annotations__)


def compare_record_type(app: App, title: str, record_type: Any, documents: list[Any]) -> Iterator[Comparison]:
    records = [record_type(**document) for document in documents]

    def count_if_intact(received: list[Any]) -> int:
        return len(received) if received[-1] == records[-1] else 0

    def fetch() -> list[record_type]:
        return records

    @app.task(name=f"receive_{record_type.__name__}")
    def receive(task: Task, lines: list[record_type]) -> int:
        return count_if_intact(lines)

    @app.task(name=f"save_{record_type.__name__}")
    def save(task: Task) -> int:
        return count_if_intact(task.step("fetch", fetch))

    def json_round_trip() -> int:
        return len(json.loads(json.dumps(documents)))

    yield Comparison(f"Input of {title}", partial(receive.run, records), "JSON round trip", json_round_trip)
    yield Comparison(f"Step result of {title}", save.run, "JSON round trip", json_round_trip)


def compare_typed_values(app: App, count: int) -> Iterator[Comparison]:
    documents = [
        {"sku": f"SKU-{number:06}", "quantity": number % 9, "unit_price": number / 4, "options": ["red", "xl"]}
        for number in range(count)
    ]
    for title, record_type in record_types():
        yield from compare_record_type(app, title, record_type, documents)


def compare_reporting(app: App, count: int) -> Iterator[Comparison]:
    def report(task: Task | AsyncTask, method: str, number: int) -> Any:
        return task.log("imported line", number) if method == "log" else task.progress(100 * number / count)

    @app.task
    def report_sync(task: Task, method: str) -> int:
        for number in range(count):
            report(task, method, number)
        return count

    @app.task
    async def report_async(task: AsyncTask, method: str) -> int:
        for number in range(count):
            await report(task, method, number)
        return count

    for method in "log", "progress":
        in_sync_task, in_async_task = partial(report_sync.run, method), partial(report_async.run, method)
        yield Comparison(f"`task.{method}` in a sync task", in_sync_task, "Async task", in_async_task)


def compare_gathering(app: App, count: int) -> Iterator[Comparison]:
    numbers = list(range(count))

    @app.task
    async def echo(task: AsyncTask, number: int) -> int:
        return number

    @app.task
    async def parent(task: AsyncTask, gathers: bool) -> int:
        if gathers:
            results = await asyncio.gather(*(task.options(key=n).run("echo", echo.call(n)) for n in numbers))
        else:
            results = await task.all("echo", map(echo.call, numbers))
        return count if results == numbers else 0

    delayed = echo.options(delay="1d")  # keeps the worker out of the measurement

    async def submit(gathers: bool) -> int:
        if gathers:
            runs = await asyncio.gather(*map(delayed.asubmit, numbers))
        else:
            runs = await delayed.asubmit_many(map(echo.call, numbers))
        return len({run.id for run in runs})

    yield Comparison("Gathered children", partial(parent.run, True), "`task.all`", partial(parent.run, False))
    yield Comparison(
        "Gathered submits", lambda: asyncio.run(submit(True)), "`asubmit_many`", lambda: asyncio.run(submit(False))
    )


# The comparisons of each group, and their number of records or calls.
GROUPS = {
    "typed": (compare_typed_values, 5000),
    "log": (compare_reporting, 1000),
    "gather": (compare_gathering, 2000),
}


def measure(action: Callable[[], int], count: int) -> dict[str, float]:
    gc.collect()
    began, cpu_began = time.perf_counter(), time.process_time()
    processed = action()
    seconds = {"cpu": time.process_time() - cpu_began, "elapsed": time.perf_counter() - began}
    if processed != count:
        raise RuntimeError(f"wrong result: expected {count} intact items, got {processed}")
    return seconds


def format_row(comparison: Comparison, count: int, pair_count: int) -> str:
    actions = [comparison.feature, comparison.baseline]
    pairs = []
    for _ in range(1 + pair_count):
        measured = {action: measure(action, count) for action in actions}
        pairs.append((measured[comparison.feature], measured[comparison.baseline]))
        actions.reverse()
    del pairs[0]  # warms up

    def format_ratio(clock: str) -> str:
        ratios = sorted(feature[clock] / baseline[clock] for feature, baseline in pairs)
        return f"{statistics.median(ratios):.1f} ({ratios[0]:.1f} to {ratios[-1]:.1f})"

    cpu_us = statistics.median(feature["cpu"] for feature, _ in pairs) / count * 1e6
    cells = [comparison.title, f"{cpu_us:.1f}", comparison.baseline_title, *map(format_ratio, ("cpu", "elapsed"))]
    return f"| {' | '.join(cells)} |"


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(prog="./dev bench python features", description=(__doc__ or "").split("\n")[0])
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=f"any of {', '.join(GROUPS)} (default: all)")
    parser.add_argument("--pairs", type=int, default=5, help="pairs of measurements for each median (default: 5)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of items (default: 1)")
    options = parser.parse_args(arguments)
    if unknown := set(options.groups) - GROUPS.keys():
        parser.error(f"unknown group {min(unknown)!r}; choose from {', '.join(GROUPS)}")
    if options.pairs < 1:
        parser.error(f"--pairs must be at least 1, got {options.pairs}")
    print("| Feature | CPU, µs/item | Baseline | CPU ratio | Elapsed ratio |\n|---|---|---|---|---|")
    with tempfile.TemporaryDirectory(dir=".") as folder:  # not in /tmp, which may be in memory
        for group in options.groups or GROUPS:
            define, size = GROUPS[group]
            app, count = App(f"{folder}/{group}.db"), max(1, round(size * options.scale))
            comparisons = list(define(app, count))
            with app.worker():
                for comparison in comparisons:
                    print(format_row(comparison, count, options.pairs), flush=True)
