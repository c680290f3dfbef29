"""What the server reports about a run, its steps and its stream."""

import dataclasses
import datetime
from typing import Any

from .errors import original_error


@dataclasses.dataclass(frozen=True)
class Failure:
    """Why a run or step failed.

    Attributes:
        type: The class name of the original exception.
        message: The exception's message, without the traceback.
        details: The `details` of a `NonRetryable`, or `None`.
    """

    type: str
    message: str
    details: Any


@dataclasses.dataclass(frozen=True)
class Progress:
    """What a task last reported about its progress.

    Attributes:
        percent: A number from 0 to 100.
        message: The accompanying text. It may be empty.
    """

    percent: int
    message: str


@dataclasses.dataclass(frozen=True)
class Approval:
    """A question that a run is waiting for an answer to.

    Attributes:
        name: The name to pass to `Run.approve` or `Run.reject`.
        key: The step's key, or an empty string.
        question: The text that the task passed to `Task.approval`.
        asked_at: When the task asked.
        due_at: When the approval times out, or `None`.
    """

    name: str
    key: str
    question: str
    asked_at: datetime.datetime | None
    due_at: datetime.datetime | None


@dataclasses.dataclass(frozen=True)
class RunWarning:
    """A sign that a run or a retry may leave the wrong effects, such as a retry after a refund.

    Attributes:
        code: The kind of warning, such as `"retried_after_cleanup"`. Later releases may add codes.
        step: The name of the step that the warning is about, or `None`.
        key: That step's key, or an empty string.
        message: A sentence that describes what has happened or would happen.
        remedy: A sentence that describes what to do about it.
        run_id: The ID of the run or child run that has the step.
    """

    code: str
    step: str | None
    key: str
    message: str
    remedy: str
    run_id: str


@dataclasses.dataclass(frozen=True)
class RunDescription:
    """The state of a run at one moment. `Run.describe` returns it. Times are in UTC.

    Attributes:
        id: The run's ID.
        key: The key that the run was submitted with, or `None`.
        task: The task's name.
        queue: The run's queue.
        status: The value of `Run.status`.
        progress: The latest `Progress`, or `None`.
        tags: The run's tags.
        attempt: The index of the current attempt, starting at 0.
        parent: The ID of the parent run, or `None`.
        error: The `Failure` of a failed run, or `None`.
        approvals: The `Approval` objects that are waiting for an answer.
        why: A sentence that explains what an unfinished run is waiting for, or `None`.
        created_at: When the run was submitted.
        started_at: When a worker first claimed the run, or `None`.
        finished_at: When the run finished, or `None`.
        expires_at: When the run times out unless it has started, or `None`.
        warnings: The run's `RunWarning` objects. It is empty in a `Run.snapshot`.
        dismissed: Why the run is no longer wanted: `"manual"`, `"cancelled"`, `"superseded"`, `"parent"` or `None`.
        child_count: How many children the run has started.
        finished_child_count: How many of those children have finished.
    """

    id: str
    key: str | None
    task: str
    queue: str
    status: str
    progress: Progress | None
    tags: dict[str, str]
    attempt: int
    parent: str | None
    error: Failure | None
    approvals: list[Approval]
    why: str | None
    created_at: datetime.datetime
    started_at: datetime.datetime | None
    finished_at: datetime.datetime | None
    expires_at: datetime.datetime | None = None
    warnings: list[RunWarning] = dataclasses.field(default_factory=list)
    dismissed: str | None = None
    child_count: int = 0
    finished_child_count: int = 0


@dataclasses.dataclass(frozen=True)
class StepDescription:
    """One step, wait or child of a run. `Run.steps` returns a list of them. Times are in UTC.

    Attributes:
        name: The step's name.
        key: The step's key, or an empty string.
        kind: `"step"`, `"sleep"`, `"signal"` or `"child"`.
        status: For example `"completed"`, `"failed"`, `"retrying"` or `"waiting"`. A step is `"running"` once it has
            run for about a second. It is `"interrupted"` if its attempt ended without an outcome, so that its effect
            may have happened.
        attempts: How many attempts the step has had.
        result: The saved result as plain JSON. It is `None` if there is none, or if it is too large to be listed.
        error: The latest `Failure`, or `None`.
        child: The ID of the child run, or `None`.
        started_at: When the step started, or `None`.
        finished_at: When the step finished, or `None`.
        due_at: When the wait ends or the next attempt is due, or `None`.
        by: The name that was sent with the signal or answer, or `None`. It is not verified.
        actor: The authenticated sender, such as `"user:ada@example.com"`, or `None`.
        approvers: The approvers of an approval. Empty if any caller may answer.
        undo: `"started"` or `"completed"` if a failure handler undoes the step, or else `None`.
    """

    name: str
    key: str
    kind: str
    status: str
    attempts: int
    result: Any
    error: Failure | None
    child: str | None
    started_at: datetime.datetime | None
    finished_at: datetime.datetime | None
    due_at: datetime.datetime | None
    by: str | None = None
    actor: str | None = None
    approvers: tuple[str, ...] = ()
    undo: str | None = dataclasses.field(default=None, compare=False)


@dataclasses.dataclass(frozen=True)
class RepeatedStep:
    """A step that a retry would run again.

    Attributes:
        run_id: The ID of the run or child run that has the step.
        name: The step's name.
        key: The step's key, or an empty string.
        status: The step's current status. If it is `"completed"` or `"interrupted"`, its effect may happen twice.
    """

    run_id: str
    name: str
    key: str
    status: str


@dataclasses.dataclass(frozen=True)
class RetryPreview:
    """What a retry would do in a run and its children. `Run.preview_retry` returns it.

    Attributes:
        kept: The number of steps whose saved results would be reused.
        repeated: The number of steps that would run again.
        repeated_steps: Those steps as `RepeatedStep` objects, up to 100 for each of up to 100 runs.
        uncertain: If true, the run lost its lease, so a step that had just started may repeat without being listed.
        from_step: The step to pass to `Run.retry` if the run continued after that step had failed, or `None`.
        from_key: The key of that step, or `None`.
        fresh: If true, the run cleaned up after a cancellation, so pass `fresh=True` to `Run.retry`.
        warnings: The `RunWarning` objects that apply to this retry.
        alternative_step: An earlier failed step that you can pass instead of `from_step`, or `None`.
        alternative_key: The key of that step, or `None`.
        outcome: `"retry"`, or `"reject"` if the retry would fail.
        reason: Why the retry would fail, such as `"needs_option"` or `"manual"`, or `None`.
        failed_steps: If true, prefer `failed_steps=True` to `from_step`.
    """

    kept: int
    repeated: int
    repeated_steps: list[RepeatedStep]
    uncertain: bool
    from_step: str | None
    from_key: str | None
    fresh: bool
    warnings: list[RunWarning] = dataclasses.field(default_factory=list)
    alternative_step: str | None = None
    alternative_key: str | None = None
    outcome: str | None = None
    reason: str | None = None
    failed_steps: bool = False


@dataclasses.dataclass(frozen=True)
class StreamEvent:
    """One stream item of a run, as `Run.stream` yields it.

    Attributes:
        id: The item's position in the stream, starting at 1. Pass it as `after` to resume.
        step: The name of the step that emitted the item, or `None` outside steps.
        key: That step's key, or an empty string.
        value: The emitted value as plain JSON. It is `None` for a reset.
        reset: If true, the step or the run was retried, so discard the earlier items with this `step` and `key`.
        discard_from: For a reset, the `id` of the first item to discard. Otherwise 0.
    """

    id: int
    step: str | None
    key: str
    value: Any
    reset: bool
    discard_from: int


EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)


def read_time(fields: dict[str, Any], name: str) -> datetime.datetime | None:
    return EPOCH + datetime.timedelta(milliseconds=fields[name]) if fields.get(name) else None


def read_failure(fields: dict[str, Any] | None) -> Failure | None:
    if not fields:
        return None
    return Failure(*original_error(fields), fields.get("details"))


def read_approval(fields: dict[str, Any]) -> Approval:
    times = read_time(fields, "asked_at"), read_time(fields, "due_at")
    return Approval(fields["name"], fields.get("key", ""), fields.get("question", ""), *times)


def read_warnings(fields: dict[str, Any]) -> list[RunWarning]:
    return [
        RunWarning(
            code=warning["code"],
            step=warning.get("step"),
            key=warning.get("key", ""),
            message=warning.get("message", ""),
            remedy=warning.get("remedy", ""),
            run_id=warning.get("run") or fields.get("id", ""),
        )
        for warning in fields.get("warnings", ())
    ]


def read_run(fields: dict[str, Any]) -> RunDescription:
    progress = fields.get("progress")
    return RunDescription(
        id=fields["id"],
        key=fields.get("key"),
        task=fields.get("task", ""),
        queue=fields.get("queue", ""),
        status=fields["status"],
        progress=Progress(progress.get("percent", 0), progress.get("message", "")) if progress else None,
        tags=fields.get("tags", {}),
        attempt=fields.get("attempt", 0),
        parent=fields.get("parent"),
        error=read_failure(fields.get("error")),
        approvals=[read_approval(approval) for approval in fields.get("approvals", [])],
        why=fields.get("why"),
        created_at=read_time(fields, "created_at") or EPOCH,
        started_at=read_time(fields, "started_at"),
        finished_at=read_time(fields, "finished_at"),
        expires_at=read_time(fields, "expires_at"),
        warnings=read_warnings(fields),
        dismissed=fields.get("dismissed"),
        child_count=fields.get("child_count", 0),
        finished_child_count=fields.get("finished_child_count", 0),
    )


def read_step(fields: dict[str, Any]) -> StepDescription:
    return StepDescription(
        name=fields["name"],
        key=fields.get("key", ""),
        kind=fields.get("kind", "step"),
        status=fields["status"],
        attempts=fields.get("attempts", 0),
        result=fields.get("result"),
        error=read_failure(fields.get("error")),
        child=fields.get("child"),
        started_at=read_time(fields, "started_at"),
        finished_at=read_time(fields, "finished_at"),
        due_at=read_time(fields, "due_at"),
        by=fields.get("by"),
        actor=fields.get("actor"),
        approvers=tuple(fields.get("approvers", ())),
        undo=fields.get("undo"),
    )


def read_retry_preview(fields: dict[str, Any]) -> RetryPreview:
    return RetryPreview(
        kept=fields["kept"],
        repeated=fields["repeated"],
        repeated_steps=[
            RepeatedStep(run["id"], step["name"], step.get("key", ""), step["status"])
            for run in fields["runs"]
            for step in run.get("repeated_steps", ())
        ],
        uncertain=fields.get("uncertain", False),
        from_step=fields.get("from_step"),
        from_key=fields.get("from_key") or None,
        fresh=fields.get("fresh", False),
        warnings=read_warnings(fields),
        alternative_step=fields.get("alternative_step"),
        alternative_key=fields.get("alternative_key") or None,
        outcome=fields.get("outcome"),
        reason=fields.get("reason"),
        failed_steps=fields.get("failed_steps", False),
    )


def read_event(fields: dict[str, Any]) -> StreamEvent:
    return StreamEvent(
        id=fields["id"],
        step=fields.get("step"),
        key=fields.get("key", ""),
        value=fields.get("value"),
        reset=fields.get("reset", False),
        discard_from=fields.get("discard_from", 0),
    )
