"""Lets any exception carry what `NonRetryable` and `RetryAfter` carry, without changing its class."""

from typing import Any

from .duration import Duration
from .retries import NonRetryable, RetryAfter

ATTRIBUTE = "_flowfabric_failure"


def annotate_failure[E: BaseException](
    error: E, *, details: Any = None, retry_after: Duration | None = None, retryable: bool = True
) -> E:
    """Choose how an exception is saved and retried when it leaves a step or task, and return the exception.

    Unlike `NonRetryable` and `RetryAfter`, this keeps the exception's class. A second call adds to the first.

    Args:
        error: The exception that you are about to raise.
        details: Any value of up to 64 KiB that can be stored as JSON. It becomes the `details` of `StepFailed` or
            `RunFailed` if this attempt is the last.
        retry_after: The delay before the next attempt, instead of the backoff.
        retryable: If `False`, the step or run fails at once, even if retries are left.

    Raises:
        BadValue: `details` cannot be stored, or `retry_after` is not a valid duration.
    """
    annotations = dict(annotations_of(error))
    if details is not None:
        annotations["details"] = NonRetryable(details=details).details
    if retry_after is not None:
        annotations["retry_after_ms"] = RetryAfter(retry_after).delay_ms
    if not retryable:
        annotations["final"] = True
    error.__dict__[ATTRIBUTE] = annotations
    return error


def blame_saved_result(error: BaseException, step_id: tuple[str, str]) -> None:
    """If the error leaves the task, the server deletes that step's result. The first call for an error wins."""
    error.__dict__[ATTRIBUTE] = {"unusable": step_id, **annotations_of(error)}


def annotations_of(error: BaseException) -> dict[str, Any]:
    annotations: dict[str, Any] = vars(error).get(ATTRIBUTE, {})
    return annotations
