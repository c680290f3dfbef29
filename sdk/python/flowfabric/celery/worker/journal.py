"""The adapter's own writes to a run: that an attempt has started, the message of each retry, and the task's state."""

import itertools
import queue
from typing import Any

from ..._definition.step_limits import CALLS_STEP
from ...errors import TaskEnded
from ...failed_run import FailedRun
from ...runtime.protocol.commands import error_of
from ...task import Task
from ..results.reader import STATE_VALUE
from ..store import Fields, to_text

STARTED_STEP = "celery.started"
RETRY_STEP = "celery.retry"

# Beyond these numbers, a retry creates another run. Every attempt loads all steps, and a run has at most 10,000.
MAX_RETRIES = 100
MAX_RETRIES_WITH_STEPS = 5000
MAX_RETRIES_BYTES = 16 << 20


class Journal:
    def __init__(self, task: Task, submitted: Fields) -> None:
        self._task = task
        self._submitted = submitted
        self._invocation = invocation = task._calls.session.invocation
        self._positions = itertools.count()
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

    def current_input(self) -> Fields:
        return self._submitted | dict(self._last.get("changes", {}))

    def follows_manual_retry(self) -> bool:
        return bool(self._last.get("manual_retries", 0) != self.manual_retries)

    def is_redelivered(self) -> bool:
        return bool(self._task.attempt > self._last.get("next_attempt", 0))

    def is_resuming(self) -> bool:
        """Whether the current attempt has already saved a step or finished a wait."""
        steps = self._invocation.history.steps
        retry = steps.get((RETRY_STEP, str(self._retries)))
        if not (retry and self._has_other_steps):
            return self._has_other_steps
        return any(step.seq > retry.seq and step.id[0] != CALLS_STEP for step in list(steps.values()))

    def has_started(self) -> bool:
        return (STARTED_STEP, self._start_key) in self._invocation.history.steps

    def has_capacity_for_retry(self) -> bool:
        maximum = MAX_RETRIES_WITH_STEPS if self._has_other_steps else MAX_RETRIES
        return bool(self._retries < maximum and self._last.get("total_bytes", 0) < MAX_RETRIES_BYTES)

    def save_start(self, node: str) -> None:
        self._save(STARTED_STEP, self._start_key, {"worker": node})

    def save_retry(self, fields: Fields) -> None:
        # The texts are compared because 1 == True.
        changes = {
            name: fields.get(name) for name, old in self._submitted.items() if to_text(fields.get(name)) != to_text(old)
        }
        record = {
            "changes": changes,
            "manual_retries": self.manual_retries,
            "next_attempt": self._task.attempt + 1,
            "total_bytes": self._last.get("total_bytes", 0) + len(to_text(changes)),
        }
        self._save(RETRY_STEP, str(self._retries + 1), record)

    def expose_state(self, state: Fields) -> None:
        """Unlike `Task.expose`, this returns only once the value is stored, because an errback may read it next."""
        value = {"attempt": self._task.attempt, "state": state}
        self._send("expose", {"name": STATE_VALUE, "position": next(self._positions)}, value)

    def _save(self, name: str, key: str, value: Fields) -> None:
        """The record follows no step, so `ff retry` doesn't mistake it for a compensation."""
        self._send("save_step", {"name": name, "key": key, "started_after": 0}, value)

    def _send(self, command: str, fields: Fields, value: Fields) -> None:
        responses: queue.SimpleQueue[Fields] = queue.SimpleQueue()
        with self._invocation.lock:
            if self._invocation.is_ended:
                raise TaskEnded
            self._invocation.post(command, fields, responses.put, to_text(value))
        if "error" in (response := responses.get()):
            raise TaskEnded if self._invocation.is_ended else error_of(response)


def last_input(failure: FailedRun) -> Fields:
    """The message of a failed run's last attempt."""
    submitted = failure.input if isinstance(failure.input, dict) else {}
    retry = failure.step_result(RETRY_STEP, key=max(map(int, failure.step_keys(RETRY_STEP)), default=0))
    return {**submitted, **(retry["changes"] if retry else {})}
