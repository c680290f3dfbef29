"""Keeps a run on its worker during the backoff of a cleanup step.

An error from outside steps is not saved. If the run were suspended, the next invocation might not raise that error, and
would then continue with half of its cleanup done.
"""

import contextlib
import time
from collections.abc import Collection

from ...retries import Backoff
from .history import Fields, StepId

MAX_BACKOFF_S = 30.0  # the most by which the server extends the run's timeout for one backoff


def backoff_s(failure: Fields, task_backoff: Fields | None, attempt: int) -> float:
    """The delay after this `fail_step`, without jitter. The step's `due_at` would depend on the server's clock."""
    policy = failure.get("backoff") or task_backoff or Backoff()._policy()
    if "retry_after_ms" in failure:
        delay_ms = failure["retry_after_ms"]
    elif "delays_ms" in policy:
        delay_ms = policy["delays_ms"][: attempt + 1][-1]
    else:
        delay_ms = policy["max_delay_ms"]
        with contextlib.suppress(OverflowError):
            delay_ms = min(delay_ms, policy["initial_delay_ms"] * float(policy["multiplier"]) ** attempt)
    return max(0, float(delay_ms) / 1000)


class BackoffWait:
    def __init__(self, grace_s: float) -> None:
        self.extension_s = 0.0  # of the run's timeout
        self._limit_s = min(grace_s, MAX_BACKOFF_S)
        self._deadlines: dict[StepId, float] = {}

    def note_failure(self, step_id: StepId, delay_s: float) -> None:
        self.extension_s += min(delay_s, MAX_BACKOFF_S)
        self._deadlines[step_id] = time.monotonic() + self._limit_s if delay_s < self._limit_s else 0

    def left_s(self, retrying: Collection[StepId]) -> float:
        """How much longer to wait for one of these steps to become ready."""
        return max(0, max((self._deadlines.get(step_id, 0) for step_id in retrying), default=0) - time.monotonic())
