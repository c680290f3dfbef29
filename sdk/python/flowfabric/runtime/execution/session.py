"""Everything that belongs to one call of a task function: its state machine, its definition and its worker."""

import math
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from ..._definition.definition import Definition
from ..._transport.client import Client
from ..._util.django_transactions import is_in_task_transaction
from ...errors import BadValue, TaskEnded
from ...hooks import Hooks
from ..dispatch.claims import Slots
from ..failures.failure import failure_fields
from ..failures.reports import Reports
from ..machine.history import Fields
from ..machine.invocation import Invocation
from ..machine.operations import Operation
from ..machine.recorded_calls import RecordedCalls
from ..machine.stream_items import StreamItems
from .pool import Pool
from .stragglers import Stragglers

UNMARKED_STEP = "unmarked cleanup"


class StepTracker(Protocol):
    def add(self, lease: str, name: str, key: str, attempt: int, started_after: int, timeout_ms: int | None) -> int: ...
    def remove(self, entry: int) -> None: ...


class Services(Protocol):
    """The parts of the worker that task code uses."""

    client: Client
    supervise_step: Callable[[int, bool, Fields], None] | None
    grace_s: float
    hooks: Hooks
    pool: Pool
    reports: Reports
    running_steps: StepTracker
    stragglers: Stragglers

    def extend_timeout(self, invocation: Invocation, seconds: float) -> None: ...
    def group_commands(self) -> AbstractContextManager[None]: ...
    def lend_slot(self, session: Session, is_lent: bool) -> None: ...


class Session:
    """`runs` holds the leased invocations. That is only `invocation`, except in a batch. There, `invocation` has no
    lease and no steps, so that losing one run does not stop the function for the others.
    """

    task: Any = None  # the first argument of the task function
    violation: Exception | None = None  # fails the run, even if the function catches it
    is_in_function = has_left_function = False  # both are false in middleware, which has the same context
    sentry_scope: Any = None
    write_log: Callable[[str], None] | None = None
    streams: Sequence[StreamItems] = ()  # one for each run, once the function has emitted an item
    steps_spared_until = 0.0  # an ending does not cancel the steps of other branches before this time
    undoable_until = 0.0  # a cancelled call could take effect after the handler's undo, so coroutines run until then

    def __init__(
        self,
        definition: Definition,
        function: Callable[..., Any],
        invocation: Invocation,
        runs: Sequence[Invocation],
        services: Services,
    ) -> None:
        self.definition = definition
        self.function = function
        self.invocation = invocation
        self.runs = runs
        self.services = services
        self._began = time.monotonic()
        self.running: set[Any] = set()  # this session while its function runs, and the attempts of its steps
        invocation.set_definition(definition)

    def run_id(self) -> str | None:
        """None for a batch of several runs."""
        return self.runs[0].run_id if len(self.runs) == 1 else None

    def encrypts_values(self) -> bool:
        return self.invocation.keys.encrypts

    def is_replaying(self) -> bool:
        return bool(self.invocation.delivered < self.invocation.claim.get("replays_before", 0))

    def task_name(self) -> str:
        return self.definition.name

    def call_recorder(self) -> RecordedCalls | None:
        """Like a step, a call does not start while the function unwinds, because the next invocation makes it."""
        run = self.invocation
        is_in_branch = self.has_left_function and not run.is_ended  # a background task can also outlive the run
        if not (self.is_in_function or is_in_branch) or self.definition.batch_size:
            return None
        if self.violation and self.is_in_function:
            raise self.violation
        with run.lock:
            if run.is_ended and self.is_in_function and run.has_steps():
                raise TaskEnded
            run.recorded_calls = run.recorded_calls or RecordedCalls(run, self.fail_run)
            return run.recorded_calls

    def may_interrupt_call(self) -> bool:
        """Whether the failure of another branch can cancel a call that a retry would then repeat."""
        with self.invocation.lock:
            return self.invocation.has_steps()

    def is_lost_without_steps(self) -> bool:
        """A running function that has no steps is itself the call that a handler may undo. Needs the run's lock."""
        run = self.invocation
        return run.is_lost and self in self.running and not (self.definition.batch_size or run.has_steps())

    def fail_run(self, error: Exception) -> Exception:
        """Returns the error to raise."""
        self.violation = self.violation or error
        return self.violation

    def check_cleanup(self, operation: Operation, handled: BaseException) -> None:
        """Called with the invocation's lock, before an operation opens while the function handles an error."""
        run = self.invocation
        if not run.would_skip_cleanup(operation, handled):
            return
        problem = "it started while the task was handling a cancellation request, which would skip it"
        advice = "if it is cleanup, add task.options(cleanup=True), and otherwise let CancelRequested propagate"
        error = BadValue(f"{operation.kind} {operation.id[0]}", problem, advice)
        if not self.violation:  # a retry resumes the cleanup only if a cleanup step has failed
            step = {"name": UNMARKED_STEP, "key": operation.id[0], "started_after": run.delivered, "cleanup": True}
            run.post("fail_step", step | failure_fields(error, (), is_permanent=True), lambda _result: None)
        raise self.fail_run(error)

    def check_step_transaction(self, step: str) -> None:
        if is_in_task_transaction() and not self.invocation.is_lenient():
            problem = "a step cannot start inside transaction.atomic(), because a rollback would lose its writes"
            raise self.fail_run(BadValue(f"step {step}", problem, "open the transaction inside the step"))

    def lend_slot(self, is_lent: bool) -> None:
        self.services.lend_slot(self, is_lent)

    def break_cycles(self) -> None:
        """Called when the function has returned. Leaving these to the garbage collector slows down short runs."""
        if not self.running and not self.invocation.drained:  # other branches still need the driver to end them
            self.task = self.invocation.driver = self.invocation.recorded_calls = None
            for stream in self.streams:
                stream.break_cycles()

    def has_span(self, is_step: bool) -> bool:
        return True

    def is_abort(self, problem: BaseException) -> bool:
        """Whether the exception stops the invocation from outside, so that it is not the failure of a step."""
        return False

    def limits(self) -> list[str]:
        return [name for run in self.runs for name in run.claim.get("limits", self.definition.limits)]

    def abandoned_slots(self) -> Slots | None:
        """The slots toward which the calls that this session abandons count."""
        return None

    def timeout_ms(self) -> int:
        """How long this invocation may take at most, or 0."""
        definition = self.definition
        return int(self.invocation.claim.get("timeout_ms") or definition.timeout_ms or definition.deadline_ms)

    def time_left_s(self) -> float:
        """The time until the run's timeout or deadline."""
        extension_s = wait.extension_s if (wait := self.invocation.backoff_wait) else 0
        return self._began + (self.timeout_ms() or math.inf) / 1000 + extension_s - time.monotonic()

    def pausable_timeout_ms(self) -> int:
        """The timeout that waiting would use up, and that releasing the run pauses. A test clock stands anyway."""
        return 0 if self.services.client.clock_stands else self.definition.timeout_ms

    def is_ended(self) -> bool:
        return all(run.is_ended for run in self.runs)
