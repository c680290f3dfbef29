"""Adds `run_id`, `task` and `step` to the log records that are created inside a task."""

import functools
import logging
from collections.abc import Mapping
from typing import Any

from ..context import running_step, running_task


def log_fields(claim: Mapping[str, Any], step: str | None = None) -> dict[str, str | None]:
    """The `extra` of a record about a run that is logged outside its task function."""
    return {"run_id": claim["run"], "task": claim.get("task"), "step": step}


@functools.cache
def add_context_to_log_records() -> None:
    """A record factory would break programs, because `extra={"task": …}` raises if a record has that attribute."""
    make_record = logging.Logger.makeRecord

    @functools.wraps(make_record)
    def make_record_with_context(*args: Any, **kwargs: Any) -> logging.LogRecord:
        record = make_record(*args, **kwargs)
        if running := running_task.get():
            fields, step = vars(record), running_step.get()
            fields.setdefault("run_id", running.run_id())
            fields.setdefault("task", running.task_name())
            fields.setdefault("step", step.name if step else None)
        return record

    logging.Logger.makeRecord = make_record_with_context  # type: ignore[method-assign]
