"""The calls that `Task` and `AsyncTask` share. Each checks its arguments and returns the operation to wait for."""

import datetime
import functools
import logging
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from ..._client.observed_submission import traced_child_fields
from ..._codec.decode import from_json, null_as_empty
from ..._codec.encode import to_json
from ..._codec.message import check_size
from ..._codec.signature import return_type
from ..._codec.unsaved import UnsavedOfChild, error_of_use
from ..._codec.values import ENCODER, dump_json
from ..._definition.approvers import check_approvers
from ..._definition.events import check_event_name, check_subject, listen_step_name
from ..._definition.limits import check_count
from ..._definition.start_window import utc_time
from ..._encryption.commands import LIMIT_POINTERS, MAX_TEXT_BYTES
from ..._telemetry.log_capture import capture_print_and_logging
from ..._telemetry.log_context import log_fields
from ...call import Call
from ...context import running_step
from ...duration import Duration, milliseconds
from ...errors import BadValue, BudgetExceeded, FlowFabricError, StepFailed, TaskEnded, original_error
from ...retries import RetryOptions
from ..execution.session import Session
from ..execution.step_attempt import StepCall
from ..failures.cause import SAVED_FIELDS, restore_cause
from ..failures.failure import wait_timeout
from ..machine.exposed_values import ExposedValues
from ..machine.history import Fields, Step, StepId
from ..machine.invocation import Invocation
from ..machine.operations import (
    Charge,
    Children,
    ChildResult,
    ChildStart,
    FunctionStep,
    Listen,
    Operation,
    Request,
    UndoStep,
)
from ..machine.stream_items import StreamItems
from .child_dicts import ChildDicts
from .child_lists import ChildList, ReadChildren
from .progress import progress_fields
from .unscoped_children import child_key

log = logging.getLogger("flowfabric")

YES = (True, "yes", "y", "ok", "true", "approve", "approved")
REOPENS: Fields = {"reopens": True}
LOG_PIECE = 16_000  # characters, because a log entry holds 64 KiB


class ContinueAsNew(TaskEnded):
    """Unwinds the task function, which can still run steps in its `finally` blocks."""

    def __init__(self, input_text: str) -> None:
        super().__init__()
        self.input_text = input_text


class StepOptions(NamedTuple):
    key: str = ""
    retry: RetryOptions = RetryOptions()
    timeout_ms: int | None = None
    limits: tuple[str, ...] = ()
    cleanup: bool = False
    at_most_once: bool = False
    undoes: tuple[str, ...] | None = None
    undoes_all: tuple[str, ...] | None = None

    def declares_undo(self) -> bool:
        return self.undoes is not None or self.undoes_all is not None

    def undo_option(self) -> str:
        return "undoes" if self.undoes_all is None else "undoes_all"

    def apply_to(self, operation: Operation) -> None:
        if self.declares_undo() and not isinstance(operation, FunctionStep):
            problem = f"{operation.id[0]!r} is not a step with a function"
            raise BadValue(self.undo_option(), problem, "pass the option only to task.step")
        if self.cleanup:
            operation.mark_as_cleanup()


class Pending(NamedTuple):
    """Once the driver has waited for `operation`, `outcome` returns the call's result or raises its error."""

    operation: Operation | None
    read: Callable[[], Any]
    call: StepCall | None = None
    is_repeatable: bool = False

    def outcome(self) -> Any:
        if self.operation and self.operation.error:
            raise self.operation.error
        return self.read()


class Calls:
    _exposed_values: ExposedValues | None = None
    _child_dicts: ChildDicts | None = None

    def __init__(self, session: Session, budget: Mapping[str, int]) -> None:
        self.session = session
        self._budget = budget
        self._counts: dict[tuple[str, str], int] = {}  # of equal charges and log lines
        if session.definition.capture_logs:
            capture_print_and_logging()
            session.write_log = self.write_log

    def step(
        self,
        options: StepOptions,
        name: str,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
    ) -> Pending:
        is_new = self._check_place(name, options.key)
        if is_new and not callable(function):
            advice = f'pass the function without calling it, as in step("{name}", print, "hello")'
            raise BadValue(f"step {name}", f"expected a function, got {function!r}", advice)
        returns = return_type(function)  # an annotation that cannot be resolved is rejected before any effect
        if options.declares_undo():
            operation = self._undo_step(options, name)
        else:
            operation = FunctionStep(name, options.key, options.limits, options.at_most_once)

        def read() -> Any:
            if operation.step.state == "failed":
                raise failure_with_cause(name, operation.step, operation.problem)
            return finished(operation.step).step_result(returns, f"step {name}")

        call = StepCall(operation, function, args, kwargs, returns, options.retry, options.timeout_ms)
        return Pending(operation, read, call)

    def now(self, key: str, name: str) -> Pending:
        self._check_place(name, key)
        clock = Request("step", name, key, "save_step", {"clock": True})
        return Pending(clock, lambda: utc_time(finished(clock.step).step_result(int, f"step {name}")))

    def sleep(self, key: str, name: str, length: Duration | datetime.datetime) -> Pending:
        fields = {}
        if self._check_place(name, key):
            if isinstance(length, datetime.datetime):
                fields["until"] = max(1, round(length.timestamp() * 1000))
            else:
                fields["duration_ms"] = milliseconds(length, name, may_be_negative=True)
        wait = Request("sleep", name, key, "wait", fields)
        wait.sleep_ms = fields.get("duration_ms", 0)
        return Pending(wait, lambda: finished(wait.step) and None)

    def signal(self, key: str, name: str, kind: Any, timeout: Duration | None, asks: Fields | None = None) -> Pending:
        fields: Fields = {"signal": name, **asks} if asks else {"signal": name}
        is_new = self._check_place(name, key)
        if is_new and timeout is not None:
            fields["duration_ms"] = milliseconds(timeout, "timeout", may_be_negative=True)
        elif is_new and isinstance(kind, str | int | float | datetime.timedelta):
            raise BadValue("kind", f"expected a type, got {kind!r}", f"to limit the wait, pass timeout={kind!r}")
        wait = Request("signal", name, key, "wait", fields)
        wait.is_approval = bool(asks)

        def read() -> Any:
            if wait.step.state == "timed_out":
                raise wait_timeout(wait.id, f"the signal or approval {name!r}")
            return signal_value(finished(wait.step), kind)

        return Pending(wait, read)

    def listen(self, key: str, name: str, kind: Any, subject: str | None, timeout: Duration | None) -> Pending:
        step_name = listen_step_name(check_event_name(name))
        fields: Fields = {"event": name}
        if self._check_place(step_name, key):
            if isinstance(kind, str | int | float | datetime.timedelta):
                raise BadValue("kind", f"expected a type, got {kind!r}", "pass subject= and timeout= by name")
            if subject is not None:
                fields["subject"] = check_subject(subject)
            if timeout is not None:
                fields["duration_ms"] = milliseconds(timeout, "timeout", may_be_negative=True)
        wait = Listen(step_name, key, fields, subject)

        def read() -> Any:
            if wait.step.state == "timed_out":
                raise wait_timeout(wait.id, f"the event {name!r}")
            return signal_value(finished(wait.step), kind, step_name)

        return Pending(wait, read)

    def approval(self, key: str, name: str, question: str, timeout: Duration | None, approvers: object) -> Pending:
        if not isinstance(question, str):
            raise BadValue("question", f"expected a string, got {question!r}", 'use a value such as "Ship it?"')
        asks: Fields = {"question": question}
        if approvers is not None:
            asks["approvers"] = check_approvers(approvers)
        wait = self.signal(key, name, Any, timeout, asks)

        def read() -> bool:
            answer = wait.read()
            return (answer.strip().lower() if isinstance(answer, str) else answer) in YES

        return Pending(wait.operation, read)

    def signals(self, key: str, name: str, kind: Any) -> Pending:
        self._check_place(name, key)
        request = Request("step", f"signals {name}", key, "take_signals", {"signal": name})

        def read() -> list[Any]:
            values = []
            for value in finished(request.step).value(Any, name):
                try:
                    values.append(from_json(value, kind, f"signal {name}"))
                except BadValue as problem:  # the others in the list must not be lost with it
                    line = f"skipped a signal that cannot be decoded: {problem}"
                    self._post("log", {"text": line + "\n", "id": self._line_id(line)})
                    log.warning("run %s %s", self.session.invocation.run_id, line)
            return values

        return Pending(request, read)

    def all(self, scope: str, name: str, calls: object, concurrency: int | None, return_exceptions: bool) -> Pending:
        """If a list may have changed, the outcome is another `Pending` to wait for."""
        self._check_place(name, scope)
        if concurrency is not None:
            check_count(concurrency, "concurrency", 10)
        given: dict[Any, Any] = {0: None}
        if isinstance(calls, Iterable):
            given = dict(calls) if isinstance(calls, Mapping) else dict(enumerate(calls))
        if not all(isinstance(call, Call) for call in given.values()):
            advice = "pass a value such as {photo: resize.call(photo) for photo in photos}"
            raise BadValue(name, "task.all expects a dict of calls or a list of calls", advice)
        if isinstance(calls, Mapping):
            return self._child_dict(scope, name, given, concurrency, return_exceptions)
        items = ChildList(self.session, name, scope, list(given.values()))
        if not items.may_have_changed():
            return self._child_list(name, given, items, concurrency, return_exceptions)
        started = ReadChildren(self.session.invocation, name)

        def match() -> Pending:
            items.match(started.children)
            return self._child_list(name, given, items, concurrency, return_exceptions)

        return Pending(started, match)

    def _child_dict(
        self, scope: str, name: str, calls: dict[Any, Call[Any]], concurrency: int | None, return_exceptions: bool
    ) -> Pending:
        keys = {key: key_text(key, name) for key in calls}
        if len(set(keys.values())) < len(keys):
            raise BadValue(name, "two keys become the same string in JSON", "use keys of one type")
        if scope:
            keys = {key: child_key(self.session, name, scope, text) for key, text in keys.items()}
        with self.session.invocation.lock:
            dicts = self._child_dicts = self._child_dicts or ChildDicts(self.session.invocation)
            tag = dicts.next_tag(name, scope)
            was_adopted = bool(dicts.adopted) and any((name, key) in dicts.adopted for key in keys.values())
            omitted = dicts.adopt_omitted(name, tag, set(keys.values()))
        shared = REOPENS | {"inputs_digest": tag}
        commands = {keys[key]: (self._child_fields(call) | shared, call.input) for key, call in calls.items()}
        commands |= dict.fromkeys(omitted, (shared, "null"))  # never sent, because their steps exist
        children = Children(name, commands, concurrency) if commands else None

        def read() -> dict[Any, Any]:
            raise_omitted_failure(children, omitted)
            return child_results(children, calls, keys, return_exceptions)

        return Pending(children, read, is_repeatable=was_adopted)

    def _child_list(
        self, name: str, calls: dict[int, Call[Any]], items: ChildList, concurrency: int | None, return_exceptions: bool
    ) -> Pending:
        keys, shared = dict(enumerate(items.keys)), REOPENS | {"inputs_digest": items.digest}
        commands = {keys[item]: (self._child_fields(call) | shared, call.input) for item, call in calls.items()}
        for key, child in items.omitted.items():
            commands[key] = {"task": child.task} | shared, child.input or "null"
        children = Children(name, {key: commands[key] for key in items.all_keys()}, concurrency) if commands else None

        def read() -> list[Any]:
            if not (return_exceptions and self.session.invocation.is_lenient()):
                raise_omitted_failure(children, items.omitted)
            return list(child_results(children, calls, keys, return_exceptions).values())

        return Pending(children, read)

    def run(self, key: str, name: str, call: Call[Any], *, is_started: bool = False) -> Pending:
        self._check_child(name, key, call)
        may_decline = self.session.definition.cancellation == "once" or self.session.invocation.is_lenient()
        may_wait_again = is_started and may_decline
        child = (ChildResult if may_wait_again else Children)(name, {key: (self._child_fields(call), call.input)})

        def read() -> Any:
            if has_failed(child.finished[key]):
                raise failure_of(name, child.finished[key])
            return child_result(child.finished[key], call.returns(), name)

        return Pending(child, read, is_repeatable=is_started)

    def start(self, key: str, name: str, call: Call[Any], detached: bool) -> Pending:
        """The outcome is the child's ID."""
        self._check_child(name, key, call)
        start = ChildStart(name, key, {**self._child_fields(call), "detached": bool(detached)}, call.input)
        return Pending(start, lambda: start.step.child)

    def child_result(self, key: str, name: str, call: Call[Any], detached: bool) -> Pending:
        if detached:
            advice = "start it without detached=True, or look it up with app.find(child.id)"
            raise FlowFabricError(f"cannot wait for the detached child {name!r}", code="config", advice=advice)
        return self.run(key, name, call, is_started=True)

    def charge(self, key: str, unit: str, amount: int, is_in_branch: bool) -> Pending:
        """Without a key, the function's second charge is its second in every invocation. Branches may take turns in a
        different order, so their charges are counted by amount, and only equal ones can be confused.
        """
        if isinstance(amount, bool) or not isinstance(amount, int) or amount < 0:
            advice = "use an integer of 0 or more, such as a number of cents"
            raise BadValue(unit, f"{amount!r} is not a valid amount", advice)
        self._check_place(f"charge {unit}", key)
        if not key:
            row = str(amount) if is_in_branch else ""
            key = f"{row}#{self._count(f'charge {unit}', row)}"
        charge = Charge(str(unit), key, amount)
        if self._budget and unit not in self._budget:
            self._warn_if_misspelled(unit)

        def read() -> int:
            used, limit = int(charge.step.value(int, f"charge {unit}")), self._budget.get(unit)
            if limit is not None and used > limit:
                raise BudgetExceeded(unit, used, limit)
            return used

        return Pending(charge, read, is_repeatable=True)

    def continue_as_new(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> ContinueAsNew:
        self._check_place("continue_as_new", "")
        return ContinueAsNew(self.session.definition.signature.pack_json(args, kwargs))

    def emit(self, value: object) -> None:
        text = self.session.invocation.keys.check_message_size(dump_json(value, "event"), "event")
        check_size(text, "event", "split it into several events")
        session = self.session
        if not session.streams:
            with session.invocation.lock:
                session.streams = session.streams or [StreamItems(run) for run in session.runs]
        for stream in session.streams:
            stream.emit(text, running_step.get())

    def expose(self, name: str, value: object) -> None:
        with self.session.invocation.lock:
            values = self._exposed_values = self._exposed_values or ExposedValues(self.session)
        values.expose(name, value)

    def log(self, values: tuple[object, ...], is_lasting: bool = False) -> None:
        self.write_log(" ".join(map(str, values)) + "\n", is_lasting)

    def write_log(self, text: str, is_lasting: bool = False) -> None:
        text = text.encode(errors="replace").decode()
        length = MAX_TEXT_BYTES // 4 if self.session.invocation.keys.encrypts else LOG_PIECE
        pieces = [text[first : first + length] for first in range(0, len(text), length)]
        for piece in pieces:
            self._post("log", {"text": piece, "id": self._line_id(piece)}, is_lasting)

    def progress(self, percent: float | None, message: str | None, is_lasting: bool = False) -> None:
        fields, correction = progress_fields(percent, message)
        if correction and self._count("progress", "corrected") == 1:
            run = self.session.invocation
            warning = "run %s reported the progress %.60r, which %s. Use a number from 0 to 100."
            log.warning(warning, run.run_id, percent, correction, extra=log_fields(run.claim))
        if running_step.get() or self.session.definition.batch_size:
            self._post("progress", fields, is_lasting)
        elif not self.session.is_replaying():
            self._post("progress", fields | {"started_after": self.session.invocation.delivered}, is_lasting)

    def _post(self, kind: str, fields: Fields, is_lasting: bool = False) -> None:
        """With `is_lasting`, this returns only once a crash of the process could no longer lose the command."""

        def check(result: Fields) -> None:
            if "error" in result and result["error"].get("code") != "lease_lost":
                reason, extra = result["error"].get("message"), log_fields(runs[0].claim)
                log.warning("cannot save the %s of run %s: %s", kind, runs[0].run_id, reason, extra=extra)

        runs = [run for run in self.session.runs if not run.is_ended]
        if not runs:
            raise TaskEnded
        is_lasting = is_lasting and not self.session.invocation.is_replaying()  # a replayed line is stored already
        for wait in [run.post(kind, fields, check, is_lasting=is_lasting) for run in runs]:
            if wait:
                wait()

    def _line_id(self, piece: str) -> str:
        """A later invocation writes the same lines with the same IDs, so the server stores them once."""
        if running_step.get():
            return os.urandom(16).hex()
        import hashlib  # slow to import, and most tasks write no log

        prefix = self.session.invocation.claim.get("idempotency_prefix", "")  # changes with continue_as_new
        if prefix.endswith("\n0\n"):  # the run has not continued, and an older SDK may have logged the line
            prefix = ""
        content = hashlib.sha256((prefix + piece).encode(errors="replace")).hexdigest()
        return f"{content}/{self._count('log', content)}"

    def _count(self, what: str, which: str) -> int:
        with self.session.invocation.lock:
            count = self._counts[what, which] = self._counts.get((what, which), 0) + 1
            return count

    def _check_place(self, name: str, key: str) -> bool:
        """Returns whether the step is new. A saved step ignores its arguments, so those are checked only then."""
        if self.session.violation:
            raise self.session.violation
        if not isinstance(name, str):
            advice = 'pass the name first, as in step("charge", charge, card)'
            raise BadValue("name", f"expected a step name, got {name!r}", advice)
        if step := running_step.get():
            step._has_nested_call = True
            advice = "steps and waits cannot be nested, so move the call to the task function"
            raise FlowFabricError(f"{name!r} was called inside another step", code="config", field=name, advice=advice)
        if self.session.definition.batch_size:
            problem = f"{name!r} was called in a batch task, which cannot have steps or waits"
            raise FlowFabricError(problem, code="config", field=name, advice="call the function directly")
        return (name, key) not in self.session.invocation.history.steps

    def _undo_step(self, options: StepOptions, name: str) -> FunctionStep:
        invocation = self.session.invocation
        option = options.undo_option()
        if not (invocation.failed_steps or options.undoes or options.undoes_all):
            operation = FunctionStep(name, options.key, options.limits, options.at_most_once)
            operation.undoes_nothing = True
            return operation
        if not invocation.failed_steps:
            problem = f"the step {name!r} is not in an after_failure handler"
            raise BadValue(option, problem, "move it to the task's handler, or use cleanup=True instead")
        declaration: Fields = {"undoes": options.undoes or (), "after": invocation.failed_steps.last}
        if options.undoes_all or not options.undoes:  # this field makes the command an undo, even if it is empty
            declaration["undoes_all"] = options.undoes_all or ()
        return UndoStep(name, options.key, options.limits, options.at_most_once, declaration)

    def _child_fields(self, call: Call[Any]) -> Fields:
        if call.limit_pointers and self.session.invocation.keys.encrypts:
            return {**traced_child_fields(call), LIMIT_POINTERS: call.limit_pointers}
        return traced_child_fields(call)

    def _check_child(self, name: str, key: str, call: object) -> None:
        self._check_place(name, key)
        if not isinstance(call, Call):
            raise BadValue(name, f"expected a call, got {call!r}", "pass a value such as resize.call(photo)")

    def _warn_if_misspelled(self, unit: str) -> None:
        """This is no error, because a run may count a unit that it does not limit."""
        invocation = self.session.invocation
        if self._count("unit", unit) > 1 or any(name == f"charge {unit}" for name, _ in list(invocation.history.steps)):
            return
        import difflib

        for meant in difflib.get_close_matches(str(unit).lower(), self._budget, n=1, cutoff=0.8):
            message = "run %s charged %r, which is not in its budget. Did you mean %r?"
            log.warning(message, invocation.run_id, unit, meant)


class Withdrawn(TimeoutError):
    """An earlier invocation cancelled the step or wait, usually through `asyncio.wait_for`."""


def finished(step: Step) -> Step:
    if step.state == "withdrawn":
        raise Withdrawn(f"{step.id[0]!r} was cancelled by an earlier invocation, and is not started again")
    return step


def child_result(step: Step, kind: Any, field: str) -> Any:
    with null_as_empty():
        return step.value(kind, field)


def unreached_children(run: Invocation) -> list[Pending]:
    """The function has returned. The children of a `task.all` that it has not reached count as omitted."""
    groups: dict[str, dict[str, tuple[Fields, str]]] = {}
    with run.lock:
        if run.is_lenient() or run.is_ended or not run.is_live or run.cancel_reason is not None:
            return []
        for step in run.history.steps.values():
            if step.inputs_digest and step.state != "completed" and not run.is_used(step.id):
                groups.setdefault(step.id[0], {})[step.id[1]] = {}, "null"  # never sent, because the step exists
    waits = [(Children(name, commands), commands) for name, commands in groups.items()]
    return [Pending(children, functools.partial(raise_omitted_failure, children, keys)) for children, keys in waits]


def raise_omitted_failure(children: Children | None, omitted: Iterable[str]) -> None:
    """The result of `task.all` has no place for such a failure."""
    for key in omitted:
        if children and has_failed(step := children.finished[key]):
            raise failure_of(f"{step.id[0]}[{key}]", step)


def child_results(
    children: Children | None, calls: dict[Any, Call[Any]], keys: dict[Any, str], return_exceptions: bool
) -> dict[Any, Any]:
    """`keys` has the step key of each call."""
    if children is None:
        return {}
    name, steps = children.id[0], {key: children.finished[keys[key]] for key in calls}
    failures = {key: failure_of(f"{name}[{key!r}]", step) for key, step in steps.items() if has_failed(step)}
    if failures and not return_exceptions:
        raise next(iter(failures.values()))
    results = {
        key: failures.get(key) or child_result(step, calls[key].returns(), f"{name}[{key!r}]")
        for key, step in steps.items()
    }
    if return_exceptions:
        return {key: error_of_use(r) if type(r) is UnsavedOfChild else r for key, r in results.items()}
    return results


def signal_value(step: Step, kind: Any, field: str = "") -> Any:
    try:
        return step.value(kind, field or f"signal {step.id[0]}")
    except BadValue as problem:
        vars(problem)["_signal_wait"] = step.id
        raise


def has_failed(step: Step) -> bool:
    return step.state != "completed"


def failure_of(name: str, step: Step) -> StepFailed:
    error = step.error or {}
    reason = error.get("message", "").partition(SAVED_FIELDS)[0]
    details = to_json(error.get("details"), name)
    failure = StepFailed(name, reason, error.get("type", ""), details, original=original_error(error))
    failure._step_id = step.id
    return failure


def failure_with_cause(name: str, step: Step, problem: BaseException | None) -> StepFailed:
    failure = failure_of(name, step)
    failure.__cause__ = restore_cause(failure, step.error or {}) if problem is None else problem
    return failure


def key_text(key: object, where: str) -> str:
    """A child's key, as `ff steps` and the console show it."""
    written = to_json(key, where)
    return written if isinstance(written, str) else ENCODER.encode(written)


def undecodable_signal(problems: list[BaseException]) -> StepId | None:
    """The wait whose signal caused one of these errors."""
    waits: Iterator[StepId | None] = (getattr(problem, "_signal_wait", None) for problem in problems)
    return next(filter(None, waits), None)
