"""Sends one Sentry event for each failed run. Sentry is used only once the program has initialized it."""

import contextlib
import sys
import threading
from collections.abc import Callable, Generator
from typing import Any

from ..errors import StepFailed
from ..hooks import FailedAttempt

capture_lock = threading.Lock()


def active_sentry() -> Any:
    """The sentry_sdk module, or None. The function is missing before version 2, and during the import."""
    sentry = sys.modules.get("sentry_sdk")
    is_initialized = getattr(sentry, "is_initialized", None)
    return sentry if is_initialized and is_initialized() else None


def set_run_tags(scope: Any, run_id: str | None, task: str, step: str | None = None) -> None:
    for name, value in ("run_id", run_id), ("task", task), ("step", step):
        if value is not None:
            scope.set_tag(f"flowfabric.{name}", value)


def capture_failed_run(sentry: Any, invocation_scope: Any, failure: FailedAttempt) -> None:
    """`invocation_scope` has the tags and breadcrumbs that the task function has added."""
    problem = failure.exception
    if isinstance(problem, StepFailed) and problem.__cause__ is not None and problem.__cause__.__traceback__:
        problem = problem.__cause__  # so that Sentry groups by the step's own exception, unless that is a copy
    scope = (invocation_scope or sentry.get_isolation_scope()).fork()
    set_run_tags(scope, failure.run_id, failure.task, failure.step)
    with capture_lock, sentry.scope.use_isolation_scope(scope):
        # Sentry drops an exception that it has seen, but one exception can fail several runs, as in a batch.
        if vars(problem).get("_flowfabric_captured"):
            vars(problem).pop("_handled_by_sentry", None)
        vars(problem)["_flowfabric_captured"] = True
        sentry.capture_exception(problem)


@contextlib.contextmanager
def without_sentry_events() -> Generator[None]:
    """Keeps Sentry's logging integration from making an event of a record with an exception, at any level."""
    if sentry := active_sentry():
        with sentry.new_scope() as scope:
            scope.add_error_processor(drop_event)
            yield
    else:
        yield


@contextlib.contextmanager
def ignoring_in_sentry(is_ignored: Callable[[object], bool]) -> Generator[None]:
    """Drops the events of matching exceptions, which one of Sentry's integrations captures inside the block."""
    if sentry := active_sentry():
        with sentry.new_scope() as scope:
            scope.add_error_processor(lambda event, exc_info: None if is_ignored(exc_info[1]) else event)
            yield
    else:
        yield


def drop_event(_event: object, _exc_info: object) -> None:
    return None
