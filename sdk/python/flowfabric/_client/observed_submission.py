"""Runs the app's middleware around a submission, and gives its runs the caller's trace."""

import dataclasses
from collections.abc import Sequence
from typing import Any

from .._telemetry.tracing import current_traceparent
from ..call import Call
from ..errors import BadValue
from ..hooks import Activity, Middleware, MiddlewareStack


class ObservedSubmission[R]:
    """A context manager that returns the calls to submit."""

    _stack: MiddlewareStack | None = None

    def __init__(self, middleware: Sequence[Middleware], task: str, calls: list[Call[R]]) -> None:
        self._middleware = middleware
        self._task = task
        self._calls = calls

    def __enter__(self) -> list[Call[R]]:
        calls = self._calls
        if self._middleware:
            activity = Activity("submit", self._task)
            self._stack = MiddlewareStack(self._middleware, activity)
            try:
                self._stack.enter()
                check_tags(activity.tags)
            except BaseException as problem:
                self.__exit__(None, problem, None)
                raise
            if activity.tags:
                calls = [with_tags(call, activity.tags) for call in calls]
        if trace := current_traceparent():
            calls = [Call(**{**vars(call), "trace": trace}) for call in calls]
        return calls

    def __exit__(self, _kind: object, problem: BaseException | None, _traceback: object) -> None:
        if self._stack and isinstance(problem, Exception):
            self._stack.leave("failed", problem)
        elif self._stack:
            self._stack.leave("completed" if problem is None else "cancelled", None)


def check_tags(tags: dict[Any, Any]) -> None:
    for name, value in tags.items():
        if not (isinstance(name, str) and isinstance(value, str)):
            raise BadValue(f"tags[{name!r}]", f"expected a string, got {value!r}", "convert it with str(…)")


def with_tags[R](call: Call[R], tags: dict[str, str]) -> Call[R]:
    return dataclasses.replace(call, options=dataclasses.replace(call.options, tags={**tags, **call.options.tags}))


def traced_child_fields(call: Call[Any]) -> dict[str, Any]:
    """Without a current span, the server gives the child its parent's trace."""
    trace = current_traceparent()
    return {**call.child_fields(), "trace": trace} if trace else call.child_fields()
