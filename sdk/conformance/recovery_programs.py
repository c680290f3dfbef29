#!/usr/bin/env python3
"""Runs seeded random sagas through crashes, deploys and retries (README.md). Needs only Python and ff-server."""

import argparse
import asyncio
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from ledger import Entry, Ledger, Violation
from recovery_episodes import Operator
from recovery_generator import Program, random_program
from recovery_oracle import Audit
from recovery_rounds import Rounds
from saga_programs import SLOTS, wait_for_driver
from seeded_options import FAILURES_SHOWN, PATIENCE_S, parse_options
from stage import Stage

BATCH = 500  # seeds whose programs share a server, a driver and each outage
HAND_WRITTEN_EVERY = 8  # seeds


class Failure(NamedTuple):
    program: Program
    entries: list[Entry]
    violations: list[Violation]

    def __str__(self) -> str:
        return f"seed {self.program.seed}, {self.program.task}: {'; '.join(map(str, self.violations))}"

    def explain(self) -> str:
        entries = ", ".join(f"{entry['event']} {entry['id']}".rstrip() for entry in self.entries)
        return f"{self}\n{self.program}\nledger: {entries}"


class Suite:
    def __init__(self, commands: Sequence[list[str]], patience_s: float = PATIENCE_S) -> None:
        self.counts: Counter[str] = Counter()
        self._commands = commands
        self._patience_s = patience_s

    def run(self, programs: Sequence[Program]) -> list[Failure]:
        with tempfile.TemporaryDirectory() as folder:
            operators = asyncio.run(self._perform(Path(folder), programs))
        failures = []
        for operator in operators:
            audit = Audit(operator.program, operator.entries)
            if violations := [operator.problem] if operator.problem else list(audit.violations()):
                failures.append(Failure(operator.program, operator.entries, violations))
            self.counts += audit.counts + operator.counts
        return sorted(failures, key=lambda failure: len(failure.entries))

    async def _perform(self, folder: Path, programs: Sequence[Program]) -> list[Operator]:
        ledger = Ledger(folder / "ledger")
        async with Stage(folder, self._commands, SLOTS) as stage:
            rounds = Rounds(stage, ledger, self._patience_s)
            await rounds.start_driver("old", through_proxy=True)
            await wait_for_driver(stage, "concurrent_all")
            operators = [Operator(stage, ledger, rounds, program) for program in programs]
            performances = [asyncio.create_task(operator.perform()) for operator in operators]
            await asyncio.gather(rounds.conduct(performances), *performances)
        return operators


def programs_of(seeds: range) -> list[Program]:
    hand_written = [random_program(seed, has_undoes=False) for seed in seeds if seed % HAND_WRITTEN_EVERY == 0]
    return [random_program(seed, has_undoes=True) for seed in seeds] + hand_written


def main() -> int:
    options = parse_options(argparse.ArgumentParser(description=__doc__), can_shrink=False)
    suite = Suite(options.commands, options.patience)
    for start in range(0, options.count, BATCH):
        seeds = options.seeds[start : start + BATCH]
        if failures := suite.run(programs_of(seeds)):
            print(f"cases: {start + len(seeds)} tried, {len(failures)} failed")
            print(*(failure.explain() for failure in failures[:FAILURES_SHOWN]), sep="\n\n")
            return 1
        summary = ", ".join(f"{count} {name}" for name, count in sorted(suite.counts.items()))
        print(f"ok     {start + len(seeds)} programs with undoes: {summary}", flush=True)
    print(f"cases: {options.count} tried, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
