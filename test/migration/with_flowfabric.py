"""The tasks of with_celery.py after following the migration guide."""

import os
from typing import Any

import ledger
from flowfabric import App, Backoff, FailedAttempt, RetryAfter, StepFailed, Task

app = App(os.environ["STORE"], task_defaults={"queue": "main"})
app.limit("api", per={"1h": 2})


def perform(task: Task, name: str, failures: int = 0, has_bug: bool = False, blocks: bool = False) -> int:
    return ledger.perform(name, failures, has_bug, blocks)


job = app.task(name="job")(perform)
killable = app.task(name="killable", timeout=5, isolation="process")(perform)
limited = app.task(name="limited", limits=["api"])(perform)
flaky = app.task(name="flaky", retry_on=[ConnectionError], retries=2, backoff=Backoff(max="10m", jitter=True))(perform)


@app.task
def leak(task: Task, name: str, megabytes: int) -> None:
    ledger.leak(name, megabytes)


@app.task
def identify(task: Task) -> list[Any]:
    return [task.id, task.attempt]


@app.task(retries=3, retry_on=[RetryAfter])
def polling(task: Task, name: str, failures: int = 0, has_bug: bool = False) -> int:
    try:
        return ledger.perform(name, failures, has_bug)
    except ConnectionError:
        raise RetryAfter(0.5) from None


@app.task(isolation="process")
def tidy(task: Task, name: str) -> str:
    try:
        task.options(timeout=5).step("work", ledger.perform, name, blocks=True)
    except StepFailed:
        return "cleaned up"
    return "finished"


@app.task(batch=3, batch_wait="1h")
def flush(task: Task, names: list[str]) -> None:
    ledger.flush(names)


@app.task
def reporting(task: Task, name: str) -> None:
    for percent in (40, 80):
        task.progress(percent)
    ledger.perform(name, blocks=True)


@app.on_failure
def record_failure(failure: FailedAttempt) -> None:
    ledger.record(f"{failure.run_id}.{'final' if failure.final else 'retried'}", type(failure.exception).__name__)
