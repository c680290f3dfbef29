"""Waits for tasks to finish, with a number of requests per interval that doesn't grow with the size of a group."""

import math
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from celery import exceptions, states

from ..store import Fields
from .reader import StateReader

FIRST_PAUSE_S = 0.004
MAX_UNFINISHED_READS = 20  # in one interval


def time_until(moment: float) -> float:
    return max(0, moment - time.monotonic())


def await_tasks(
    backend: Any,
    task_ids: Iterable[str],
    timeout: float | None = None,
    interval: float | None = 0.5,
    no_ack: bool = True,
    on_interval: Callable[[], object] | None = None,
    on_message: Callable[[Fields], object] | None = None,
) -> Iterator[tuple[str, Fields]]:
    """Yields each task with its final metadata. The server holds the first request of each round."""
    deadline, interval = math.inf if timeout is None else time.monotonic() + timeout, interval or 0.5
    pending, pause_s = deque(task_ids), FIRST_PAUSE_S
    reported: dict[str, Fields] = {}
    callback_at = min(time.monotonic() + interval, deadline)
    while True:
        began = time.monotonic()
        round_end = min(began + interval, deadline)
        while pending and (meta := StateReader(backend, pending[0]).await_success(time_until(round_end))):
            if on_message:
                on_message(backend.meta_from_decoded(dict(meta)))
            yield pending.popleft(), backend.meta_from_decoded(meta)
        wait_s = time_until(round_end)
        unfinished: list[str] = []
        while pending and len(unfinished) < MAX_UNFINISHED_READS:
            task_id = pending.popleft()
            meta, wait_s = StateReader(backend, task_id).read(wait_s), 0
            if on_message and meta["status"] != states.PENDING and meta != reported.get(task_id):
                reported[task_id] = meta
                on_message(backend.meta_from_decoded(dict(meta)))
            if meta["status"] in states.READY_STATES:
                yield task_id, backend.meta_from_decoded(meta)
            else:
                unfinished.append(task_id)
        pending += unfinished
        if not pending:
            return
        if on_interval and time.monotonic() >= callback_at:  # Celery's own callback reads every parent of the task
            on_interval()
            callback_at = min(time.monotonic() + interval, deadline)
        if time.monotonic() >= deadline:
            raise exceptions.TimeoutError(f"Task {unfinished[0]} has not finished after {timeout:g} seconds.")
        time.sleep(time_until(min(began + pause_s, deadline)))  # a task may have no run to wait for yet
        pause_s = min(pause_s * 1.5, interval)
