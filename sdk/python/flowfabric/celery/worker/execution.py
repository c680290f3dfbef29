"""Executes one invocation of a Celery task, and turns Celery's outcome into that of the run."""

import contextlib
import math
import time
from typing import Any, NoReturn

from celery import states
from celery.exceptions import Reject, Retry, WorkerLostError

from ..._telemetry.sentry_events import ignoring_in_sentry
from ...errors import CancelAsked, FlowFabricError, TaskEnded
from ...runtime.calls.task_calls import Pending
from ...runtime.failures.failure import failed_step_fields, failure_fields
from ...runtime.machine.ending import end
from ...task import NO_OPTIONS, Task
from ..delivery import Delivery, current_delivery
from ..endings import REPORTED
from ..messages import decode_body, decode_headers, read_time
from ..revocation import EXPIRED, REVOKED, was_revoked_before_sending
from ..store import Fields
from . import reporting
from .journal import Journal
from .node import Node, is_interruption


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
    def __init__(self, node: Node, celery_task: Any, task: Task, submitted: Fields) -> None:
        self._node = node
        self._celery_task = celery_task
        self._session = session = task._calls.session
        self._journal = journal = Journal(task, submitted)
        queue = task._claim["queue"]
        self._request = request = decode_headers(journal.current_input(), celery_task.name, task.key or task.id, queue)
        request["hostname"] = node.name
        request["delivery_info"]["redelivered"] = journal.is_redelivered()
        if journal.follows_manual_retry():
            request.update(retries=0, expires=None)
        self._delivery = Delivery(
            node.store, task.id, queue, request, journal.expose_state, journal.has_capacity_for_retry()
        )
        session.task = (LateAckTask if celery_task.acks_late else EarlyAckTask)(session, {})

    def run(self) -> Fields | None:
        current_delivery.set(self._delivery)
        return self._node.call_in_context(self._execute)

    def _execute(self) -> Fields | None:
        try:
            self._request.update(decode_body(self._journal.current_input(), self._node.accept))
        except Exception as error:
            self._report_and_fail(error)
        if self._journal.has_started():
            return self._handle_lost_worker("The worker was lost while it executed the task, which has no acks_late.")
        if reason := self._reason_to_cancel():
            raise CancelAsked(reason)
        reporting.report_receipt(self._node, self._celery_task, self._request)
        if not self._celery_task.acks_late:
            self._journal.save_start(self._node.name)
        try:
            info = self._trace()
        except Reject as rejection:
            return self._finish(states.REJECTED, rejection)
        except BaseException as error:
            if type(error).__module__.startswith("flowfabric.") and not isinstance(error, Exception):
                raise  # the run is suspended, or has lost its lease
            return self._handle_lost_worker(f"The task raised {error!r}.")
        return self._finish(info.state, info.retval) if info else self._finish(states.SUCCESS, None)

    def _reason_to_cancel(self) -> str | None:
        invocation = self._session.invocation
        if invocation.cancel_reason is not None:
            return invocation.cancel_reason
        if self._journal.is_resuming():
            return None
        if time.time() > (read_time(self._request.get("expires"), self._node.app.timezone) or math.inf):
            return EXPIRED
        is_revoked = not self._journal.manual_retries and was_revoked_before_sending(self._node.store, self._request)
        return REVOKED if is_revoked else None

    def _trace(self) -> Any:
        task, request, worker = self._celery_task, self._request, self._node.worker
        hard_s, soft_s = request.get("timelimit") or (None, None)
        soft_s = soft_s or task.soft_time_limit or worker.soft_time_limit
        hard_s = hard_s or task.time_limit or worker.time_limit
        tracer = self._node.tracer(task)
        ignoring_interruptions = ignoring_in_sentry(lambda error: is_interruption(task, error))
        with ignoring_interruptions, self._node.time_limits.enforce(soft_s, hard_s):
            return tracer(request["id"], request["args"], request["kwargs"], request).info

    def _finish(self, state: str, error: Any) -> Fields | None:
        retry = self._delivery.retry
        if is_interruption(self._celery_task, error):
            raise error
        if retry and state == states.RETRY:
            self._journal.save_retry(retry.input)
            self._end_attempt(error.exc or error, retry_in_s=(retry.start_at() or 0) - time.time())
        if retry:  # the task caught Retry or passed throw=False, so this run has an outcome of its own
            retry.submit(self._node.store)
        if state == states.REJECTED:
            if error.requeue and self._celery_task.acks_late:
                self._end_attempt(error, retry_in_s=0)
            self._report_and_fail(error)
        if state == states.FAILURE:
            self._end_attempt(error)
        return self._delivery.state

    def _handle_lost_worker(self, reason: str) -> Fields | None:
        task, error = self._celery_task, WorkerLostError(reason)
        has_retries = task.max_retries is None or self._request["retries"] < task.max_retries
        if has_retries and getattr(task, "retry_on_worker_lost", False):
            reporting.retry_lost_task(task, self._request, error)
            return self._finish(states.RETRY, Retry(exc=error))
        self._report_and_fail(error)

    def _report_and_fail(self, error: Exception) -> NoReturn:
        with contextlib.suppress(Exception):
            reporting.report_failure(self._celery_task, self._request, error)
            self._end_attempt(error)
        self._end_attempt(error, is_reported=False)  # the failure handler tries again

    def _end_attempt(self, error: Any, retry_in_s: float | None = None, *, is_reported: bool = True) -> NoReturn:
        """Raising the error instead would log it and send it to Sentry a second time."""
        error = error if isinstance(error, BaseException) else Retry(error)
        described = failure_fields(error, (), is_permanent=True)["error"]
        fields: Fields = {"error": described}
        if retry_in_s is None:
            fields |= {"final": True, **failed_step_fields(error)}
            described["details"] = REPORTED if is_reported else None
        else:
            fields["retry_after_ms"] = max(0, math.ceil(retry_in_s * 1000))
        end(self._session.invocation, "finish", fields)
        raise TaskEnded
