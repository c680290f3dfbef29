"""Durable execution for Python: background jobs and workflows that survive crashes.

Create an `App`, define tasks with `@app.task`, and put each side effect in `task.step`. When a run resumes after a
crash, a retry or a wait, steps that were saved return their results without running again.
"""

import importlib
from typing import TYPE_CHECKING, Any

from .app import App
from .call import Call
from .context import StepInfo, current_step, is_replaying
from .current import current_task
from .duration import Duration, milliseconds
from .errors import (
    AlreadyAnswered,
    BadValue,
    BudgetExceeded,
    CancelAsked,
    CancelRequested,
    DecryptionFailed,
    DuplicateRun,
    FlowFabricError,
    RequestRejected,
    RequestUnanswered,
    RunCancelled,
    RunExpired,
    RunFailed,
    RunNotFound,
    ServerAway,
    StepFailed,
    TaskEnded,
)
from .failed_run import FailedRun
from .failure_annotations import annotate_failure
from .handler import Handler
from .hooks import Activity, FailedAttempt
from .message import AsyncTaskMessage, TaskMessage
from .request import AsyncTaskRequest, TaskRequest
from .retries import Backoff, NonRetryable, RetryAfter, Snooze
from .run import Run
from .run_counts import RunCounts
from .task import Child, Task

if TYPE_CHECKING:
    from .async_task import AsyncChild, AsyncTask
    from .check_result import CheckResult
    from .descriptions import (
        Approval,
        Failure,
        Progress,
        RepeatedStep,
        RetryPreview,
        RunDescription,
        RunWarning,
        StepDescription,
        StreamEvent,
    )
    from .schedule import Schedule
    from .testing import TestApp
    from .worker import Worker
    from .writes import aexactly_once, exactly_once

__all__ = [
    "Activity",
    "AlreadyAnswered",
    "App",
    "Approval",
    "AsyncChild",
    "AsyncTask",
    "AsyncTaskMessage",
    "AsyncTaskRequest",
    "Backoff",
    "BadValue",
    "BudgetExceeded",
    "Call",
    "CancelAsked",
    "CancelRequested",
    "CheckResult",
    "Child",
    "DecryptionFailed",
    "DuplicateRun",
    "Duration",
    "FailedAttempt",
    "FailedRun",
    "Failure",
    "FlowFabricError",
    "Handler",
    "NonRetryable",
    "Progress",
    "RepeatedStep",
    "RequestRejected",
    "RequestUnanswered",
    "RetryAfter",
    "RetryPreview",
    "Run",
    "RunCancelled",
    "RunCounts",
    "RunDescription",
    "RunExpired",
    "RunFailed",
    "RunNotFound",
    "RunWarning",
    "Schedule",
    "ServerAway",
    "Snooze",
    "StepDescription",
    "StepFailed",
    "StepInfo",
    "StreamEvent",
    "Task",
    "TaskEnded",
    "TaskMessage",
    "TaskRequest",
    "TestApp",
    "Worker",
    "aexactly_once",
    "annotate_failure",
    "current_step",
    "current_task",
    "exactly_once",
    "is_replaying",
    "milliseconds",
]

# These modules are slow to import, and many programs don't need them.
_DEFERRED = {
    "async_task": ("AsyncChild", "AsyncTask"),
    "check_result": ("CheckResult",),
    "descriptions": (
        "Approval",
        "Failure",
        "Progress",
        "RepeatedStep",
        "RetryPreview",
        "RunDescription",
        "RunWarning",
        "StepDescription",
        "StreamEvent",
    ),
    "schedule": ("Schedule",),
    "testing": ("TestApp",),
    "worker": ("Worker",),
    "writes": ("aexactly_once", "exactly_once"),
}


def __getattr__(name: str) -> Any:
    for module_name, names in _DEFERRED.items():
        if name == module_name or name in names:
            module = importlib.import_module(f".{module_name}", __name__)
            return module if name == module_name else getattr(module, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
