"""Keeps Celery's loop running during a shutdown, because a pool that is closing can drop a result."""

import contextlib
import time

from celery.exceptions import WorkerTerminate

from .consumer import Consumer
from .internals import CeleryWorker
from .pool_host import GRACE_S


def drain(worker: CeleryWorker, consumer: Consumer) -> None:
    """A warm shutdown waits for all tasks. A cold one interrupts them after the soft timeout, if the pool can."""
    consumer.stop_claiming()
    if not worker.is_running():
        return
    feeder = consumer.feeder
    with contextlib.suppress(WorkerTerminate):  # a hard shutdown
        worker.run_loop_until(lambda: consumer.is_idle() or worker.is_terminating(), feeder.wait)
        if worker.cold_signals:
            drain_cold(worker, consumer)
    feeder.kill_busy()


def drain_cold(worker: CeleryWorker, consumer: Consumer) -> None:
    feeder = consumer.feeder
    soft_deadline = time.monotonic() + (worker.app.conf.worker_soft_shutdown_timeout or 0)
    worker.run_loop_until(
        lambda: feeder.is_idle() or worker.cold_signals > 1 or time.monotonic() >= soft_deadline, feeder.wait
    )
    deadline = time.monotonic() + GRACE_S

    def has_stopped_tasks() -> bool:
        if worker.can_interrupt:
            worker.cancel_running_tasks()
            worker.notice_dead_processes()
        return feeder.is_idle() or (worker.can_interrupt and time.monotonic() >= deadline)

    worker.run_loop_until(has_stopped_tasks, feeder.wait)
