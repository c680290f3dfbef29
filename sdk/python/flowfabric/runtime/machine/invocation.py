"""The state machine of one call of a task function. Sync and async tasks share it, and it does no I/O of its own.

The function opens operations and waits for them. Whenever the function has settled, which means that it cannot continue
without an outcome, its driver calls `advance`. That method does the first of these things that applies:

1. It delivers one outcome: the one with the lowest seq. The function then runs until it has settled again. Every
   invocation of a run therefore sees the same outcomes in the same order, and a race always has the same winner.
2. It has the server deliver a cancellation request, as steps whose seqs give the request its place in that order.
3. It starts new work. Because this comes after all deliveries, a branch that loses a race never starts anything again.
4. It suspends the run, or releases it if the invocation is leaving, once no step is executing and no response is
   outstanding. All other endings go through ending.py.

Methods that are not marked as thread-safe require `lock`.
"""

import functools
import heapq
import itertools
import logging
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Collection
from contextlib import AbstractContextManager
from types import MappingProxyType
from typing import Any, Protocol

from ..._definition.definition import Definition
from ..._definition.step_limits import CALLS_STEP, MAX_STEPS, check_name_and_key, check_step_count
from ..._encryption.commands import encrypt_command
from ..._encryption.keyring import Keyring
from ..._encryption.responses import decrypt_input
from ..._telemetry.log_context import log_fields
from ...errors import CancelAsked, DecryptionFailed, FlowFabricError
from ..calls.failed_steps import FailedSteps
from ..execution.pool import Pool
from ..failures.reports import Reports
from ..protocol.commands import Command, Emit, StepEvents, error_of
from .backoff_wait import BackoffWait
from .cancel_delivery import CancelDelivery
from .cancellation import CANCEL_STEP, cancel_step_id, has_effect, is_caused_by_request, note_handled_error
from .driver import Driver
from .early_suspension import is_lone_wait, start_and_suspend
from .history import Fields, History, Step, StepId, UndecryptableStep, is_same_json, read_step, read_value
from .interruptions import Interruptions
from .operations import ChildResult, FunctionStep, Operation
from .recorded_calls import RecordedCalls
from .stop_notice import RECENT_STEPS, StopNotice

log = logging.getLogger("flowfabric")

# Before a run with a long history is suspended, it lingers for several times as long as replaying it would take.
LINGER_MIN_STEPS = 50
LINGER_S_PER_STEP = 0.0001
LINGER_MAX_S = 1.0
STAY_S_PER_STEP = 0.001  # a parent of gathered children lends its slot, so it can afford to linger longer
STAY_CHECK_S = 0.25  # how often a parent that stays in its worker checks for a shutdown

RUNNING_FIELDS = ("name", "key", "attempt", "started_after", "took_ms")
INTERNAL_STEPS = (CANCEL_STEP, CALLS_STEP)  # the function never asks for them
MARKED_COMMANDS = ("save_step", "fail_step", "acquire", "start_step", "wait", "start_child")

# Read-only stand-ins for the containers that `Invocation._prepare_steps` creates.
EMPTY_DICT: Any = MappingProxyType({})
EMPTY_LIST: Any = ()
EMPTY_SET: Any = frozenset()


class Host(Protocol):
    """The worker, as an invocation sees it. None of these methods blocks."""

    grace_s: float
    keys: Keyring
    pool: Pool
    reports: Reports

    def send(self, command: Command) -> None: ...
    def send_lasting(self, command: Command) -> Callable[[], object] | None: ...
    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None: ...
    def watch(self, invocation: Invocation) -> None: ...
    def refresh(self, invocation: Invocation) -> None: ...
    def end_undecryptable(self, invocation: Invocation, problem: DecryptionFailed, step: Step | None) -> None: ...
    def group_commands(self) -> AbstractContextManager[None]: ...
    def may_linger(self) -> bool: ...
    def may_suspend_early(self, invocation: Invocation) -> bool: ...
    def note_suspended(self, invocation: Invocation) -> None: ...
    def set_staying(self, invocation: Invocation, is_wanted: bool) -> bool: ...
    def forget(self, invocation: Invocation) -> None: ...
    def settle(self, invocation: Invocation) -> None: ...
    def delay_undos(self, invocation: Invocation) -> None: ...


class Invocation:
    driver: Driver | None = None
    is_live = True  # a check replays a run without a lease, and must send nothing
    recorded_calls: RecordedCalls | None = None  # exists once the function has made such a call
    _calls_in_flight = 0
    is_ended = False  # suspended, finished or lost; no more commands are accepted
    is_suspended = False
    is_cancel_raised = False
    has_returned = False
    drained: threading.Event | None = None  # exists once an ending waits for the executing steps
    unread_signals: Collection[Operation] = ()  # waits that were delivered to a branch whose result was never read
    delivered = 0  # the highest seq that the function has received
    reported = 0  # the highest seq that an event has reported
    emitted = 0  # stream items outside steps
    adapter_steps: Collection[str] = ()  # the names of the steps that an adapter saves for itself
    snooze_ms = 0  # the longest delay that a step has asked for

    cancellation: CancelDelivery | None = None  # exists once it is requested
    _cancellation_rule = "all"
    definition: Definition
    _interruptions: Interruptions | None = None
    unanswered = 0  # requests whose results have not arrived
    barriers = 0  # those of them that must be answered before new work starts
    _new_steps = 0  # opened, and not in the history yet
    _linger_until: float | None = None
    _release_delay_ms: int | None = None  # set once the invocation is leaving
    _is_confirming = False  # confirm_failures has no response yet
    _is_outdated = False  # the history has a failure that a retry has taken back
    _has_started_cleanup = False
    _is_staying = False  # it waits for a large group of children without a slot

    stop_notice: StopNotice | None = None  # a stopping worker replaces it without the lock
    is_paused = False  # the watcher sets it without the lock
    is_lost = False
    deferred_losses: list[Callable[[], None]] | None = None  # while an early `suspend` has no result
    open_histories = 0  # chat histories that an agent writes after a cancellation; a stopping worker waits for them
    loss_reason: str | None = None  # known only if an event has reported the loss
    failed_steps: FailedSteps | None = None  # in an `after_failure` handler
    backoff_wait: BackoffWait | None = None
    is_only_waiting = False  # for such a backoff, so a test clock may advance
    unsaved: dict[StepId, Fields] = EMPTY_DICT  # after the end, the running entries of attempts without an outcome
    _redone: dict[StepId | str, Fields] = EMPTY_DICT  # a name alone stands for every key
    marked: set[StepId] = EMPTY_SET  # steps whose commands have the cleanup mark
    error_handlers: list[tuple[BaseException, Collection[StepId]]] = EMPTY_LIST  # each error, with steps that handle it
    recent_steps_ms: deque[int] = EMPTY_LIST  # how long the latest attempts took

    retrying: set[StepId] = EMPTY_SET  # steps that wait to become ready
    throttled: set[StepId] = EMPTY_SET  # the same, for those that the server reports without being given their names
    reported_ready: set[StepId] = EMPTY_SET  # by events; the watcher removes the steps that are no longer ready
    _used: dict[StepId, int] = EMPTY_DICT  # how many operations the function has opened on each step
    pending: dict[Operation, None] = EMPTY_DICT  # open operations, oldest first
    _waiting_on: dict[StepId, list[Operation]] = EMPTY_DICT
    _outcomes: list[tuple[float, int, Operation]] = EMPTY_LIST  # a heap
    _unordered: list[Operation] = EMPTY_LIST
    scheduled: dict[Operation, None] = EMPTY_DICT
    executing: set[FunctionStep] = EMPTY_SET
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
        self.host = host
        self._prepare_cancellation()

    def _prepare_steps(self) -> None:
        """Called at the first step or wait, so that a run without any gives the garbage collector less to scan."""
        self.retrying, self.throttled, self.reported_ready, self.executing = set(), set(), set(), set()
        self.recent_steps_ms = deque(maxlen=RECENT_STEPS)
        self._used, self.pending, self._waiting_on, self.scheduled, self._step_events = {}, {}, {}, {}, {}
        self._outcomes, self._unordered, self._withdrawals, self._abandoned_attempts = [], [], [], []

    def set_definition(self, definition: Definition) -> None:
        """Called before the task function."""
        self.definition = definition
        if definition.cancellation != self._cancellation_rule:
            self._cancellation_rule = definition.cancellation
            self._prepare_cancellation()

    def idempotency_prefix(self, step_id: StepId) -> str:
        """A step that is redone after an undo has its own."""
        if "redone" in self.claim and not self._redone:
            self._redone = {
                one["name"] if "all_keys" in one else (one["name"], one.get("key", "")): one
                for one in self.claim["redone"]
            }
        source = self._redone.get(step_id) or self._redone.get(step_id[0], self.claim)
        prefix: str = source.get("idempotency_prefix", "")
        return prefix

    def read_input(self) -> Any:
        return decrypt_input(self.keys, self.claim.get("task", ""), read_value(self.claim, "input"))

    def end_undecryptable(self, problem: DecryptionFailed, step: Step | None = None) -> None:
        self.host.end_undecryptable(self, problem, step)

    def send_command(
        self,
        kind: str,
        fields: Fields | None,
        on_result: Callable[[Fields], None],
        value: str | None = None,
        *,
        is_last: bool = False,
        is_lasting: bool = False,
    ) -> Callable[[], object] | None:
        """Every command that has a value or an error must pass through here, or through stream_items.py."""
        if self.keys.encrypts:
            fields, value = encrypt_command(self.keys, self.run_id, kind, fields, value)
        if self.history.received and kind != "log":
            fields = {**(fields or {}), "received": self.history.take_received()}
        command = Command(kind, self.lease, on_result, fields, value=value, is_last=is_last)
        if is_lasting:
            return self.host.send_lasting(command)
        self.host.send(command)
        return None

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
            check_step_count(operation.id[0], len(steps) - len(self.history.call_records) + self._new_steps + new)
            self._new_steps += new
        operation.ordinal = used.get(operation.id, 0)
        for step_id in operation.step_ids:
            used[step_id] = used.get(step_id, 0) + 1
        self.pending[operation] = None
        if self.cancellation and self.is_lenient() and cancel_step_id(operation) not in steps:
            self.cancellation.follow_history(operation, steps.get(operation.id))
        if handled is not None:
            note_handled_error(operation, handled, self._handlers_imply_cleanup())
            if has_effect(operation) and not (operation.undoes_nothing or operation.ordinal):
                self.error_handlers = self.error_handlers or []
                self.error_handlers.append((handled, operation.step_ids))
        if operation.is_marked:
            self.marked = self.marked or set()
            self.marked.update(operation.step_ids)
        if self._interruptions:
            self._withdraw_interrupted(self._interruptions.take_before(operation, handled is not None))
        if self.cancel_reason is not None and (record := steps.get(cancel_step_id(operation))):
            operation.is_started = operation.id in steps
            self.follow_cancel_record(operation, record)
            return
        if not operation.is_ordered:
            self._unordered.append(operation)
            if not operation.step_ids:
                operation.update(self, operation.id, None)
        for step_id in operation.step_ids:
            step = steps.get(step_id)
            if not (step and step.seq):
                self._waiting_on.setdefault(step_id, []).append(operation)
            operation.update(self, step_id, step)

    def is_lenient(self) -> bool:
        """Whether a worker of protocol 1 has saved steps of this run, which must finish as it would have there."""
        return "lenient" in self.claim

    def _handlers_imply_cleanup(self) -> bool:
        return (self.cancellation.rule if self.cancellation else self._cancellation_rule) == "once" or self.is_lenient()

    def would_skip_cleanup(self, operation: Operation, handled: BaseException) -> bool:
        """Whether this is new, unmarked work in a handler of the cancellation request, which it would raise again."""
        if not self.is_cancel_raised or operation.is_cleanup or self._handlers_imply_cleanup():
            return False
        is_new = operation.id not in self.history.steps and cancel_step_id(operation) not in self.history.steps
        return is_new and is_caused_by_request(handled)

    def replay(self, step_id: StepId, kind: str) -> Step | None:
        """Delivers a completed step without an operation, if the function has settled and nothing else is open."""
        step = self.history.steps.get(step_id)
        if step is None or step.state != "completed" or step.kind != kind or step_id in self._used:
            return None
        if self.pending or self.is_ended or self.cancel_reason is not None:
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
        self.withdraw(operation)
        self._check_drained()

    def interrupt(self, operation: Operation, *, keeps_running: bool, is_final: bool) -> None:
        """A failing TaskGroup has cancelled the operation. With `keeps_running`, its function's result is saved."""
        keeps_running = keeps_running and operation in self.executing
        if not keeps_running:
            self._note_abandoned_attempt(operation)
        self._close(operation)
        if keeps_running and isinstance(operation, FunctionStep):
            self.executing.add(operation)
        self._interruptions = self._interruptions or Interruptions()
        self._interruptions.add(operation, self.pending, is_final)
        self._check_drained()

    def cut_off(self, step: FunctionStep) -> None:
        """Stops waiting for the result of a step that has snoozed, or that had kept running when interrupted."""
        self._note_abandoned_attempt(step)
        self.end_execution(step)

    def is_withdrawn(self, operation: Operation) -> bool:
        step = self.history.steps.get(operation.id)
        return bool(step and step.state == "withdrawn") and not operation.has_cancel_record

    def is_idle(self) -> bool:
        return not (self.pending or self.executing)

    def is_only_execution(self) -> bool:
        """Whether one step is executing, and nothing else would be lost by releasing the run."""
        return len(self.executing) == 1 and not self.unanswered and not self.drained

    def is_sending_call(self) -> bool:
        return self._calls_in_flight > 0

    def has_steps(self) -> bool:
        """Waits and children are steps too."""
        return any(name not in self.adapter_steps for name, _ in itertools.chain(self._used, self.history.steps))

    def is_used(self, step_id: StepId) -> bool:
        return step_id in self._used

    def is_replaying(self) -> bool:
        """Whether the function has yet to reach the point where the previous invocation stopped."""
        return bool(self.delivered < self.claim.get("history", {}).get("last", 0))

    def end_execution(self, step: FunctionStep) -> bool:
        """Returns False if the result of the step's function is no longer wanted."""
        is_wanted = step in self.executing and not self.is_ended
        self.executing.discard(step)
        step.began = 0
        if self.drained:
            self._check_drained()
        return is_wanted

    def save(self, step: FunctionStep, value: str, took_ms: int, events: StepEvents | None = None) -> None:
        """The step's function has returned. If the lease is gone by now, the next attempt can use the result."""
        if events:
            self._step_events[step.id] = events
        self.recent_steps_ms.append(took_ms)
        is_late = self.is_ended and not self.has_returned and step in self.executing
        if self.end_execution(step):
            step.save(self, value, took_ms, events.count if events else 0)
        elif is_late:
            self._save_late({"name": step.id[0], "key": step.id[1], **step.result_fields(took_ms)}, value)

    def drain(self) -> threading.Event | None:
        """If steps are executing, nothing more is started or delivered, and the returned event is set once they have
        reported their outcomes.
        """
        is_busy = self.executing or (self._calls_in_flight and self.has_steps())
        if is_busy and not self.is_ended and not self.drained:
            self.drained = threading.Event()
        return self.drained

    def post(
        self,
        kind: str,
        fields: Fields,
        on_result: Callable[[Fields], None],
        value: str | None = None,
        *,
        is_lasting: bool = False,
    ) -> Callable[[], object] | None:
        """Sends a command that does not involve a step. With `is_lasting`, it returns what `send_lasting` does."""

        def receive(result: Fields) -> None:
            with self.lock:
                self.note_result(result)
            on_result(result)

        return self.send_command(kind, fields, receive, value, is_lasting=is_lasting)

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
        if self.recorded_calls and value is None:  # only a result or a restart has a value, and no replay follows those
            self._save_calls(self.recorded_calls)
        self.is_ended = True
        if self.executing or self._abandoned_attempts:
            fields = {**(fields or {}), "running": self.note_unsaved(self.running_entries())}
        self.host.delay_undos(self)
        if self.emitted and kind in ("finish", "continue_as_new"):
            fields = {**(fields or {}), "emitted": self.emitted}
        self.send_command(kind, fields, on_result or self.check_ending, value, is_last=True)
        self.notify()

    def _save_calls(self, calls: RecordedCalls) -> None:
        """A job without steps starts afresh in each attempt, so it stores nothing."""

        def saved(result: Fields) -> None:
            if "error" in result:
                message = "cannot record the calls of run %s, so a replay will send them again: %s"
                log.error(message, self.run_id, error_of(result), extra=log_fields(self.claim))

        if calls.has_unsaved and self.has_steps():
            for key, after, value in calls.take_unsaved():
                self.send_request("save_step", {"name": CALLS_STEP, "key": key, "started_after": after}, saved, value)

    def note_unsaved(self, entries: list[Fields]) -> list[Fields]:
        self.unsaved = {**self.unsaved, **{(entry["name"], entry["key"]): entry for entry in entries}}
        return entries

    def withdraw_all(self) -> None:
        """The function has returned, so signals that it has not read go back to the mailbox."""
        self.has_returned = True
        if self._used is EMPTY_DICT:
            return
        if self._interruptions:
            self._withdraw_interrupted(self._interruptions.take_signal_waits())
        for operation in list(self.pending):
            if operation.kind == "signal":
                self.abandon(operation)
        for operation in self.unread_signals:
            self.withdraw(operation)
        self._send_withdrawals()

    def unused_steps(self) -> list[Fields]:
        return [
            {"name": name, "key": key}
            for name, key in sorted(self.history.steps.keys() - self._used.keys())
            if name not in INTERNAL_STEPS
            and not (key and name.startswith("charge "))
            and self.history.steps[name, key].state != "withdrawn"
        ]

    # ---- the decision ----

    def advance(self) -> float | None:
        """Returns the seconds after which to call it again, even without `Driver.notify`. 0 means once settled."""
        if self.is_ended or self.drained:
            return None
        if self.recorded_calls:
            self._save_calls(self.recorded_calls)
        if self._withdrawals:
            self._send_withdrawals()
        unordered = self._unordered
        if cancellation := self.cancellation:
            if self.driver:
                cancellation.note_settled(self.pending, self.driver)
            if cancellation.is_delivering:
                return None
            if unordered:
                if (admitted := cancellation.admit_unordered(self, unordered)) is None:
                    return 0
                unordered = admitted
        if unordered:
            return self._advance_unordered(unordered)
        while self._outcomes and is_stale(*self._outcomes[0]):
            heapq.heappop(self._outcomes)
        if self._outcomes:
            return self._deliver_first()
        if self.barriers:
            return None
        if cancellation:
            return self._advance_cancellation(cancellation)
        if self.scheduled:
            scheduled, self.scheduled = self.scheduled, {}
            for operation in scheduled:
                if is_lone_wait(self, operation) and not self._has_work_before_suspending(operation):
                    start_and_suspend(self, operation)
                else:
                    self.start(operation)
        return self.wait_for_outcomes()

    def _advance_cancellation(self, cancellation: CancelDelivery) -> float | None:
        return cancellation.advance(self)

    def start(self, operation: Operation) -> None:
        self._linger_until = None
        if self.is_paused and self._pauses_before(operation):
            return
        if isinstance(operation, FunctionStep):
            if operation.is_cleanup or operation.handles_error:
                self._has_started_cleanup = True
            if self._leaves_before_step():
                return
        operation.start(self)

    def _pauses_before(self, operation: Operation) -> bool:
        """Cleanup continues, because the error that caused it may not occur again in the next invocation."""
        if not has_effect(operation) or operation.is_cleanup or (operation.handles_error and operation.kind == "step"):
            return False
        self.leave(0)
        return True

    def _leaves_before_step(self) -> bool:
        notice = self.stop_notice if self._release_delay_ms is None else None
        if notice and notice.rules_out_step(self.run_id, self.recent_steps_ms, self._has_started_cleanup):
            self.leave(0)
        return self._release_delay_ms is not None

    def wait_for_outcomes(self) -> float | None:
        if self.executing and (len(self.pending) > len(self.executing) or self._interruptions):
            self.host.watch(self)
        if self.executing or self.unanswered or self._calls_in_flight or not self.pending:
            return None
        if self._release_delay_ms is not None:
            self.end("release", {"delay_ms": self._release_delay_ms})
            return None
        return self._suspend_or_wait()

    def _advance_unordered(self, operations: list[Operation]) -> float | None:
        for operation in [operation for operation in operations if operation in self.scheduled]:
            if self.is_paused and self._pauses_before(operation):
                return self.wait_for_outcomes()
            del self.scheduled[operation]
            operation.start(self)
        if operations and operations[0].position is None:
            return None
        if operations:
            self._deliver(operations[0])
        return 0

    def _deliver_first(self) -> float | None:
        position, _, operation = self._outcomes[0]
        if len(self.pending) > 1 and math.floor(position) > self.history.seen:
            if not self.unanswered:  # another operation may have finished earlier
                self.unanswered += 1
                self.host.refresh(self)
            return None
        if position > self.delivered + 1 and self._skips_a_step(position) and (delay_s := self.patience_s()):
            return delay_s
        if operation.unconfirmed and not operation.error:
            return self._confirm_failures(operation)
        heapq.heappop(self._outcomes)
        if position > self.delivered:
            self.delivered = math.floor(position)
        self._deliver(operation)
        return 0

    def _confirm_failures(self, operation: Operation) -> float | None:
        """If a child has been retried, this releases the run, so that the next invocation waits for that child."""

        def confirmed(result: Fields) -> None:
            self._is_confirming, self._is_outdated = False, "confirmed" not in result
            if self._is_outdated:
                self.leave(10_000 if "error" in result else 0)
                return
            for step in operation.unconfirmed:
                step.unconfirmed = False
            operation.unconfirmed = ()

        if self._is_outdated:
            return self.wait_for_outcomes()
        if not self._is_confirming:
            self._is_confirming = True
            steps = [{"name": step.id[0], "key": step.id[1]} for step in operation.unconfirmed]
            self.send_request("confirm_failures", {"steps": steps}, confirmed)
        return None

    def _skips_a_step(self, position: float) -> bool:
        """Whether an earlier outcome has not been asked for. A busy branch may be about to ask for it."""
        earlier = map(self.history.by_seq.get, range(self.delivered + 1, math.ceil(position)))
        return any(step and step.id not in self._used and step.id[0] not in INTERNAL_STEPS for step in earlier)

    def _deliver(self, operation: Operation) -> None:
        self._close(operation)
        self._linger_until = None
        if self._is_staying:
            self._is_staying = self.host.set_staying(self, False)
        if isinstance(operation.error, CancelAsked):
            self.is_cancel_raised = True
            if self.cancellation:
                self.cancellation.note_raised(operation, self.pending)
            if operation.is_started:
                self.withdraw(operation)
        if operation.wake:
            operation.wake()

    def follow_cancel_record(self, operation: Operation, record: Step) -> None:
        """The record stays open until the operation's children have finished."""
        self.detach(operation)
        operation.has_cancel_record, operation.position = True, None
        operation.error = CancelAsked(self.cancel_reason or "")
        if self.cancellation and isinstance(operation, ChildResult):
            self.cancellation.spared_children.add(operation.id)
        if record.seq:
            self.push_outcome(operation, record.seq)
        else:
            self._waiting_on[record.id] = [operation]

    # ---- suspending and withdrawing ----

    def _suspend_or_wait(self) -> float | None:
        needed = [count for one in self.pending if not one.has_cancel_record and (count := one.children_needed())]
        children = min(needed, default=MAX_STEPS)
        delay_s = self.patience_s() or self._backoff_s() or self._stay_s()
        if not delay_s and (children == 1 or not needed):
            delay_s = self._linger_s()
        if delay_s:
            self.host.watch(self)
            return delay_s
        if self.driver and self.is_live and self.driver.save_timeouts():
            return 0
        if self._interruptions:
            self._withdraw_interrupted(self._interruptions.take_before_suspending())
        if self._withdrawals:
            self._send_withdrawals()
            return None
        self.is_suspended = True
        fields = {"after": self.history.seen, "children": children, "cancel_seen": self.cancel_reason is not None}
        self.end("suspend", {**fields, "known_steps": len(self.history.steps)})
        return None

    def _has_work_before_suspending(self, wait: Operation) -> bool:
        steps = len(self.history.steps) + 1
        may_end_soon = wait.sleep_ms / 1000 < min(steps * LINGER_S_PER_STEP, LINGER_MAX_S)
        may_linger = steps >= LINGER_MIN_STEPS and may_end_soon and self.host.may_linger()
        return bool(may_linger or self._interruptions or self._abandoned_attempts) or self._release_delay_ms is not None

    def _backoff_s(self) -> float:
        """A cancellation request is saved, so its cleanup can resume in another invocation."""
        wait = self.backoff_wait
        left_s = wait.left_s(self.retrying | self.throttled) if wait and not self.is_cancel_raised else 0
        self.is_only_waiting = left_s > 0
        return left_s

    def _stay_s(self) -> float:
        stay_s = 0.0
        if self.cancel_reason is None and any(operation.may_stay() for operation in self.pending):
            stay_s = STAY_CHECK_S
        elif self.cancel_reason is None and any(operation.may_stay_briefly() for operation in self.pending):
            stay_s = min(self._linger_left_s(STAY_S_PER_STEP), STAY_CHECK_S)
        is_wanted = stay_s > 0 and all(operation.kind == "child" for operation in self.pending)
        if is_wanted or self._is_staying:
            self._is_staying = self.host.set_staying(self, is_wanted)
        return stay_s if self._is_staying else 0

    def _linger_s(self) -> float:
        if len(self.history.steps) < LINGER_MIN_STEPS or not self.host.may_linger():
            return 0
        return self._linger_left_s(LINGER_S_PER_STEP)

    def _linger_left_s(self, s_per_step: float) -> float:
        now = time.monotonic()
        if self._linger_until is None:
            self._linger_until = now + min(len(self.history.steps) * s_per_step, LINGER_MAX_S)
        return max(0, self._linger_until - now)

    def count_pending(self) -> int:
        return len(self.pending)

    def patience_s(self, branch: object = None) -> float:
        return driver.patience_s(branch) if (driver := self.driver) else 0

    def replay_patience_s(self) -> float:
        delay_s = driver.replay_patience_s() if (driver := self.driver) else 0
        unreached = (step for step in self.history.steps.values() if step.id not in self._used)
        return delay_s if delay_s and any(step.state == "waiting" for step in unreached) else 0

    def _note_abandoned_attempt(self, operation: Operation) -> None:
        if isinstance(operation, FunctionStep) and operation.began:
            self._abandoned_attempts.append(operation.running_entry())

    def running_entries(self) -> list[Fields]:
        entries, self._abandoned_attempts = self._abandoned_attempts, []
        return [*entries, *(step.running_entry() for step in self.executing if step.began)]

    def _withdraw_interrupted(self, operations: list[Operation]) -> None:
        for operation in operations:
            if operation not in self.executing:
                self.withdraw(operation)

    def is_withdrawable(self, operation: Operation) -> bool:
        step = self.history.steps.get(operation.id)
        is_final = step and step.seq and (step.kind, step.state) != ("signal", "completed")
        return operation.is_withdrawable and not is_final

    def withdraw(self, operation: Operation) -> None:
        if self.is_withdrawable(operation):
            self._withdrawals.append(operation.id)

    def restart(self) -> None:
        """Releases the run, so that the next invocation continues from the history with its withdrawals."""
        self._send_withdrawals()
        self.end("release", {"delay_ms": 0})

    def _send_withdrawals(self) -> None:
        def withdrawn(_result: Fields) -> None:
            self.barriers -= 1

        step_ids, self._withdrawals = self._withdrawals, []
        for step_id in step_ids:
            self.barriers += 1
            entries, self._abandoned_attempts = self._abandoned_attempts, []
            self.request("withdraw", step_id, {"running": entries} if entries else {}, withdrawn)

    def _close(self, operation: Operation) -> None:
        operation.is_closed = True
        self.pending.pop(operation, None)
        if self._waiting_on or self._unordered:
            self.detach(operation)

    def detach(self, operation: Operation) -> None:
        """Stops all updates and new work for the operation."""
        self.scheduled.pop(operation, None)
        if isinstance(operation, FunctionStep):
            self.executing.discard(operation)
        self.retrying.discard(operation.id)
        self.throttled.discard(operation.id)
        if operation in self._unordered:
            self._unordered.remove(operation)
        for step_id in operation.step_ids:
            if operation in (operations := self._waiting_on.get(step_id, [])):
                operations.remove(operation)
                if not operations:
                    del self._waiting_on[step_id]

    # ---- calls from operations ----

    def schedule(self, operation: Operation) -> None:
        self.scheduled[operation] = None

    def resolve(self, operation: Operation, seq: int) -> None:
        if operation.is_ordered:
            self.push_outcome(operation, seq)
        else:
            operation.position = 0

    def resolve_with_error(self, operation: Operation, error: Exception) -> None:
        if not operation.is_closed and operation.error is None:
            operation.error = error
            self.detach(operation)
            self.push_outcome(operation, self.history.seen + 0.5)

    def push_outcome(self, operation: Operation, position: float) -> None:
        if operation.position is None:
            operation.position = position
            heapq.heappush(self._outcomes, (position, next(TIE_BREAKER), operation))

    def execute(self, operation: FunctionStep) -> None:
        if self.drained:
            return
        self.executing.add(operation)
        operation.is_started = True
        operation.started_after = self.delivered
        operation.call_function()

    def clear_for_call(self, operation: FunctionStep, was_held_back: bool) -> bool:
        """Whether to call the function now. An at-most-once step is offered again once its start is saved."""
        if self.is_ended or operation not in self.executing:
            return False
        if was_held_back and not operation.is_closed and self._leaves_before_step():
            self.end_execution(operation)
            operation.is_interruptible = True
            self.notify()
            return False
        if operation.at_most_once:
            self._record_start(operation)
        return not operation.at_most_once

    def _record_start(self, operation: FunctionStep) -> None:
        def recorded(result: Fields) -> None:
            if result.get("started") and operation in self.executing:
                operation.is_start_recorded = True
                operation.call_function()
            else:
                self.end_execution(operation)
                operation.check_result(self, result)

        fields = {"attempt": operation.attempt, "started_after": operation.started_after}
        self.request("start_step", operation.id, fields, recorded)

    def leave(self, delay_ms: int) -> None:
        """Starts no more steps. `advance` releases the run once the executing steps have been saved."""
        self._release_delay_ms = delay_ms

    def await_retry(self, step_id: StepId, state: str) -> None:
        self.retrying.discard(step_id)
        self.throttled.discard(step_id)
        if state != "ready":
            (self.throttled if state == "throttled" else self.retrying).add(step_id)

    def request(
        self, kind: str, step_id: StepId, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None
    ) -> None:
        """Sends a command about a step. `on_result` is called with the lock held, before the step is recorded."""
        names: Fields = {"key": step_id[1]} if kind == "charge" else {"name": step_id[0], "key": step_id[1]}
        if kind not in ("save_step", "fail_step"):  # a step that executes knows when it started
            names["started_after"] = self.delivered
            if kind == "start_child" and self.claim.get("retried"):
                names["compare_input"] = "ask"
                on_result = functools.partial(self._compare_child_input, step_id, fields, value or "", on_result)
        if self.marked and step_id in self.marked and kind in MARKED_COMMANDS:
            names["cleanup"] = True
        self.send_request(kind, names | fields, on_result, value)

    def _compare_child_input(
        self, step_id: StepId, fields: Fields, text: str, on_result: Callable[[Fields], None], result: Fields
    ) -> None:
        """A retry resumes a child whose input is unchanged. The server can't tell if only one input is encrypted."""
        if "stored_input" not in result:
            on_result(result)
            return
        try:
            is_same = is_same_json(self.keys.decrypt(result["stored_input"], f"input of {step_id[0]}"), text)
        except DecryptionFailed as problem:
            self.end_undecryptable(problem)
            return
        verdict = {"compare_input": "same" if is_same else "different"}
        self.request("start_child", step_id, fields | verdict, on_result, text)

    def send_request(
        self, kind: str, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None
    ) -> None:
        def receive(result: Fields) -> None:
            with self.lock:
                self.unanswered -= 1
                if "error" in result and result["error"].get("code") == "lease_lost":
                    if kind == "save_step":
                        self._save_late(fields, value)
                    elif kind == "fail_step" and "took_ms" in fields:
                        self.note_unsaved([{name: fields[name] for name in RUNNING_FIELDS}])
                self.note_result(result)
                if self.is_ended:
                    return
                on_result(result)
                if "step" in result:
                    if "value_types" in fields and result.get("saved"):  # the response omits them, like the value
                        result["step"]["value_types"] = fields["value_types"]
                    self.record(read_step(self.keys, result["step"], value if result.get("saved") else None))
                self.notify()

        self.unanswered += 1
        self.send_command(kind, fields, receive, value)

    def _save_late(self, fields: Fields, value: str | None) -> None:
        """The step's stream items go with its result, because the end of its stream was lost with the lease."""
        step_id = fields["name"], fields["key"]

        def saved(result: Fields) -> None:
            with self.lock:
                self.unanswered -= 1
                if "error" not in result and step_id in self.unsaved:
                    del self.unsaved[step_id]

        late = self._step_events.get(step_id, StepEvents()).late_fields()
        self.unanswered += 1
        self.send_command("save_step", fields | late | self.mark_fields(step_id), saved, value)

    def mark_fields(self, step_id: StepId) -> Fields:
        return {"cleanup": True} if step_id in self.marked else {}

    # ---- news from the server; these are thread-safe ----

    def receive_steps(self, steps: list[Step], *, is_refresh: bool = False) -> None:
        """With `is_refresh`, the steps are everything after `history.seen`."""
        with self.lock:
            self.unanswered -= is_refresh
            self.is_only_waiting = False
            if self.is_ended:
                return
            for step in steps:
                self.record(step)
            if is_refresh:
                self.history.mark_seen(max((step.seq for step in steps), default=0))
            else:
                self.reported = max(self.reported, *(step.seq for step in steps))
                self.reported_ready |= {step.id for step in steps if step.state == "ready"}
            self.notify()

    def count_call_in_flight(self, change: int) -> None:
        with self.lock:
            self._calls_in_flight += change
            if not self._calls_in_flight and (self.pending or self.drained):
                self.notify()

    def receive_cancel(self, reason: str) -> None:
        with self.lock:
            self.is_only_waiting = False
            self.note_result({"cancel_requested": reason})

    def lose(self, reason: str | None = None) -> None:
        with self.lock:
            self.loss_reason = self.loss_reason or reason
            if self.deferred_losses is None:
                self._lose()
            else:  # the suspension itself may have released the lease
                self.deferred_losses.append(self._lose)

    def check_ending(self, result: Fields) -> None:
        """If the server rejects the last command, the run must not stay leased."""
        self.log_warnings(result)
        if "error" in result and result["error"].get("code") == "lease_lost":
            self.host.settle(self)
        elif "error" in result:
            message = "cannot record the outcome of run %s, so it will run again: %s"
            log.error(message, self.run_id, error_of(result), extra=log_fields(self.claim))
            self.host.send(Command("release", self.lease, lambda _result: None, {"delay_ms": 10_000}))

    def log_warnings(self, result: Fields) -> None:
        for warning in result.get("warnings", ()):
            texts = self.run_id, self.claim.get("task", ""), warning.get("message", ""), warning.get("remedy", "")
            log.warning("run %s of task %s: %s %s", *texts, extra=log_fields(self.claim, warning.get("step")))

    # ---- recording the news ----

    def note_result(self, result: Fields) -> None:
        if "warnings" in result:
            self.log_warnings(result)
        if "paused" in result:
            self.is_paused = True
        if "cancel_requested" in result and self.cancel_reason is None:
            self.cancel_reason = result["cancel_requested"]
            self._prepare_cancellation()
            self.notify()
        if "error" in result and result["error"].get("code") == "lease_lost":
            self._lose()

    def _prepare_cancellation(self) -> None:
        if self.cancel_reason is not None:
            self.cancellation = CancelDelivery(self._cancellation_rule, self.host.grace_s)

    def _lose(self) -> None:
        if not self.is_ended:
            self.is_ended = self.is_lost = True
            self.note_unsaved(self.running_entries())
            self.host.forget(self)
            self.notify()

    def record(self, step: Step) -> None:
        if isinstance(step, UndecryptableStep):
            self.end_undecryptable(step.problem, step)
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
                    self.push_outcome(operation, step.seq)

    def _check_drained(self) -> None:
        if self.drained and (self.is_ended or not (self.executing or self._calls_in_flight)):
            self.drained.set()

    def notify(self) -> None:
        if self.drained:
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
    saved, wanted = ("signal or approval" if one == "signal" else one for one in (step.kind, kind))  # stored alike
    return FlowFabricError(
        f"this run already has a {saved} named {step.id[0]!r}",
        code="config",
        field=step.id[0],
        advice=f"use a different name for this {wanted}",
    )
