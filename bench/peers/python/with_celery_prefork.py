"""Celery's prefork pool, with the other settings of with_celery.py."""

from collections.abc import Callable

from . import with_celery
from .workload import POOL_PROCESSES


def work(low_latency: bool, ready: Callable[[], None]) -> None:
    with_celery.work(low_latency, ready, pool=["--pool=prefork", f"--concurrency={POOL_PROCESSES}"])


Producer = with_celery.Producer
