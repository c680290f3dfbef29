#!/usr/bin/env python3
"""Runs one stage of `./dev ci`, `./dev release` or `./dev soak`, and records it in a new folder.

usage: stage.py FOLDER BUDGET_S COMMAND...

The record consists of these files:

    log                  the command's output
    */BUILD/results.xml  the results of each call of CTest, written by ./dev
    failed-builds        the builds that didn't compile, written by ./dev
    stage.json           the exit status and the times; an interrupted stage has none
"""

import dataclasses
import json
import os
import shlex
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@dataclasses.dataclass
class Outcome:
    command: str
    status: int
    started: float
    wall_s: float
    cpu_s: float
    budget_s: int = 0  # in CPU seconds; only printed, because time never fails a check

    def save(self, folder: Path) -> None:
        (folder / "stage.new").write_text(json.dumps(dataclasses.asdict(self)))
        (folder / "stage.new").rename(folder / "stage.json")


def read_outcome(folder: Path) -> Outcome | None:
    path = folder / "stage.json"
    return Outcome(**json.loads(path.read_text())) if path.exists() else None


def run_stage(folder: Path, command: Sequence[str], *, shows_output: bool = False) -> Outcome:
    """The caller saves the outcome."""
    folder.mkdir(parents=True)
    started, cpu_before = time.time(), sum(os.times()[2:4])
    environment = os.environ | {"FF_CI_RESULTS": str(folder.resolve())}
    with (folder / "log").open("w") as log:
        process = subprocess.Popen(command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    follower = subprocess.Popen(["tail", "-fn+1", f"--pid={process.pid}", folder / "log"]) if shows_output else None
    status = process.wait()
    if follower:
        follower.wait()
    return Outcome(shlex.join(command), status, started, time.time() - started, sum(os.times()[2:4]) - cpu_before)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    outcome = run_stage(Path(sys.argv[1]), sys.argv[3:], shows_output=True)
    outcome.budget_s = int(sys.argv[2])
    outcome.save(Path(sys.argv[1]))
    sys.exit(outcome.status != 0)
