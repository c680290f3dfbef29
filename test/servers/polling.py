"""Waits for a condition."""

import time
from collections.abc import Callable

TIMEOUT_S = 240  # only reports a hang, so it allows for an overloaded machine


def until[T](condition: Callable[[], T | None], description: str = "a condition", timeout_s: float = TIMEOUT_S) -> T:
    """Returns the condition's first true result. An OSError, such as a failed connection, counts as false."""
    began = time.monotonic()
    while True:
        cause = None
        try:
            if result := condition():
                return result
        except OSError as error:
            cause = error
        elapsed_s = time.monotonic() - began
        if elapsed_s > timeout_s:
            raise AssertionError(f"timed out after {timeout_s} s waiting for {description}") from cause
        time.sleep(min(0.01 + elapsed_s / 10, 0.1))
