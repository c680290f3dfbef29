"""What the transport and the result backend know about the message that the calling code is executing."""

import contextlib
import dataclasses
import logging
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any

from .messages import Message
from .store import Fields, Store

log = logging.getLogger("flowfabric")


@dataclasses.dataclass
class Delivery:
    store: Store
    run_id: str
    queue: str
    request: Fields
    expose_state: Callable[[Fields], None] | None = None  # None if the run has finished
    may_retry_in_place: bool = False
    has_steps: Callable[[], bool] = bool
    retry: Message | None = None  # becomes the run's next attempt
    sent_outside_step: str | None = None  # the name of such a task, if its ID was chosen in advance
    state: Fields | None = None  # the last that was stored for this task; it becomes the run's result
    outcome: Any = None  # the state and the exception, if the task has raised one
    is_failure_reported = False  # through the signal task_failure

    def has_id(self, task_id: object) -> bool:
        return str(task_id) == str(self.request["id"])

    def priority(self) -> int:
        return int(self.request.get("delivery_info", {}).get("priority") or 0)

    def allows_priority(self, priority: Any) -> bool:
        """Whether a retry with this priority can be the same run. A running run's priority can't be changed."""
        if int(priority or 0) == self.priority():
            return True
        if has_steps := self.has_steps():
            problem = "the retry of %s[%s] keeps its priority, because a new run would repeat the task's steps"
            log.warning(problem, self.request["task"], self.request["id"])
        return has_steps

    def is_retried_by(self, headers: Fields) -> bool:
        is_same_task = self.has_id(headers["id"]) and headers["task"] == self.request["task"]
        return bool(is_same_task and (headers.get("retries") or 0) > self.request["retries"])


current_delivery: ContextVar[Delivery | None] = ContextVar("flowfabric.celery.delivery", default=None)


@contextlib.contextmanager
def delivering(delivery: Delivery) -> Iterator[None]:
    token = current_delivery.set(delivery)
    try:
        yield
    finally:
        current_delivery.reset(token)


def delivery_from(store: Store) -> Delivery | None:
    """A task can also use a second Celery app, with another store."""
    delivery = current_delivery.get()
    return delivery if delivery and delivery.store is store else None
