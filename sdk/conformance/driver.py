"""The driver of the package for Python (README.md)."""

import datetime
import os
import time
from typing import Any

from flowfabric import App, StepFailed, Task, current_step

app = App(os.environ["FF_URL"])
effects = os.open(os.environ["EFFECTS"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)


def publish(entry: dict[str, Any]) -> None:
    app.publish(entry["publish"], entry.get("data"), subject=entry.get("subject"), key=current_step().idempotency_key)


def happen(entry: dict[str, Any]) -> Any:
    os.write(effects, f"{entry['step']}\n".encode())
    while entry.get("gate") and not os.path.exists(f"{os.environ['EFFECTS']}.{entry['step']}"):
        time.sleep(0.01)
    if "fails" in entry:
        raise ValueError(entry["fails"])
    return entry["value"]


def deliver(entry: dict[str, Any]) -> list[Any]:
    """Each receiver finishes before the next delivery."""
    receiver = app.tasks["play"].options(key=entry["webhooks"])
    call = receiver.call([{"signal": "hook", "ms": 3_600_000}])
    deliveries = enumerate(entry["keys"])
    return [receiver.signal_with_start("hook", i, call=call, signal_key=key).result()[0] for i, key in deliveries]


def receive_options(entry: dict[str, Any]) -> dict[str, Any]:
    is_renamed = "renamed" in entry and os.fstat(effects).st_size
    signals = dict.fromkeys(entry["renamed" if is_renamed else "signals"], int)
    return {"signals": signals, "requests": dict.fromkeys(entry["requests"], int), "timeout": entry["ms"] / 1000}


def receive(task: Task, entry: dict[str, Any]) -> Any:
    received = []
    for turn in range(entry["count"]):
        try:
            message = task.options(key=turn).receive(entry["receive"], **receive_options(entry))
        except TimeoutError:
            return "timeout"
        received.append([message.name, message.value])
        if message.name not in entry["requests"]:
            continue
        if message.value:
            message.reply(2 * message.value)
        else:
            message.reject("zero")
    return received


def request_with_start(entry: dict[str, Any]) -> list[Any]:
    receiver = app.tasks["play"].options(key=entry["calls"])
    call = receiver.call(entry["script"])
    return [
        receiver.request_with_start("ask", number, call=call, request_key=key, timeout="1h")
        for number, key in enumerate(entry["keys"], 1)
    ]


def timed_call(entry: dict[str, Any]) -> Any:
    start_at = datetime.datetime.fromtimestamp(entry["start_at"] / 1000, datetime.UTC)
    child = app.tasks["play"].options(queue=entry["queue"], start_at=start_at, expires=entry["expires_ms"] / 1000)
    return child.call([])


def check(run_id: str, new_script: list[dict[str, Any]]) -> Any:
    new = App(os.environ["FF_URL"])
    new.task(name="play")(lambda task, script: [do(task, entry) for entry in new_script])
    [result] = new.check(run=run_id)
    return [result.verdict, result.step]


def schedule(name: str, cron: str) -> Any:
    app.schedule(name, cron, play.call([]))
    return [[one.name, one.cron] for one in app.schedules(play)]


def do(task: Task, entry: dict[str, Any]) -> Any:
    if "check" in entry:
        return task.step(entry["check"], check, task.id, entry["script"])
    if "schedule" in entry:
        return task.step(entry["schedule"], schedule, entry["name"], entry["cron"])
    if "unschedule" in entry:
        return task.step(entry["unschedule"], app.unschedule, entry["name"])
    if "step" in entry:
        try:
            return task.step(entry["step"], happen, entry)
        except StepFailed:
            return "failed"
    if "expose" in entry:
        return task.expose(entry["expose"], entry["number"])
    if "request" in entry:
        try:
            request = task.options(key=entry["key"]).request(entry["request"], int, timeout=entry["ms"] / 1000)
        except TimeoutError:
            return "timeout"
        if request.value:
            request.reply(2 * request.value)
        else:
            request.reject("zero")
        return request.value
    if "receive" in entry:
        return receive(task, entry)
    if "calls" in entry:
        return task.step(entry["calls"], request_with_start, entry)
    if "webhooks" in entry:
        return task.step(entry["webhooks"], deliver, entry)
    if "timed_child" in entry:
        try:
            return task.run(entry["timed_child"], timed_call(entry))
        except StepFailed:
            return "failed"
    if "sleep" in entry:
        return task.sleep(entry["sleep"], entry["ms"] / 1000)
    if "publish" in entry:
        return task.step(entry["publish"], publish, entry)
    if "listen" in entry:
        try:
            return task.listen(entry["listen"], subject=entry.get("subject"), timeout=entry["ms"] / 1000)
        except TimeoutError:
            return "timeout"
    if "signal" in entry:
        try:
            return task.signal(entry["signal"], timeout=entry["ms"] / 1000)
        except TimeoutError:
            return "timeout"
    parts = task.all(entry["children"], {i: play.call(entry["script"]) for i in range(entry["count"])})
    return list(parts.values())


@app.task(retries=3, on="play.requested", cancel_on="play.cancelled")
def play(task: Task, script: list[dict[str, Any]]) -> list[Any]:
    return [do(task, entry) for entry in script]


if __name__ == "__main__":
    with app.worker(lease=int(os.environ["LEASE_S"]), grace="1s") as worker:
        worker.wait()
