"""Compares FlowFabric with other engines: Python with Python, Node.js with Node.js, and Go with Go.

The engines take turns, each on a fresh server that syncs every write. Every result is verified. The tables show the
medians of the rounds, and the files in --output are updated after each measurement.
"""

import argparse
import json
import shutil
import sys
import time
from pathlib import Path

import result_file

from . import report
from .engines import COMPARISONS, ENGINES, Engine
from .install import install
from .measure import FAILURES, measure
from .servers import INSTALLED


def parse_options() -> tuple[argparse.Namespace, list[Engine]]:
    parser = argparse.ArgumentParser(prog="./dev bench peers", description=__doc__)
    example = "a language, an engine, a store or a combination, such as node, bullmq or python/flowfabric/sqlite"
    parser.add_argument("filters", nargs="*", metavar="FILTER", help=f"{example} (default: all engines)")
    parser.add_argument("--rounds", type=int, default=3, help="turns that each engine takes (default: 3)")
    parser.add_argument("--minutes", type=float, help="start no round that would probably end later than this")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the size of every workload (default: 1)")
    parser.add_argument("--timeout", type=float, default=120, help="seconds for one measurement (default: 120)")
    parser.add_argument("--output", type=Path, default=INSTALLED / "results", help="default: build/peers/results")
    parser.add_argument("--install", action="store_true", help="install the engines without measuring them")
    comparisons = parser.add_mutually_exclusive_group()
    for name, (_, about) in COMPARISONS.items():
        comparisons.add_argument(f"--{name}", dest="comparison", action="store_const", const=name, help=about)
    result_file.add_record_option(parser)
    options = parser.parse_args()
    for name in ("rounds", "scale", "timeout"):
        if not getattr(options, name) > 0:
            parser.error(f"--{name} must be greater than 0, got {getattr(options, name)}")

    def matches(engine: Engine, wanted: str) -> bool:
        return set(wanted.split("/")) <= set(engine.name.split("/"))

    engines = COMPARISONS[options.comparison][0] if options.comparison else ENGINES
    for wanted in options.filters:
        if not any(matches(engine, wanted) for engine in engines):
            parser.error(f"no engine matches {wanted!r}; choose from {', '.join(engine.name for engine in engines)}")
    chosen = [each for each in engines if not options.filters or any(matches(each, f) for f in options.filters)]
    if not shutil.which("micromamba") and any(engine.adapter == "temporal" for engine in chosen):
        print("Skipping Temporal. Install micromamba to get its server from conda-forge.", file=sys.stderr)
        chosen = [engine for engine in chosen if engine.adapter != "temporal"]
    if options.record and chosen != engines:
        parser.error(f"--record needs all {len(engines)} engines, got {len(chosen)}")
    return options, chosen


def run_round(number: int, results: report.Results, options: argparse.Namespace, heading: str) -> list[str]:
    """Returns the failures. Even rounds run in reverse, so that a drift in the machine's speed favors no engine."""
    failures = []
    for engine in results if number % 2 else reversed(results):
        began = time.monotonic()
        try:
            figures = measure(engine, options.scale, options.timeout)
        except FAILURES as error:
            failures.append(f"{engine.name} failed in round {number}: {error}")
            print(failures[-1], file=sys.stderr)
            continue
        results[engine].append(figures)
        about = {"engine": engine.name, "round": number, "seconds": round(time.monotonic() - began, 1)}
        line = json.dumps(about | {name: round(value, 3) for name, value in figures.items()})
        print(line, file=sys.stderr)
        with (options.output / "rounds.jsonl").open("a") as file:
            print(line, file=file)
        rows = report.medians(results)
        summary = report.isolated(rows) if options.comparison == "isolated" else report.summary(rows)
        (options.output / "peers.md").write_text(f"{heading}. Rounds: {number}.\n\n{summary}")
        (options.output / "peers.svg").write_text(report.chart(rows))
    return failures


def main() -> None:
    options, engines = parse_options()
    install(engines)
    if options.install:
        return
    options.output.mkdir(parents=True, exist_ok=True)
    for name in ("rounds.jsonl", "peers.md", "peers.svg"):
        (options.output / name).write_text("")
    results: report.Results = {engine: [] for engine in engines}
    heading, failures, began = report.describe_machine(), [], time.monotonic()
    for number in range(1, options.rounds + 1):
        failures += run_round(number, results, options, heading)
        if options.minutes and (time.monotonic() - began) * (number + 1) / number > options.minutes * 60:
            break
    print((options.output / "peers.md").read_text())
    print(f"The tables, the chart and each round's figures are in {options.output}.", file=sys.stderr)
    if options.record and not failures:
        section = options.comparison or "peers"
        result_file.record(section, report.medians(results), program="./dev bench peers", note=f"Rounds: {number}.")
    sys.exit("\n".join(failures) or None)


main()
