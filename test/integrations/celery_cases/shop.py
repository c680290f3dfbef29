"""The application under test. Only its import of `Celery` and its URLs differ between Celery and the adapter."""

import contextvars
import importlib
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from celery import Task, group, shared_task, signals
from celery.contrib.abortable import AbortableTask
from celery.exceptions import Ignore, Reject, SoftTimeLimitExceeded
from ledger import Ledger

app = importlib.import_module(os.environ["SHOP_LIBRARY"]).Celery("shop")
app.conf.update(json.loads(os.environ["SHOP_SETTINGS"]))
ledger = Ledger(Path.cwd())
setup: list[str] = []
locale = contextvars.ContextVar("locale", default="unset")


def record_task_signal(signal: Any, sender: Any, task_id: Any = None, request: Any = None, **details: Any) -> None:
    words = [signal.name, *(name for name in ("terminated", "expired") if details.get(name))]
    words += [type(details["exception"]).__name__] if "exception" in details else []
    ledger.add(task_id or (request or sender.request).id, " ".join(words).removeprefix("task_"))


def record_worker_signal(signal: Any, **_: Any) -> None:
    setup.append(signal.name)
    locale.set(signal.name)
    ledger.add("worker", signal.name)


for name in ("received", "prerun", "success", "retry", "failure", "revoked", "postrun"):
    getattr(signals, f"task_{name}").connect(record_task_signal)
for name in ("init", "process_init", "ready", "shutting_down", "process_shutdown", "shutdown"):
    getattr(signals, f"worker_{name}").connect(record_worker_signal)


@shared_task
def add(a: Any, b: Any) -> Any:
    return a + b


@app.task
def echo(value: Any) -> Any:
    return value


@app.task
def repeat(text: str, times: int) -> str:
    return text * times


@app.task
def note(value: Any, name: str) -> Any:
    ledger.add(name, value)
    return value


@app.task
def note_error(request: Any, error: Exception, traceback: Any, name: str) -> None:
    ledger.add(name, type(error).__name__)


@app.task
def note_state(task_id: str) -> None:
    ledger.add(f"{task_id}.state", app.AsyncResult(task_id).state)


@app.task
def fail(message: Any) -> None:
    raise KeyError(message)


@app.task(autoretry_for=[ConnectionError], max_retries=2, default_retry_delay=0.1, bind=True)
def flaky(self: Any, name: str, failures: int) -> str:
    if ledger.add(name, self.request.retries) <= failures:
        raise ConnectionError("provider down")
    return "sent"


@app.task(bind=True, max_retries=None)
def count_down(self: Any, name: str, left: int, options: dict[str, Any]) -> int:
    ledger.add(name, [left, self.request.delivery_info["routing_key"].partition(".")[2]])
    if left:
        self.retry((name, left - 1, options), **{"countdown": 0, **options})
    return int(self.request.retries)


def wait_for_release(name: str) -> str:
    ledger.add(name, os.getpid())
    while not ledger.read(f"{name}.released"):
        time.sleep(0.05)
    ledger.add(f"{name}.done")
    return "released"


block = app.task(name="shop.block")(wait_for_release)
block_late = app.task(name="shop.block_late", acks_late=True)(wait_for_release)


def kill_process(name: str, times: int) -> str:
    if ledger.add(name) <= times:
        os.kill(os.getpid(), signal.SIGKILL)
    return "survived"


crash = app.task(name="shop.crash")(kill_process)
crash_late = app.task(name="shop.crash_late", acks_late=True, reject_on_worker_lost=True)(kill_process)
crash_retried = app.task(name="shop.crash_retried", retry_on_worker_lost=True, default_retry_delay=0)(kill_process)


@app.task
def exit_process() -> None:
    sys.exit(3)


@app.task(bind=True)
def report_progress(self: Any, name: str, size: int) -> str:
    for done in (1, 2):
        self.update_state(state="PROGRESS", meta={"done": done, "text": "x" * size})
    return wait_for_release(name)


@app.task(bind=True)
def skip(self: Any) -> None:
    self.update_state(state="SKIPPED", meta={"why": "duplicate"})
    raise Ignore


@app.task(bind=True, acks_late=True)
def reject_once(self: Any, name: str, requeue: bool) -> bool:
    if ledger.add(name) == 1:
        raise Reject("not now", requeue=requeue)
    return bool(self.request.delivery_info["redelivered"])


@app.task(soft_time_limit=2)
def clean_up_after_soft_limit() -> str:
    try:
        time.sleep(600)
    except SoftTimeLimitExceeded:
        return "cleaned up"
    return "slept"


@app.task
def freeze() -> None:
    re.match("(a+)+$", "a" * 80 + "!")


@app.task(bind=True)
def replace_with_group(self: Any, count: int) -> None:
    self.replace(group(add.s(number, 1) for number in range(count)))


@app.task(bind=True)
def grow_chord(self: Any) -> int:
    self.add_to_chord(add.s(20, 20))
    return 1


@app.task
def send_child() -> None:
    read_request.delay(["parent_id", "root_id"])


@app.task
def send_notes(name: str, count: int) -> None:
    for number in range(count):
        note.delay(number, name)


@app.task(bind=True)
def read_request(self: Any, names: list[str]) -> list[Any]:
    return [self.request.get(name) for name in names]


@app.task
def describe_process() -> dict[str, Any]:
    is_main = threading.current_thread() is threading.main_thread()
    return {"pid": os.getpid(), "parent": os.getppid(), "setup": setup, "locale": locale.get(), "is_main": is_main}


@app.task
def clean_up(name: str) -> str:
    try:
        return wait_for_release(name)
    except SoftTimeLimitExceeded:
        return "stopped early"
    finally:
        ledger.add(f"{name}.cleanup")


@app.task
def start_subprocess(name: str) -> None:
    with subprocess.Popen(["sleep", "600"]) as process:
        ledger.add(name, process.pid)


class DyingAfterSuccess(Task):
    def on_success(self, *_: Any) -> None:
        os.kill(os.getpid(), signal.SIGKILL)


app.task(name="shop.succeed_and_die", base=DyingAfterSuccess)(echo.run)


def die_before_reporting_to_chord(self: Any, victim: str) -> str:
    def die(*_: Any) -> None:
        os.kill(0 if victim == "worker" else os.getpid(), signal.SIGKILL)  # each worker has its own process group

    self.backend.on_chord_part_return = die
    return victim


app.task(name="shop.die_in_chord", bind=True)(die_before_reporting_to_chord)
app.task(name="shop.die_in_chord_late", bind=True, acks_late=True)(die_before_reporting_to_chord)


def work(name: str, seconds: float) -> str:
    ledger.add(f"{name}.began", os.environ["ROUND"])
    time.sleep(seconds)
    ledger.add(f"{name}.done", os.environ["ROUND"])
    return name


app.task(name="shop.work")(work)
app.task(name="shop.work_late", acks_late=True)(work)


if os.environ["SHOP_LIBRARY"] != "celery":
    app.conf.include = ["shop_steps"]


@app.task(bind=True, base=AbortableTask)
def abortable(self: Any, name: str) -> str:
    self.update_state(state="PROGRESS")
    ledger.add(name)
    while not self.is_aborted():
        time.sleep(0.05)
    return "stopped"


@app.task(bind=True)
def retry_last(self: Any, name: str) -> None:
    if ledger.add(name, "retry") == 1:
        for _ in range(3):
            note.apply_async(("other", name), priority=3)
        self.retry(countdown=0, priority=9)


@app.task(rate_limit="1/m")
def rare(value: Any) -> Any:
    return value


@app.task(acks_late=True, acks_on_failure_or_timeout=False, acks_on_timeout=False, time_limit=1)
def slow_once(name: str) -> str:
    time.sleep(60 if ledger.add(name) == 1 else 0)
    return "in time"
