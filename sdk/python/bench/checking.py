"""Compares the time of `app.check` with the time that a worker took to execute the same runs. The steps do nothing.

usage: checking.py [RUNS [STORE]]

The defaults are 1,000 runs and a new SQLite file. Set PYTHONPATH to the SDK and FLOWFABRIC_SERVER to the ff-server.
"""

import sys
import tempfile
import threading
import time

from flowfabric import App, Task

STEPS = 3


def measure(count: int, store: str) -> None:
    app, executed = App(store), threading.Semaphore(0)

    @app.task(name=f"checked-{time.time_ns()}")
    def order(task: Task, number: int) -> None:
        for step in range(STEPS):
            task.step(f"step-{step}", lambda: {"number": number})
        executed.release()
        task.signal("shipped")

    with app.worker():
        began = time.perf_counter()
        runs = order.submit_many(order.call(number) for number in range(count))
        for _ in runs:
            executed.acquire()
        executing_s = time.perf_counter() - began
    began = time.perf_counter()
    verdicts = [result.verdict for result in app.check(order, limit=count)]
    checking_s = time.perf_counter() - began
    assert verdicts == ["ok"] * count
    print(f"{count} runs of {STEPS} steps: executed in {executing_s:.3f} s, checked in {checking_s:.3f} s")
    for run in runs:
        run.cancel()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        measure(int(sys.argv[1]) if sys.argv[1:] else 1000, sys.argv[2] if sys.argv[2:] else f"{folder}/bench.db")
