"""Saves the backend's records of attempts as steps, without changing how the task's own steps behave."""

from typing import Any

from .. import Task
from .._codec.values import dump_json
from ..runtime.calls.task_calls import Pending
from ..runtime.machine.invocation import INTERNAL_STEPS
from ..runtime.machine.operations import Request
from .results import FAILED_STEP, STARTED_STEP, Record


class SaveRecord(Request):
    """Receives no cancellation request and follows no step, so a retry doesn't mistake it for a compensation."""

    is_cleanup = True
    is_withdrawable = False

    def __init__(self, name: str, attempt: int, record: Record | None) -> None:
        super().__init__("step", name, str(attempt), "save_step", {"started_after": 0}, dump_json(record, name))


def save_record(task: Task, name: str, attempt: int, record: Record | None) -> Any:
    """Returns the record that was saved first."""
    if name == STARTED_STEP and not has_own_steps(task):  # nothing needs cleanup, so a cancellation can stop here
        return task.options(key=attempt).step(name, lambda: record)
    operation = SaveRecord(name, attempt, record)
    return task._wait(Pending(operation, lambda: operation.step.value(Any, name)))


def has_own_steps(task: Task) -> bool:
    steps = task._calls.session.invocation.history.steps.copy()
    return any(name not in (STARTED_STEP, FAILED_STEP, *INTERNAL_STEPS) for name, _ in steps)
