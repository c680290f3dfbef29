"""An application written against the first released Python SDK. A release leaves its runs unfinished, and every later
release must finish them without repeating a saved step.

usage: in_flight.py start|finish URL     Steps append their effects to effects.txt in the working directory.

Use only the API of 6aa13a2f here, and don't change the tasks: the recorded stores hold their runs.
"""

import contextlib
import os
import signal
import sys
import threading
import time
from collections import Counter
from pathlib import Path

from flowfabric import App, RunFailed, Task

PHASE, URL = sys.argv[1:]
EFFECTS = Path("effects.txt")
app = App(URL)


def effect(name):
    with EFFECTS.open("a") as file:
        print(name, file=file)
    return name


def effects():
    return Counter(EFFECTS.read_text().splitlines() if EFFECTS.exists() else [])


@app.task()
def interrupted(task: Task) -> list[str]:
    saved = [task.options(key=page).step("copy", effect, f"copy {page}") for page in range(2)]
    if PHASE == "start":
        effect("stalled")
        threading.Event().wait()  # until the worker is killed
    return [*saved, task.step("index", effect, "index")]


@app.task()
def sleeper(task: Task) -> list[str]:
    before = task.step("before", effect, "before sleep")
    task.sleep("nap", "3m")
    return [before, task.signal("early", str)]


@app.task()
def child(task: Task, name: str) -> str:
    task.step("prepare", effect, f"prepare {name}")
    if name == "slow":
        task.sleep("rest", "3m")
    if name == "broken" and PHASE == "start":
        raise ValueError("fixed in the next deploy")
    return name.upper()


@app.task()
def parent(task: Task, names: list[str]) -> dict[str, str]:
    return task.options(key="batch").all("children", {name: child.call(name) for name in names})


@app.task(limits=["printer"])
def print_job(task: Task, name: str) -> bool:
    task.step("print", effect, f"print {name}")
    return task.approval("collected", "Did you collect it?")


@app.cron("* * * * *")
@app.task()
def tick(task: Task) -> None:
    effect(f"tick during {PHASE}")


def wait_for(what, ready):
    deadline = time.monotonic() + 120
    while not ready():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)


def start():
    """The limit `printer` allows one open run."""
    interrupted.options(key="interrupted").submit()
    sleeping = sleeper.options(key="sleeper").submit()
    sleeping.signal("early", "sent before the wait")
    waiting = parent.options(key="parent").submit(["quick", "slow"])
    with contextlib.suppress(RunFailed):
        parent.options(key="failed parent").submit(["broken"]).result(timeout="60s")
    holder = print_job.options(key="holder").submit("first")
    wait_for("the runs to suspend", lambda: {run.state for run in (sleeping, waiting, holder)} == {"delayed"})
    wait_for("the steps", lambda: {"stalled", "prepare quick", "prepare slow", "print first"} <= set(effects()))
    print_job.options(key="held").submit("second")
    time.sleep(2)  # the children save their steps
    os.kill(os.getpid(), signal.SIGKILL)


def finish():
    """The clock is five minutes ahead of where start() left it."""
    assert app.find("interrupted").result(timeout="120s") == ["copy 0", "copy 1", "index"]
    assert app.find("sleeper").result(timeout="120s") == ["before sleep", "sent before the wait"]
    assert app.find("parent").result(timeout="120s") == {"quick": "QUICK", "slow": "SLOW"}
    assert app.find("failed parent").result(timeout="120s") == {"broken": "BROKEN"}
    wait_for("the schedule", lambda: effects()["tick during finish"])
    assert not effects()["print second"], "the limit was released while its holder was open"
    app.find("holder").approve("collected")
    app.find("held").reject("collected")
    assert [app.find(key).result(timeout="120s") for key in ("holder", "held")] == [True, False]
    steps = {name: count for name, count in effects().items() if not name.startswith("tick")}
    assert len(steps) == 10 and set(steps.values()) == {1}, steps


with app.worker(lease="10s"):
    {"start": start, "finish": finish}[PHASE]()
