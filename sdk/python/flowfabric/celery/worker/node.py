"""The state that all executions in one process of a worker share."""

import contextvars
import threading
from collections.abc import Callable
from typing import Any, TypeVar

from celery import states
from celery.app import trace

from ...errors import CancelAsked
from ...retries import Snooze
from ..payloads import accepted_types
from ..store import store_of
from .time_limits import TimeLimits

T = TypeVar("T")


def is_interruption(task: Any, error: object) -> bool:
    """Whether the exception cancels or postpones the run. A snooze would repeat a task that has no `acks_late`."""
    return isinstance(error, CancelAsked) or (isinstance(error, Snooze) and bool(task.acks_late))


class TraceInfo(trace.TraceInfo):
    def handle_error_state(self, task: Any, *args: Any, **options: Any) -> Any:
        """An interruption must neither be stored as a failure nor call the errbacks."""
        if not is_interruption(task, self.retval):
            return super().handle_error_state(task, *args, **options)
        self.state = states.IGNORED
        return None


class Node:
    def __init__(self, worker: Any) -> None:
        self.worker = worker
        self.app = worker.app
        self.name: str = worker.hostname
        self.store = store_of(self.app)
        self.accept = accepted_types(self.app)
        self.time_limits = TimeLimits()
        self._tracers: dict[str, Callable[..., Any]] = {}
        self._context = contextvars.Context()
        self._threads = threading.local()

    def tracer(self, task: Any) -> Callable[..., Any]:
        """Celery's tracer calls the task, sends its signals, stores its result and sends its successors."""
        if task.name not in self._tracers:  # Sentry patches the module's attribute
            tracer = trace.build_tracer(task.name, task, hostname=self.name, app=self.app, Info=TraceInfo)
            self._tracers[task.name] = tracer
        return self._tracers[task.name]

    def capture_context(self) -> None:
        """Call it once the process has sent its startup signals."""
        self._context = contextvars.copy_context()

    def call_in_context(self, function: Callable[[], T]) -> T:
        """As in Celery, context variables outlive a task. Django keeps its cache connections in them."""
        if not hasattr(self._threads, "context"):
            self._threads.context = self._context.copy()
        context: contextvars.Context = self._threads.context
        return context.run(call_with_variables, contextvars.copy_context(), function)


def call_with_variables[T](variables: contextvars.Context, function: Callable[[], T]) -> T:
    tokens = [variable.set(value) for variable, value in variables.items()]
    try:
        return function()
    finally:
        for token in tokens:
            token.var.reset(token)
