"""The tasks of the worker in compose.yaml."""

import os

from flowfabric import App, Task

app = App(os.environ["FF_URL"])


def charge(cents: int) -> str:
    return f"receipt for {cents} cents"


@app.task(retries=5, timeout="10m")
def order(task: Task, cents: int) -> str:
    return task.step("charge", charge, cents)
