"""The run that waits for all members of a chord, and then sends the callback or fails it."""

import logging
import math
from typing import Any

from celery import states
from celery.exceptions import ChordError

from ...task import Task
from ..delivery import Delivery, current_delivery
from ..payloads import accepted_types, unpack
from ..results.chords import CHORD_LIFETIME_S, MEMBER_SIGNAL, NESTING_TAG, SIZE_TAG
from ..results.large_values import expand
from ..store import Fields, store_of

log = logging.getLogger("flowfabric")

MAX_ROUNDS = 30  # before the run continues as new, because its number of steps is limited
GATHER_ABOVE = 50  # with more members outstanding, the run sleeps between rounds instead of waking for each member
GATHER_S = 0.25
BURST_GATHER_S = 0.05  # near the end of a large chord, because each round replays all earlier members


class ChordCollector:
    def __init__(self, app: Any, task: Task, group_id: str, callback: Fields) -> None:
        self._app = app
        self._store = store_of(app)
        self._task = task
        self._group_id = group_id
        self._callback = callback
        # Failing the callback can signal an enclosing chord, which needs a queue.
        current_delivery.set(Delivery(self._store, task.id, task._claim["queue"], {"id": task.id}))

    def collect(self, members: dict[str, Fields], size: int | None) -> None:
        """`members` is keyed by task ID. An entry without an outcome comes from `add_to_chord`."""
        finished = sum(map(progress_of, members.values()))
        for number in range(MAX_ROUNDS):
            task = self._task.options(key=number)
            first = task.signal(MEMBER_SIGNAL, timeout=CHORD_LIFETIME_S)
            others = task.signals(MEMBER_SIGNAL)
            for member in (first, *others):
                if member["id"] not in members:
                    members[member["id"]] = member
                    finished += progress_of(member)
            if size is None:
                size = task.step("read size", self._store.find_record, SIZE_TAG, self._group_id)
            if size is not None and finished >= size:
                self._task.step("send callback", self._send_callback, members)
                return
            if size is None or size - finished > GATHER_ABOVE:
                task.sleep("gather", GATHER_S)
            elif others and size > GATHER_ABOVE:
                task.sleep("gather", BURST_GATHER_S)
        self._task.continue_as_new(self._group_id, self._callback, members, size)

    def fail_unless_finished(self, reason: str) -> None:
        """A member that was sent twice can start a second collector, whose timeout must not fail the callback."""
        callback_id = self._signature().id
        if not callback_id or self._app.backend.get_state(callback_id) not in states.READY_STATES:
            self._fail(ChordError(reason))

    def _send_callback(self, members: dict[str, Fields]) -> None:
        finished = [member for member in members.values() if "outcome" in member]
        last = finished[-1]
        finished.sort(key=lambda member: math.inf if member["index"] is None else member["index"])
        task_ids = self._store.find_record(NESTING_TAG, self._group_id) or [member["id"] for member in finished]
        try:
            callback = self._signature()
            lineage = {"parent_id": last["id"], "root_id": last["root_id"]}
            missing = {name: value for name, value in lineage.items() if not callback.options.get(name)}
            callback.apply_async((self._result_of(task_ids, members),), **missing)
        except ChordError as error:
            self._fail(error)
        except Exception as error:
            self._fail(ChordError(f"Callback error: {error!r}"))

    def _result_of(self, task_id: str | list[Any], members: dict[str, Fields]) -> Any:
        if isinstance(task_id, list):
            return [self._result_of(one, members) for one in task_id]
        backend = self._app.backend
        if task_id in members:
            meta = backend.meta_from_decoded(unpack(expand(self._store, members[task_id]["outcome"]), backend.accept))
            if meta["status"] in states.PROPAGATE_STATES:  # a manual retry doesn't signal again
                current = backend.get_task_meta(task_id, cache=False)
                meta = current if current["status"] == states.SUCCESS else meta
        else:
            meta = backend.wait_for(task_id, self._app.conf.result_chord_join_timeout)
        if meta["status"] in states.PROPAGATE_STATES:
            raise ChordError(f"Dependency {task_id} raised {meta['result']!r}") from meta["result"]
        return meta["result"]

    def _fail(self, error: Exception) -> None:
        log.error("chord %s failed: %s", self._group_id, error)
        try:
            raise error
        except ChordError:  # Celery reads the traceback from sys.exc_info()
            self._app.backend.chord_error_from_stack(self._signature(), error)

    def _signature(self) -> Any:
        return self._app.signature(unpack(self._callback, accepted_types(self._app))["signature"])


def progress_of(member: Fields) -> int:
    return 1 if "outcome" in member else -1
