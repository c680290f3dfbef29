"""Calls a task function for the runs of a session, and reports how it ended."""

import functools
import logging
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from ..._codec.unsaved import dump_result
from ..._encryption.commands import LIMIT_POINTERS
from ..._telemetry.log_context import log_fields
from ...context import running_task
from ...errors import BadValue, CancelAsked, DecryptionFailed, RunCancelled, RunFailed, TaskEnded
from ...hooks import Outcome
from ...retries import RetryAfter
from ...task import Task
from ..calls.task_calls import ContinueAsNew, undecodable_signal, unreached_children
from ..failures.compensations import compensation_fields, errors_behind
from ..failures.failure import (
    explain_missing_retries,
    failed_step_fields,
    failure_fields,
    is_final,
    members_of,
    reason_of,
    snooze_ms_of,
    unusable_step_fields,
)
from ..machine.cancellation import is_caused_by_request
from ..machine.ending import end_after_steps, reject
from ..machine.history import Fields
from ..machine.invocation import Invocation
from ..machine.snooze import send_snooze
from ..protocol.commands import error_of
from .observation import Observation, is_observed
from .pool import django_cleanup
from .run_input import decode_input
from .session import Session
from .threads import Threads

if TYPE_CHECKING:
    from ...async_task import AsyncTask
    from ..aio.branches import Branches
    from ..aio.event_loop import EventLoop

log = logging.getLogger("flowfabric")

REPORT_MARGIN_S = 1.0  # a failure must reach the server before the run times out, or its error is lost


class Attempt:
    """Sync and async task functions are both called inside `with attempt:`."""

    _loop: EventLoop  # only for an async function
    _observation: Observation | None = None
    _reported: BaseException | None = None  # one exception can fail every run of a batch

    def __init__(self, session: Session) -> None:
        self._session = session
        self._runs = session.runs  # those whose input the function receives
        self._args: tuple[Any, ...] = ()
        self._kwargs: dict[str, Any] = {}

    def __enter__(self) -> None:
        self._session.running.add(self._session)
        running_task.set(self._session)
        if is_observed(self._session):
            self._observation = Observation(self._session, None)
            try:
                self._observation.enter_middleware(self._session, None)
            except BaseException as problem:
                self.__exit__(None, problem, None)
                raise
        self._session.is_in_function = True

    def __exit__(self, _kind: object, problem: BaseException | None, _traceback: object) -> None:
        self._session.is_in_function = False
        if self._observation and not isinstance(problem, GeneratorExit):
            self._observation.end(invocation_outcome(self._session, problem), problem)
        self._session.has_left_function = True
        self._session.running.discard(self._session)

    def run(self) -> None:
        session = self._session
        threading.current_thread().name = session.definition.name
        if not self._decode_input():
            return
        session.task = Task(session, session.definition.budget)
        try:
            with self:
                result = session.function(session.task, *self._args, **self._kwargs)
                if session.invocation.pending and isinstance(session.invocation.driver, Threads):
                    session.invocation.driver.finish_forgotten_work()
                if "history" in session.invocation.claim:
                    for children in unreached_children(session.invocation):
                        session.task._wait(children)
        except BaseException as problem:
            self._report_exception(problem)
        else:
            self._report_result(result)
        session.break_cycles()

    def start_on(self, loop: EventLoop) -> None:
        self._loop = loop
        load_async_classes()  # so that the import does not block the loop
        loop.submit(self._start_async)

    def _start_async(self) -> None:
        _, new_branches = load_async_classes()
        new_branches(self._session, self._loop).start(self._run_async)

    async def _run_async(self, branches: Branches) -> None:
        session = self._session
        if not self._decode_input():
            return
        new_task, _ = load_async_classes()
        session.task = new_task(Task(session, session.definition.budget), branches)
        try:
            with self:
                try:
                    result = await session.function(session.task, *self._args, **self._kwargs)
                except ContinueAsNew:
                    await branches.finish_forgotten_work()
                    raise
                await branches.finish_forgotten_work()
                if "history" in session.invocation.claim:
                    for children in unreached_children(session.invocation):
                        await session.task._wait(children)
        except GeneratorExit:  # the loop was closed
            raise
        except BaseException as problem:
            branches.note_error(problem)
            branches.note_return()
            self._report_exception(problem)
        else:
            branches.note_return()
            self._report_result(result)
        if branches.is_finished:
            session.break_cycles()
        if django_cleanup():
            from ..aio.branches import close_old_django_connections

            await close_old_django_connections()

    def _decode_input(self) -> bool:
        """Returns False if no run is left to call the function for."""
        definition = self._session.definition
        runs: list[Invocation] = []
        items: list[Any] = []
        for run in self._session.runs:
            if run.is_ended:
                continue
            if definition.limit_by:
                warn_of_hidden_limit_keys(run)
            try:
                self._args, self._kwargs = decode_input(run, definition)
                definition.signature.returns  # noqa: B018 (an annotation that cannot be resolved raises here)
            except DecryptionFailed as problem:
                with run.lock:
                    run.end_undecryptable(problem)
            except BadValue as problem:
                with run.lock:
                    reject(run, problem, reason_of(problem))
            except BaseException as problem:
                self._fail(run, problem)
            else:
                runs.append(run)
                items += self._args
        self._runs = runs
        if definition.batch_size:
            self._args = (items,)
        return bool(runs)

    def _report_result(self, result: Any) -> None:
        definition = self._session.definition
        if self._session.invocation.is_ended:
            caught = "CancelledError" if definition.is_async else "TaskEnded"
            if self._session.invocation.is_suspended:
                message = "task %s caught %s, so its return value is discarded. Let that exception propagate."
                log.warning(message, definition.name, caught)
        elif self._session.violation:
            self._report_exception(self._session.violation)
        elif not definition.batch_size:
            self._complete(self._runs[0], result)
        elif result is None or (isinstance(result, list | tuple) and len(result) == len(self._runs)):
            for run, item in zip(self._runs, result or [None] * len(self._runs), strict=True):
                if isinstance(item, BaseException):
                    self._fail(run, item)
                else:
                    self._complete(run, item)
        else:
            got = f"a list of {len(result)}" if isinstance(result, list | tuple) else type(result).__name__
            expected = f"None or a list of {len(self._runs)} results, one for each item"
            self._report_exception(ValueError(f"task {definition.name} must return {expected}, but returned {got}"))

    def _report_exception(self, problem: BaseException) -> None:
        if self._session.invocation.is_ended:
            swallowed = isinstance(problem.__context__, TaskEnded) and isinstance(problem, Exception)
            if swallowed:
                message = "task %s caught TaskEnded and raised %r, which is ignored. Let TaskEnded propagate."
                log.warning(message, self._session.definition.name, problem)
            return
        problem = self._session.violation or problem
        self._session.definition.signature.explain_misused_task(problem)
        if len(self._runs) == 1:
            self._end_with_exception(self._runs[0], problem)
            return
        with self._session.services.group_commands():  # then the retries are due together, and form full batches
            for run in self._runs:
                self._end_with_exception(run, problem)

    def _end_with_exception(self, run: Invocation, problem: BaseException) -> None:
        members = members_of(problem)
        if asked := [member for member in members if isinstance(member, CancelAsked)]:
            cancelled = {"cancelled": asked[0].reason or "cancelled"}
            self._end_unsuccessfully(run, lambda: run.end("finish", cancelled | unused_fields(run)), is_cancelled=True)
        elif isinstance(members[0], ContinueAsNew) and len(members) == 1:
            fields: Fields = {"definition": self._session.definition.hash()}
            if run.keys.encrypts:
                fields[LIMIT_POINTERS] = self._session.definition.limit_by.values()
            with run.lock:
                if run.cancellation:
                    run.cancellation.await_children_before_restart(run)
                    if not is_caused_by_request(members[0]):
                        run.cancellation.decline_before_restart(run)
            self._end_successfully(run, "continue_as_new", fields, members[0].input_text)
        elif step_id := undecodable_signal(members):
            with run.lock:
                reject(run, problem, reason_of(problem), step_id, self._time_for_steps_s())
        else:
            is_permanent, is_shared = any(map(is_final, members)), len(self._runs) > 1
            fail = functools.partial(self._send_failure, run, problem, is_permanent, is_shared)
            self._end_unsuccessfully(run, fail, is_cancelled=run.is_cancel_raised)

    def _end_unsuccessfully(self, run: Invocation, end_run: Callable[[], None], *, is_cancelled: bool) -> None:
        """After a cancellation request, `advance` first lets the other branches clean up."""
        driver = run.driver
        with run.lock:
            if not (is_cancelled and run.cancellation and driver and driver.has_other_branches()):
                end_after_steps(run, end_run, self._time_for_steps_s())
                return
            run.cancellation.end_run = functools.partial(end_after_steps, run, end_run, 0)
            run.notify()
        if isinstance(driver, Threads):
            driver.wind_down()

    def _time_for_steps_s(self) -> float:
        """How long the ending waits for the steps of other branches. Their remaining time is for a late result."""
        session = self._session
        left_s, grace_s = session.time_left_s(), session.services.grace_s
        session.steps_spared_until = time.monotonic() + min(grace_s, left_s)
        return min(grace_s, max(left_s - REPORT_MARGIN_S, left_s / 2))

    def _complete(self, run: Invocation, result: Any) -> None:
        definition = self._session.definition
        try:
            text = dump_result(result, f"result of {definition.name}", definition.signature.returns, ends_run=True)
        except Exception as problem:
            self._fail(run, problem)
            return
        if run.cancel_reason is not None and not run.is_ended:
            advice = "If the task catches CancelAsked, as `except Exception` does, raise it again."
            log.warning(
                "run %s of task %s was asked to cancel, but completed normally. %s",
                run.run_id,
                definition.name,
                advice if run.is_cancel_raised else "It reached no new step or wait after the request.",
            )
        unused = run.unused_steps() if "history" in run.claim else None
        self._end_successfully(run, "finish", {"unused": unused} if unused else None, text)

    def _end_successfully(self, run: Invocation, kind: str, fields: Fields | None, text: str) -> None:
        def check(result: Fields) -> None:
            if "error" in result and result["error"].get("code") != "lease_lost":  # for example, the value is too large
                with run.lock:
                    self._send_failure(run, error_of(result), is_permanent=True)
            else:
                run.check_ending(result)

        with run.lock:
            if not run.is_ended:
                if run.driver:
                    run.withdraw_all()
                run.end(kind, fields, text, check)

    def _fail(self, run: Invocation, problem: BaseException) -> None:
        with run.lock:
            if not run.is_ended:
                self._send_failure(run, problem, any(map(is_final, members_of(problem))))

    def _send_failure(
        self, run: Invocation, problem: BaseException, is_permanent: bool, is_shared: bool = False
    ) -> None:
        """`is_shared` means that any item of the batch may have caused the error, so it is final for none of them."""
        if (snooze_ms := snooze_ms_of(problem)) is not None:
            send_snooze(run, snooze_ms)
            return
        session = self._session

        def recorded(result: Fields) -> None:
            run.check_ending(result)
            if "error" not in result:
                is_over = result.get("state") in ("failed", "expired", "cancelled")
                is_repeat, self._reported = self._reported is problem, problem
                session.services.reports.report_failure(
                    run.claim, None, problem, is_over, session.sentry_scope, has_traceback=is_over or not is_repeat
                )

        retry = session.definition.retry
        fields = failure_fields(problem, retry.no_retry or (), is_permanent, retry.retry_on)
        if isinstance(problem, RetryAfter) and not run.claim.get("retries"):
            explain_missing_retries(fields["error"])
        if is_shared and not session.violation:
            fields.pop("final", None)
        fields.update(failed_step_fields(problem) | unusable_step_fields(problem) | unused_fields(run))
        if run.error_handlers:
            fields.update(compensation_fields(problem, run.error_handlers, run.history.steps))
        if run.recorded_calls:
            for error in errors_behind(problem):
                if isinstance(error, RunFailed) and not isinstance(error, RunCancelled):
                    run.recorded_calls.discard_submission(error.run_id)
        try:
            run.end("finish", fields, None, recorded)
        except RecursionError:  # the details came from a child in another language
            del fields["error"]["details"]
            run.end("finish", fields, None, recorded)


@functools.cache
def load_async_classes() -> tuple[type[AsyncTask], type[Branches]]:
    """These import asyncio, which is slow. An import statement would also take time in every run."""
    from ...async_task import GuardedAsyncTask
    from ..aio.branches import Branches

    return GuardedAsyncTask, Branches


def unused_fields(run: Invocation) -> Fields:
    """For a `finish` without a result."""
    unused = "history" in run.claim and run.unused_steps()
    return {"unused": unused} if unused else {}


def warn_of_hidden_limit_keys(run: Invocation) -> None:
    for limit in run.claim.get("limits", ()):
        if limit.endswith(":$encrypted"):
            message = "run %s counts toward the shared limit %s, because its key is hidden in the encrypted input. %s"
            advice = "Submit runs with the task's current definition, or name the limit in extra_limits."
            log.warning(message, run.run_id, limit, advice, extra=log_fields(run.claim))


def invocation_outcome(session: Session, problem: BaseException | None) -> Outcome:
    if session.invocation.is_ended:
        return "suspended" if session.invocation.is_suspended else "interrupted"
    if problem is None:
        return "completed"
    if snooze_ms_of(problem) is not None:
        return "suspended"
    members = members_of(problem)
    if any(isinstance(member, CancelAsked) for member in members):
        return "cancelled"
    return "continued" if len(members) == 1 and isinstance(members[0], ContinueAsNew) else "failed"
