"""Executes one invocation of a Celery task, and turns Celery's outcome into that of the run."""

import contextlib
import math
import time
from typing import Any, NoReturn

from celery import states
from celery.app.task import Context
from celery.exceptions import Reject, Retry, WorkerLostError

from ..._telemetry.sentry_events import ignoring_in_sentry
from ...errors import FlowFabricError
from ...runtime.calls.task_calls import Pending
from ...runtime.failures.failure import failed_step_fields, failure_fields
from ...runtime.machine.ending import end
from ...runtime.machine.invocation import Invocation
from ...task import NO_OPTIONS, Task
from ..delivery import Delivery, current_delivery
from ..endings import REPORTED
from ..messages import decode_body, decode_headers, submit_messages
from ..payloads import unpack
from ..results.backend import Backend
from ..results.large_values import expand
from ..results.reader import STATE_VALUE
from ..store import Fields, to_text
from . import reporting
from .internals import TraceCall, TraceResult, call_tracer, is_interruption
from .journal import Journal
from .node import Node


class LateAckTask(Task):
    """What `current_task()` returns. The run's many retries are for `self.retry`, so steps don't inherit them."""

    _options = NO_OPTIONS._replace(retry=NO_OPTIONS.retry.updated(0, None, None))

    def _wait(self, pending: Pending) -> Any:
        if (delivery := current_delivery.get()) and (sent := delivery.sent_outside_step):
            problem = f"{sent} was sent outside a step in a canvas or with a task_id, so every replay would repeat it"
            advice = 'send it in a step, as in current_task().step("notify", lambda: notify.delay().id)'
            raise FlowFabricError(problem, code="config", advice=advice)
        return super()._wait(pending)


class EarlyAckTask(Task):
    """The same without `acks_late`. Resuming after a step or a wait would repeat code that must not run twice."""

    def _wait(self, pending: Pending) -> NoReturn:
        problem = f"the Celery task {self._claim['task']} uses a step or a wait without acks_late"
        advice = "set acks_late=True on the task, and move all of its side effects into steps"
        raise FlowFabricError(problem, code="config", field="acks_late", advice=advice)


class Execution:
    """A pool process uses it to execute the task. The main process uses it if the pool process could not finish."""

    def __init__(self, node: Node, run: Invocation, journal: Journal, request: Fields) -> None:
        self.task = node.app.tasks[run.claim["task"]]
        self.result: TraceResult | None = None  # for Celery's Request
        self.rejection: Exception | None = None  # which Celery's Request has to report before the run ends
        self.delivery = Delivery(
            node.store,
            run.run_id,
            run.claim["queue"],
            request,
            journal.expose_state,
            journal.has_capacity_for_retry(),
            journal.has_steps,
        )
        self._node = node
        self._run = run
        self._journal = journal
        self._request = request

    def trace(self, call: TraceCall) -> Fields | None:
        """Returns the run's result, unless the run has another ending."""
        task = self.task
        error: Any
        try:
            with ignoring_in_sentry(lambda error: is_interruption(task, error)):
                self.result = call_tracer(task, self._node.name, call)
            outcome = self.delivery.outcome
            state, error = getattr(outcome, "state", states.SUCCESS), outcome and outcome.retval
        except Reject as rejection:  # from a hook
            state, error = states.REJECTED, rejection
        if is_interruption(task, error):
            raise error
        if state == states.REJECTED and not (error.requeue and task.acks_late):
            self.rejection = Reject(str(error.reason), requeue=False)
            state = states.IGNORED
        return self.finish(state, error)

    def finish(self, state: str, error: Any) -> Fields | None:
        retry = self.delivery.retry
        if retry and state == states.RETRY:
            self._journal.save_retry(retry.input)
            self.end_attempt(error.exc or error, retry_in_s=(retry.start_at() or 0) - time.time())
        elif retry:  # the task caught Retry or passed throw=False, so this run has an outcome of its own
            submit_messages(self._node.store, [retry])
        if state == states.REJECTED:
            self.end_attempt(error, retry_in_s=0)
        elif state == states.FAILURE:
            self.end_attempt(error)
        return self.delivery.state

    def handle_lost_worker(self) -> None:
        """An earlier invocation has started the task, which has no `acks_late`."""
        self._request.update(decode_body(self._journal.current_input(), self._node.accept))
        if self.complete_if_succeeded():
            return
        error = WorkerLostError("The worker was lost while it executed the task, which has no acks_late.")
        if self.may_retry_lost_task():
            reporting.retry_lost_task(self.task, self._request, error)
            self.finish(states.RETRY, Retry(exc=error))
        else:
            self.report_and_fail(error)

    def may_retry_lost_task(self) -> bool:
        has_retries = self.task.max_retries is None or self._request["retries"] < self.task.max_retries
        return bool(has_retries and getattr(self.task, "retry_on_worker_lost", False))

    def complete_if_succeeded(self) -> bool:
        """A process can die in a hook, after the task has stored its result and sent its successors."""
        backend: Any = self.task.backend
        store, result = self._node.store, None
        if isinstance(backend, Backend):
            exposed = store.get(f"/v1/runs/{self._run.run_id}/values/{STATE_VALUE}").get("value")
            value = store.client.keys.decrypt(exposed, f"value {STATE_VALUE}")
            if value and value["attempt"] >= self._journal.attempt_of_start():
                result = expand(store, value["state"])
            meta = unpack(result, self.task.backend.accept) if result else {}
            if has_succeeded := meta.get("status") == states.SUCCESS:
                # Celery reports to a chord after it stores the result. The collector ignores a repeated report.
                backend.on_chord_part_return(Context(self._request), states.SUCCESS, meta["result"])
        else:
            has_succeeded = False
            with contextlib.suppress(Exception):  # there may be no backend
                has_succeeded = backend.get_task_meta(self._request["id"], cache=False)["status"] == states.SUCCESS
        with self._run.lock:
            if has_succeeded and not self._run.is_ended:
                self._run.end("finish", None, to_text(result))
        return bool(has_succeeded)

    def report_and_fail(self, error: Exception) -> None:
        with contextlib.suppress(Exception):
            reporting.report_failure(self.task, self._request, error)
            self.end_attempt(error)
        self.end_attempt(error, is_reported=False)  # the failure handler tries again

    def end_attempt(self, error: Any, retry_in_s: float | None = None, *, is_reported: bool = True) -> None:
        """Raising the error instead would log it and send it to Sentry a second time."""
        end(self._run, "finish", ending_fields(error, retry_in_s, is_reported=is_reported))


def ending_fields(error: Any, retry_in_s: float | None = None, *, is_reported: bool) -> Fields:
    """The fields of a `finish` command."""
    error = error if isinstance(error, BaseException) else Retry(error)
    described = failure_fields(error, (), is_permanent=True)["error"]
    if retry_in_s is not None:
        return {"error": described, "retry_after_ms": max(0, math.ceil(retry_in_s * 1000))}
    described["details"] = REPORTED if is_reported else None
    return {"error": described, "final": True, **failed_step_fields(error)}


def request_of_lost_task(node: Node, run: Invocation, journal: Journal) -> Fields:
    claim = run.claim
    request = decode_headers(journal.current_input(), claim["task"], claim.get("key") or run.run_id, claim["queue"])
    return request | {"hostname": node.name} | ({"retries": 0} if journal.follows_manual_retry() else {})
