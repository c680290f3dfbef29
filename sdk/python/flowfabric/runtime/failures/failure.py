"""Turns an exception into the failure that the server stores."""

import os
import traceback

from ..._definition.step_limits import InvalidStep
from ...errors import BadValue, BudgetExceeded, FlowFabricError, StepFailed
from ...failure_annotations import annotations_of
from ...retries import NonRetryable, RetryAfter, Snooze
from ..machine.history import Fields, StepId

PACKAGE_FOLDER = os.path.dirname(os.path.dirname(os.path.dirname(__file__)))
REASON_MAX = 60_000  # bytes, of 64 KiB
CATEGORY_MAX = 256
FINAL = (StepFailed, BadValue, BudgetExceeded, InvalidStep)


def failure_fields(
    problem: BaseException,
    no_retry: tuple[type[BaseException], ...],
    is_permanent: bool,
    retry_on: tuple[type[BaseException], ...] | None = None,
) -> Fields:
    """The fields that `fail_step` and `finish` have in common."""
    members = members_of(problem)
    fields: Fields = {"error": {"type": category_of(problem), "message": reason_of(problem)}}
    if isinstance(members[0], NonRetryable | StepFailed) and members[0].details is not None:
        fields["error"]["details"] = members[0].details
    annotations = [annotations_of(error) for error in (problem, *members)]
    if details := [one["details"] for one in annotations[:2] if "details" in one]:
        fields["error"]["details"] = details[0]
    is_permanent = is_permanent or any("final" in one for one in annotations)
    delays_ms = [member.delay_ms for member in members if isinstance(member, RetryAfter)]
    delays_ms += [one["retry_after_ms"] for one in annotations if "retry_after_ms" in one]
    others = [member for member in members if not isinstance(member, RetryAfter | Snooze)]
    if retry_on and "retry_after_ms" not in annotations[0]:
        unlisted = [member for member in others if not isinstance(member, retry_on)]
        is_permanent = is_permanent or any("retry_after_ms" not in annotations_of(member) for member in unlisted)
    if is_permanent or any(isinstance(member, (NonRetryable, *no_retry)) for member in others):
        fields["final"] = True
    elif delays_ms:
        fields["retry_after_ms"] = max(delays_ms)
    return fields


def snooze_ms_of(problem: BaseException) -> int | None:
    """None unless the exception is a snooze. A group that also has another exception is a failure."""
    members = members_of(problem)
    delays_ms = [member.delay_ms for member in members if isinstance(member, Snooze)]
    return max(delays_ms) if len(delays_ms) == len(members) else None


def explain_missing_retries(error: Fields) -> None:
    first, separator, rest = error["message"].partition("\n")
    error["message"] = f"{first} (the run has no retries; set retries= on its task){separator}{rest}"


def wait_timeout(wait: StepId, awaited: str) -> TimeoutError:
    """Another attempt would find the same timeout in the history, so the error names its wait."""
    error = TimeoutError(f"timed out waiting for {awaited}")
    mark_as_timeout_of(error, wait)
    return error


def mark_as_timeout_of(error: BaseException, wait: StepId) -> None:
    vars(error)["_timed_out_wait"] = wait


def timed_out_wait(problem: BaseException) -> StepId | None:
    wait: StepId | None = vars(problem).get("_timed_out_wait")
    return wait


def failed_step_fields(problem: BaseException) -> Fields:
    """Tells `finish` which step caused the failure, if any."""
    first = members_of(problem)[0]
    step_id = first._step_id if isinstance(first, StepFailed) else timed_out_wait(first)
    return {"name": step_id[0], "key": step_id[1]} if step_id else {}


def unusable_step_fields(problem: BaseException) -> Fields:
    """Names the step whose saved result could not be parsed, so that a retry executes that step again."""
    step_id = annotations_of(members_of(problem)[0]).get("unusable")
    return {"unusable": {"name": step_id[0], "key": step_id[1]}} if step_id else {}


def is_final(problem: BaseException) -> bool:
    """Whether another attempt of the task function would raise the same error."""
    if isinstance(problem, FINAL) or timed_out_wait(problem):
        return True
    return getattr(problem, "code", "") in ("config", "payload_too_large")


def members_of(problem: BaseException) -> list[BaseException]:
    """What a TaskGroup has wrapped, or the exception itself."""
    if not isinstance(problem, BaseExceptionGroup):
        return [problem]
    return [member for inner in problem.exceptions for member in members_of(inner)]


def category_of(problem: BaseException) -> str:
    return as_text(type(members_of(problem)[0]).__name__, CATEGORY_MAX)


def reason_of(problem: BaseException) -> str:
    """What it says and where in the program it was raised, then the same of what has led to it."""
    parts: list[str] = []
    told: set[int] = set()  # causes may form a circle
    for member in members_of(problem):
        lead = "also: " if parts else ""
        one: BaseException | None = member
        while one is not None and id(one) not in told:
            told.add(id(one))
            parts.append(lead + account_of(one))
            lead = "while handling: " if one.__cause__ is None else "caused by: "
            one = before(one)
    return as_text("".join(parts), REASON_MAX).rstrip()


def before(problem: BaseException) -> BaseException | None:
    if isinstance(problem, FlowFabricError):  # its text has the cause
        return None
    return problem.__cause__ if problem.__suppress_context__ else problem.__context__


def account_of(problem: BaseException) -> str:
    said = "".join(traceback.format_exception_only(type(problem), problem)).strip()
    trace = traceback.extract_tb(problem.__traceback__)
    own = [frame for frame in trace if not is_sdk_file(frame.filename)]
    shown = own if own or isinstance(problem, FlowFabricError) else trace
    return f"{said}\n{''.join(traceback.format_list(shown))}"


def is_sdk_file(path: str) -> bool:
    """The SDK's own frames are left out of tracebacks."""
    return path.startswith(PACKAGE_FOLDER + os.sep)


def as_text(text: str, octets: int) -> str:
    """The server takes UTF-8 without NUL."""
    return text.replace("\0", "\\x00").encode(errors="backslashreplace")[:octets].decode(errors="ignore")
