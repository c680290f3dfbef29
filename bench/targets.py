"""Measures the performance targets of doc/internals/benchmarks.md and prints them as a table.

Each figure is a ratio of two measurements made one after the other. The table shows the median and the range of the
pairs, and is rewritten in --output after each pair.
"""

import argparse
import contextlib
import functools
import json
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from peers import report, servers
from peers.engines import ENGINES
from peers.install import install
from peers.measure import FAILURES, measure

PYTHON_ENGINES = {engine.name: engine for engine in ENGINES}
PGQUEUER = PYTHON_ENGINES["python/pgqueuer/postgresql"]


@dataclass(frozen=True)
class Target:
    name: str
    title: str
    bound: float
    measure_pair: Callable[[int], float]  # takes the number of the round
    is_maximum: bool = False


def ff_bench(work: str, size: float, *options: str, serve: servers.Server | None = None, ff: Path = servers.FF) -> Any:
    """Returns the result of one trial on a fresh store, which is a SQLite file unless `serve` is given."""
    with servers.scratch_folder() as folder, serve(folder) if serve else contextlib.nullcontext() as store:
        command = [str(ff), "bench", work, "-n", str(max(200, round(size))), "--runs", "1", "-q", "-o", "jsonl"]
        command += [*options, *(["--url", store.url] if store else [])]
        printed = subprocess.check_output(command, cwd=folder, text=True, timeout=300)
    return next(line for line in map(json.loads, printed.splitlines()) if line["work"] == work)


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


def targets(scale: float, baseline_ff: Path | None) -> list[Target]:
    def python_rate(name: str) -> float:
        return measure(PYTHON_ENGINES[name], scale, 300, only_jobs=True)["bulk_and_drain"]

    def python(store: str) -> Callable[[int], float]:
        ours = functools.partial(python_rate, f"python/flowfabric/{store}")
        return lambda number: alternating_ratio(number, ours, lambda: python_rate(PGQUEUER.name))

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

    found = [
        Target("python.postgres", "Python jobs on PostgreSQL, relative to PgQueuer", 1.0, python("postgresql")),
        Target("python.sqlite", "Python jobs on SQLite, relative to PgQueuer", 2.0, python("sqlite")),
        Target("limits.postgres", "`limits` on PostgreSQL, relative to none", 0.6, limits(8000, servers.postgres)),
        Target("limits.valkey", "`limits` on Valkey, relative to none", 0.6, limits(10_000, servers.valkey)),
        Target("limits.sqlite", "`limits` on SQLite, relative to none", 0.75, limits(20_000, None)),
        Target("typical", "`typical` on SQLite, relative to its floor", 0.7, typical),
        Target("tags", "`tags`: CPU time that one tag adds, relative to creating a run", 0.2, tags, is_maximum=True),
        Target("sleepers", "`steps.wake`: time to claim, relative to new runs", 2.0, sleepers, is_maximum=True),
    ]
    if baseline_ff:
        ours, baseline = functools.partial(throughput, servers.FF), functools.partial(throughput, baseline_ff)
        pair = functools.partial(alternating_ratio, ours=ours, baseline=baseline)
        found.append(Target("throughput", "`throughput`, relative to the baseline build", 1.0, pair))
    return found


def format_results(results: dict[Target, list[float]]) -> str:
    def row(target: Target, ratios: list[float]) -> list[str]:
        median = statistics.median(ratios)
        is_met = median < target.bound if target.is_maximum else median >= target.bound
        bound = f"{'Under' if target.is_maximum else 'At least'} {target.bound}"
        spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
        return [target.title, f"{median:.2f}", spread, str(len(ratios)), bound, "Yes" if is_met else "No"]

    rows = [row(target, ratios) for target, ratios in results.items() if ratios]
    return report.format_table(["Measurement", "Median", "Range", "Pairs", "Target", "Met"], rows)


def measure_rounds(chosen: list[Target], rounds: int, minutes: float | None, output: Path) -> list[str]:
    """Rewrites `output` after each pair, and returns the failures."""
    results: dict[Target, list[float]] = {target: [] for target in chosen}
    machine, began, failures = report.describe_machine(), time.monotonic(), []
    output.parent.mkdir(parents=True, exist_ok=True)
    output.write_text("")
    for number in range(1, rounds + 1):
        for target, ratios in results.items():
            try:
                ratios.append(target.measure_pair(number))
            except FAILURES as error:
                failures.append(f"{target.name} failed in round {number}: {error}")
                print(failures[-1], file=sys.stderr)
                continue
            print(f"{time.monotonic() - began:4.0f} s  {target.name}: {ratios[-1]:.3f}", file=sys.stderr)
            output.write_text(f"{machine}.\n\n{format_results(results)}")
        if minutes and (time.monotonic() - began) * (number + 1) / number > minutes * 60:
            break
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench targets", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="TARGET", help="such as limits or limits.sqlite (default: all)")
    parser.add_argument("--rounds", type=int, default=5, help="pairs for each target (default: 5)")
    parser.add_argument("--minutes", type=float, help="start no round that would probably end later than this")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the size of every workload (default: 1)")
    parser.add_argument("--baseline", type=lambda path: Path(path).resolve(), help="the `ff` of another release build")
    parser.add_argument("--output", type=Path, default=servers.INSTALLED / "results/targets.md")
    options = parser.parse_args()
    known = targets(options.scale, options.baseline)
    for name in options.names:
        if not any(target.name.startswith(name) for target in known):
            parser.error(f"unknown target {name!r}; choose from {', '.join(target.name for target in known)}")
    chosen = [target for target in known if target.name.startswith(tuple(options.names) or "")]
    if any(target.name.startswith("python") for target in chosen):
        install([PGQUEUER])
    failures = measure_rounds(chosen, options.rounds, options.minutes, options.output)
    print(options.output.read_text())
    sys.exit("\n".join(failures) or None)


if __name__ == "__main__":
    main()
