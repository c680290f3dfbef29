"""The worker of under_load.py. Its steps append their effects to ledger.txt in the working directory.

usage: ledger_worker.py URL QUEUE...
"""

import sys
from pathlib import Path

from flowfabric import App, Task

app = App(sys.argv[1])
app.limit("carrier", running=4)


def record(effect: str) -> str:
    with Path("ledger.txt").open("a") as ledger:
        ledger.write(f"{effect}\n")
    return effect


@app.task(limits=["carrier"])
def ship(task: Task, key: str) -> None:
    task.step("ship", record, f"{key} ship")


@app.task()
def order(task: Task, key: str) -> None:
    task.step("charge", record, f"{key} charge")
    task.sleep("pack", "50ms")
    task.all("shipment", [ship.call(key)])
    task.step("confirm", record, f"{key} confirm")


@app.task()
def backlog(task: Task, key: str) -> None:
    record(f"{key} done")


# No lease expires during the test, so every effect must happen exactly once.
with app.worker(queues=sys.argv[2:], lease="10m") as worker:
    worker.wait()
