"""The adapter's own writes to a run: that an attempt has started, the message of each retry, and the task's state."""

import itertools
import queue
from collections.abc import Callable
from typing import Any

from ..._definition.step_limits import CALLS_STEP
from ...errors import TaskEnded
from ...failed_run import FailedRun
from ...runtime.machine.invocation import Invocation
from ...runtime.protocol.commands import error_of
from ...runtime.protocol.sender import LEASE_LOST
from ..results.reader import STATE_VALUE
from ..store import Fields, to_text

STARTED_STEP = "celery.started"
RETRY_STEP = "celery.retry"
INPUT_FIELDS = ("args", "kwargs", "canvas", "body", "message")

# Beyond these numbers, a retry creates another run. Every attempt loads all steps, and a run has at most 10,000.
MAX_RETRIES = 100
MAX_RETRIES_WITH_STEPS = 5000
MAX_RETRIES_BYTES = 16 << 20


class Journal:
    def __init__(self, invocation: Invocation, submitted: Fields, first_position: int = 0) -> None:
        self._attempt: int = invocation.claim.get("attempt", 0)
        self._submitted = {name: submitted.get(name) for name in INPUT_FIELDS}
        self._invocation = invocation
        self._positions = itertools.count(first_position)
        steps = invocation.history.steps
        with invocation.lock:
            own = [step_id for step_id in steps if step_id[0] in (STARTED_STEP, RETRY_STEP)]
            for step_id in own:
                invocation.replay(step_id, "step")  # or the run would warn of unused steps
        invocation.adapter_steps = STARTED_STEP, RETRY_STEP
        self._has_other_steps = len(steps) - len(invocation.history.call_records) > len(own)
        self._retries = max((int(key) for name, key in own if name == RETRY_STEP), default=0)
        self._last: Fields = steps[RETRY_STEP, str(self._retries)].value(Any, RETRY_STEP) if self._retries else {}
        self.manual_retries: int = invocation.claim.get("retried", 0)
        # A crash increments the run's attempt, so that number cannot identify an attempt of the Celery task.
        self._start_key = f"{self.manual_retries}.{self._retries}"
        self._start_records = 0  # each reverses the one before it
        while (STARTED_STEP, self._record_key(self._start_records)) in steps:
            self._start_records += 1

    def current_input(self) -> Fields:
        return self._submitted | dict(self._last.get("changes", {}))

    def follows_manual_retry(self) -> bool:
        return bool(self._last.get("manual_retries", 0) != self.manual_retries)

    def is_redelivered(self) -> bool:
        return bool(self._attempt > self._last.get("next_attempt", 0))

    def is_resuming(self) -> bool:
        """Whether the current attempt has already saved a step or finished a wait."""
        steps = self._invocation.history.steps
        retry = steps.get((RETRY_STEP, str(self._retries)))
        if not (retry and self._has_other_steps):
            return self._has_other_steps
        return any(step.seq > retry.seq and step.id[0] != CALLS_STEP for step in list(steps.values()))

    def has_steps(self) -> bool:
        """Of the task's own code, including those of this invocation."""
        own = STARTED_STEP, RETRY_STEP, CALLS_STEP
        return any(name not in own for name, _ in list(self._invocation.history.steps))

    def has_started(self) -> bool:
        return self._start_records % 2 == 1

    def attempt_of_start(self) -> int:
        record = self._invocation.history.steps.get((STARTED_STEP, self._record_key(self._start_records - 1)))
        return int(record.value(Any, STARTED_STEP).get("attempt", 0) if record else self._attempt)

    def has_capacity_for_retry(self) -> bool:
        maximum = MAX_RETRIES_WITH_STEPS if self._has_other_steps else MAX_RETRIES
        return bool(self._retries < maximum and self._last.get("total_bytes", 0) < MAX_RETRIES_BYTES)

    def save_start(self, node: str, on_result: Callable[[Fields], None]) -> None:
        """This does not block."""
        self._append_start_record({"worker": node, "attempt": self._attempt}, on_result)

    def take_back_start(self) -> None:
        """The task has not started after all, so another worker may execute it. This does not block."""
        self._append_start_record({"started": False}, lambda _result: None)

    def _append_start_record(self, value: Fields, on_result: Callable[[Fields], None]) -> None:
        fields = {"name": STARTED_STEP, "key": self._record_key(self._start_records), "started_after": 0}
        self._start_records += 1
        self._post("save_step", fields, value, on_result)

    def _record_key(self, number: int) -> str:
        return f"{self._start_key}.{number}" if number else self._start_key

    def save_retry(self, fields: Fields) -> None:
        # The texts are compared because 1 == True.
        changes = {
            name: fields.get(name) for name, old in self._submitted.items() if to_text(fields.get(name)) != to_text(old)
        }
        record = {
            "changes": changes,
            "manual_retries": self.manual_retries,
            "next_attempt": self._attempt + 1,
            "total_bytes": self._last.get("total_bytes", 0) + len(to_text(changes)),
        }
        # The record follows no step, so `ff retry` doesn't mistake it for a compensation.
        self._send("save_step", {"name": RETRY_STEP, "key": str(self._retries + 1), "started_after": 0}, record)

    def expose_state(self, state: Fields) -> None:
        """Unlike `Task.expose`, this returns only once the value is stored, because an errback may read it next."""
        value = {"attempt": self._attempt, "state": state}
        self._send("expose", {"name": STATE_VALUE, "position": next(self._positions)}, value)

    def _post(self, command: str, fields: Fields, value: Fields, on_result: Callable[[Fields], None]) -> None:
        with self._invocation.lock:
            if not self._invocation.is_ended:
                self._invocation.post(command, fields, on_result, to_text(value))
                return
        on_result(LEASE_LOST)

    def _send(self, command: str, fields: Fields, value: Fields) -> None:
        responses: queue.SimpleQueue[Fields] = queue.SimpleQueue()
        self._post(command, fields, value, responses.put)
        if "error" in (response := responses.get()):
            raise TaskEnded if self._invocation.is_ended else error_of(response)


def last_input(failure: FailedRun) -> Fields:
    """The message of a failed run's last attempt."""
    submitted = failure.input if isinstance(failure.input, dict) else {}
    retry = failure.step_result(RETRY_STEP, key=max(map(int, failure.step_keys(RETRY_STEP)), default=0))
    return {**submitted, **(retry["changes"] if retry else {})}
