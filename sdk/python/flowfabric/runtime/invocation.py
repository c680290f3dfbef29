"""The state machine of one call of a task function. Sync and async tasks share it, and it does no I/O of its own.

The function opens operations and waits for them. Whenever the function has settled, which means that it cannot continue
without an outcome, its driver calls `advance`. That method does the first of these things that applies:

1. It delivers one outcome: the one with the lowest seq. The function then runs until it has settled again. Every
   invocation of a run therefore sees the same outcomes in the same order, and a race always has the same winner.
2. It has the server deliver a cancellation request, as steps whose seqs give the request its place in that order.
3. It starts new work. Because this comes after all deliveries, a branch that loses a race never starts anything again.
4. It suspends the run, if no step is executing and no response is outstanding.

Methods that are not marked as thread-safe require `lock`.
"""

import heapq
import itertools
import json
import logging
import math
import threading
import time
from collections.abc import Callable, Collection
from types import MappingProxyType
from typing import Any, Protocol

from .._definition.definition import Definition
from .._definition.step_limits import MAX_STEPS, check_name_and_key, check_step_count
from .._encryption.commands import encrypt_command
from .._encryption.keyring import Keyring
from .._encryption.responses import decrypt_input
from .._telemetry.log_context import log_fields
from ..context import StepInfo
from ..errors import CancelAsked, DecryptionFailed, FlowFabricError
from .cancellation import ASK_CHILD_ORDINAL, CANCEL_STEP, Cancellation, cancel_step_id, is_implied_cleanup
from .commands import Command, Emit, RecentEmits, StepEvents, error_of
from .history import Fields, History, Step, StepId, UndecryptableStep, read_step, read_value
from .interruptions import Interruptions
from .operations import ChildResult, FunctionStep, Operation
from .step_interruption import allows_interruption

log = logging.getLogger("flowfabric")

# Before a run with a long history is suspended, it lingers for several times as long as replaying it would take.
LINGER_MIN_STEPS = 50
LINGER_S_PER_STEP = 0.0001
LINGER_MAX_S = 1.0

# Read-only stand-ins for the containers that `Invocation._prepare_steps` creates.
EMPTY_DICT: Any = MappingProxyType({})
EMPTY_LIST: Any = ()
EMPTY_SET: Any = frozenset()


class Host(Protocol):
    """The worker, as an invocation sees it. None of these methods blocks."""

    features: Collection[str]
    grace_s: float
    keys: Keyring

    def send(self, command: Command) -> None: ...
    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None: ...
    def watch(self, invocation: "Invocation") -> None: ...
    def refresh(self, invocation: "Invocation") -> None: ...
    def end_undecryptable(self, invocation: "Invocation", problem: DecryptionFailed) -> None: ...
    def may_linger(self) -> bool: ...
    def forget(self, invocation: "Invocation") -> None: ...


class Driver(Protocol):
    """Runs the task function on threads or on an event loop."""

    def notify(self) -> None:
        """Something has changed, so `advance` must be called once the function has settled."""

    def patience_s(self, branch: object = None) -> float:
        """How much longer to wait for this branch, or any, while it is busy with something other than an operation."""
        ...

    def replay_patience_s(self) -> float:
        """How much longer to wait for a branch to reach a wait that an earlier invocation has opened."""
        ...

    def is_handling_request(self, owed: Collection[object]) -> bool:
        """Whether cleanup may still follow, although none is open. The `owed` branches have yet to get the request."""
        ...

    def is_unaware_of_request(self, operation: Operation) -> bool:
        """Whether the operation's branch hasn't caught the request, which another branch may still be raising."""
        ...

    def has_ended_branch(self, operation: Operation) -> bool: ...
    def has_other_branches(self) -> bool: ...


class Invocation:
    driver: Driver | None = None
    is_ended = False  # suspended, finished or lost; no more commands are accepted
    is_suspended = False
    is_cancel_raised = False
    has_returned = False
    has_interrupting_option = False  # see step_interruption.py
    drained: threading.Event | None = None  # exists once the function has failed while steps were executing
    unread_signals: Collection[Operation] = ()  # waits that were delivered to a branch whose result was never read
    delivered = 0  # the highest seq that the function has received
    reported = 0  # the highest seq that an event has reported

    _cancellation: Cancellation | None = None  # exists once it is requested, if the server delivers it
    _cancellation_rule = "once"
    _definition: Definition
    _has_overdue_step = False  # a step has outlasted the grace period after a cancellation request
    _interruptions: Interruptions | None = None
    _unanswered = 0  # requests whose results have not arrived
    _barriers = 0  # those of them that must be answered before new work starts
    _new_steps = 0  # opened, and not in the history yet
    _linger_until: float | None = None
    _emitted = 0
    _recent_emits: RecentEmits | None = None
    _has_warned_of_events = False

    retrying: set[StepId] = EMPTY_SET  # steps that wait to become ready
    _used: dict[StepId, int] = EMPTY_DICT  # how many operations the function has opened on each step
    _pending: dict[Operation, None] = EMPTY_DICT  # open operations, oldest first
    _waiting_on: dict[StepId, list[Operation]] = EMPTY_DICT
    _outcomes: list[tuple[float, int, Operation]] = EMPTY_LIST  # a heap
    _unordered: list[Operation] = EMPTY_LIST
    _scheduled: dict[Operation, None] = EMPTY_DICT
    _executing: set[FunctionStep] = EMPTY_SET
    _withdrawals: list[StepId] = EMPTY_LIST
    _step_events: dict[StepId, StepEvents] = EMPTY_DICT  # of the results that are being saved
    _abandoned_attempts: list[Fields] = EMPTY_LIST  # running entries that have not been sent

    def __init__(self, claim: Fields, host: Host) -> None:
        self.claim = claim
        self.run_id: str = claim["run"]
        self.lease: str = claim["lease"]
        self.cancel_reason: str | None = claim.get("cancel_requested")
        self.is_loading = "history" in claim  # events are of no use before the history is there
        self.lock = threading.Lock()
        self.history = History()
        self.keys = host.keys
        self._host = host
        self.has_lifecycle = "step_lifecycle" in host.features
        self.has_expiry = "expiry" in host.features
        self.has_approvers = "approvers" in host.features
        self._prepare_cancellation()

    def _prepare_steps(self) -> None:
        """Called at the first step or wait, so that a run without any gives the garbage collector less to scan."""
        self.retrying, self._executing = set(), set()
        self._used, self._pending, self._waiting_on, self._scheduled, self._step_events = {}, {}, {}, {}, {}
        self._outcomes, self._unordered, self._withdrawals, self._abandoned_attempts = [], [], [], []

    def set_definition(self, definition: Definition) -> None:
        """Called before the task function."""
        self._definition = definition
        if definition.cancellation:
            self._cancellation_rule = definition.cancellation
            self._prepare_cancellation()

    @property
    def has_encryption(self) -> bool:
        """Whether the server can leave a run for a worker with other keys."""
        return "encryption" in self._host.features

    def read_input(self) -> Any:
        return decrypt_input(self.keys, self.claim.get("task", ""), read_value(self.claim, "input"))

    def end_undecryptable(self, problem: DecryptionFailed) -> None:
        self._host.end_undecryptable(self, problem)

    def send_command(
        self,
        kind: str,
        fields: Fields | None,
        on_result: Callable[[Fields], None],
        value: str | None = None,
        *,
        is_last: bool = False,
    ) -> None:
        """Every command that has a value or an error must pass through here, or through `emit`."""
        if self.keys.encrypts:
            fields, value = encrypt_command(self.keys, self.run_id, kind, fields, value)
        self._host.send(Command(kind, self.lease, on_result, fields, value=value, is_last=is_last))

    # ---- calls from the task function ----

    def open(self, operation: Operation, *, is_repeatable: bool = False, handled: BaseException | None = None) -> None:
        """Raises an error, before anything has had an effect, if one of the operation's steps could not be saved.

        `handled` is the exception that the function is handling.
        """
        if self._used is EMPTY_DICT:
            self._prepare_steps()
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
        if handled is not None and self._cancellation_rule == "once" and is_implied_cleanup(operation, handled):
            operation.is_cleanup = True
        if self._interruptions:
            self._withdraw_interrupted(self._interruptions.take_before(operation, handled is not None))
        if self.cancel_reason is not None and (record := steps.get(cancel_step_id(operation))):
            operation.is_started = operation.id in steps
            self._follow_cancel_record(operation, record)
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
        if self._used is EMPTY_DICT:
            self._prepare_steps()
        self._used[step_id] = 1
        if step.seq > self.delivered:
            self.delivered = step.seq
        return step

    def abandon(self, operation: Operation) -> None:
        """The function has cancelled the operation. Later invocations must not start it again."""
        self._note_abandoned_attempt(operation)
        self._close(operation)
        self._withdraw(operation)
        self._check_drained()

    def interrupt(self, operation: Operation, *, keeps_running: bool, is_final: bool) -> None:
        """A failing TaskGroup has cancelled the operation. With `keeps_running`, its function's result is saved."""
        keeps_running = keeps_running and operation in self._executing
        if not keeps_running:
            self._note_abandoned_attempt(operation)
        self._close(operation)
        if keeps_running and isinstance(operation, FunctionStep):
            self._executing.add(operation)
        self._interruptions = self._interruptions or Interruptions()
        self._interruptions.add(operation, self._pending, is_final)
        self._check_drained()

    def pass_on_cancellation(self, operation: Operation) -> bool:
        """A TaskGroup cancels the operation because of the request. Returns whether its branch gets that instead."""
        if self._cancellation:
            self._cancellation.owe(operation.branch)
        return self._cancellation is not None

    def is_withdrawn(self, operation: Operation) -> bool:
        step = self.history.steps.get(operation.id)
        return bool(step and step.state == "withdrawn") and not operation.has_cancel_record

    def is_idle(self) -> bool:
        return not (self._pending or self._executing)

    def wind_down(self, end_run: Callable[[], None]) -> bool:
        """The function has raised after a request. `advance` calls `end_run` once the other branches have cleaned up.

        Returns False if the server cannot deliver the request to them.
        """
        if self._cancellation:
            self._cancellation.end_run = end_run
            self._notify()
        return self._cancellation is not None

    def decline_before_restart(self) -> None:
        """Continuing as new is ordinary work. Otherwise a child could swallow the request after every restart."""
        cancellation = self._cancellation
        if cancellation and cancellation.is_raised and cancellation.rule == "once" and not self.is_ended:
            self._report_decline(cancellation, [{"name": CANCEL_STEP}])

    def await_children_before_restart(self) -> None:
        """Continuing as new would cancel spared children without cleanup, so they are asked and the run is suspended.

        The next invocation replays up to the restart.
        """
        cancellation = self._cancellation
        if cancellation and not self.is_ended and (children := cancellation.unfinished_children(self.history.steps)):
            self._ask_children(cancellation, sorted(children))
            self.is_suspended = True
            self.end("suspend", {"after": self.history.seen, "children": 1, "cancel_seen": True})

    def is_only_execution(self) -> bool:
        """Whether one step is executing, and nothing else would be lost by releasing the run."""
        return len(self._executing) == 1 and not self._unanswered and not self.drained

    def blocks_cancellation(self) -> bool:
        """Whether a cancellation request waits for executing steps, and none of them is cleanup."""
        if not self._cancellation or not self._executing or self.is_ended or self.drained:
            return False
        return self._executing.issubset(self._cancellation.due_at(self._pending))

    def may_interrupt_steps(self) -> bool:
        """Called when executing steps have outlasted the grace period. Warns once if the request keeps waiting."""
        if self._cancellation and (self._cancellation.end_run or self._cancellation.is_group_exiting):
            return True  # the task itself has stopped waiting for them
        if not (self._has_overdue_step or self.has_interrupting_option):
            self._has_overdue_step = True
            self.has_interrupting_option = allows_interruption(self._definition)
            if not self.has_interrupting_option:
                log.warning(
                    "run %s was asked to cancel, and is still waiting for step %r after %g s. Give the step a timeout, "
                    "or set the task's cancellation option to interrupt it.",
                    self.run_id,
                    min(step.id[0] for step in self._executing),
                    self._host.grace_s,
                    extra=log_fields(self.claim),
                )
        return self.has_interrupting_option

    def defer_timeout(self, step: FunctionStep, report: Callable[[], None]) -> bool:
        """Returns True if the step has timed out after the grace period, so that the request interrupts it instead.

        `report` is called if another operation receives the request.
        """
        cancellation = self._cancellation
        if not (cancellation and self._has_overdue_step) or self.drained:
            return False
        cancellation.timeouts[step] = report
        self._notify()
        return True

    def is_used(self, step_id: StepId) -> bool:
        return step_id in self._used

    def is_replaying(self) -> bool:
        """Whether the function has yet to reach the point where the previous invocation stopped."""
        return bool(self.delivered < self.claim.get("history", {}).get("last", 0))

    def end_execution(self, step: FunctionStep) -> bool:
        """Returns False if the result of the step's function is no longer wanted."""
        is_wanted = step in self._executing and not self.is_ended
        self._executing.discard(step)
        step.began = 0
        self._check_drained()
        return is_wanted

    def save(self, step: FunctionStep, value: str, took_ms: int, events: StepEvents | None = None) -> None:
        """The step's function has returned. If the lease is gone by now, the next attempt can use the result."""
        if events:
            self._step_events[step.id] = events
        is_late = self.is_ended and not self.has_returned and step in self._executing
        if self.end_execution(step):
            step.save(self, value, took_ms)
        elif is_late:
            self._save_late({"name": step.id[0], "key": step.id[1], **step.result_fields(took_ms)}, value)

    def drain(self) -> threading.Event | None:
        """The function has failed. If steps are executing, nothing more is started or delivered, and the returned event
        is set once they have reported their outcomes.
        """
        if self._executing and not self.is_ended and not self.drained:
            self.drained = threading.Event()
        return self.drained

    def post(self, kind: str, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None) -> None:
        """Sends a command that does not involve a step."""

        def receive(result: Fields) -> None:
            with self.lock:
                self._note(result)
            on_result(result)

        self.send_command(kind, fields, receive, value)

    def emit(self, value: str, step: StepInfo | None) -> None:
        if step:
            step._events = step._events or StepEvents()
            step._events.add(value)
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

        if self.keys.encrypts:
            value = self.keys.encrypt(value, compared_as=None if step else f"{self.run_id}\0emit\0{position}")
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
        if (self._executing or self._abandoned_attempts) and self.has_lifecycle:
            fields = {**(fields or {}), "running": self._running_entries()}
        self.send_command(kind, fields, on_result or self.check_ending, value, is_last=True)
        self._notify()

    def withdraw_all(self) -> None:
        """The function has returned, so signals that it has not read go back to the mailbox."""
        self.has_returned = True
        if self._used is EMPTY_DICT:
            return
        if self._interruptions:
            self._withdraw_interrupted(self._interruptions.take_signal_waits())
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
        unordered = self._unordered
        if cancellation := self._cancellation:
            if self.driver:
                cancellation.note_settled(self._pending, self.driver)
            if cancellation.is_delivering:
                return None
            if unordered:
                held = cancellation.held(self._pending, self.history.steps)
                unordered = [one for one in unordered if one not in held or one not in self._scheduled]
                if self._check_ordinary_work(cancellation, [one for one in unordered if one in self._scheduled]):
                    return 0
        if unordered:
            return self._advance_unordered(unordered)
        while self._outcomes and is_stale(*self._outcomes[0]):
            heapq.heappop(self._outcomes)
        if self._outcomes:
            return self._deliver_first()
        if self._barriers:
            return None
        if cancellation:
            return self._advance_cancellation(cancellation)
        if self.cancel_reason is not None and self._record_cancel(self._pending):
            return None
        if self._scheduled:
            scheduled, self._scheduled = self._scheduled, {}
            self._linger_until = None
            for operation in scheduled:
                operation.start(self)
        return self._wait_for_outcomes()

    def _wait_for_outcomes(self) -> float | None:
        if self._executing and (len(self._pending) > len(self._executing) or self._interruptions):
            self._host.watch(self)
        if self._executing or self._unanswered or not self._pending:
            return None
        return self._suspend_or_wait()

    def _advance_unordered(self, operations: list[Operation]) -> float | None:
        for operation in [operation for operation in operations if operation in self._scheduled]:
            if self.has_lifecycle or not self._record_cancel([operation]):
                del self._scheduled[operation]
                operation.start(self)
        if operations and operations[0].position is None:
            return None
        if operations:
            self._deliver(operations[0])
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
            if self._cancellation:
                self._cancellation.note_raised(operation, self._pending)
            if operation.is_started:
                self._withdraw(operation)
        if operation.wake:
            operation.wake()

    # ---- cancellation ----

    def _advance_cancellation(self, cancellation: Cancellation) -> float | None:
        due, is_complete = cancellation.due_at(self._pending), cancellation.is_complete(self._pending)
        grace_s = cancellation.grace_left_s(bool(self._executing) and (is_complete or bool(due)))
        for step in [one for one in cancellation.timeouts if one not in due]:
            cancellation.timeouts.pop(step)()
        if cancellation.timeouts:
            grace_s = 0  # a synchronous task's grace period has passed on its driver's timer
        if not grace_s and not self._executing.isdisjoint(due) and not self.may_interrupt_steps():
            due = [one for one in due if one not in self._executing or one in cancellation.timeouts]
        if (due or is_complete) and not grace_s:
            if self._unanswered:
                return None
            return self._deliver_cancel(cancellation, due) if due else self._finish_cancelled(cancellation)
        if children := cancellation.children_to_ask(self._scheduled, self.history.steps):
            self._ask_children(cancellation, children)
            return None
        held = cancellation.held(self._pending, self.history.steps)
        branch = cancellation.handling_branch()
        patience_s = self._patience_s(branch) if branch else 0  # it may be about to open a cleanup step
        if not patience_s and self._check_ordinary_work(cancellation, self._scheduled):
            return 0
        for operation in [one for one in self._scheduled if one not in held and (one.is_cleanup or not patience_s)]:
            del self._scheduled[operation]
            self._linger_until = None
            operation.start(self)
        delays_s = grace_s, patience_s, self._wait_for_outcomes()
        return min(filter(None, delays_s), default=None)

    def _finish_cancelled(self, cancellation: Cancellation) -> float | None:
        if delay_s := self._patience_s():
            return delay_s
        self.drained = threading.Event()  # nothing more is started or delivered
        if cancellation.end_run:
            cancellation.end_run()
        return None

    def _deliver_cancel(self, cancellation: Cancellation, operations: list[Operation]) -> float | None:
        steps, last = self.history.steps, self.history.last
        is_first = cancellation.rule == "once" and not cancellation.is_raised and not cancellation.end_run
        is_repeat = is_first and any(name == CANCEL_STEP for name, _ in steps)  # the receiver was cancelled, or is gone
        if is_repeat and (delay_s := self._patience_s()):
            return delay_s
        if is_first and (delay_s := self._replay_patience_s()):  # a wait that opened later would miss the request
            return delay_s
        offered = operations[:1] if is_repeat else operations

        def delivered(_result: Fields) -> None:
            records = {one: record for one in offered if (record := steps.get(cancel_step_id(one)))}
            if not records and self.history.last == last:  # for example, the run has reached its limit of steps
                records = dict.fromkeys(offered[:1] if is_first else offered, self._unsaved_cancel_record())
            for operation, record in records.items():
                if not operation.is_closed:
                    operation.is_started = False  # the server has withdrawn it
                    self._follow_cancel_record(operation, record)

        fields = {"open": [self._describe(one) for one in offered], "spread": is_repeat or not is_first}
        self._offer_operations(cancellation, fields, delivered)
        return None

    def _check_ordinary_work(self, cancellation: Cancellation, scheduled: Collection[Operation]) -> bool:
        """Before ordinary work starts, the server decides whether the run may continue. Returns True to hold it."""
        driver = self.driver
        if not (driver and scheduled and cancellation.has_only_ordinary_work(self._pending)):
            return False
        if driver.is_handling_request(cancellation.owed):
            return False
        offered = [self._describe(next(iter(scheduled)))]
        if all(map(driver.is_unaware_of_request, scheduled)):
            if not cancellation.is_binding:
                offered.append({"name": CANCEL_STEP, "cleanup": True})  # stands for the cleanup that may follow
            elif cancellation.handling_branch():  # its handler may be waiting for this work
                return False
            elif cancellation.owe_late(scheduled):
                return True
        return self._report_decline(cancellation, offered)

    def _report_decline(self, cancellation: Cancellation, offered: list[Fields]) -> bool:
        def decided(result: Fields) -> None:
            cancellation.is_binding = any(step["name"] == CANCEL_STEP for step in result.get("steps", ()))
            cancellation.is_declined = not cancellation.is_binding

        cancellation.is_declined = True
        if all(name != CANCEL_STEP for name, _ in self.history.steps):  # the server would deliver the request again
            return False
        self._offer_operations(cancellation, {"open": offered}, decided)
        return True

    def _ask_children(self, cancellation: Cancellation, children: list[StepId]) -> None:
        def asked(result: Fields) -> None:
            if not result.get("steps"):  # a rejected command must not block the cleanup
                cancellation.spared_children.difference_update(children)

        waits = [{"name": name, "key": key, "ordinal": ASK_CHILD_ORDINAL, "children": [key]} for name, key in children]
        self._offer_operations(cancellation, {"open": waits, "spread": True}, asked)

    def _offer_operations(self, cancellation: Cancellation, fields: Fields, then: Callable[[Fields], None]) -> None:
        """Sends `deliver_cancel`. Nothing is started or delivered until its steps have been recorded."""

        def receive(result: Fields) -> None:
            cancellation.is_delivering = False
            for step in result.get("steps", ()):
                self._record(read_step(self.keys, step))
            then(result)

        common = {"after": self.history.seen, "cancellation": cancellation.rule, "running": self._running_entries()}
        cancellation.note_delivery()
        self._send("deliver_cancel", common | fields, receive)

    def _unsaved_cancel_record(self) -> Step:
        return Step({"name": CANCEL_STEP, "state": "failed", "seq": self.history.last + 0.5})

    def _describe(self, operation: Operation) -> Fields:
        step_ids = () if isinstance(operation, ChildResult) else operation.step_ids
        steps = filter(None, map(self.history.steps.get, step_ids))
        children = [step.id[1] for step in steps if step.kind == "child" and not step.seq]
        return {"name": operation.id[0], "key": operation.id[1], "ordinal": operation.ordinal, "children": children}

    def _follow_cancel_record(self, operation: Operation, record: Step) -> None:
        """The record stays open until the operation's children have finished."""
        self._detach(operation)
        operation.has_cancel_record, operation.position = True, None
        operation.error = CancelAsked(self.cancel_reason or "")
        if self._cancellation and isinstance(operation, ChildResult):
            self._cancellation.spared_children.add(operation.id)
        if record.seq:
            self._push_outcome(operation, record.seq)
        else:
            self._waiting_on[record.id] = [operation]

    def _record_cancel(self, candidates: Collection[Operation]) -> bool:
        """For a server that cannot deliver the request. Chooses the receiver, and saves that choice first."""
        if self.cancel_reason is None or self.is_cancel_raised:
            return False
        if any(isinstance(operation.error, CancelAsked) for operation in self._pending):
            return False
        target = next((one for one in candidates if one.is_interruptible and not one.is_cleanup), None)
        if target is None:
            return False

        def recorded(result: Fields) -> None:
            self._barriers -= 1
            self._push_outcome(target, result.get("step", {}).get("seq") or self.history.seen + 0.5)

        self._detach(target)
        target.error = CancelAsked(self.cancel_reason)
        self._barriers += 1
        error = {"type": "CancelAsked", "message": self.cancel_reason}
        self.request("fail_step", cancel_step_id(target), {"error": error, "final": True}, recorded)
        return True

    # ---- suspending and withdrawing ----

    def _suspend_or_wait(self) -> float | None:
        needed = [count for one in self._pending if not one.has_cancel_record and (count := one.children_needed())]
        children = min(needed, default=MAX_STEPS)
        delay_s = self._patience_s() or (self._linger_s() if children == 1 or not needed else 0)
        if delay_s:
            self._host.watch(self)
            return delay_s
        if self._interruptions:
            self._withdraw_interrupted(self._interruptions.take_before_suspending())
        if self._withdrawals:
            self._send_withdrawals()
            return None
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

    def _patience_s(self, branch: object = None) -> float:
        return driver.patience_s(branch) if (driver := self.driver) else 0

    def _replay_patience_s(self) -> float:
        delay_s = driver.replay_patience_s() if (driver := self.driver) else 0
        unreached = (step for step in self.history.steps.values() if step.id not in self._used)
        return delay_s if delay_s and any(step.state == "waiting" for step in unreached) else 0

    def _note_abandoned_attempt(self, operation: Operation) -> None:
        if isinstance(operation, FunctionStep) and operation.began and self.has_lifecycle:
            self._abandoned_attempts.append(operation.running_entry())

    def _running_entries(self) -> list[Fields]:
        entries, self._abandoned_attempts = self._abandoned_attempts, []
        return [*entries, *(step.running_entry() for step in self._executing if step.began)]

    def _withdraw_interrupted(self, operations: list[Operation]) -> None:
        for operation in operations:
            if operation not in self._executing:
                self._withdraw(operation)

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
            entries, self._abandoned_attempts = self._abandoned_attempts, []
            self.request("withdraw", step_id, {"running": entries} if entries else {}, withdrawn)

    def _close(self, operation: Operation) -> None:
        operation.is_closed = True
        self._pending.pop(operation, None)
        if self._waiting_on or self._unordered:
            self._detach(operation)

    def _detach(self, operation: Operation) -> None:
        """Stops all updates and new work for the operation."""
        self._scheduled.pop(operation, None)
        if isinstance(operation, FunctionStep):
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
        operation.is_started = True
        operation.started_after = self.delivered
        if operation.at_most_once:
            self._record_start(operation)
        else:
            operation.call_function()

    def _record_start(self, operation: FunctionStep) -> None:
        def recorded(result: Fields) -> None:
            if result.get("started") and operation in self._executing:
                operation.call_function()
            else:
                self.end_execution(operation)
                operation.check_result(self, result)

        self.request("start_step", operation.id, {"attempt": operation.attempt}, recorded)

    def await_retry(self, step_id: StepId, is_waiting: bool) -> None:
        (self.retrying.add if is_waiting else self.retrying.discard)(step_id)

    def request(
        self, kind: str, step_id: StepId, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None
    ) -> None:
        """Sends a command about a step. `on_result` is called with the lock held, before the step is recorded."""
        names: Fields = {"key": step_id[1]} if kind == "charge" else {"name": step_id[0], "key": step_id[1]}
        if kind not in ("save_step", "fail_step"):  # a step that executes knows when it started
            names["started_after"] = self.delivered
        self._send(kind, names | fields, on_result, value)

    def _send(self, kind: str, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None) -> None:
        def receive(result: Fields) -> None:
            with self.lock:
                self._unanswered -= 1
                if "error" in result and kind == "save_step" and result["error"].get("code") == "lease_lost":
                    self._save_late(fields, value)
                self._note(result)
                if self.is_ended:
                    return
                on_result(result)
                if "step" in result:
                    self._record(read_step(self.keys, result["step"], value if result.get("saved") else None))
                self._notify()

        self._unanswered += 1
        self.send_command(kind, fields, receive, value)

    def _save_late(self, fields: Fields, value: str | None) -> None:
        """The step's events go with its result, because the end of its stream was lost with the lease."""
        events = self._step_events.get((fields["name"], fields["key"]), StepEvents()).values
        if self.has_lifecycle and events is not None:
            fields = {**fields, "late": True, "values": [*map(json.loads, events)]}
            self.send_command("save_step", fields, lambda _: None, value)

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
            self._prepare_cancellation()
            self._notify()
        if "error" in result and result["error"].get("code") == "lease_lost":
            self._lose()

    def _prepare_cancellation(self) -> None:
        if self.cancel_reason is not None and self.has_lifecycle:
            self._cancellation = Cancellation(self._cancellation_rule, self._host.grace_s)

    def _lose(self) -> None:
        if not self.is_ended:
            self.is_ended = True
            self._host.forget(self)
            self._notify()

    def _record(self, step: Step) -> None:
        if isinstance(step, UndecryptableStep):
            self.end_undecryptable(step.problem)
            return
        if step.id in self._used and step.id not in self.history.steps:
            self._new_steps -= 1
        if self._step_events and step.seq:
            self._step_events.pop(step.id, None)
        if self.history.record(step):
            for operation in list(self._waiting_on.get(step.id, ())):
                if not operation.has_cancel_record:
                    operation.update(self, step.id, step)
                elif step.seq:
                    self._push_outcome(operation, step.seq)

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


def is_stale(position: float, _tie_breaker: int, operation: Operation) -> bool:
    """A cancellation request can replace an outcome that has not been delivered."""
    return operation.is_closed or operation.position != position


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
