"""The tasks before the migration. with_flowfabric.py has the same tasks after following the guide."""

import os
from typing import Any

import ledger
from celery import Celery, Task, signals
from celery.contrib.django.task import DjangoTask
from celery.exceptions import SoftTimeLimitExceeded
from celery_batches import Batches
from celery_once import QueueOnce
from celery_singleton import Singleton

BROKER = os.environ["BROKER"]
app = Celery(broker=BROKER, backend=BROKER)
app.conf.update(task_default_queue="main", worker_send_task_events=True, worker_proc_alive_timeout=240)
app.conf.ONCE = {"backend": "celery_once.backends.Redis", "settings": {"url": BROKER}}

job = app.task(name="job", base=DjangoTask)(ledger.perform)
killable = app.task(name="killable", time_limit=5)(ledger.perform)
limited = app.task(name="limited", rate_limit="2/h")(ledger.perform)
singleton = app.task(name="singleton", base=Singleton)(ledger.perform)
once = app.task(name="once", base=QueueOnce)(ledger.perform)
flaky = app.task(name="flaky", autoretry_for=(ConnectionError,), max_retries=2, retry_backoff=True)(ledger.perform)
leak = app.task(name="leak")(ledger.leak)
app.conf.beat_schedule = {"tick": {"task": "job", "schedule": 1, "args": ("celery-tick", 1, False, True)}}


@app.task(bind=True)
def identify(self: Task) -> list[Any]:
    return [self.request.id, self.request.retries]


@app.task(bind=True)
def polling(self: Task, name: str, **plan: Any) -> int:
    try:
        return ledger.perform(name, **plan)
    except ConnectionError:
        raise self.retry(countdown=0.5) from None


@app.task(soft_time_limit=5)
def tidy(name: str) -> str:
    try:
        ledger.perform(name, blocks=True)
    except SoftTimeLimitExceeded:
        return "cleaned up"
    return "finished"


@app.task(base=Batches, flush_every=3, flush_interval=3600)
def flush(requests: list[Any]) -> None:
    ledger.flush([request.args[0] for request in requests])


@app.task(bind=True)
def reporting(self: Task, name: str) -> None:
    for percent in (40, 80):
        self.update_state(state="PROGRESS", meta={"percent": percent})
    ledger.perform(name, blocks=True)


@signals.task_failure.connect
def record_failure(task_id: str, exception: Exception, **_: object) -> None:
    ledger.record(f"{task_id}.final", type(exception).__name__)
