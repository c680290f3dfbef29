"""Results on their way to the server: one call takes all that came while the last one was under way."""

import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from .errors import FlowFabricError, TaskEnded
from .session import Session

MANY = 100
OCTETS = 1 << 20  # in a call of several


class Completion(NamedTuple):
    session: Session
    result: str
    end: Callable[[FlowFabricError | None], None]  # called once the server has it, or why it will not


class Completions:
    def __init__(self) -> None:
        self._waiting: list[Completion] = []
        self._lock = threading.Lock()
        self._is_busy = False

    def add(self, completion: Completion) -> None:
        """Whoever finds nobody at it makes the calls, until nothing is left."""
        with self._lock:
            self._waiting.append(completion)
            if self._is_busy:
                return
            self._is_busy = True
        while batch := self._take():
            for one in tell_together(batch) if len(batch) > 1 else batch:
                tell(one)

    def _take(self) -> list[Completion]:
        with self._lock:
            octets = count = 0
            for completion in self._waiting[:MANY]:
                octets += len(completion.result)
                if count and octets > OCTETS:
                    break
                count += 1
            batch, self._waiting = self._waiting[:count], self._waiting[count:]
            self._is_busy = bool(batch)
            return batch


def tell(one: Completion) -> None:
    try:
        if not one.session.ended.is_set():
            client = one.session.client
            client.call("complete", handle=one.session.handle, result_payload=one.result, result_encoding="json")
    except FlowFabricError:  # on its own thread, because it may take long and other results are waiting
        threading.Thread(target=complete_with_retries, args=(one,), name="flowfabric-result", daemon=True).start()
    else:
        one.end(None)


def complete_with_retries(one: Completion) -> None:
    problem = None
    try:
        one.session.call("complete", result_payload=one.result, result_encoding="json")
    except TaskEnded:
        pass
    except FlowFabricError as refused:
        problem = refused
    one.end(problem)


def tell_together(batch: list[Completion]) -> list[Completion]:
    """Returns those that were refused: each by itself is told why."""
    items = [{"handle": one.session.handle, "result_payload": one.result, "result_encoding": "json"} for one in batch]
    try:
        slots: list[dict[str, Any]] = batch[0].session.client.call("complete_many", items=items).body["slots"]
    except FlowFabricError:
        return batch
    refused = []
    for one, slot in zip(batch, slots, strict=True):
        if slot.get("error"):
            refused.append(one)
        else:
            one.end(None)
    return refused
