"""How a Django task is stored in a run, and how its `TaskResult` is read back.

The result's ID is the run's key, because Django needs an ID before the transaction commits. The run's input is an
`Enqueued`. Each attempt saves a step when it starts and another if it fails, which become `worker_ids` and `errors`.
"""

import dataclasses
import datetime
import importlib
from collections.abc import Sequence
from typing import Any

from django.conf import settings
from django.utils import timezone

from .. import Run, RunDescription, RunFailed
from ..runtime.failures.saved_paths import current_path
from .frameworks import Framework, framework_of_task

STARTED_STEP = "django.started"
FAILED_STEP = "django.failed"
FINISHED = {"completed": "SUCCESSFUL"} | dict.fromkeys(("failed", "cancelled", "timed_out", "skipped"), "FAILED")
NOT_RUNNING = ("scheduled", "queued", "throttled", "paused", "retrying")

Record = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Enqueued:
    """The input of a run. Times are seconds since the epoch. A run from the console or `ff` may omit any field."""

    path: str
    args: list[Any] = dataclasses.field(default_factory=list)
    kwargs: dict[str, Any] = dataclasses.field(default_factory=dict)
    priority: int | None = None
    queue_name: str | None = None
    run_after: float | None = None
    enqueued_at: float | None = None


def import_task(path: str) -> tuple[Any, Framework]:
    """Accepts only tasks, so that the right to submit a run is not the right to call any function."""
    module, _, name = path.rpartition(".")
    task = getattr(importlib.import_module(module), name, None) if module else None
    framework = framework_of_task(task)
    if framework is None:
        raise ImportError(f"{path!r} is not a Django task. Define it at module level with the @task decorator.")
    return task, framework


def to_timestamp(moment: datetime.datetime) -> float:
    if timezone.is_naive(moment):
        moment = timezone.make_aware(moment, timezone.get_default_timezone())
    return moment.timestamp()


def to_datetime(timestamp: float | None) -> datetime.datetime | None:
    if timestamp is None:
        return None
    moment = datetime.datetime.fromtimestamp(timestamp, datetime.UTC)
    return moment if settings.USE_TZ else timezone.make_naive(moment, timezone.get_default_timezone())


def class_path(error: BaseException) -> str:
    return f"{type(error).__module__}.{type(error).__qualname__}"


def with_current_path(failure: Record) -> Record:
    """Django imports the exception's class by its path."""
    return {**failure, "exception_class_path": current_path(failure["exception_class_path"])}


def update_result(result: Any, **fields: Any) -> None:
    """A `TaskResult` is frozen. Django's own backends update it in the same way."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def build_result(
    alias: str,
    result_id: str,
    enqueued: Enqueued,
    status: str,
    starts: Sequence[Record] = (),
    failures: Sequence[Record] = (),
) -> Any:
    task, framework = import_task(enqueued.path)
    run_after = to_datetime(enqueued.run_after)
    return framework.base.TaskResult(
        task=task.using(priority=enqueued.priority, queue_name=enqueued.queue_name, run_after=run_after, backend=alias),
        id=result_id,
        status=framework.base.TaskResultStatus(status),
        enqueued_at=to_datetime(enqueued.enqueued_at),
        started_at=to_datetime(starts[0]["at"]) if starts else None,
        last_attempted_at=to_datetime(starts[-1]["at"]) if starts else None,
        finished_at=None,
        args=enqueued.args,
        kwargs=enqueued.kwargs,
        backend=alias,
        errors=[framework.base.TaskError(**with_current_path(failure)) for failure in failures],
        worker_ids=[start["worker"] for start in starts],
    )


def read_result(alias: str, run: Run[Any], description: RunDescription, enqueued: Enqueued) -> Any:
    steps = {(step.name, step.key): step.result for step in run.steps()} if description.started_at else {}
    attempts = [str(attempt) for attempt in range(description.attempt + 1)]
    starts = [start for attempt in attempts if (start := steps.get((STARTED_STEP, attempt)))]
    failures = [failure for attempt in attempts if (failure := steps.get((FAILED_STEP, attempt)))]
    status = FINISHED.get(description.status, "READY" if description.status in NOT_RUNNING else "RUNNING")
    has_raised = description.status == "failed" and steps.get((FAILED_STEP, attempts[-1]))
    return_value = None
    if status == "SUCCESSFUL" or (status == "FAILED" and not has_raised):
        try:
            return_value = run.result(timeout=0)
        except RunFailed as error:  # the run was cancelled, timed out, lost its workers or failed in a step
            failures.append({"exception_class_path": class_path(error), "traceback": f"{class_path(error)}: {error}\n"})
        except TimeoutError:  # the run has just been retried
            status = "READY"
    result = build_result(alias, description.key or description.id, enqueued, status, starts, failures)
    update_result(
        result,
        _return_value=return_value,
        enqueued_at=result.enqueued_at or to_datetime(description.created_at.timestamp()),
        finished_at=description.finished_at and to_datetime(description.finished_at.timestamp()),
    )
    return result
