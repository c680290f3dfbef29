"""Compares the CPU time that a worker spends per step with that of other versions of the SDK.

Each SDK has its own process and server. They take turns for short rounds, so that a change in the machine's load
affects all of them alike. Set FLOWFABRIC_SERVER to the ff-server to use.
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

RUNS = 32  # concurrent, in each round
STEPS = 50


def serve_rounds() -> None:
    """Reads a task's name from each line of input, and prints the microseconds of CPU time per step."""
    from flowfabric import App, AsyncTask, Task

    app = App("steps.db")

    def echo(number: int) -> int:
        return number

    async def aecho(number: int) -> int:
        return number

    @app.task(name="sync")
    def count(task: Task) -> int:
        return sum(task.options(key=number).step("echo", echo, number) for number in range(STEPS))

    @app.task(name="async")
    async def acount(task: AsyncTask) -> int:
        return sum([await task.options(key=number).step("echo", aecho, number) for number in range(STEPS)])

    with app.worker(threads=RUNS):
        for line in sys.stdin:
            handler, began = app.tasks[line.strip()], time.process_time()
            for run in handler.submit_many([handler.call()] * RUNS):
                assert run.result() == sum(range(STEPS))
            print((time.process_time() - began) * 1e6 / (RUNS * STEPS), flush=True)


def measure_round(worker: subprocess.Popen[str], task: str) -> float:
    assert worker.stdin and worker.stdout
    print(task, file=worker.stdin, flush=True)
    return float(worker.stdout.readline())


def main(words: list[str]) -> None:
    parser = argparse.ArgumentParser(prog="./dev bench python steps", description=(__doc__ or "").split("\n")[0])
    parser.add_argument("sdks", nargs="*", type=Path, metavar="FOLDER", help="the sdk/python folder of another version")
    parser.add_argument("--rounds", type=int, default=15, help="for each SDK and kind of task (default: %(default)s)")
    options = parser.parse_args(words)
    sdks = [sdk.resolve() for sdk in (Path(__file__).parents[1], *options.sdks)]
    with contextlib.ExitStack() as opened:
        workers = []
        for sdk in sdks:
            worker = subprocess.Popen(
                [sys.executable, "-B", os.path.abspath(__file__)],
                cwd=opened.enter_context(tempfile.TemporaryDirectory()),
                env={**os.environ, "PYTHONPATH": str(sdk)},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
            workers.append(opened.enter_context(worker))
        print("task   µs/step  this SDK's speed relative to it (quartiles)")
        for task in "sync", "async":
            rounds = [[measure_round(worker, task) for worker in workers] for _ in range(options.rounds + 1)][1:]
            for index, sdk in enumerate(sdks):
                low, middle, high = statistics.quantiles(costs[index] / costs[0] for costs in rounds)
                cost_us = statistics.median(costs[index] for costs in rounds)
                print(f"{task:6} {cost_us:7.1f}  {middle:.2f} ({low:.2f} to {high:.2f})  {sdk}")


if __name__ == "__main__":
    serve_rounds()
