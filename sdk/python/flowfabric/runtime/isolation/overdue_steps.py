"""Stops a timed-out step in an isolated process without repeating the healthy steps beside it."""

import time
from collections.abc import Callable

from ..execution.session import Session
from ..execution.step_attempt import StepAttempt
from ..machine.ending import end_after_steps
from .process_tree import may_have_subprocesses

UNWIND_S = 0.5  # for a cancelled coroutine
POLL_S = 0.01


def stop_overdue_step(session: Session, entry: int, kill_after: Callable[[float], None]) -> None:
    """`kill_after` sets the seconds until the worker kills this process, unless the step's entry is removed first."""
    run = session.invocation
    for attempt in list(session.running):
        if isinstance(attempt, StepAttempt) and (operation := attempt.expire(entry)):
            break
    else:
        return
    if len(run.executing) > 1:
        kill_after(UNWIND_S + session.services.grace_s)
        if stop_coroutine(attempt):
            session.services.running_steps.remove(entry)
            attempt.report_expiry()
            return
    with run.lock:
        if run.is_ended:
            kill_after(0)
        end_after_steps(run, lambda: kill_after(0))
        run.end_execution(operation)


def stop_coroutine(attempt: StepAttempt) -> bool:
    """Returns whether nothing of the attempt is left to kill."""
    if not attempt.cancel_coroutine:
        return False
    attempt.cancel_coroutine()
    deadline = time.monotonic() + UNWIND_S
    while attempt.is_running() and time.monotonic() < deadline:
        time.sleep(POLL_S)
    return not attempt.is_running() and not may_have_subprocesses()
