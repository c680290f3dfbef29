"""Finds the running task from code that has no reference to it."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from .context import running_task
from .errors import FlowFabricError
from .task import Task

if TYPE_CHECKING:
    from .async_task import AsyncTask


def current_task() -> Task | AsyncTask:
    """Return the first argument of the task function that is running, as in `current_task().emit(token)`.

    It works in the task function, in its steps and in everything that they call.

    Raises:
        FlowFabricError: No task is running.
    """
    running = running_task.get()
    if running is None or running.task is None:
        advice = "call it from a task function or one of its steps"
        raise FlowFabricError("current_task() was called outside a task", code="config", advice=advice)
    return cast("Task | AsyncTask", running.task)
