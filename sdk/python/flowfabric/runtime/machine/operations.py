"""The things that a task function can wait for: a step, a wait or child runs. Each is a small state machine.

The invocation calls every method with its lock held. An operation learns about its saved steps through `update`, and
does new work only in `start`, so the invocation decides when that happens.
"""

import time
from collections import deque
from collections.abc import Callable, Collection, Mapping
from typing import Protocol

from ...failure_annotations import annotate_failure
from ..protocol.commands import error_of
from .history import Fields, Step, StepId

UNDO_DELAY_MS = 1000  # before a handler tries again to start an undo


class Machine(Protocol):
    """The part of an invocation that its operations use."""

    def count_pending(self) -> int: ...
    def schedule(self, operation: Operation) -> None: ...
    def resolve(self, operation: Operation, seq: int) -> None: ...
    def resolve_with_error(self, operation: Operation, error: Exception) -> None: ...
    def execute(self, operation: FunctionStep) -> None: ...
    def leave(self, delay_ms: int) -> None: ...
    def await_retry(self, step_id: StepId, state: str) -> None: ...
    def request(
        self, kind: str, step_id: StepId, fields: Fields, on_result: Callable[[Fields], None], value: str | None = None
    ) -> None: ...


class Operation:
    is_interruptible = True  # no attempt is in progress
    is_cleanup = False  # a cancellation request is never raised here
    has_cleanup_option = False
    is_marked = False  # it has that option or handles a cancellation request, so the server counts it as cleanup too
    handles_error = False  # it started while the function was handling an exception
    handles_saved_error = False  # it started in the handler of an error that every invocation raises
    undoes_nothing = False  # the task has passed `undoes=[]`
    is_approval = False
    is_timeout = False  # it stands for a timer of asyncio
    is_withdrawable = True
    is_ordered = True  # the outcome has a seq
    sleep_ms = 0  # the duration of a new sleep
    rival_names: Collection[str] = ()  # of the other waits that take the same messages

    position: float | None = None  # of the outcome among the run's outcomes, once that is known
    error: Exception | None = None  # replaces the outcome
    is_closed = False  # the outcome was delivered, or the function has stopped waiting
    is_started = False  # the server knows the step
    has_cancel_record = False  # that record alone decides the outcome
    unconfirmed: Collection[Step] = ()  # failed children, which the server must confirm before the delivery
    ordinal = 0  # counts the operations on the same step
    branch: object = None  # the asyncio task or the thread that waits for it
    wake: Callable[[], None] | None = None

    def __init__(self, kind: str, name: str, key: str) -> None:
        self.kind = kind
        self.id: StepId = name, key
        self.step_ids: Collection[StepId] = (self.id,)

    def update(self, machine: Machine, step_id: StepId, step: Step | None) -> None:
        """Called for each of `step_ids` when the operation is opened, and whenever that step changes."""
        raise NotImplementedError

    def start(self, machine: Machine) -> None:
        raise NotImplementedError

    def mark_as_cleanup(self) -> None:
        """The task has passed `cleanup=True`."""
        self.is_cleanup = self.has_cleanup_option = self.is_marked = True

    def children_needed(self) -> int | None:
        """How many more children must finish before this operation can make progress."""
        return None

    def may_stay(self) -> bool:
        """Whether the run should wait for this operation in its worker, instead of being suspended."""
        return False

    def may_stay_briefly(self) -> bool:
        """The same, but only while outcomes keep arriving."""
        return False

    def check_result(self, machine: Machine, result: Fields) -> None:
        if "error" in result:
            machine.resolve_with_error(self, error_of(result))


class Request(Operation):
    """One command creates the step, and the server finishes it: a wait, or the reading of unread signals."""

    step: Step

    def __init__(self, kind: str, name: str, key: str, command: str, fields: Fields, value: str | None = None) -> None:
        super().__init__(kind, name, key)
        self._command = command
        self._fields = fields
        self._value = value

    def update(self, machine: Machine, step_id: StepId, step: Step | None) -> None:
        if step is None:
            machine.schedule(self)
            return
        self.step, self.is_started = step, True
        if step.seq or not self.is_ordered:
            machine.resolve(self, step.seq)

    def start(self, machine: Machine) -> None:
        self.is_started = True
        machine.request(
            self._command, self.id, self._fields, lambda result: self.check_result(machine, result), self._value
        )


class Listen(Request):
    """A wait for a published event."""

    def __init__(self, name: str, key: str, fields: Fields, subject: str | None) -> None:
        super().__init__("signal", name, key, "wait", fields)
        self.subject = subject  # `fields` omits it if the step already exists


class Charge(Request):
    is_cleanup = True
    is_withdrawable = False

    def __init__(self, unit: str, key: str, amount: int) -> None:
        super().__init__("step", f"charge {unit}", key, "charge", {"unit": unit, "amount": amount})


class ChildStart(Request):
    """Returns as soon as the child exists. That has no seq, so the invocation delivers it before all other outcomes."""

    is_ordered = is_withdrawable = False

    def __init__(self, name: str, key: str, fields: Fields, input_text: str) -> None:
        super().__init__("child", name, key, "start_child", fields, input_text)


class Children(Operation):
    """Starts children, at most `concurrency` at a time, and finishes when the last of them does."""

    is_withdrawable = False
    _is_stay_granted = False

    def __init__(self, name: str, calls: Mapping[str, tuple[Fields, str]], concurrency: int | None = None) -> None:
        """`calls` maps each step key to the fields and the input of its `start_child` command."""
        super().__init__("child", name, next(iter(calls)))
        self.step_ids = [(name, key) for key in calls]
        self.finished: dict[str, Step] = {}
        self._calls = calls
        self._concurrency = concurrency or len(calls)
        self._unstarted: deque[StepId] = deque()

    def update(self, machine: Machine, step_id: StepId, step: Step | None) -> None:
        if step is None:
            self._unstarted.append(step_id)
        elif step.seq:
            self.finished.setdefault(step_id[1], step)  # only the next invocation sees the outcome of a retry
        if len(self.finished) == len(self._calls):
            self.unconfirmed = [step for step in self.finished.values() if step.unconfirmed]
            machine.resolve(self, max(step.seq for step in self.finished.values()))
        elif self._unstarted and (step is None or step.seq):
            machine.schedule(self)

    def start(self, machine: Machine) -> None:
        def started(result: Fields) -> None:
            self._is_stay_granted = "stay" in result
            self.check_result(machine, result)

        # Children that are awaited one by one, as in `asyncio.gather`, each wake the parent, like those of a window.
        size = len(self._calls) if self._concurrency < len(self._calls) else 0
        size = machine.count_pending() if len(self._calls) == 1 else size
        group = {"group_size": size} if size > 1 else {}
        while self._unstarted and self._running() < self._concurrency:
            step_id = self._unstarted.popleft()
            fields, input_text = self._calls[step_id[1]]
            machine.request("start_child", step_id, fields | group, started, input_text)

    def may_stay(self) -> bool:
        return self._is_stay_granted and bool(self._unstarted)

    def may_stay_briefly(self) -> bool:
        return self._is_stay_granted

    def children_needed(self) -> int:
        return 1 if self._unstarted else self._running()

    def _running(self) -> int:
        return len(self._calls) - len(self.finished) - len(self._unstarted)


class ChildResult(Children):
    """Waits for a child that `ChildStart` has started. The task may wait for that child again."""


class FunctionStep(Operation):
    """A step with a function. It is scheduled, takes slots in its limits, executes, and is saved or waits to retry."""

    step: Step
    attempt = 0
    started_after = 0  # the highest seq that the task function had received when the attempt started
    is_start_recorded = False  # of an at-most-once step, which must then be called without delay
    must_execute = False  # the driver calls the function and resets this
    problem: BaseException | None = None  # what the last attempt in this invocation raised
    began = 0.0  # when the function was called, or 0 once that attempt has been reported
    value_types: Collection[object] = ()  # of the function's result

    def __init__(self, name: str, key: str, limits: Collection[str], at_most_once: bool = False) -> None:
        super().__init__("step", name, key)
        self.limits = limits
        self.at_most_once = at_most_once
        self.recorded: Fields = {}  # the step's input, if the task records inputs

    def update(self, machine: Machine, step_id: StepId, step: Step | None) -> None:
        if step and step.seq:
            self.step = step
            machine.resolve(self, step.seq)
        elif self.is_interruptible and (step is None or step.attempts >= self.attempt):
            if step:
                self.attempt, self.is_started = step.attempts, True
                machine.await_retry(self.id, step.state)
            if step is None or step.state == "ready":
                machine.schedule(self)

    def start(self, machine: Machine) -> None:
        def acquired(result: Fields) -> None:
            if result.get("acquired") and not self.is_closed:
                machine.execute(self)
            else:
                self.is_interruptible = True
                self.check_result(machine, result)

        self.is_interruptible = False  # until this attempt has finished
        if self.limits:
            self.is_started = True
            machine.request("acquire", self.id, {"limits": list(self.limits), "attempt": self.attempt}, acquired)
        else:
            machine.execute(self)

    def call_function(self) -> None:
        self.must_execute = True
        if self.wake:
            self.wake()

    def result_fields(self, took_ms: int) -> Fields:
        fields: Fields = {"took_ms": took_ms, "started_after": self.started_after, **self.recorded}
        if self.value_types:
            fields["value_types"] = self.value_types
        return fields

    def running_entry(self) -> Fields:
        """The attempt in progress, as the field `running` of a command lists it."""
        entry = {"name": self.id[0], "key": self.id[1], "attempt": self.attempt, "started_after": self.started_after}
        return {**entry, "took_ms": round((time.monotonic() - self.began) * 1000)}

    def save(self, machine: Machine, value: str, took_ms: int, emitted: int = 0) -> None:
        def saved(result: Fields) -> None:
            if "error" in result:  # fail permanently, so that the effect is not repeated
                message = str(error_of(result))
                self.fail(machine, {"error": {"type": "FlowFabricError", "message": message}, "final": True})

        fields = self.result_fields(took_ms)
        if emitted:
            fields["emitted"] = emitted
        machine.request("save_step", self.id, fields, saved, value)

    def fail(self, machine: Machine, fields: Fields, on_recorded: Callable[[bool], None] | None = None) -> None:
        """The argument of `on_recorded` indicates whether the failure is permanent."""

        def failed(result: Fields) -> None:
            self.is_interruptible = True
            self.check_result(machine, result)
            if on_recorded and "step" in result:
                on_recorded(result["step"]["state"] == "failed")

        fields = {**fields, "attempt": self.attempt, "started_after": self.started_after, **self.recorded}
        self.recorded = {}
        machine.request("fail_step", self.id, fields, failed)


class UndoStep(FunctionStep):
    """Before each attempt, the server records which steps of the failed run it undoes."""

    def __init__(self, name: str, key: str, limits: Collection[str], at_most_once: bool, declaration: Fields) -> None:
        super().__init__(name, key, limits, at_most_once)
        self._declaration = declaration

    def names_steps(self) -> bool:
        return bool(self._declaration["undoes"] or self._declaration.get("undoes_all"))

    def start(self, machine: Machine) -> None:
        def declared(result: Fields) -> None:
            self.is_interruptible = True
            if self.is_closed:
                return
            if result.get("started"):
                FunctionStep.start(self, machine)
            elif "error" in result:
                machine.resolve_with_error(self, annotate_failure(error_of(result), retryable=False))
            elif "step" not in result:  # an undone child is still working, or the handler has missed a late result
                machine.leave(UNDO_DELAY_MS)

        self.is_interruptible, self.is_started = False, True
        machine.request("start_step", self.id, {"attempt": self.attempt, **self._declaration}, declared)
