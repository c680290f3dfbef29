"""The exceptions of the SDK."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any


def original_error(error: dict[str, Any]) -> tuple[str, str]:
    """Returns the class name and the message of the original exception, given an `error` object of the server."""
    original = error.get("original", error)
    return original.get("type", ""), original.get("message", "")


class FlowFabricError(Exception):
    """The base class of the SDK's errors. Errors that the server returns are raised as this class.

    Attributes:
        code: A stable identifier for programs to check, such as `"execution_not_found"`.
        field: The argument or field that caused the error. It may be empty.
        advice: A suggestion for fixing the problem. It may be empty.
    """

    _status = 0  # of the HTTP response, if the whole request was rejected
    _was_resent = False  # the rejected call was a retry, so an earlier copy of it may have succeeded

    def __init__(self, message: str, *, code: str, field: str = "", advice: str = "") -> None:
        super().__init__(f"{message}: {advice}" if advice else message)
        self.code = code
        self.field = field
        self.advice = advice

    def __reduce__(self) -> tuple[Any, ...]:
        """A pool of processes hands it to its parent. The usual way would call __init__ with the message alone."""
        return type(self).__new__, (type(self),), {**vars(self), "args": self.args}


class ServerAway(FlowFabricError, ConnectionError):
    """The server or its database was unavailable for 30 seconds, or the server of a `TestApp` could not start.

    The SDK raises it after retrying connection errors and temporary HTTP errors such as 429, 502 and 503. The call may
    or may not have taken effect. The app's `outage_timeout` changes the 30 seconds. If the call's own `timeout` passes
    first, the error is also a `TimeoutError`.
    """

    def __init__(self, message: str, *, advice: str = "") -> None:
        super().__init__(message, code="transport", advice=advice)


class BadValue(FlowFabricError, TypeError):
    """An argument is invalid, or a value cannot be stored as JSON or does not match its type annotation.

    `field` is the path to the value, such as `order.items[2]`. If this error leaves a task, the run fails without a
    retry.
    """

    def __init__(self, field: str, problem: str, advice: str = "") -> None:
        super().__init__(f"{field}: {problem}", code="bad_value", field=field, advice=advice)
        self.advice = advice or "correct the value or its type annotation"  # too plain to be in the text


class WouldChange(BadValue):
    """A value matches its annotation, but would be different after a round trip through JSON."""


class DecryptionFailed(FlowFabricError):
    """A value is encrypted with a key that the app does not have, or is damaged. `code` is `decryption_failed`.

    Attributes:
        missing_key: The ID of the key that the app lacks, or `None` if the value is damaged.
    """

    def __init__(self, field: str, problem: str, advice: str = "", *, missing_key: str | None = None) -> None:
        super().__init__(f"cannot decrypt the {field}: {problem}", code="decryption_failed", field=field, advice=advice)
        self.missing_key = missing_key


class RunFailed(FlowFabricError):
    """The run finished without a result. `Run.result` and `Handler.run` raise it.

    Attributes:
        run_id: The run's ID.
        reason: The error message and traceback, or the reason for the cancellation or expiry.
        category: The class name of the exception that ended the run, such as `"StepFailed"`. It may be empty.
        error_type: The class name of the original exception, even if a step or child run raised it.
        message: The original exception's message, without the traceback.
        details: The `details` of a `NonRetryable` or from `annotate_failure`, or `None`.
    """

    def __init__(
        self,
        run_id: str,
        reason: str,
        *,
        code: str = "run_failed",
        category: str = "",
        details: Any = None,
        original: tuple[str, str] | None = None,
    ) -> None:
        super().__init__(reason, code=code)
        self.run_id = run_id
        self.reason = reason
        self.category = category
        self.error_type, self.message = original or (category, reason)
        self.details = details


class RunCancelled(RunFailed):
    """The run was cancelled."""


class RunExpired(RunFailed):
    """The run exceeded its `timeout` or `deadline`, or did not start before `expires`."""


class DuplicateRun(FlowFabricError):
    """Another run holds the key, and the submission has the option `on_conflict="reject"`. Nothing was submitted.

    A submission without `on_conflict` raises it too, if a cancelled run with a different input holds the key.

    Attributes:
        run_id: The ID of the run that holds the key.
    """

    def __init__(self, message: str, run_id: str) -> None:
        super().__init__(message, code="duplicate_run", field="key")
        self.run_id = run_id


class RunNotFound(FlowFabricError):
    """No run has this ID or key, or the run was deleted after its retention period. `code` is `execution_not_found`."""


class AlreadyAnswered(FlowFabricError):
    """`Run.approve` or `Run.reject` came after another answer or after the timeout. `code` is `waitpoint_closed`."""


class RequestRejected(FlowFabricError):
    """The task rejected a request, or the request's value did not fit the type that the task expects.

    Attributes:
        reason: The reason that the task gave, or what is wrong with the value.
    """

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(reason, code="request_rejected", field=name)
        self.reason = reason


class RequestUnanswered(FlowFabricError):
    """The run finished or restarted without replying to a request. `code` is `request_unanswered`."""


class StepFailed(FlowFabricError):
    """A step or child run failed permanently. `Task.step` and `Task.all` raise it instead of the original exception.

    The failure is saved, so every later invocation raises it again. Catch it to fall back or to undo earlier steps. If
    it leaves the task, the run fails without a retry.

    For a step, `__cause__` is the original exception. In later invocations it is a copy with the same class, and with
    the arguments and attributes that are numbers, booleans or strings of up to 500 characters.

    Attributes:
        step: The step's name. For a child run, it includes the key, as in `resize['a.jpg']`.
        reason: The message and traceback of the original exception, up to 60,000 bytes.
        category: The class name of the exception that the step or child run raised.
        error_type: The class name of the original exception, even if a step of a child run raised it.
        message: The original exception's message, without the traceback.
        details: The `details` of a `NonRetryable` or from `annotate_failure`, or `None`.
    """

    _step_id: tuple[str, str] | None = None  # the stored name and key
    _on_cause_read: Callable[[], None] | None = None  # warns about an incomplete copy

    def __init__(
        self, step: str, reason: str, category: str, details: Any = None, *, original: tuple[str, str] | None = None
    ) -> None:
        super().__init__(f"{step}: {reason}", code="step_failed", field=step)
        self.step = step
        self.reason = reason
        self.category = category
        self.error_type, self.message = original or (category, reason)
        self.details = details

    if not TYPE_CHECKING:  # type checkers would accept any attribute

        def __getattribute__(self, name: str) -> Any:
            if name == "__cause__" and self._on_cause_read:
                self._on_cause_read()
            return super().__getattribute__(name)


class BudgetExceeded(FlowFabricError):
    """`Task.charge` took the run over its budget. If this error leaves the task, the run fails without a retry.

    Attributes:
        field: The unit, such as `"tokens"`.
        used: The run's total, including the charge that exceeded the budget.
        limit: The budget for the unit.
    """

    def __init__(self, unit: str, used: int, limit: int) -> None:
        super().__init__(
            f"budget exceeded: the run has used {used} {unit}, and its limit is {limit}",
            code="budget_exceeded",
            field=unit,
        )
        self.used = used
        self.limit = limit


class CancelAsked(FlowFabricError):
    """`Run.cancel(ask=True)` requested cancellation. The task's next new step or wait raises it.

    Catch it to clean up in steps with `cleanup=True`, and then raise it again. If the task swallows it, every later
    step and wait raises it too, unless the task has `cancellation="once"`.
    `except Exception` catches it too. Import this class as `CancelRequested`. Tracebacks show it as `CancelAsked`.

    Attributes:
        reason: The reason that was passed to `Run.cancel`.
    """

    def __init__(self, reason: str) -> None:
        super().__init__(reason, code="cancel_asked")
        self.reason = reason


CancelRequested = CancelAsked


class TaskEnded(BaseException):
    """Unwinds a task function when its run is suspended or no longer belongs to this worker. Let it propagate.

    It is a `BaseException`, so `except Exception` does not catch it. `finally` blocks run each time it is raised.
    """
