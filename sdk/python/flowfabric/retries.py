"""When and whether a failed attempt is retried."""

import dataclasses
import math
from collections.abc import Collection, Sequence
from typing import Any, NamedTuple

from ._codec.encode import to_json
from ._codec.values import json_text
from .duration import Duration, milliseconds
from .errors import BadValue

MAX_RETRIES = 2**32 - 1
MAX_DELAYS = 100
MAX_DETAILS_BYTES = 65_536


@dataclasses.dataclass(frozen=True)
class Backoff:
    """Exponential backoff between attempts, as in `@app.task(retries=5, backoff=Backoff(initial="2s", max="5m"))`.

    Attributes:
        initial: The delay before the first retry. Defaults to 1 second.
        max: The longest delay. Defaults to 1 minute, or to `initial` if that is longer.
        multiplier: The factor by which the delay grows, at least 1. Defaults to 2.
        jitter: If `True`, each delay is a random value between half and all of the computed delay.

    Raises:
        BadValue: An argument is invalid.
    """

    initial: Duration = "1s"
    max: Duration | None = None
    multiplier: float = 2
    jitter: bool = False

    def __post_init__(self) -> None:
        self._policy()

    def _policy(self) -> dict[str, Any]:
        initial_ms = milliseconds(self.initial, "backoff.initial")
        max_ms = max(initial_ms, 60_000) if self.max is None else milliseconds(self.max, "backoff.max")
        if max_ms < initial_ms:
            problem = f"{self.max!r} is shorter than initial={self.initial!r}"
            raise BadValue("backoff.max", problem, 'use values such as Backoff(initial="1s", max="5m")')
        if type(self.multiplier) not in (int, float) or not 1 <= self.multiplier < math.inf:
            raise BadValue("backoff.multiplier", f"{self.multiplier!r} is not a valid factor", "use a number such as 2")
        if type(self.jitter) is not bool:
            raise BadValue("backoff.jitter", f"expected True or False, got {self.jitter!r}", "use jitter=True")
        return {
            "type": "exponential",
            "initial_delay_ms": initial_ms,
            "max_delay_ms": max_ms,
            "multiplier": self.multiplier,
            "jitter": self.jitter,
        }


class NonRetryable(Exception):
    """Raise it in a step or in the task function to fail at once, even if retries are left.

    Args:
        message: Describes the failure. It becomes `StepFailed.message` or `RunFailed.message`.
        details: Any value of up to 64 KiB that can be stored as JSON. It becomes the `details` of those errors.

    Raises:
        BadValue: `details` cannot be stored.
    """

    def __init__(self, message: str = "", details: Any = None) -> None:
        super().__init__(message)
        self.details = to_json(details, "details")
        if (size := len(json_text(self.details, "details").encode())) > MAX_DETAILS_BYTES:
            problem = f"the value is {size:,} bytes of JSON, and the limit is {MAX_DETAILS_BYTES:,}"
            raise BadValue("details", problem, "store large data elsewhere, and pass its location")


class RetryAfter(Exception):
    """Raise it in a step or in the task function to retry after a delay of your choice instead of the backoff.

    It counts as a failed attempt, so the step or run fails if no retries are left.

    Args:
        delay: How long to wait, such as `"20s"`, a number of seconds or a `timedelta`. A negative delay means "now". A
            string of digits, as in a `Retry-After` header, is a number of seconds.
        message: Describes the failure.

    Raises:
        BadValue: `delay` is not a valid duration.
    """

    def __init__(self, delay: Duration, message: str = "") -> None:
        super().__init__(delay, message)
        seconds = int(delay) if isinstance(delay, str) and delay.isdecimal() else delay
        self.delay_ms = milliseconds(seconds, "delay", may_be_negative=True)

    def __str__(self) -> str:
        return str(self.args[1] or f"retry after {self.delay_ms / 1000:g} s")


class Snooze(Exception):
    """Raise it in the task function or in a step to postpone the run without using a retry.

    The function is called again after the delay, with a new `timeout`. The run keeps its saved steps, idempotency keys,
    used retries and deadline. A step with `at_most_once` cannot be repeated, so it fails instead.

    Args:
        delay: How long to wait, in any form that `RetryAfter` accepts.

    Raises:
        BadValue: `delay` is not a valid duration.
    """

    def __init__(self, delay: Duration) -> None:
        super().__init__(delay)
        self.delay_ms = max(0, RetryAfter(delay).delay_ms)

    def __str__(self) -> str:
        return f"snooze for {self.delay_ms / 1000:g} s"


class RetryOptions(NamedTuple):
    """The checked options of a task or step. In a step's options, None means that the task's value applies."""

    retries: int | None = None
    backoff: dict[str, Any] | None = None
    no_retry: tuple[type[BaseException], ...] | None = None
    retry_on: tuple[type[BaseException], ...] | None = None

    def updated(
        self,
        retries: int | None,
        backoff: Backoff | Sequence[Duration] | None,
        no_retry: Collection[type[BaseException]] | None,
        retry_on: Collection[type[BaseException]] | None = None,
    ) -> RetryOptions:
        return RetryOptions(
            self.retries if retries is None else check_retries(retries),
            self.backoff if backoff is None else backoff_policy(backoff),
            self.no_retry if no_retry is None else check_no_retry(no_retry),
            self.retry_on if retry_on is None else check_retry_on(retry_on),
        )

    def fields(self) -> dict[str, Any]:
        fields = {"retries": self.retries, "backoff": self.backoff}
        return {name: value for name, value in fields.items() if value is not None}


def check_retries(retries: object) -> int:
    if isinstance(retries, bool) or not isinstance(retries, int) or not 0 <= retries <= MAX_RETRIES:
        raise BadValue("retries", f"{retries!r} is not a valid number of retries", "use an integer of 0 or more")
    return retries


def backoff_policy(backoff: object) -> dict[str, Any]:
    if isinstance(backoff, Backoff):
        return backoff._policy()
    if not isinstance(backoff, list | tuple) or not 1 <= len(backoff) <= MAX_DELAYS:
        problem = f"expected a Backoff or a list of 1 to {MAX_DELAYS} durations, got {backoff!r}"
        raise BadValue("backoff", problem, 'use a value such as Backoff(initial="1s", max="5m") or ["2s", "10s", "1m"]')
    return {"type": "list", "delays_ms": [milliseconds(delay, f"backoff[{i}]") for i, delay in enumerate(backoff)]}


def check_retry_on(classes: object) -> tuple[type[BaseException], ...]:
    if checked := check_exception_classes(classes, "retry_on"):
        return checked
    raise BadValue("retry_on", "the list is empty", "list at least one exception class, or use retries=0")


def check_no_retry(classes: object) -> tuple[type[BaseException], ...]:
    return check_exception_classes(classes, "no_retry")


def check_exception_classes(classes: object, field: str) -> tuple[type[BaseException], ...]:
    if not isinstance(classes, list | tuple | set | frozenset) or not all(
        isinstance(one, type) and issubclass(one, BaseException) for one in classes
    ):
        problem = f"expected a list of exception classes, got {classes!r}"
        raise BadValue(field, problem, "use a value such as [ValueError, PermissionError]")
    return tuple(classes)
