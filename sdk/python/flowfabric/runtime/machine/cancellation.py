"""Which operations of an invocation a cancellation request is due at, and which work must wait for it.

The server picks the receivers among those operations, and records each as a step whose seq orders it like any other
outcome. Replaying those records rebuilds the state here, so none of it is stored.
"""

import threading
import time
from collections.abc import Callable, Collection, Mapping
from typing import Protocol

from ..._encryption.keyring import Keyring
from ...errors import CancelAsked, StepFailed
from ..failures.failure import members_of
from .driver import Driver
from .history import Fields, History, Step, StepId
from .operations import FunctionStep, Machine, Operation

CANCEL_STEP = "cancel requested"  # saved as a failed step, so that retrying the run deletes it
MAX_FINAL_DELIVERIES = 100  # a branch that keeps swallowing the request must not keep its run from ending
MAX_LATE_DELIVERIES = 1000  # the same, for a child that keeps ignoring the errors of new branches
ASK_CHILD_ORDINAL = 1_000_000  # of the record that waits for a spared child; no operation has this ordinal


class Cancellable(Machine, Protocol):
    """The part of an invocation that the delivery of a request uses."""

    cancel_reason: str | None
    drained: threading.Event | None
    driver: Driver | None
    executing: set[FunctionStep]
    history: History
    is_ended: bool
    is_suspended: bool
    keys: Keyring
    pending: dict[Operation, None]
    scheduled: dict[Operation, None]
    unanswered: int

    def detach(self, operation: Operation) -> None: ...
    def end(self, kind: str, fields: Fields) -> None: ...
    def follow_cancel_record(self, operation: Operation, record: Step) -> None: ...
    def notify(self) -> None: ...
    def patience_s(self, branch: object = None) -> float: ...
    def push_outcome(self, operation: Operation, position: float) -> None: ...
    def record(self, step: Step) -> None: ...
    def replay_patience_s(self) -> float: ...
    def running_entries(self) -> list[Fields]: ...
    def send_request(self, kind: str, fields: Fields, on_result: Callable[[Fields], None]) -> None: ...
    def start(self, operation: Operation) -> None: ...
    def wait_for_outcomes(self) -> float | None: ...


class Cancellation:
    is_raised = False
    is_delivering = False  # a `deliver_cancel` is unanswered
    is_declined = False  # the server knows that the function continues with ordinary work
    is_binding = False  # the server has reported that the run may not decline
    is_group_exiting = False  # a TaskGroup is cancelling its branches because of the request
    end_run: Callable[[], None] | None = None  # set once the task function has raised

    def __init__(self, rule: str, grace_s: float) -> None:
        self.rule = rule
        self._grace_s = grace_s
        self._grace_end: float | None = None
        self._final_deliveries = self._late_deliveries = 0
        self.spared_children: set[StepId] = set()  # their `result()` has received the request
        # Branches, under the rule "once":
        self._first: Operation | None = None  # the first receiver, until its error ends its branch
        self._open: set[object] = set()  # had an open operation when the function last settled
        self.owed: set[object] = set()  # were open when that branch ended
        self._received: set[object] = set()
        self._raised_at = 0.0  # the position of the first receiver

    def note_raised(self, operation: Operation, pending: Collection[Operation]) -> None:
        if not self.is_raised:
            self._raised_at = operation.position or 0
            self._first, self._open = operation, {other.branch for other in pending}
        self.is_raised = True
        self.owed.discard(operation.branch)
        self._received.add(operation.branch)

    def follow_history(self, operation: Operation, step: Step | None) -> None:
        """An unmarked step that started after the request shows that an older worker applied the rule "once".

        The run keeps that rule, or it would lose the rest of its cleanup, or a declined request would take effect.
        """
        if not self.is_raised or step is None or step.state == "withdrawn" or operation.is_cleanup or operation.ordinal:
            return
        if not step.seq or step.seq > self._raised_at:
            self.rule = "once"

    def note_settled(self, pending: Collection[Operation], driver: Driver) -> None:
        if self._first and driver.has_ended_branch(self._first):
            self._first = None
            self.owed |= self._open - self._received
        elif self._first:
            self._open = {operation.branch for operation in pending}

    def note_delivery(self) -> None:
        self.is_delivering = True
        self._final_deliveries += self.end_run is not None

    def owe(self, branch: object) -> None:
        """A TaskGroup has passed the request on to this branch."""
        self.owed.add(branch)
        self.is_group_exiting = True

    def owe_late(self, operations: Collection[Operation]) -> bool:
        """Passes the request on to branches that were queued when it was raised. Returns False at the limit."""
        self._late_deliveries += 1
        if self._late_deliveries > MAX_LATE_DELIVERIES:
            return False
        self.owed.update(operation.branch for operation in operations)
        return True

    def handling_branch(self) -> object:
        """The branch that may still pass the request on, or None."""
        return self._first.branch if self._first and self.rule == "once" else None

    def due_at(self, pending: Collection[Operation]) -> list[Operation]:
        """The operations to offer to the server, oldest first."""
        eligible = [operation for operation in pending if not (operation.is_cleanup or operation.has_cancel_record)]
        if self.end_run is not None:
            return eligible if self._final_deliveries < MAX_FINAL_DELIVERIES else []
        if self.rule == "all":
            return eligible
        if self.is_raised:
            return [operation for operation in eligible if operation.branch in self.owed]
        if any(operation.has_cancel_record for operation in pending):
            return []
        return sorted(eligible, key=lambda operation: operation.is_ordered)  # `task.start` precedes all other outcomes

    def has_only_ordinary_work(self, pending: Collection[Operation]) -> bool:
        """Whether all open branches have handled the request, and the server doesn't know that the run continues."""
        if self.is_declined or not self.is_raised or self.end_run is not None or self.due_at(pending):
            return False
        return not any(operation.is_cleanup or operation.has_cancel_record for operation in pending)

    def children_to_ask(self, scheduled: Collection[Operation], steps: Mapping[StepId, Step]) -> list[StepId]:
        """A spared child is asked once a compensation is about to start."""
        children = self.unfinished_children(steps) if any(map(is_compensation, scheduled)) else {}
        return sorted(child for child, record in children.items() if record is None)

    def unfinished_children(self, steps: Mapping[StepId, Step]) -> dict[StepId, Step | None]:
        """The spared children that a compensation must wait for, with the records that limit the wait."""
        children = (child for child in self.spared_children if not steps[child].seq)
        records = {child: steps.get(record_id(child, ASK_CHILD_ORDINAL)) for child in children}
        return {child: record for child, record in records.items() if not (record and record.seq)}

    def held(self, pending: Collection[Operation], steps: Mapping[StepId, Step]) -> set[Operation]:
        """The operations that must not start. An effect that started during cleanup could end after its undoing."""
        held = set(self.due_at(pending))
        is_cleaning_up = any(operation.is_cleanup and not operation.is_timeout for operation in pending)
        if not self.is_raised or self.end_run is not None or is_cleaning_up:
            held.update(one for one in pending if one.kind in ("step", "child") and not one.is_cleanup)
        if any(one.has_cancel_record and one.position is None for one in pending):  # its children are still cleaning up
            held.update(one for one in pending if one.kind in ("step", "child"))
        if self.unfinished_children(steps):
            held.update(filter(is_compensation, pending))
        return held

    def is_complete(self, pending: Collection[Operation]) -> bool:
        """Whether the function has raised, and the other branches have finished their cleanup."""
        is_needed = (operation.is_cleanup or operation.has_cancel_record for operation in pending)
        return self.end_run is not None and not any(is_needed) and not self.due_at(pending)

    def grace_left_s(self, is_executing: bool) -> float:
        """How much longer to wait for the running attempts. The first call with one starts the grace period."""
        if not is_executing:
            self._grace_end = None
            return 0
        self._grace_end = self._grace_end or time.monotonic() + self._grace_s
        return max(0, self._grace_end - time.monotonic())


def is_compensation(operation: Operation) -> bool:
    return operation.has_cleanup_option and has_effect(operation)


def has_effect(operation: Operation) -> bool:
    return isinstance(operation, FunctionStep) or operation.kind == "child"


def note_handled_error(operation: Operation, handled: BaseException, implies_cleanup: bool) -> None:
    """The operation starts while the function handles an error.

    A wait in `except TimeoutError` is ordinary work, which the request must still reach.
    """
    operation.handles_error = True
    operation.handles_saved_error = all(isinstance(member, StepFailed) for member in members_of(handled))
    if not implies_cleanup:
        return
    if is_caused_by_request(handled):
        operation.is_cleanup = operation.is_marked = True
    elif isinstance(operation, FunctionStep):
        operation.is_cleanup = True


def is_caused_by_request(problem: BaseException | None) -> bool:
    seen: set[int] = set()  # contexts may form a cycle
    while problem is not None and id(problem) not in seen:
        if any(isinstance(member, CancelAsked) for member in members_of(problem)):
            return True
        seen.add(id(problem))
        problem = problem.__context__
    return False


def cancel_step_id(operation: Operation) -> StepId:
    return record_id(operation.id, operation.ordinal)


def record_id(step_id: StepId, ordinal: int) -> StepId:
    """The step that records a cancellation request for an operation. It is stored, so its format must not change."""
    name, key = step_id
    place = f"{name}/{key}/{ordinal}"
    if len(place.encode()) > 200:
        import hashlib  # slow to import, and rarely needed

        place = hashlib.sha256(place.encode()).hexdigest()
    return CANCEL_STEP, place
