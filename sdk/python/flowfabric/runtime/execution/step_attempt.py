"""One call of a step's function, and the report of its outcome."""

import time
import types
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from ..._codec.decimals import list_decimals
from ..._codec.unsaved import dump_result
from ...context import StepInfo, running_step, running_task
from ...errors import BadValue
from ...retries import RetryOptions
from ..calls.step_input import step_input
from ..failures.cause import saved_fields_line
from ..failures.failure import failure_fields, snooze_ms_of
from ..machine.backoff_wait import MAX_BACKOFF_S, BackoffWait, backoff_s
from ..machine.history import Fields
from ..machine.operations import FunctionStep, UndoStep
from ..machine.snooze import snooze_from_step
from .observation import Observation, is_observed
from .session import Session
from .stragglers import POLL_S, Straggler

NO_SLOT_DELAY_MS = 1000
MIN_UNDO_RETRIES = 30  # the server applies this to an undo that sets no retries


class StepCall(NamedTuple):
    operation: FunctionStep
    function: Callable[..., Any]
    args: tuple[Any, ...]
    kwargs: dict[str, Any]
    returns: Any
    retry: RetryOptions
    timeout_ms: int | None


def timeout_error(name: str, timeout_ms: int) -> TimeoutError:
    return TimeoutError(f"step {name!r} exceeded its timeout of {timeout_ms / 1000:g} s")


class StepAttempt:
    """Both drivers call the step's function inside `with attempt:`, and then call `complete` or `fail`."""

    _is_reported = False
    _was_held_back = False
    _observation: Observation | None = None
    _timeout: TimeoutError | None = None
    cancel_coroutine: Callable[[], None] | None = None  # thread-safe, and set only in an isolated async task

    def __init__(self, session: Session, call: StepCall) -> None:
        operation = call.operation
        operation.must_execute = False
        self.info = StepInfo(*operation.id, operation.attempt, session.invocation.idempotency_prefix(operation.id))
        retries = 0 if operation.at_most_once else call.retry.retries
        if retries is None:
            retries = session.invocation.claim.get("retries", 0)
            if type(operation) is UndoStep:
                retries = max(retries, MIN_UNDO_RETRIES)
        self.info.retries_left = max(0, retries - operation.attempt)
        self.limits = operation.limits
        self.timeout_ms = None if session.services.supervise_step else call.timeout_ms  # for the driver to enforce
        self._session = session
        self._call = call
        if session.definition.record_inputs and operation.attempt == 0:
            operation.recorded = {"input": step_input(call.function, call.args, call.kwargs)}
        self._began = time.monotonic()
        self._entries: list[int] = []  # at most one

    def __enter__(self) -> None:
        self._began = time.monotonic()
        session, info, call = self._session, self.info, self._call
        call.operation.began = self._began
        invocation, started_after = session.invocation, call.operation.started_after
        session.running.add(self)
        tracker = session.services.running_steps
        entry = tracker.add(invocation.lease, info.name, info.key, info.attempt, started_after, call.timeout_ms)
        self._entries.append(entry)
        if (supervise_step := session.services.supervise_step) and (call.timeout_ms or call.operation.is_marked):
            supervise_step(entry, call.operation.is_marked, self._timeout_fields())
        self._token = running_step.set(info)
        self._task_token = running_task.set(session)  # a thread that the task has started inherits no context
        if is_observed(self._session):
            self._observation = Observation(self._session, self.info)
            try:
                self._observation.enter_middleware(self._session, self.info)
            except BaseException as problem:
                self.__exit__(None, problem, None)
                raise

    def __exit__(self, _kind: object, problem: BaseException | None, _traceback: object) -> None:
        if self._observation and not isinstance(problem, GeneratorExit):
            if self.is_unwanted() and not self._timeout:
                self._observation.end("interrupted", None)
            elif problem is not None and self._snooze_ms(self._timeout or problem) is not None:
                self._observation.end("suspended", None)
            else:
                failure = self._timeout or problem
                self._observation.end("completed" if failure is None else "failed", failure)
        running_step.reset(self._token)
        running_task.reset(self._task_token)
        self._remove_entry()
        self._session.running.discard(self)

    def pauses(self) -> Iterator[float]:
        """Yields the seconds to sleep before calling the function, while an earlier call is still running."""
        session = self._session
        stragglers, slots = session.services.stragglers, session.abandoned_slots()
        if not (stragglers.current or (slots and slots.abandoned)) or self._call.operation.is_start_recorded:
            return
        self._was_held_back = True
        run_id, step_id = session.invocation.run_id, self._call.operation.id
        while slots and stragglers.count() and not slots.is_usable() and not self.is_unwanted():
            self._release_run(lambda: NO_SLOT_DELAY_MS)
            yield POLL_S
        for seconds in stragglers.pauses(run_id, step_id, self.limits, self.is_unwanted):
            self._release_run(lambda: stragglers.delay_ms(run_id, step_id, {}))
            yield seconds

    def _release_run(self, delay_ms: Callable[[], int]) -> None:
        """Pauses the run's timeout while this step is held back, unless that would interrupt another step."""
        invocation = self._session.invocation
        if self._session.pausable_timeout_ms():
            with invocation.lock:
                if not invocation.is_ended and invocation.is_only_execution() and (delay := delay_ms()):
                    invocation.end("release", {"delay_ms": delay})

    def may_begin(self) -> bool:
        """Call this after `pauses`. The worker may have begun to stop in the meantime."""
        run, operation = self._session.invocation, self._call.operation
        if self.is_unwanted():
            return False
        if operation.is_start_recorded or not (operation.at_most_once or self._was_held_back):
            return True
        with run.lock:
            return run.clear_for_call(operation, self._was_held_back)

    def is_unwanted(self) -> bool:
        return self.info._is_abandoned or self._session.invocation.is_ended

    def is_abort(self, problem: BaseException) -> bool:
        return self._session.is_abort(problem)

    def complete(self, value: Any) -> None:
        where = f"step {self.info.name}"
        if type(value) is types.CoroutineType:  # `isinstance` would count as a use of an unsaved value
            value.close()
            advice = "define the task with `async def` and annotate its first parameter as AsyncTask"
            mistake = "the step function is async, but the task is not"
            if self._session.definition.is_async:
                mistake, advice = "the step function returned a coroutine", "await it inside the step"
            self.fail(BadValue(where, mistake, advice), is_final=True)
            return
        try:
            text = dump_result(value, where, self._call.returns, keeps_decimals=True)
            value_types = list_decimals(value, text, self._call.returns, where)
        except Exception as problem:
            self.fail(problem, is_final=True)  # the effect has happened, so it must not be repeated
            return
        invocation = self._session.invocation
        with invocation.lock:
            if self._claim_report():
                self._call.operation.value_types = value_types
                invocation.save(self._call.operation, text, self._took_ms(), self.info._events)

    def fail(self, problem: BaseException, *, is_final: bool = False) -> None:
        fields, snooze_ms = self._failure_fields(problem, is_final), self._snooze_ms(problem)
        with self._session.invocation.lock:
            if not self._claim_report():
                return
            if snooze_ms is None or is_final:
                self._report_failure(problem, fields)
            else:
                snooze_from_step(self._session.invocation, self._call.operation, snooze_ms)

    def _snooze_ms(self, problem: BaseException) -> int | None:
        return None if self._call.operation.at_most_once else snooze_ms_of(problem)

    def _report_failure(self, problem: BaseException, fields: Fields) -> None:
        session, operation = self._session, self._call.operation
        run = session.invocation

        def recorded(is_permanent: bool) -> None:
            session.services.reports.report_failure(run.claim, self.info, problem, is_permanent)
            if session.services.client.is_inline:  # only the backoff of a suspended run can be skipped
                return
            if operation.id in run.marked and not (is_permanent or operation.handles_saved_error):
                wait = run.backoff_wait = run.backoff_wait or BackoffWait(session.services.grace_s)
                delay_s = backoff_s(fields, session.definition.retry.backoff, self.info.attempt)
                wait.note_failure(operation.id, delay_s)
                session.services.extend_timeout(run, min(delay_s, MAX_BACKOFF_S))

        run.recent_steps_ms.append(fields["took_ms"])
        if run.end_execution(operation):
            operation.problem = problem
            operation.fail(run, fields, recorded)

    def drop_result(self) -> None:
        """A coroutine that is cancelled may return early, with a partial result."""
        self._is_reported = True
        if self._session.invocation.is_ended:
            self._call.operation.began = 0

    def expire(self, entry: int) -> FunctionStep | None:
        """In an isolated process, drops the outcome if this attempt has the entry and is still running.

        The caller takes over the entry. It either calls `report_expiry`, or lets the worker report the timeout.
        """
        try:
            with self._session.invocation.lock:
                self._entries.remove(entry)
                self._is_reported = self.info._is_abandoned = True
        except ValueError:
            return None
        self._timeout = timeout_error(self.info.name, self._call.timeout_ms or 0)
        return self._call.operation

    def report_expiry(self) -> None:
        assert self._timeout
        with self._session.invocation.lock:
            self._report_failure(self._timeout, self._failure_fields(self._timeout, False))

    def time_out(self) -> None:
        self._timeout = timeout_error(self.info.name, self._call.timeout_ms or 0)
        self.abandon()
        self.fail(self._timeout)

    def abandon(self) -> None:
        """The function may still be running. Its result and its further stream items are dropped."""
        session = self._session
        was_abandoned, self.info._is_abandoned = self.info._is_abandoned, True
        self._remove_entry()
        if self.is_running() and not was_abandoned:
            run_id, limits = session.invocation.run_id, [*self.limits, *session.limits()]
            straggler = Straggler(session, run_id, self._call.operation.id, limits, self.is_running)
            session.services.stragglers.add(straggler)

    def is_running(self) -> bool:
        return self in self._session.running or bool(self.info._threads)

    def _failure_fields(self, problem: BaseException, is_final: bool, is_timeout: bool = False) -> Fields:
        retry = self._call.retry
        no_retry = self._session.definition.retry.no_retry if retry.no_retry is None else retry.no_retry
        is_timeout = is_timeout or problem is self._timeout
        operation = self._call.operation
        is_undo = type(operation) is UndoStep and operation.names_steps()
        inherited = None if is_undo else self._session.definition.retry.retry_on
        retry_on = None if is_timeout else retry.retry_on or inherited
        fields = failure_fields(problem, no_retry or (), is_final or operation.at_most_once, retry_on)
        fields["error"]["message"] += saved_fields_line(problem)
        return {**retry.fields(), **fields, "took_ms": self._took_ms()}

    def _timeout_fields(self) -> Fields:
        """The fields of the `fail_step` command that the worker sends if it has to kill this process."""
        operation, timeout_ms = self._call.operation, self._call.timeout_ms
        if not timeout_ms:
            return {}
        fields = self._failure_fields(timeout_error(self.info.name, timeout_ms), False, is_timeout=True)
        fields |= operation.recorded | self._session.invocation.mark_fields(operation.id)
        return fields | {"attempt": self.info.attempt, "started_after": operation.started_after, "took_ms": timeout_ms}

    def _remove_entry(self) -> None:
        """Two threads may call this at once, when a timeout races with the function's return."""
        try:
            entry = self._entries.pop()
        except IndexError:
            return
        self._session.services.running_steps.remove(entry)

    def _claim_report(self) -> bool:
        """A timeout can race with the function's return, and only the first of the two is reported."""
        is_first, self._is_reported = not self._is_reported, True
        return is_first

    def _took_ms(self) -> int:
        return round((time.monotonic() - self._began) * 1000)
