"""Counts the work of jobs, steps, waits and streams on PostgreSQL, and fails if it has grown since the last release.

Each release uses its own SDKs. The instructions are those of ff-server, without its timers.

A lone job is also counted while old runs expire. That count includes the timers, and runs without Valgrind. So does
the count of a new process's first submit, from Python and from `ff`.
"""

import argparse
import math
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from peers.report import format_number, format_table
from peers.servers import FF_SERVER, ROOT, scratch_folder

from .builds import SDKS, build_driver, build_last_release
from .callgrind import Callgrind
from .cold import CLIENTS, open_cold_store
from .session import Session, open_session

Figures = dict[tuple[str, str], float]  # by workload and count


def second_lowest(values: list[int]) -> float:
    """Unrelated work adds to some samples. This also ignores one unusually cheap sample."""
    return sorted(values)[1]


class Workload(NamedTuple):
    actions: list[tuple[str, int]]
    size: int  # jobs or steps in a sample
    samples: int
    before: tuple[str, ...] = ()  # commands around each sample, which are not counted
    after: tuple[str, ...] = ()
    summarize: Callable[[list[int]], float] = second_lowest


WORKLOADS = {
    "lone job": Workload([("start", 0), ("finish", 0)], 1, 16),
    "step": Workload([("steps", 10)], 10, 16, before=("start",), after=("finish",)),
    "signal": Workload([("signal", 0)] * 5, 5, 6, before=("listen",)),
    "child": Workload([("children", 5)], 5, 6),
    "request": Workload([("request", 0)] * 5, 5, 6, before=("serve",)),
    "sleep": Workload([("sleeps", 5)], 5, 6),
    "streamed item": Workload([("emit", 0)] * 5, 5, 6, before=("open",)),
    # A submit starts as many jobs as the worker's waiting claim asks for, and those jobs cost less. After a batch, that
    # number depends on timing, so a lone job resets it. Timing still moves a sample either way, hence the median.
    "bulk job": Workload([("bulk", 500)], 500, 8, before=("start", "finish"), summarize=statistics.median),
}
OPENING_COMMANDS = ("listen", "serve", "open")  # their runs take as many actions as a sample has
# Valgrind is slow enough for timers to add statements, so exact.py checks those instead.
TOLERANCES = {"instructions": 0.03, "statements": math.inf, "round trips": math.inf, "logged bytes": 0.03}
# Timing decides how many jobs share a commit.
BULK_TOLERANCES = {"instructions": 0.05, "statements": 0.5, "round trips": 0.5, "logged bytes": 0.03}
# A sample may include one more or one fewer deletion, each of five seconds' runs.
EXPIRING_TOLERANCES = {"statements": 0.1, "round trips": 0.1, "logged bytes": 0.1}
EXPIRING = "lone job, runs expiring"
EXPIRING_JOBS = 150
EXPIRING_INTERVAL_S = 0.1
# A slow process may start its background work before it exits. test/e2e/costs/cold_start.py has the exact limits.
COLD_TOLERANCES = {"statements": 0.1, "round trips": 0.1}
COLD_WORKLOADS = {f"first submit, {client}": client for client in CLIENTS}
COLD_SAMPLES = 6
LOG_POSITION = "SELECT pg_current_wal_insert_lsn() - '0/0'"


def take_sample(session: Session, callgrind: Callgrind, workload: Workload) -> dict[str, int]:
    for command in workload.before:
        session.perform(command, workload.size if command in OPENING_COMMANDS else 0)
    logged, instructions = int(session.postgres.sql(LOG_POSITION)), callgrind.read_total()
    trips = [trip for action in workload.actions for trip in session.perform(*action)]
    sample = {
        "instructions": callgrind.read_total() - instructions,
        "statements": sum(map(len, trips)),
        "round trips": len(trips),
        "logged bytes": int(session.postgres.sql(LOG_POSITION)) - logged,
    }
    for command in workload.after:
        session.perform(command)
    return sample


def count_while_runs_expire(program: Path, driver: list[str]) -> Figures:
    """Averages a steady load, in which retention deletes one run for each new run."""
    with scratch_folder() as folder, open_session(folder, program, driver, FF_RETENTION_MS="2000") as session:

        def run_jobs(count: int) -> None:
            for _ in range(count):
                due = time.monotonic() + EXPIRING_INTERVAL_S
                session.perform("start")
                session.perform("finish")
                time.sleep(max(0, due - time.monotonic()))

        session.perform("work", 100)
        run_jobs(EXPIRING_JOBS // 3)
        first, logged = len(session.trips), int(session.postgres.sql(LOG_POSITION))
        run_jobs(EXPIRING_JOBS)
        trips, logged = session.trips[first:], int(session.postgres.sql(LOG_POSITION)) - logged
        if (stored := int(session.postgres.sql("SELECT count(*) FROM flowfabric.execution"))) >= EXPIRING_JOBS:
            raise RuntimeError(f"retention has fallen behind, and {stored} runs are still stored")
    totals = {"statements": sum(map(len, trips)), "round trips": len(trips), "logged bytes": logged}
    return {(EXPIRING, count): total / EXPIRING_JOBS for count, total in totals.items()}


def count_first_submits(checkout: Path, program: Path) -> Figures:
    figures: Figures = {}
    with scratch_folder() as folder, open_cold_store(folder, checkout, program) as store:
        for name, client in COLD_WORKLOADS.items():
            samples = [store.submit(client) for _ in range(COLD_SAMPLES)]
            figures[name, "statements"] = second_lowest([sum(map(len, trips)) for trips in samples])
            figures[name, "round trips"] = second_lowest([len(trips) for trips in samples])
    return figures


def measure(sdk: str, checkout: Path, program: Path) -> Figures:
    figures: Figures = {}
    with scratch_folder() as folder:
        callgrind, driver = Callgrind(folder), build_driver(sdk, checkout, folder)
        with open_session(folder, program, driver, callgrind.wrapper) as session:
            session.perform("work", 100)
            callgrind.start()
            for name, workload in WORKLOADS.items():
                _warm_up, *samples = (take_sample(session, callgrind, workload) for _ in range(1 + workload.samples))
                for count in TOLERANCES:
                    values = sorted(sample[count] for sample in samples)
                    figures[name, count] = workload.summarize(values) / workload.size
                    print(f"{checkout.name}, {sdk}, {name}, {count}:", *values, file=sys.stderr)
        if sdk == "python":
            figures |= count_first_submits(checkout, program)
        return figures | count_while_runs_expire(program, driver)


def compare(sdk: str, old: Figures, new: Figures) -> Iterator[list[str]]:
    """The last cell of a row is empty unless the count has grown by more than its tolerance."""
    special = {"bulk job": BULK_TOLERANCES, EXPIRING: EXPIRING_TOLERANCES}
    special |= dict.fromkeys(COLD_WORKLOADS, COLD_TOLERANCES)
    for (name, count), before in old.items():
        after, tolerance = new[name, count], special.get(name, TOLERANCES)[count]
        drift = f"over {tolerance:.0%}" if after > before * (1 + tolerance) else ""
        yield [sdk, name, count, format_number(before), format_number(after), f"{after / before - 1:+.1%}", drift]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench counts", description=__doc__)
    parser.add_argument("--sdk", choices=SDKS, help="default: all")
    parser.add_argument("--baseline", type=Path, help="a checkout after `./dev build` (default: the last release)")
    options = parser.parse_args()
    if not shutil.which("valgrind"):
        parser.error("valgrind is not in PATH. Install it, for example with `apt-get install valgrind`.")
    baseline = (options.baseline or build_last_release()).resolve()
    if not (old_server := baseline / "build/release/ff-server").exists():
        parser.error(f"{old_server} does not exist. Run `./dev build` in {baseline}.")
    os.environ.pop("FF_MODULE_DIR", None)  # each server must load its own modules
    os.environ["PATH"] = f"{subprocess.check_output(ROOT / 'tool/node-path', text=True).strip()}:{os.environ['PATH']}"
    rows: list[list[str]] = []
    for sdk in [options.sdk] if options.sdk else SDKS:
        rows += compare(sdk, measure(sdk, baseline, old_server), measure(sdk, ROOT, FF_SERVER))
    print(format_table(["SDK", "Workload", "Count", "Baseline", "Now", "Change", "Drift"], rows))
    if drifted := sum(bool(row[-1]) for row in rows):
        sys.exit(f"{drifted} of {len(rows)} counts have grown. Remove the cost, or name it in the changelog.")


if __name__ == "__main__":
    main()
