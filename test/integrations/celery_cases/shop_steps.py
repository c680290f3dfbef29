"""Tasks of the shop that use FlowFabric's own features."""

import re
from typing import Any

from flowfabric import App, Snooze, current_task
from shop import app, kill_process, ledger, note, wait_for_release, work


def charge(name: str, is_declined: bool) -> int:
    count = ledger.add(f"{name}.charges")
    if is_declined and count == 1:
        raise ValueError("declined")
    return count


@app.task(name="shop.order", acks_late=True, autoretry_for=[ConnectionError], default_retry_delay=0)
def order(name: str, is_declined: bool = False) -> int:
    receipt = current_task().step("charge", charge, name, is_declined)
    if ledger.add(name) == 1:
        raise ConnectionError
    current_task().sleep("cool off", 0.1)
    return receipt


@app.task(name="shop.two_steps", acks_late=True)
def two_steps(name: str) -> None:
    current_task().step("first", wait_for_release, name)
    current_task().step("second", ledger.add, f"{name}.second")


@app.task(name="shop.step_without_late_ack")
def step_without_late_ack(name: str) -> None:
    current_task().step("charge", ledger.add, name)


@app.task(name="shop.send_and_sleep", acks_late=True)
def send_and_sleep(name: str, task_id: str | None) -> str:
    sent = note.apply_async((1, name), task_id=task_id)
    current_task().sleep("pause", 0.1)
    return str(sent.id)


@app.task(name="shop.retry_in_step", bind=True, acks_late=True)
def retry_in_step(self: Any, name: str) -> None:
    current_task().step("charge", ledger.add, name)
    current_task().step("ship", lambda: self.request.retries or self.retry(countdown=0))


def snooze_once(self: Any, name: str) -> None:
    if ledger.add(name, self.request.retries) == 1:
        raise Snooze(0.1)


app.task(name="shop.snooze", bind=True)(snooze_once)
app.task(name="shop.snooze_late", bind=True, acks_late=True)(snooze_once)


def submit_runs(self: Any, name: str, has_step: bool) -> str:
    if has_step:
        current_task().step("first", int)
    App(app.conf.broker_url.removeprefix("flowfabric+")).remote(name).submit()
    note.delay(self.request.retries, name)
    if not self.request.retries:
        self.retry(countdown=0)
    return "submitted"


app.task(name="shop.submit_runs", bind=True)(submit_runs)
app.task(name="shop.submit_runs_late", bind=True, acks_late=True)(submit_runs)


def freeze_once(name: str) -> str:
    if ledger.add(name) == 1:
        re.match("(a+)+$", "a" * 80 + "!")
    return "thawed"


@app.task(name="shop.step_with_timeout", acks_late=True)
def step_with_timeout(name: str, is_frozen: bool) -> str:
    task = current_task()
    task.step("first", ledger.add, f"{name}.first")
    function = freeze_once if is_frozen else wait_for_release
    return task.options(timeout=0.5, retries=int(is_frozen)).step("slow", function, name)


@app.task(name="shop.crash_in_step", acks_late=True)
def crash_in_step(name: str) -> str:
    return current_task().step("crash", kill_process, name, 100)


@app.task(name="shop.approve", acks_late=True)
def approve(name: str) -> list[Any]:
    return [current_task().step("charge", ledger.add, name), current_task().signal("approved")]


@app.task(name="shop.work_in_steps", acks_late=True)
def work_in_steps(name: str, seconds: float) -> str:
    current_task().step("work", work, name, seconds)
    current_task().sleep("pause", seconds)
    return name
