"""Works out a task's state from the newest run and the newest record that have its ID."""

import contextlib
import itertools
import math
from typing import Any, NamedTuple

from celery import states
from celery.exceptions import TaskRevokedError

from ..._definition.start_window import utc_time
from ...errors import RunNotFound
from ..delivery import delivery_from
from ..endings import unreported_error
from ..payloads import unpack
from ..store import FINISHED, ID_TAG, PAGE_RUNS, RECORD_TASK, Fields, Store
from .large_values import expand

STATE_VALUE = "celery.state"  # the exposed value of a run that has not completed
MAX_WAIT_S = 20


class State(NamedTuple):
    meta: Fields | None
    time_ms: int = 0

    def status(self) -> str:
        return str(self.meta["status"] if self.meta else states.PENDING)


class StateReader:
    def __init__(self, backend: Any, task_id: str) -> None:
        self._backend = backend
        self._store: Store = backend.store
        self._task_id = task_id

    def read(self, wait_s: float = 0) -> Fields:
        """Returns Celery's metadata. If the task has an unfinished run, this first waits for it up to `wait_s`."""
        delivery = delivery_from(self._store)
        meta = self._decode(delivery.state) if delivery and delivery.has_id(self._task_id) else None
        if not meta or meta["status"] not in states.READY_STATES:  # another process may have stored a newer state
            with contextlib.suppress(RunNotFound):  # retention has just deleted it
                meta = self._read_stored(wait_s).meta or meta
        return meta or {"status": states.PENDING, "result": None}

    def await_success(self, wait_s: float) -> Fields | None:
        """Takes one request, if this process has sent the task. None means that the caller has to use `read`."""
        if not (run_id := self._store.sent.get(self._task_id)):
            return None
        with contextlib.suppress(RunNotFound):
            run = self._fetch_run(run_id, wait_s)
            if run["status"] not in FINISHED:
                return None
            if (state := self._result_of(run)) and state.status() == states.SUCCESS:
                self._store.sent.pop(self._task_id, None)
                return state.meta
        self._store.sent.pop(self._task_id, None)
        return None

    def _fetch_run(self, run_id: str, wait_s: float) -> Fields:
        return self._store.get(f"/v1/runs/{run_id}", math.ceil(min(wait_s, MAX_WAIT_S) * 1000), input="false")

    def _result_of(self, run: Fields) -> State | None:
        result = run["status"] == "completed" and self._store.client.keys.decrypt(run.get("result"), "result")
        return State(self._decode(result), run["finished_at"]) if result else None

    def _read_stored(self, wait_s: float) -> State:
        listed = list(itertools.islice(self._store.list_runs(tag=f"{ID_TAG}={self._task_id}"), PAGE_RUNS))
        record = next((one for one in listed if one["task"] == RECORD_TASK), None)
        run = next((one for one in listed if one["task"] != RECORD_TASK), None)
        if not run and len(listed) == PAGE_RUNS:
            run = next(self._store.list_runs(key=self._task_id), None)
        has_state = run and (wait_s or "started_at" in run or run["status"] in FINISHED)
        own = self._read_run(run["id"], wait_s) if run and has_state else State(None)
        if not record or own.time_ms > record["created_at"]:
            return own
        recorded = State(self._decode(self._store.read_record(record["id"])), record["created_at"])
        if recorded.meta and own.status() == states.SUCCESS:  # as in Celery, only `forget` replaces a success
            return own
        is_outdated = run and run["created_at"] > recorded.time_ms and recorded.status() in states.READY_STATES
        return own if is_outdated else recorded

    def _read_run(self, run_id: str, wait_s: float) -> State:
        keys = self._store.client.keys
        run = self._fetch_run(run_id, wait_s)
        if (state := self._result_of(run)) and state.status() in states.READY_STATES:
            return state
        if error := unreported_error(self._store, run):
            return State(self._describe_ending(run, error), run["finished_at"])
        exposed = self._store.get(f"/v1/runs/{run_id}/values/{STATE_VALUE}") if "started_at" in run else {}
        if "value" not in exposed:
            return State(None)
        value = keys.decrypt(exposed["value"], f"value {STATE_VALUE}")
        state = State(self._decode(expand(self._store, value["state"])), exposed["updated_at"])
        is_current = run["status"] in (*FINISHED, "running") and value["attempt"] == run.get("attempt", 0)
        return state if is_current or state.status() not in states.READY_STATES else State(None)  # after `ff retry`

    def _describe_ending(self, run: Fields, error: Exception) -> Fields:
        return {
            "task_id": self._task_id,
            "status": states.REVOKED if isinstance(error, TaskRevokedError) else states.FAILURE,
            "result": error,
            "traceback": None,
            "children": [],
            "date_done": utc_time(run["finished_at"]).isoformat(),
        }

    def _decode(self, packed: Fields | None) -> Fields | None:
        return unpack(packed, self._backend.accept) if packed else None
