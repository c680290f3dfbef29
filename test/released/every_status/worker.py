"""The Python tasks of upgrade.py. Both releases run this file, and worker.cjs has the same tasks."""

import os
import threading
from pathlib import Path

from flowfabric import App, NonRetryable, Task

app = App(os.environ["SERVER_URL"])
app.limit("printer", each=True, open=1)
IS_UPGRADED = Path("upgraded").exists()


def record(step: str, status: str) -> str:
    with Path("effects.txt").open("a") as effects:
        effects.write(f"python-{status} {step}\n")
    return f"{step} ✓"


def work(status: str) -> None:
    record("work", status)
    if IS_UPGRADED:
        return
    if status == "running":
        threading.Event().wait()
    if status == "retrying":
        raise ConnectionError("try again later")
    if status == "failed":
        raise NonRetryable("fixed in the next deploy")


@app.task(name="python", retries=1, backoff=["1h"])
def job(task: Task, status: str) -> list[str]:
    first = task.step("first", record, "first", status)
    task.options(retries=1, backoff=["1h"]).step("work", work, status)
    if status in ("sleeping", "child"):
        task.sleep("nap", "1h")
    if status in ("awaiting_signal", "cancelled"):
        assert task.signal("paid", int) == 42
    if status == "awaiting_approval":
        assert task.approval("ship", "Ship it?")
    if status == "awaiting_children":
        assert task.all("children", [job.call("child")]) == [["first ✓", "last ✓"]]
    return [first, task.step("last", record, "last", status)]


@app.task(name="python-late", queue="python", deadline="1s")
def late(task: Task, status: str) -> None:
    task.signal(status)


queues = ["python", "python-paused", *(["python-unserved"] if IS_UPGRADED else [])]
with app.worker(queues=queues, lease="10m") as worker:
    Path("python.ready").touch()
    worker.wait()
