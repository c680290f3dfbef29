#!/usr/bin/env python3
"""Counts the instructions of a job and of a step on embedded SQLite, for a C task and for a handler of ff_runtime_on.

usage: instructions.py BUILD [CONTROL_BUILD]   Each is an optimized build/NAME in its source tree. Needs Valgrind.
"""

import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROUNDS = 3
RUNS, EXTRA_RUNS, STEPS = 100, 1000, 10


def compile_workload(build: Path, program: Path) -> Path:
    flags = [f"-I{build.parents[1]}/include", f"-L{build}", f"-Wl,-rpath,{build}", "-lflowfabric"]
    subprocess.run(["cc", "-O2", Path(__file__).with_name("workload.c"), *flags, "-o", program], check=True)
    return program


def count(program: Path, mode: str, runs: int, steps: int) -> int:
    with tempfile.TemporaryDirectory() as folder:
        command = ["valgrind", "--tool=callgrind", "--instr-atstart=no", str(program), mode, str(runs), str(steps)]
        report = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stderr
    return int(re.findall(r"Collected : (\d+)", report)[0])


def measure(program: Path, mode: str) -> tuple[float, float]:
    """The differences omit the cost of starting. A job includes its submission."""
    base = count(program, mode, RUNS, 0)
    job = (count(program, mode, RUNS + EXTRA_RUNS, 0) - base) / EXTRA_RUNS
    return job, (count(program, mode, RUNS, STEPS) - base) / (RUNS * STEPS)


def main(build: str, control: str = "") -> None:
    with tempfile.TemporaryDirectory() as folder:
        program = compile_workload(Path(build).resolve(), Path(folder, "new"))
        variants = {"handler": (program, "handler"), "task": (program, "task")}
        if control:
            variants["control"] = compile_workload(Path(control).resolve(), Path(folder, "old")), "handler"
        rounds = [{name: measure(*variant) for name, variant in variants.items()} for _ in range(ROUNDS)]
    for index, unit in enumerate(("job", "step")):
        for name in variants:
            cost = statistics.median(costs[name][index] for costs in rounds)
            ratio = statistics.median(costs[name][index] / costs["handler"][index] for costs in rounds)
            print(f"{unit:5}{name:8}{cost:10,.0f} instructions, {ratio:.3f} times the handler's")


if __name__ == "__main__":
    main(*sys.argv[1:])
