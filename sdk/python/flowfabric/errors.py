"""What goes wrong, as exceptions."""

from typing import Any


class FlowFabricError(Exception):
    """A refusal. code is for programs, field names the argument at fault, advice says what to do instead."""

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
    """The server cannot be reached or started, or has not answered in time."""

    def __init__(self, message: str, *, advice: str = "") -> None:
        super().__init__(message, code="transport", advice=advice)


class BadValue(FlowFabricError, TypeError):
    """A value that JSON cannot hold, or that does not fit its annotation; field says where it is."""

    def __init__(self, field: str, problem: str, advice: str = "") -> None:
        super().__init__(f"{field}: {problem}", code="bad_value", field=field, advice=advice)
        self.advice = advice or "mend the value, or its annotation"  # too plain to be in the text


class WouldChange(BadValue):
    """A value that fits its annotation, but would arrive as another."""


class RunFailed(FlowFabricError):
    """The run has ended without a result. category is the name of the exception that ended it."""

    def __init__(self, run_id: str, reason: str, *, code: str = "run_failed", category: str = "") -> None:
        super().__init__(reason, code=code)
        self.run_id = run_id
        self.reason = reason
        self.category = category


class RunCancelled(RunFailed):
    """Somebody has cancelled it."""


class RunExpired(RunFailed):
    """It took longer than it may."""


class StepFailed(FlowFabricError):
    """A step has failed for good. Later passes of the handler get the same."""

    def __init__(self, step: str, reason: str, category: str) -> None:
        super().__init__(f"{step}: {reason}", code="step_failed", field=step)
        self.step = step
        self.reason = reason
        self.category = category


class BudgetExceeded(FlowFabricError):
    """A run has used more than its budget. What was charged stays charged."""

    def __init__(self, unit: str, used: int, limit: int) -> None:
        super().__init__(f"{used} {unit} are used, of {limit}", code="budget_exceeded", field=unit)
        self.used = used
        self.limit = limit


class CancelAsked(FlowFabricError):
    """Somebody has asked this run to end: undo what is to be undone, in steps as ever, and raise this again."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason, code="cancel_asked")
        self.reason = reason


class TaskEnded(BaseException):
    """Unwinds a handler whose task was given back, or is no longer this worker's. Let it pass."""
