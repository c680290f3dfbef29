"""The Python program of test_sdks.py. The TypeScript and Go programs have the same tasks and commands.

`work` runs a worker until stdin ends. `call` uses every kind of value, and prints what it has read as JSON.
"""

import asyncio
import json
import os
import sys
import uuid
from pathlib import Path
from typing import Any

from flowfabric import (
    App,
    AsyncTask,
    FailedRun,
    NonRetryable,
    RequestRejected,
    RunFailed,
    StepFailed,
    Task,
    current_step,
)

app = App(os.environ["FF_URL"])
app.limit("tenant", each=True, running=100)


def mark(kind: str) -> str:
    return f"secretpython{kind}x"


@app.task(limit_by={"tenant": "/tenant"}, isolation="process" if os.environ.get("ISOLATE") else None)
def ship(task: Task, text: str, tenant: Any) -> list[str]:
    return [text, task.step("pack", mark, "childresult")]


@app.task
def refund(task: Task, text: str) -> None:
    def decline() -> None:
        raise NonRetryable(mark("error"), details=mark("details"))

    task.step("decline", decline)


@refund.after_failure
def report(task: Task, failure: FailedRun) -> None:
    task.expose("failure", [failure.input, failure.error_type, failure.message])


@app.task(on="signup", batch=2, batch_wait="1ms")
def welcome(task: Task, names: list[str]) -> list[str]:
    return names


@app.task(record_inputs=True, limit_by={"tenant": "/tenant"})
def order(task: Task, text: str, tenant: str) -> list[str]:
    if tenant == "first":
        task.continue_as_new(f"{text} {mark('continued')}", "second")

    def look_up(_name: str) -> str:
        if current_step().attempt == 0:
            raise ValueError(mark("steperror") + "é" * 40_000)
        task.emit(mark("stepstream"))
        return mark("step")

    seen = [text, task.options(retries=1, backoff=["1ms"]).step("look up", look_up, mark("stepinput"))]
    task.log(mark("log"))
    task.emit(mark("stream"))
    task.expose("state", mark("exposed"))
    seen += task.run("ship", ship.call(mark("childinput"), "Acme Ltd"))
    try:
        task.run("refund", refund.call(""))
    except StepFailed as failure:
        seen += [failure.error_type, failure.message]
    request = task.receive("inbox", requests=["add"])
    request.reply(mark("reply"))
    task.request("remove").reject(mark("rejection"))
    return [*seen, request.value, task.signal("start"), *task.signals("note"), task.listen("paid"), mark("result")]


@app.task
def resume(task: Task) -> None:
    task.emit("started")
    task.step("charge", lambda: uuid.uuid4().hex)
    task.expose("state", "charged")
    task.run("refund", refund.call("again"))


@app.task
async def parallel(task: AsyncTask, folder: str) -> Any:
    async def work() -> None:
        Path(folder, uuid.uuid4().hex).touch()
        while not Path(folder, "finish").exists():
            await asyncio.sleep(0.01)

    return (await asyncio.gather(task.step("work", work), task.signal("go")))[1]


def call() -> list[Any]:
    key = uuid.uuid4().hex
    keyed = order.options(key=key, subject=key)
    run = keyed.signal_with_start("start", mark("startsignal"), call=order.call(mark("input"), "first"))
    run.signal("note", mark("signal"))
    seen = [keyed.request_with_start("add", mark("request"), call=order.call(mark("input"), "first"), timeout="2m")]
    try:
        run.request("remove", "", timeout="2m")
    except RequestRejected as rejection:
        seen.append(rejection.reason)
    app.publish("paid", mark("event"), subject=key)
    seen += [*run.result(), run.value("state"), *(event.value for event in run.stream()), run.steps()[0].result]
    refund.options(key=key, debounce="1h").submit("")
    failed = refund.options(key=key, debounce="1ms").submit(mark("debounced"))
    try:
        failed.result()
    except RunFailed as failure:
        seen += [failure.error_type, failure.message, json.dumps(failure.details)]
    app.publish("signup", mark("trigger"))
    app.schedule(key, "0 0 29 2 *", ship.call(mark("schedule"), "acme"))
    return [key, *seen, *(listed.snapshot.error.message for listed in app.runs(task="refund", key=key))]


if __name__ == "__main__":
    if sys.argv[1] == "call":
        print(json.dumps(call()))
    elif sys.argv[1] == "check":
        print(json.dumps([result.verdict for result in app.check(run=sys.argv[2])]))
    else:
        with app.worker(module="driver:app"):
            print("ready", flush=True)
            sys.stdin.read()
