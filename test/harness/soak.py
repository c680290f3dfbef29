#!/usr/bin/env python3
"""Searches for bugs by running the long tests in turn, in batches with new seeds. It continues after a failure.

The next search starts with the tests that have waited longest. FF_SEED sets the seed of the first batch.
"""

import argparse
import dataclasses
import json
import os
import re
import secrets
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from catalog import list_tests
from release import minutes, output_of
from report import Test, print_failures, print_totals, read_stage
from stage import ROOT, run_stage

SEEDS_PER_BATCH = 10_000  # more than any test uses
CASES = re.compile(r"^cases: (\d+) tried, (\d+) failed$", re.MULTILINE)


@dataclasses.dataclass
class Group:
    name: str
    preset: str
    time_share: int
    tests_per_core: int  # in one batch
    tests: list[str]
    used_s: float = 0


def list_groups(pattern: str) -> list[Group]:
    def select(tests: dict[str, set[str]], *wanted: str) -> list[str]:
        return [name for name, labels in tests.items() if labels.intersection(wanted) and re.search(pattern, name)]

    optimized = list_tests("optimized")
    random = select(optimized, "random")
    large = select(optimized, "long", "search", "store", "sim", "crash", "fuzz", "servers")
    groups = [
        Group("random", "optimized", 4, 2, random),
        Group("large", "optimized", 1, 2, [name for name in large if name not in random]),
        Group("sanitized", "dev", 1, 6, select(list_tests("dev"), "sanitized-in-soak")),
    ]
    return [group for group in groups if group.tests]


def take_turn(group: Group) -> list[str]:
    """Returns the tests that have waited longest on this machine, and moves them to the back."""
    path = Path(output_of("tool/cache-path", "soak"), f"{group.name}.json")
    last_started: dict[str, float] = json.loads(path.read_text()) if path.exists() else {}
    waiting = sorted(group.tests, key=lambda name: (last_started.get(name, 0), secrets.randbits(32)))
    batch = waiting[: group.tests_per_core * len(os.sched_getaffinity(0))]
    path.with_suffix(".new").write_text(json.dumps(last_started | dict.fromkeys(batch, time.time())))
    path.with_suffix(".new").rename(path)
    return batch


def run_batch(group: Group, names: list[str], seed: int, folder: Path) -> list[Test]:
    print(f"soak: {group.name} tests with seed {seed}: {' '.join(names)}", flush=True)
    settings = [f"FF_SEED={seed}", *(["FF_SOAK=1"] if group.preset == "optimized" else [])]
    command = [*settings, "./dev", "test-on", group.preset, "-R"]
    outcome = run_stage(folder, ["env", "-u", "FF_SOAK", *command, f"^({'|'.join(names)})$"])
    outcome.save(folder)
    group.used_s += outcome.wall_s
    results = [test for test in read_stage(folder) if test.name in names or test.status == "failed"]
    for test in results:
        if test.status == "failed":
            print(f"soak: {test} FAILED; see {folder / 'log'}", flush=True)
            if test.name in names:
                test.output += f"\nTo repeat it: {' '.join(command)} '^{test.name}$'"
    return results


def print_cases(results: list[Test]) -> None:
    """A test that doesn't report its cases counts as one."""
    tried: Counter[str] = Counter()
    failed: Counter[str] = Counter()
    for test in results:
        counts = CASES.findall(test.output)
        tried[str(test)] += max(sum(int(count) for count, _ in counts), test.status != "skipped")
        failed[str(test)] += max(sum(int(count) for _, count in counts), test.status == "failed")
    print("\n   tried  failed  test")
    for name in sorted(tried):
        print(f"{tried[name]:8}{failed[name]:8}  {name}")
    print(f"{tried.total():8}{failed.total():8}  cases in total")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev soak", description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", metavar="REGEX", help="run only the tests whose names match")
    limit = "start no batch after N minutes, not counting the build (default: run each test once, which takes hours)"
    parser.add_argument("--minutes", type=minutes, metavar="N", help=limit)
    options = parser.parse_args()
    try:
        groups = list_groups(options.pattern)
    except re.error as error:
        parser.error(f"'{options.pattern}' is not a regular expression: {error}")
    if not groups:
        parser.error(f"no soak test matches '{options.pattern}'. Try a prefix such as crash/ or seeds/.")
    for preset in sorted({group.preset for group in groups}):
        if subprocess.call(["./dev", "test-on", preset], cwd=ROOT):
            return 1

    seed = int(os.environ.get("FF_SEED") or secrets.randbelow(100_000) * SEEDS_PER_BATCH + 1)
    logs, started = ROOT / f"build/soak-{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}", time.monotonic()
    results: list[Test] = []
    try:
        while groups:
            group = min(groups, key=lambda group: group.used_s / group.time_share)
            batch = take_turn(group)
            results += run_batch(group, batch, seed, logs / str(seed))
            seed += SEEDS_PER_BATCH
            if options.minutes is None:
                group.tests = [name for name in group.tests if name not in batch]
                groups = [group for group in groups if group.tests]
            elif time.monotonic() - started >= options.minutes * 60:
                break
    except KeyboardInterrupt:
        print("\nsoak: interrupted; the last batch isn't counted")
    print_failures(results)
    print_cases(results)
    return print_totals(results, f"soak: searched for {(time.monotonic() - started) / 60:.0f} minutes; see {logs}")


if __name__ == "__main__":
    sys.exit(main())
