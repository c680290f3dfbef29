"""Sends the members of a group in batches. Celery sends them one by one, while it holds a producer."""

import contextlib
import time
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any

from .messages import Message, submit_messages
from .store import Store

MAX_MESSAGES = 100
BURST_S = 0.02  # a member that comes later than this, as from a slow generator, is sent at once


class Batch:
    def __init__(self) -> None:
        self._store: Store | None = None
        self._messages: list[Message] = []
        self._added_at = 0.0

    def add(self, store: Store, message: Message) -> None:
        if store is not self._store:
            self.flush()
        is_burst = time.monotonic() - self._added_at < BURST_S
        self._store = store
        self._messages.append(message)
        if not (is_burst and message.headers.get("group")) or len(self._messages) == MAX_MESSAGES:
            self.flush()
        self._added_at = time.monotonic()

    def flush(self) -> None:
        messages, self._messages = self._messages, []
        if self._store and messages:
            submit_messages(self._store, messages)


open_batch: ContextVar[Batch | None] = ContextVar("flowfabric.celery.batch", default=None)


@contextlib.contextmanager
def batching(holding_producer: Any) -> Iterator[Any]:
    """Every message has been stored when the block ends, also if it ends with an error."""
    outer, batch = open_batch.get(), Batch()
    if outer:
        outer.flush()
    open_batch.set(batch)
    try:
        with holding_producer as producer:
            yield producer
    finally:
        open_batch.set(outer)
        batch.flush()


def send(store: Store, message: Message) -> None:
    if batch := open_batch.get():
        batch.add(store, message)
    else:
        submit_messages(store, [message])
