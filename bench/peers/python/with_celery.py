"""Celery with stored results, late acknowledgements and the solo pool, which is its fastest for short tasks.

A Celery task has no steps, so the ten-step workflow is a chain of ten tasks. PEER_VARIANT selects other settings,
and the URL of an ff-server selects FlowFabric's adapter.
"""
# mypy: disable-error-code="import-not-found,import-untyped,untyped-decorator,no-any-return"

import importlib
import os
import time
import warnings
from collections.abc import Callable
from typing import Any

import redis
from celery import Celery, chain, group, signals

from .workload import PAYLOAD, POOL_PROCESSES, STEPS, idle_tasks

URL = os.environ["PEER_URL"]
VARIANT = os.environ["PEER_VARIANT"]
if URL.startswith("http"):
    app = importlib.import_module("flowfabric.celery").Celery("peers", broker=f"flowfabric+{URL}", backend="flowfabric")
else:
    app = Celery("peers", broker=URL, backend=URL)
app.conf.task_acks_late = VARIANT != "prefork-early-ack"  # otherwise a worker that crashes loses its tasks
app.conf.worker_prefetch_multiplier = 128


@app.task(name="job")
def job(number: int, payload: str) -> int:
    return number


@app.task(name="add")
def add(total: int, number: int) -> int:
    return total + number


def idle() -> None:
    pass


for name in idle_tasks(used=2):
    app.task(name=name)(idle)


def work(low_latency: bool, ready: Callable[[], None]) -> None:
    pool = ["--pool=prefork", f"--concurrency={POOL_PROCESSES}"] if VARIANT.startswith("prefork") else ["--pool=solo"]
    signals.worker_ready.connect(lambda **_: ready(), weak=False)
    options = [*pool, "--loglevel=ERROR", "--without-gossip", "--without-mingle", "--without-heartbeat"]
    os.environ["C_FORCE_ROOT"] = "1"
    warnings.filterwarnings("ignore", "You.re running the worker with superuser privileges")
    app.worker_main(["--quiet", "worker", *options])


class Producer:
    def __init__(self) -> None:
        self._ids: list[str] = []

    def submit(self, number: int) -> None:
        self._ids.append(job.delay(number, PAYLOAD).id)

    def submit_bulk(self, numbers: range) -> None:
        self._ids += [result.id for result in group(job.s(number, PAYLOAD) for number in numbers).delay().results]

    def wait_until_drained(self) -> float:
        broker = redis.Redis.from_url(URL)
        while broker.exists("celery", "unacked"):
            time.sleep(0.01)
        for task_id in self._ids[-POOL_PROCESSES:]:  # an early acknowledgement precedes the result
            self._wait(app.AsyncResult(task_id))
        return time.time()

    def results(self) -> list[int]:
        return [app.backend.get_task_meta(task_id)["result"] for task_id in self._ids]

    def call(self, number: int) -> int:
        return self._wait(job.delay(number, PAYLOAD))

    def ten_steps(self, start: int) -> int:
        return self._wait(chain(add.s(start, 0), *(add.s(number) for number in range(1, STEPS))).delay())

    def _wait(self, result: Any) -> int:
        return int(result.get(interval=0.001))
