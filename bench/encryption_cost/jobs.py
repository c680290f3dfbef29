"""Usage: jobs.py STORE RUNS. Prints the seconds per job to submit and to drain."""

import json
import os
import sys
import time

from flowfabric import App, Task

app, count = App(sys.argv[1]), int(sys.argv[2])
singles, value = max(1, count // 10), os.urandom(512).hex()


@app.task
def echo(_task: Task, text: str) -> str:
    return text


echo.submit(value)  # starts the server
times = [time.perf_counter()]
for _ in range(singles):
    echo.submit(value)
times.append(time.perf_counter())
runs = echo.submit_many(echo.call(value) for _ in range(count))
times.append(time.perf_counter())
with app.worker(threads=100):
    assert runs[-1].result() == value
    times.append(time.perf_counter())
jobs = {"single": singles, "bulk": count, "drain": singles + count}
print(json.dumps({phase: (times[at + 1] - times[at]) / jobs[phase] for at, phase in enumerate(jobs)}))
