"""Runs the handler of a claimed task, and says how it ended."""

import logging
from contextlib import suppress
from typing import Any

from .errors import BadValue, BudgetExceeded, CancelAsked, FlowFabricError, StepFailed, TaskEnded
from .failure import category_of, members_of, reason_of
from .handler import Handler
from .loop import Loop
from .session import Session
from .step_limits import InvalidStep
from .task import Task
from .values import dump, load

log = logging.getLogger("flowfabric")

FINAL = (StepFailed, BadValue, BudgetExceeded, InvalidStep)


def perform(session: Session, handler: Handler[..., Any], loop: Loop) -> str | None:
    """The result, which is still to be told; None: all has been told."""
    try:
        result = run(session, handler, loop)
        if session.ended.is_set():
            caught = "CancelledError" if handler.is_async else "TaskEnded"
            log.warning(
                "task %s caught %s, so its return value is discarded. Let that exception propagate.",
                handler.name,
                caught,
            )
            return None
        return result
    except TaskEnded:
        pass
    except BaseException as problem:
        if asked := [member for member in members_of(problem) if isinstance(member, CancelAsked)]:
            with suppress(TaskEnded):
                session.call("cancel", reason=asked[0].reason)
        elif not session.ended.is_set():
            fail(session, handler.name, problem)
        elif isinstance(problem.__context__, TaskEnded) and isinstance(problem, Exception):
            log.warning(
                "task %s caught TaskEnded and raised %r, which is ignored. Let TaskEnded propagate.",
                handler.name,
                problem,
            )
    return None


def run(session: Session, handler: Handler[..., Any], loop: Loop) -> str:
    packed = load(session.claimed.get("input_payload"), Any, handler.name)
    args, kwargs = handler.signature.unpack(packed)
    returns = handler.signature.returns
    task = Task(session, handler.budget)
    if handler.is_async:
        from .async_attempt import run_async

        result = run_async(session, task, lambda given: handler.function(given, *args, **kwargs), loop.get())
    else:
        result = handler.function(task, *args, **kwargs)
    if "kept" in session.claimed and not session.ended.is_set():
        task._steps.mark_unused()
    return dump(result, f"result of {handler.name}", returns)


def is_final(problem: BaseException) -> bool:
    """It would only happen again."""
    return isinstance(problem, FINAL) or getattr(problem, "code", "") in ("config", "payload_too_large")


def fail(session: Session, name: str, problem: BaseException) -> None:
    failure_class = "permanent" if any(map(is_final, members_of(problem))) else "transient"
    try:
        reason = reason_of(problem)
        answer = session.fail(reason, category_of(problem), failure_class)
        then = (
            "and will be retried"
            if answer.outcome == "RetryScheduled"
            else "permanently (`ff get` shows the traceback)"
        )
        log.warning("run %s of task %s failed %s: %s", session.run_id, name, then, reason.partition("\n")[0])
    except TaskEnded:
        pass
    except FlowFabricError as refused:
        log.error("cannot record the failure of run %s: %s", session.run_id, refused)
