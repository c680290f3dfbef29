"""The state machine of one call of a task function. Sync and async tasks share it, and it does no I/O of its own.

The function opens operations and waits for them. Whenever the function has settled, which means that it cannot continue
without an outcome, its driver calls `advance`. That method does the first of these things that applies:

1. It delivers one outcome: the one with the lowest seq. The function then runs until it has settled again. Every
   invocation of a run therefore sees the same outcomes in the same order, and a race always has the same winner.
2. It records where a cancellation request is raised, as a step whose seq gives the request its place in that order.
3. It starts new work. Because this comes after all deliveries, a branch that loses a race never starts anything again.
4. It suspends the run, if no step is executing and no response is outstanding.

Methods that are not marked as thread-safe require `lock`.
"""

import heapq
import itertools
import logging
import math
import threading
import time
from collections.abc import Callable, Collection
from typing import Protocol

from .._definition.step_limits import MAX_STEPS, check_name_and_key, check_step_count
from .._telemetry.log_context import log_fields
from ..context import StepInfo
from ..errors import CancelAsked, FlowFabricError
from .commands import Command, Emit, RecentEmits, error_of
from .history import Fields, History, Step, StepId
from .operations import FunctionStep, Operation

log = logging.getLogger("flowfabric")

CANCEL_STEP = "cancel requested"  # saved as a failed step, so that retrying the run deletes it

# Before a run with a long history is suspended, it lingers for several times as long as replaying it would take.
LINGER_MIN_STEPS = 50
LINGER_S_PER_STEP = 0.0001
LINGER_MAX_S = 1.0


class Host(Protocol):
    """The worker, as an invocation sees it. None of these methods blocks."""

    def send(self, command: Command) -> None: ...
    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None: ...
    def watch(self, invocation: "Invocation") -> None: ...
    def refresh(self, invocation: "Invocation") -> None: ...
    def may_linger(self) -> bool: ...
    def forget(self, invocation: "Invocation") -> None: ...


class Driver(Protocol):
    """Runs the task function on threads or on an event loop."""

    def notify(self) -> None:
        """Something has changed, so `advance` must be called once the function has settled."""

    def patience_s(self) -> float:
        """How much longer to wait for a branch that is busy with something other than an operation."""
        ...


class Invocation:
    driver: Driver | None = None
    is_ended = False  # suspended, finished or lost; no more commands are accepted
    is_suspended = False
    is_cancel_raised = False
    drained: threading.Event | None = None  # exists once the function has failed while steps were executing
    unread_signals: Collection[Operation] = ()  # waits that were delivered to a branch whose result was never read
    delivered = 0  # the highest seq that the function has received
    reported = 0  # the highest seq that an event has reported

    _unanswered = 0  # requests whose results have not arrived
    _barriers = 0  # those of them that must be answered before new work starts
    _new_steps = 0  # opened, and not in the history yet
    _linger_until: float | None = None
    _emitted = 0
    _recent_emits: RecentEmits | None = None
    _has_warned_of_events = False

    def __init__(self, claim: Fields, host: Host) -> None:
        self.claim = claim
        self.run_id: str = claim["run"]
        self.lease: str = claim["lease"]
        self.cancel_reason: str | None = claim.get("cancel_requested")
        self.is_loading = "history" in claim  # events are of no use before the history is there
        self.lock = threading.Lock()
        self.history = History()
        self.retrying: set[StepId] = set()  # steps that wait to become ready
        self._host = host
        self._used: dict[StepId, int] = {}  # how many operations the function has opened on each step
        self._pending: dict[Operation, None] = {}  # open operations, oldest first
        self._waiting_on: dict[StepId, list[Operation]] = {}
        self._outcomes: list[tuple[float, int, Operation]] = []  # a heap
        self._unordered: list[Operation] = []
        self._scheduled: dict[Operation, None] = {}
        self._executing: set[Operation] = set()
        self._withdrawals: list[StepId] = []

    # ---- calls from the task function ----

    def open(self, operation: Operation, *, is_repeatable: bool = False) -> None:
        """Raises an error, before anything has had an effect, if one of the operation's steps could not be saved."""
        steps, used = self.history.steps, self._used
        new = 0
        for step_id in operation.step_ids:
            step = steps.get(step_id)
            if step is None:
                check_name_and_key(*step_id)
                new += step_id not in used
            elif step.kind != operation.kind and step.state != "withdrawn":
                raise kind_conflict(step, operation.kind)
            if step_id in used and not is_repeatable:
                raise used_twice(*step_id)
        if new:
            check_step_count(operation.id[0], len(steps) + self._new_steps + new)
            self._new_steps += new
        operation.ordinal = used.get(operation.id, 0)
        for step_id in operation.step_ids:
            used[step_id] = used.get(step_id, 0) + 1
        self._pending[operation] = None
        if self.cancel_reason is not None and (record := steps.get(cancel_step_id(operation))):
            operation.is_started = operation.id in steps
            self._raise_cancel_at(operation, record.seq)
            return
        if not operation.is_ordered:
            self._unordered.append(operation)
        for step_id in operation.step_ids:
            step = steps.get(step_id)
            if not (step and step.seq):
                self._waiting_on.setdefault(step_id, []).append(operation)
            operation.update(self, step_id, step)

    def replay(self, step_id: StepId, kind: str) -> Step | None:
        """Delivers a completed step without an operation, if the function has settled and nothing else is open."""
        step = self.history.steps.get(step_id)
        if step is None or step.state != "completed" or step.kind != kind or step_id in self._used:
            return None
        if self._pending or self.is_ended or self.cancel_reason is not None:
            return None
        self._used[step_id] = 1
        if step.seq > self.delivered:
            self.delivered = step.seq
        return step

    def abandon(self, operation: Operation) -> None:
        """The function has cancelled the operation. Later invocations must not start it again."""
        self._close(operation)
        self._withdraw(operation)
        self._check_drained()

    def is_only_execution(self) -> bool:
        """Whether one step is executing, and nothing else would be lost by releasing the run."""
        return len(self._executing) == 1 and not self._unanswered and not self.drained

    def is_used(self, step_id: StepId) -> bool:
        return step_id in self._used

    def is_replaying(self) -> bool:
        """Whether the function has yet to reach the point where the previous invocation stopped."""
        return bool(self.delivered < self.claim.get("history", {}).get("last", 0))

    def end_execution(self, step: FunctionStep) -> bool:
        """Returns False if the result of the step's function is no longer wanted."""
        is_wanted = step in self._executing and not self.is_ended
        self._executing.discard(step)
        self._check_drained()
        return is_wanted

    def drain(self) -> threading.Event | None:
        """The function has failed. If steps are executing, nothing more is started or delivered, and the returned event
        is set once they have reported their outcomes.
        """
        if self._executing and not self.is_ended:
            self.drained = threading.Event()
        return self.drained

    def post(self, kind: str, fields: Fields, on_result: Callable[[Fields], None]) -> None:
        """Sends a command that does not involve a step."""

        def receive(result: Fields) -> None:
            with self.lock:
                self._note(result)
            on_result(result)

        self._host.send(Command(kind, self.lease, receive, fields))

    def emit(self, value: str, step: StepInfo | None) -> None:
        if self.is_ended or (step and step._is_abandoned):
            return
        if step:
            position, step._emitted = step._emitted, step._emitted + 1
        else:
            position, self._emitted = self._emitted, self._emitted + 1
            if position < self.claim.get("emitted", 0):
                return

        def new_command() -> Emit:
            fields: Fields = {"name": step.name, "key": step.key, "attempt": step.attempt} if step else {}
            recent = self._recent_emits = self._recent_emits or RecentEmits()
            command = Emit(self.lease, check_gap, {**fields, "position": position}, step)
            recent.add(command)
            return command

        def check_gap(result: Fields) -> None:
            if result.get("error", {}).get("field") != "position" or not self._resend_events(step, position):
                self._check_events(result)

        self._host.send_event(self.lease, step, value, new_command)

    def end(
        self,
        kind: str,
        fields: Fields | None = None,
        value: str | None = None,
        on_result: Callable[[Fields], None] | None = None,
    ) -> None:
        """Sends the command that ends the lease. Withdrawals that are still unsent are dropped, because a failure
        cancels the other branches of a TaskGroup, and the next attempt needs them.
        """
        self.is_ended = True
        self._host.send(Command(kind, self.lease, on_result or self.check_ending, fields, value=value, is_last=True))
        self._notify()

    def withdraw_all(self) -> None:
        """The function has returned, so signals that it has not read go back to the mailbox."""
        for operation in list(self._pending):
            if operation.kind == "signal":
                self.abandon(operation)
        for operation in self.unread_signals:
            self._withdraw(operation)
        self._send_withdrawals()

    def unused_steps(self) -> list[Fields]:
        return [
            {"name": name, "key": key}
            for name, key in sorted(self.history.steps.keys() - self._used.keys())
            if name != CANCEL_STEP
            and not (key and name.startswith("charge "))
            and self.history.steps[name, key].state != "withdrawn"
        ]

    # ---- the decision ----

    def advance(self) -> float | None:
        """Returns the seconds after which to call it again, even without `Driver.notify`. 0 means once settled."""
        if self.is_ended or self.drained:
            return None
        if self._withdrawals:
            self._send_withdrawals()
        if self._unordered:
            return self._advance_unordered()
        while self._outcomes and self._outcomes[0][2].is_closed:
            heapq.heappop(self._outcomes)
        if self._outcomes:
            return self._deliver_first()
        if self._barriers or self._record_cancel(self._pending):
            return None
        if self._scheduled:
            scheduled, self._scheduled = self._scheduled, {}
            self._linger_until = None
            for operation in scheduled:
                operation.start(self)
        if self._executing and len(self._pending) > len(self._executing):
            self._host.watch(self)
        if self._executing or self._unanswered or not self._pending:
            return None
        return self._suspend_or_wait()

    def _advance_unordered(self) -> float | None:
        for operation in [operation for operation in self._unordered if operation in self._scheduled]:
            if not self._record_cancel([operation]):
                del self._scheduled[operation]
                operation.start(self)
        if self._unordered and self._unordered[0].position is None:
            return None
        if self._unordered:
            self._deliver(self._unordered[0])
        return 0

    def _deliver_first(self) -> float | None:
        position, _, operation = self._outcomes[0]
        if math.floor(position) > self.history.seen and len(self._pending) > 1:
            if not self._unanswered:  # another operation may have finished earlier
                self._unanswered += 1
                self._host.refresh(self)
            return None
        if position > self.delivered + 1 and self._skips_a_step(position) and (delay_s := self._patience_s()):
            return delay_s
        heapq.heappop(self._outcomes)
        self.delivered = max(self.delivered, math.floor(position))
        self._deliver(operation)
        return 0

    def _skips_a_step(self, position: float) -> bool:
        """Whether an earlier outcome has not been asked for. A busy branch may be about to ask for it."""
        earlier = map(self.history.by_seq.get, range(self.delivered + 1, math.ceil(position)))
        return any(step and step.id not in self._used and step.id[0] != CANCEL_STEP for step in earlier)

    def _deliver(self, operation: Operation) -> None:
        self._close(operation)
        self._linger_until = None
        if isinstance(operation.error, CancelAsked):
            self.is_cancel_raised = True
            if operation.is_started:
                self._withdraw(operation)
        if operation.wake:
            operation.wake()

    def _record_cancel(self, candidates: Collection[Operation]) -> bool:
        """Chooses the operation that raises a cancellation request, and saves that choice before it is raised."""
        if self.cancel_reason is None or self.is_cancel_raised:
            return False
        if any(isinstance(operation.error, CancelAsked) for operation in self._pending):
            return False
        target = next((operation for operation in candidates if operation.is_interruptible), None)
        if target is None:
            return False

        def recorded(result: Fields) -> None:
            self._barriers -= 1
            self._raise_cancel_at(target, result.get("step", {}).get("seq") or self.history.seen + 0.5)

        self._detach(target)
        target.error = CancelAsked(self.cancel_reason)
        self._barriers += 1
        error = {"type": "CancelAsked", "message": self.cancel_reason}
        self.request("fail_step", cancel_step_id(target), {"error": error, "final": True}, recorded)
        return True

    def _raise_cancel_at(self, operation: Operation, position: float) -> None:
        operation.error = CancelAsked(self.cancel_reason or "")
        self._push_outcome(operation, position)

    def _suspend_or_wait(self) -> float | None:
        needed = [count for operation in self._pending if (count := operation.children_needed())]
        children = min(needed, default=MAX_STEPS)
        delay_s = self._patience_s() or (self._linger_s() if children == 1 or not needed else 0)
        if delay_s:
            self._host.watch(self)
            return delay_s
        self.is_suspended = True
        fields = {"after": self.history.seen, "children": children, "cancel_seen": self.cancel_reason is not None}

        def check_suspension(result: Fields) -> None:
            if result.get("error", {}).get("field") == "known_steps":  # an older server
                self._host.send(Command("suspend", self.lease, self.check_ending, fields))
            else:
                self.check_ending(result)

        self.end("suspend", {**fields, "known_steps": len(self.history.steps)}, None, check_suspension)
        return None

    def _linger_s(self) -> float:
        count = len(self.history.steps)
        if count < LINGER_MIN_STEPS or not self._host.may_linger():
            return 0
        now = time.monotonic()
        if self._linger_until is None:
            self._linger_until = now + min(count * LINGER_S_PER_STEP, LINGER_MAX_S)
        return max(0, self._linger_until - now)

    def _patience_s(self) -> float:
        return driver.patience_s() if (driver := self.driver) else 0

    def _withdraw(self, operation: Operation) -> None:
        step = self.history.steps.get(operation.id)
        is_final = step and step.seq and (step.kind, step.state) != ("signal", "completed")
        if operation.is_withdrawable and not is_final:
            self._withdrawals.append(operation.id)

    def _send_withdrawals(self) -> None:
        def withdrawn(_result: Fields) -> None:
            self._barriers -= 1

        step_ids, self._withdrawals = self._withdrawals, []
        for step_id in step_ids:
            self._barriers += 1
            self.request("withdraw", step_id, {}, withdrawn)

    def _close(self, operation: Operation) -> None:
        operation.is_closed = True
        self._pending.pop(operation, None)
        if self._waiting_on or self._unordered:
            self._detach(operation)

    def _detach(self, operation: Operation) -> None:
        """Stops all updates and new work for the operation."""
        self._scheduled.pop(operation, None)
        self._executing.discard(operation)
        self.retrying.discard(operation.id)
        if operation in self._unordered:
            self._unordered.remove(operation)
        for step_id in operation.step_ids:
            if operation in (operations := self._waiting_on.get(step_id, [])):
                operations.remove(operation)
                if not operations:
                    del self._waiting_on[step_id]

    # ---- calls from operations ----

    def schedule(self, operation: Operation) -> None:
        self._scheduled[operation] = None

    def resolve(self, operation: Operation, seq: int) -> None:
        if operation.is_ordered:
            self._push_outcome(operation, seq)
        else:
            operation.position = 0

    def resolve_with_error(self, operation: Operation, error: Exception) -> None:
        if not operation.is_closed and operation.error is None:
            operation.error = error
            self._detach(operation)
            self._push_outcome(operation, self.history.seen + 0.5)

    def _push_outcome(self, operation: Operation, position: float) -> None:
        if operation.position is None:
            operation.position = position
            heapq.heappush(self._outcomes, (position, next(TIE_BREAKER), operation))

    def execute(self, operation: FunctionStep) -> None:
        if self.drained:
            return
        self._executing.add(operation)
        operation.is_started = operation.must_execute = True
        operation.started_after = self.delivered
        if operation.wake:
            operation.wake()

    def await_retry(self, step_id: StepId, is_waiting: bool) -> None:
        (self.retrying.add if is_waiting else self.retrying.discard)(step_id)

    def request(
        self, kind: str, step_id: StepId, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None
    ) -> None:
        """Sends a command about a step. `on_result` is called with the lock held, before the step is recorded."""

        def receive(result: Fields) -> None:
            with self.lock:
                self._unanswered -= 1
                self._note(result)
                if self.is_ended:
                    return
                on_result(result)
                if "step" in result:
                    self._record(Step(result["step"], value if result.get("saved") else None))
                self._notify()

        names: Fields = {"key": step_id[1]} if kind == "charge" else {"name": step_id[0], "key": step_id[1]}
        if kind not in ("save_step", "fail_step"):  # a step that executes knows when it started
            names["started_after"] = self.delivered
        self._unanswered += 1
        self._host.send(Command(kind, self.lease, receive, names | fields, value=value))

    # ---- news from the server; these are thread-safe ----

    def receive_steps(self, steps: list[Step], *, is_refresh: bool = False) -> None:
        """With `is_refresh`, the steps are everything after `history.seen`."""
        with self.lock:
            if self.is_ended:
                return
            for step in steps:
                self._record(step)
            if is_refresh:
                self._unanswered -= 1
                self.history.mark_seen(max((step.seq for step in steps), default=0))
            else:
                self.reported = max(self.reported, *(step.seq for step in steps))
            self._notify()

    def receive_cancel(self, reason: str) -> None:
        with self.lock:
            self._note({"cancel_requested": reason})

    def lose(self) -> None:
        with self.lock:
            self._lose()

    def check_ending(self, result: Fields) -> None:
        """If the server rejects the last command, the run must not stay leased."""
        if "error" in result and result["error"].get("code") != "lease_lost":
            message = "cannot record the outcome of run %s, so it will run again: %s"
            log.error(message, self.run_id, error_of(result), extra=log_fields(self.claim))
            self._host.send(Command("release", self.lease, lambda _result: None, {"delay_ms": 10_000}))

    def _resend_events(self, step: StepInfo | None, position: int) -> bool:
        """Fills the gap that a database failover left before `position`. Returns False if it is too late."""
        with self.lock:
            is_over = step and all(operation.id != (step.name, step.key) for operation in self._executing)
            if is_over or self.is_ended or self._has_warned_of_events or not self._recent_emits:
                return False
            for command in self._recent_emits.copy_for_gap(step, position):
                command.on_result = self._check_events
                self._host.send(command)
            return True

    def _check_events(self, result: Fields) -> None:
        with self.lock:
            self._note(result)
        if "error" in result and result["error"].get("code") != "lease_lost" and not self._has_warned_of_events:
            self._has_warned_of_events = True
            message = "events of run %s were dropped: %s"
            log.warning(message, self.run_id, error_of(result), extra=log_fields(self.claim))

    def _note(self, result: Fields) -> None:
        if "cancel_requested" in result and self.cancel_reason is None:
            self.cancel_reason = result["cancel_requested"]
            self._notify()
        if "error" in result and result["error"].get("code") == "lease_lost":
            self._lose()

    def _lose(self) -> None:
        if not self.is_ended:
            self.is_ended = True
            self._host.forget(self)
            self._notify()

    def _record(self, step: Step) -> None:
        if step.id in self._used and step.id not in self.history.steps:
            self._new_steps -= 1
        if self.history.record(step):
            for operation in list(self._waiting_on.get(step.id, ())):
                operation.update(self, step.id, step)

    def _check_drained(self) -> None:
        if self.drained and (self.is_ended or not self._executing):
            self.drained.set()

    def _notify(self) -> None:
        if self.is_ended:
            self._recent_emits = None  # their callbacks refer to this invocation
        self._check_drained()
        if driver := self.driver:
            driver.notify()


TIE_BREAKER = itertools.count()


def cancel_step_id(operation: Operation) -> StepId:
    """The step that records a cancellation request for this operation. It is stored, so its format must not change."""
    name, key = operation.id
    place = f"{name}/{key}/{operation.ordinal}"
    if len(place.encode()) > 200:
        import hashlib  # slow to import, and rarely needed

        place = hashlib.sha256(place.encode()).hexdigest()
    return CANCEL_STEP, place


def used_twice(name: str, key: str) -> FlowFabricError:
    return FlowFabricError(
        f"the step name {name!r} was used twice{f' with the key {key!r}' if key else ''}",
        code="config",
        field=name,
        advice="give each call its own key with task.options(key=…)",
    )


def kind_conflict(step: Step, kind: str) -> FlowFabricError:
    return FlowFabricError(
        f"this run already has a {step.kind} named {step.id[0]!r}",
        code="config",
        field=step.id[0],
        advice=f"use a different name for this {kind}",
    )
