"""The run and the step on whose behalf the current code executes. Context variables carry both into nested calls."""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Protocol

from .errors import FlowFabricError

if TYPE_CHECKING:
    from .runtime.protocol.commands import StepEvents


class StepInfo:
    """The step that is executing. `current_step` returns it.

    Attributes:
        name: The step's name.
        key: The key from `Task.options`, or an empty string.
        attempt: The index of the step's current attempt, starting at 0.
        retries_left: How many more attempts can follow a failure of this one.
    """

    retries_left: int | None = None
    _has_nested_call = False  # the function tried to start another step, a wait or a child run

    def __init__(self, name: str, key: str, attempt: int, idempotency_prefix: str) -> None:
        self.name = name
        self.key = key
        self.attempt = attempt
        self._idempotency_prefix = idempotency_prefix
        self._emitted = 0  # stream items in this call of the step's function
        self._threads: set[object] = set()  # calls that an async step has passed to `asyncio.to_thread`
        self._events: StepEvents | None = None
        self._is_abandoned = False  # the call timed out or was cancelled, so its stream items are dropped

    def __repr__(self) -> str:
        return f"<step {self.name!r}, key {self.key!r}, attempt {self.attempt}>"

    @property
    def idempotency_key(self) -> str:
        """32 hex digits that stay the same on every attempt of this step. Pass them to APIs that deduplicate requests.

        The key differs between runs, step names and step keys, and after `Task.continue_as_new`. It also changes when
        a retry repeats a step that an `after_failure` handler has undone.
        """
        import hashlib  # slow to import, and often not needed

        return hashlib.sha256(f"{self._idempotency_prefix}{self.name}\n{self.key}".encode()).hexdigest()[:32]


type OutgoingCall = tuple[str, str | None, str]  # the target, the key and the input as JSON text


class CallRecorder(Protocol):
    """See runtime/machine/recorded_calls.py."""

    def position(self) -> int: ...
    def sending(self) -> contextlib.AbstractContextManager[None]: ...
    def match(self, calls: Sequence[OutgoingCall], placeholder: object) -> dict[int, Any]: ...
    def remember(self, calls: Sequence[OutgoingCall], results: Sequence[Any], after: int) -> None: ...


class RunningTask(Protocol):
    task: Any  # the first argument of the task function
    write_log: Callable[[str], None] | None  # set if the task captures `print` and `logging`

    def lend_slot(self, is_lent: bool) -> None: ...
    def call_recorder(self) -> CallRecorder | None: ...
    def may_interrupt_call(self) -> bool: ...
    def encrypts_values(self) -> bool: ...
    def is_replaying(self) -> bool: ...
    def run_id(self) -> str | None: ...
    def task_name(self) -> str: ...


running_task: ContextVar[RunningTask | None] = ContextVar("flowfabric.task", default=None)
running_step: ContextVar[StepInfo | None] = ContextVar("flowfabric.step", default=None)


def current_step() -> StepInfo:
    """Return the step that is executing, with its `name`, `attempt` and `idempotency_key`.

    It works in a step's function and in everything that the function calls.

    Raises:
        FlowFabricError: No step is executing.
    """
    step = running_step.get()
    if step is None:
        advice = "call it from a function that you pass to task.step"
        raise FlowFabricError("current_step() was called outside a step", code="config", advice=advice)
    return step


def is_replaying() -> bool:
    """Return whether the task function is repeating code that it ran before its last wait. Use it in a log filter.

    It is `False` in a step and outside a task. Never let it decide which steps or waits run.
    """
    running = running_task.get()
    return running is not None and running_step.get() is None and running.is_replaying()


@contextlib.contextmanager
def waiting_for_run() -> Iterator[None]:
    """Frees the calling task's slot, which the run that it waits for may need."""
    running = running_task.get()
    if running:
        running.lend_slot(True)
    try:
        yield
    finally:
        if running:
            running.lend_slot(False)
