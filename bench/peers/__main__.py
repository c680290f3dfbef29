"""Compares FlowFabric with other engines: Python with Python, Node.js with Node.js, and Go with Go.

Every app defines 100 tasks. The engines of one language and store take turns, each on a fresh server that syncs every
write. Every result is verified. The tables show the medians and the spread of the rounds, and the files in --output
are updated after each measurement.
"""

import argparse
import json
import math
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import result_file

from . import ratios, report
from .engines import COMPARISONS, ENGINES, Engine, compared_store
from .in_use import measure_in_use
from .install import install
from .measure import FAILURES, Figures, measure
from .python.workload import TASKS
from .servers import INSTALLED


def parse_options() -> tuple[argparse.Namespace, list[Engine]]:
    parser = argparse.ArgumentParser(prog="./dev bench peers", description=__doc__)
    example = "a language, an engine, a store or a combination, such as node, bullmq or python/flowfabric/sqlite"
    parser.add_argument("filters", nargs="*", metavar="FILTER", help=f"{example} (default: all engines)")
    parser.add_argument("--rounds", type=int, default=3, help="turns that each engine takes (default: 3)")
    parser.add_argument("--minutes", type=float, default=math.inf, help="start no measurement later than this")
    parser.add_argument("--resume", action="store_true", help="keep the rounds in --output, and measure the others")
    parser.add_argument("--partial", action="store_true", help="let --record omit and name the unfinished engines")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the size of every workload (default: 1)")
    parser.add_argument("--timeout", type=float, help="seconds for one measurement (default: 120; --in-use: 1800)")
    parser.add_argument("--parallel", type=int, default=1, help="with --in-use, concurrent measurements (default: 1)")
    parser.add_argument("--note", default="", help="a sentence that --record publishes with the figures")
    parser.add_argument("--output", type=Path, default=INSTALLED / "results", help="default: build/peers/results")
    parser.add_argument("--install", action="store_true", help="install the engines without measuring them")
    comparisons = parser.add_mutually_exclusive_group()
    for name, (_, about) in COMPARISONS.items():
        comparisons.add_argument(f"--{name}", dest="comparison", action="store_const", const=name, help=about)
    result_file.add_record_option(parser)
    options = parser.parse_args()
    if options.timeout is None:
        options.timeout = 1800 if options.comparison == "in-use" else 120
    if options.parallel > 1 and options.comparison != "in-use":
        parser.error(f"--parallel {options.parallel} needs --in-use, because the other workloads use all the cores")
    for name in ("rounds", "scale", "timeout", "parallel"):
        if not getattr(options, name) > 0:
            parser.error(f"--{name} must be greater than 0, got {getattr(options, name)}")

    def matches(engine: Engine, wanted: str) -> bool:
        return set(wanted.split("/")) <= set(engine.name.split("/"))

    engines = COMPARISONS[options.comparison][0] if options.comparison else ENGINES
    for wanted in options.filters:
        if not any(matches(engine, wanted) for engine in engines):
            parser.error(f"no engine matches {wanted!r}; choose from {', '.join(engine.name for engine in engines)}")
    chosen = [each for each in engines if not options.filters or any(matches(each, f) for f in options.filters)]
    stores = {compared_store(engine.store) for engine in chosen}
    needed = [engine for engine in engines if compared_store(engine.store) in stores]
    if options.record and chosen != needed:
        parser.error(f"--record needs all {len(needed)} engines on {' and '.join(sorted(stores))}, got {len(chosen)}")
    return options, chosen


def turns(engines: list[Engine], rounds: int) -> Iterator[tuple[Engine, int]]:
    """Finishes one group at a time. Even rounds run in reverse, so that a drift in speed favors no engine."""
    for group in dict.fromkeys(engine.group for engine in engines):
        rivals = [engine for engine in engines if engine.group == group]
        for number in range(1, rounds + 1):
            yield from ((engine, number) for engine in (rivals if number % 2 else reversed(rivals)))


def describe_workload(engine: Engine, options: argparse.Namespace) -> dict[str, object]:
    return {"engine": engine.name, "comparison": options.comparison, "scale": options.scale}


def load_rounds(engine: Engine, options: argparse.Namespace) -> list[Figures]:
    lines = map(json.loads, (options.output / "rounds.jsonl").read_text().splitlines())
    workload = describe_workload(engine, options)
    return [line["figures"] for line in lines if workload.items() <= line.items()][: options.rounds]


def measure_and_save(engine: Engine, options: argparse.Namespace) -> Figures:
    began = time.monotonic()
    measured = (measure_in_use if options.comparison == "in-use" else measure)(engine, options.scale, options.timeout)
    figures = {name: round(value, 3) for name, value in measured.items()}
    line = describe_workload(engine, options) | {"seconds": round(time.monotonic() - began, 1), "figures": figures}
    print(json.dumps(line), file=sys.stderr)
    with (options.output / "rounds.jsonl").open("a") as file:
        print(json.dumps(line), file=file)
    return figures


def write_report(results: report.Results, options: argparse.Namespace, machine: str) -> None:
    rows = report.medians(results)
    if options.comparison == "in-use":
        latencies = report.in_use(rows, "latency_p50", "Submit to handler, p50, ms")
        (options.output / "peers.md").write_text(f"{machine}.\n\n{report.in_use(rows)}\n{latencies}")
        return
    if options.comparison == "waits":
        (options.output / "peers.md").write_text(f"{machine}.\n\n{ratios.waits(rows)}")
        return
    tables = report.isolated(rows) if options.comparison == "isolated" else report.tables(rows)
    if options.comparison == "celery":
        tables = ratios.celery(rows)
    elif speedups := ratios.table(rows):
        tables += f"\n### How many times as fast FlowFabric is\n\n{speedups}"
    (options.output / "peers.md").write_text(f"{machine}.\n\n{tables}")
    (options.output / "peers.svg").write_text(report.chart(rows))


def earlier_rows(name: str, measured_stores: set[str]) -> report.Rows:
    """Returns the published rows of the other stores, each with the source that it has had so far."""
    section = result_file.load().get(name, {"rows": []})
    kept = [row for row in section["rows"] if compared_store(row["store"]) not in measured_stores]
    return [{"source": result_file.describe_source(section)} | row for row in kept]


def record(results: report.Results, options: argparse.Namespace) -> None:
    finished = [engine for engine, rounds in results.items() if len(rounds) == options.rounds]
    groups = {engine.group for engine in finished if engine.is_ours}
    published = {engine: results[engine] for engine in finished if engine.group in groups}
    missing = ", ".join(engine.name for engine in results if engine not in published)
    if missing and not (options.partial and published):
        sys.exit(f"Nothing was recorded, because these engines are unfinished: {missing}. Continue with --resume.")
    arguments = [f"--{options.comparison}"] if options.comparison else []
    arguments += options.filters
    arguments += ["--scale", f"{options.scale:g}"] if options.scale != 1 else []
    arguments += ["--parallel", str(options.parallel)] if options.parallel != 1 else []
    note = f"Rounds: {options.rounds}. Tasks in each app: {TASKS}." + (f" Not measured: {missing}." if missing else "")
    section, rows = options.comparison or "peers", report.medians(published)
    rows += earlier_rows(section, {compared_store(engine.store) for engine in results})
    for source in dict.fromkeys(row["source"] for row in rows if "source" in row):
        stores = sorted({compared_store(row["store"]) for row in rows if row.get("source") == source})
        note += f" The figures for {' and '.join(stores)} are from an earlier measurement: {source}."
    note = f"{note} {options.note}".strip()
    result_file.record(section, rows, program="./dev bench peers", arguments=arguments, note=note)


def main() -> None:
    options, engines = parse_options()
    install(engines)
    if options.install:
        return
    options.output.mkdir(parents=True, exist_ok=True)
    (options.output / "rounds.jsonl").open("a" if options.resume else "w").close()
    results = {engine: load_rounds(engine, options) for engine in engines}
    machine, deadline = report.describe_machine(), time.monotonic() + options.minutes * 60
    failures: dict[Engine, str] = {}
    write_report(results, options, machine)
    resumed, reporting = {engine: len(rounds) for engine, rounds in results.items()}, threading.Lock()

    def take_turn(turn: tuple[Engine, int]) -> None:
        engine, number = turn
        if resumed[engine] >= number or engine in failures or time.monotonic() >= deadline:
            return
        try:
            results[engine].append(measure_and_save(engine, options))
        except FAILURES as error:
            failures[engine] = f"{engine.name} failed in round {number}: {error}"
            print(failures[engine], file=sys.stderr)
        with reporting:
            write_report(results, options, machine)

    with ThreadPoolExecutor(options.parallel) as pool:  # a single measurement stays in this thread, which gets Ctrl-C
        list((pool.map if options.parallel > 1 else map)(take_turn, turns(engines, options.rounds)))
    print((options.output / "peers.md").read_text())
    print(f"The tables, the chart and each round's figures are in {options.output}.", file=sys.stderr)
    if options.record:
        record(results, options)
    sys.exit("\n".join(failures.values()) or None)


main()
