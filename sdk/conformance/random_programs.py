#!/usr/bin/env python3
"""Runs seeded random programs with one or several drivers (README.md). Needs only Python and ff-server."""

import argparse
import asyncio
import random
import sys
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from conductor import Conductor
from plans import Plan, random_plan, smaller_plans
from proxy import seeded_plan
from seeded_options import FAILURES_SHOWN, PATIENCE_S, parse_options
from stage import Stage

MODES = ("uninterrupted", "suspended", "faults")
BATCH = 250  # programs that run concurrently
SLOTS = 1000  # more than a batch and its children need, because a blocked step occupies a slot
KILLS = 3  # in each batch
FAULT_ONE_IN = 12
SHRINK_PATIENCE_S = 5.0
STARTUP_S = 30.0


@dataclass
class Suite:
    commands: Sequence[list[str]]
    mode: str
    patience_s: float = PATIENCE_S  # how long a whole batch may go without any progress
    kills: int = 0
    faults: int = 0

    def run(self, plans: Sequence[Plan]) -> list[Conductor]:
        with tempfile.TemporaryDirectory() as folder:
            return asyncio.run(self._run(Path(folder), plans))

    def shrink(self, failed: Conductor) -> Conductor:
        """Returns the smallest variant found that fails in the same way."""
        assert failed.failure
        kind = failed.failure.kind
        while variants := sorted(smaller_plans(failed.plan), key=lambda plan: plan.size)[:BATCH]:
            similar = [each for each in self.run(variants) if each.failure and each.failure.kind == kind]
            if not similar:
                break
            failed = similar[0]
        return failed

    async def _run(self, folder: Path, plans: Sequence[Plan]) -> list[Conductor]:
        async with Stage(folder, self.commands, SLOTS) as stage:
            conductors = [Conductor(stage, plan, self.mode) for plan in plans]
            if self.mode == "faults":
                stage.proxy.plan = seeded_plan(plans[0].seed, FAULT_ONE_IN)
                await stage.start_driver(through_proxy=True)
            else:
                for _ in self.commands:
                    await stage.start_driver(through_proxy=False)
            tasks = [asyncio.create_task(conductor.perform()) for conductor in conductors]
            if self.mode == "faults":
                tasks.append(asyncio.create_task(self._kill_drivers(stage, conductors, tasks[:])))
            while not all(task.done() for task in tasks):
                await asyncio.sleep(0.01)
                await stage.tick_if_all_wait(sum(not task.done() for task in tasks[: len(plans)]))
                self._supervise(stage, conductors, tasks)
            self.faults += stage.proxy.injected.total()
        return conductors

    def _supervise(self, stage: Stage, conductors: list[Conductor], tasks: list[asyncio.Task[None]]) -> None:
        stage.check_processes()
        for task in tasks:
            if task.done():
                task.result()
        patience_s = max(self.patience_s, STARTUP_S) if stage.is_starting else self.patience_s
        if time.monotonic() - stage.progressed_at > patience_s:
            stage.progressed_at = time.monotonic()
            if not [conductor for conductor in conductors if conductor.give_up()] and self.patience_s >= PATIENCE_S:
                raise RuntimeError("The killed driver's connections are still open. Is one of its subprocesses alive?")

    async def _kill_drivers(self, stage: Stage, conductors: list[Conductor], tasks: list[asyncio.Task[None]]) -> None:
        """Kills the driver at random points in the batch's progress. Each program is somewhere else by then."""
        chance = random.Random(conductors[0].plan.seed)
        checkpoints = sum(len(conductor.plan.checkpoints) - 1 for conductor in conductors)
        for share in sorted(chance.uniform(0.05, 0.9) for _ in range(KILLS)):
            while sum(conductor.reached for conductor in conductors) < share * checkpoints:
                if all(task.done() for task in tasks):
                    return
                await asyncio.sleep(0.005)
            await stage.replace_driver()
            self.kills += 1


def describe(failed: Conductor) -> str:
    return f"seed {failed.plan.seed}, after event {failed.reached}: {failed.failure}"


def check(suite: Suite, seeds: range, shrink: bool) -> bool:
    """Stops at the first batch with a failure."""
    # A cancellation request waits for running steps, so it would wait for the one that prevents suspension.
    plans = [random_plan(seed, cancels=suite.mode != "uninterrupted") for seed in seeds]
    suspensions = shared = 0
    for start in range(0, len(plans), BATCH):
        conductors = suite.run(plans[start : start + BATCH])
        suspensions += sum(conductor.suspensions for conductor in conductors)
        shared += sum(len(conductor.drivers) > 1 for conductor in conductors)
        if failed := sorted((each for each in conductors if each.failure), key=lambda each: each.plan.size):
            print(f"failed {suite.mode}\ncases: {start + len(conductors)} tried, {len(failed)} failed")
            print(*map(describe, failed[:FAILURES_SHOWN]), sep="\n", flush=True)
            suite.patience_s = min(suite.patience_s, SHRINK_PATIENCE_S)
            smallest = suite.shrink(failed[0]) if shrink else failed[0]
            print(f"\nSmallest failing program, from {describe(smallest)}\n{smallest.plan}\n")
            print(f"To run the original again, add --mode {suite.mode} --seed {smallest.plan.seed} --count 1.")
            return False
    counts = {"suspensions": suspensions, "kills": suite.kills, "faults": suite.faults, "runs changed workers": shared}
    summary = "".join(f", {count} {name}" for name, count in counts.items() if count)
    print(f"ok     {suite.mode}: {len(plans)} programs{summary}\ncases: {len(plans)} tried, 0 failed", flush=True)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mode", choices=MODES, action="append", help="run only this mode")
    options = parse_options(parser)
    suites = (Suite(options.commands, mode, options.patience) for mode in options.mode or MODES)
    return not all(check(suite, options.seeds, shrink=not options.no_shrink) for suite in suites)


if __name__ == "__main__":
    sys.exit(main())
