"""Measures what limits, tags, steps and sleeps cost the engine, for doc/guides/capacity.md.

Each figure is a ratio of two measurements made one after the other. The table shows the median and the range of the
pairs, and is rewritten in --output after each pair.
"""

import argparse
import functools
import re
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import result_file
from figures import BLOCKS
from peers import report, servers
from peers.measure import FAILURES

from engine import ff_bench


@dataclass(frozen=True)
class Cost:
    name: str
    title: str
    measure_pair: Callable[[int], float]  # takes the number of the round


def numbers_in_note(result: Any, pattern: str) -> list[float]:
    found = re.search(pattern.replace("#", r"(-?[\d.]+)"), result["note"])
    if not found:
        raise RuntimeError(f"expected {pattern!r} in the note of {result}")
    return [float(number) for number in found.groups()]


def alternating_ratio(round_number: int, ours: Callable[[], float], baseline: Callable[[], float]) -> float:
    if round_number % 2:
        return ours() / baseline()
    denominator = baseline()
    return ours() / denominator


def costs(scale: float, baseline_ff: Path | None) -> list[Cost]:
    def limits(size: int, serve: servers.Server | None) -> Callable[[int], float]:
        return lambda _: numbers_in_note(ff_bench("limits", size * scale, serve=serve), "# of the rate without")[0]

    def typical(_: int) -> float:
        return numbers_in_note(ff_bench("typical", 15_000 * scale), "# of the floor")[0]

    def tags(_: int) -> float:
        return numbers_in_note(ff_bench("tags", 30_000 * scale), "adds #%")[0] / 100

    def sleepers(_: int) -> float:
        result = ff_bench("steps.wake", 10_000 * scale)
        return float(result["floor_per_s"] / result["throughput_per_s"])

    def throughput(ff: Path) -> float:
        return float(ff_bench("throughput", 30_000 * scale, "--floor", "none", ff=ff)["throughput_per_s"])

    limited = "Throughput with two keyed limits on {}, relative to no limits"
    found = [
        Cost("limits.postgres", limited.format("PostgreSQL"), limits(8000, servers.postgres)),
        Cost("limits.valkey", limited.format("Valkey"), limits(10_000, servers.valkey)),
        Cost("limits.sqlite", limited.format("SQLite"), limits(20_000, None)),
        Cost("typical", "Throughput with a key, two tags and three steps, relative to plain SQLite writes", typical),
        Cost("tags", "CPU time that one tag adds, relative to creating a run", tags),
        Cost("sleepers", "Time to claim runs that wake from a sleep, relative to new runs", sleepers),
    ]
    if baseline_ff:
        ours, baseline = functools.partial(throughput, servers.FF), functools.partial(throughput, baseline_ff)
        pair = functools.partial(alternating_ratio, ours=ours, baseline=baseline)
        found.append(Cost("throughput", "Throughput, relative to the baseline build", pair))
    return found


def summarize(results: dict[Cost, list[float]]) -> report.Rows:
    return [
        {
            "title": cost.title,
            "median": statistics.median(ratios),
            "lowest": min(ratios),
            "highest": max(ratios),
            "pairs": len(ratios),
        }
        for cost, ratios in results.items()
        if ratios
    ]


def measure_rounds(results: dict[Cost, list[float]], rounds: int, minutes: float | None, output: Path) -> list[str]:
    """Appends to `results`, rewrites `output` after each pair, and returns the failures."""
    machine, began, failures = report.describe_machine(), time.monotonic(), []
    output.parent.mkdir(parents=True, exist_ok=True)
    output.write_text("")
    for number in range(1, rounds + 1):
        for cost, ratios in results.items():
            try:
                ratios.append(cost.measure_pair(number))
            except FAILURES as error:
                failures.append(f"{cost.name} failed in round {number}: {error}")
                print(failures[-1], file=sys.stderr)
                continue
            print(f"{time.monotonic() - began:4.0f} s  {cost.name}: {ratios[-1]:.3f}", file=sys.stderr)
            output.write_text(f"{machine}.\n\n{BLOCKS['costs'](summarize(results))}")
        if minutes and (time.monotonic() - began) * (number + 1) / number > minutes * 60:
            break
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench costs", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="COST", help="such as limits or limits.sqlite (default: all)")
    parser.add_argument("--rounds", type=int, default=5, help="pairs for each cost (default: 5)")
    parser.add_argument("--minutes", type=float, help="start no round that would probably end later than this")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the size of every workload (default: 1)")
    parser.add_argument("--baseline", type=lambda path: Path(path).resolve(), help="the `ff` of another release build")
    parser.add_argument("--output", type=Path, default=servers.INSTALLED / "results/costs.md")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error(f"--rounds must be greater than 0, got {options.rounds}")
    if options.record and (options.names or options.baseline):
        parser.error("--record replaces the whole published table, so omit the names and --baseline")
    known = costs(options.scale, options.baseline)
    for name in options.names:
        if not any(cost.name.startswith(name) for cost in known):
            parser.error(f"unknown cost {name!r}; choose from {', '.join(cost.name for cost in known)}")
    chosen = [cost for cost in known if cost.name.startswith(tuple(options.names) or "")]
    results: dict[Cost, list[float]] = {cost: [] for cost in chosen}
    failures = measure_rounds(results, options.rounds, options.minutes, options.output)
    print(options.output.read_text())
    if options.record and not failures:
        result_file.record("costs", summarize(results))
    sys.exit("\n".join(failures) or None)


if __name__ == "__main__":
    main()
