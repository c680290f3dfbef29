"""A claimed run in the main process, from the delivery of its message until its last command is on its way."""

import contextlib
import itertools
import logging
import math
import os
import signal
import threading
import time
from collections.abc import Callable
from typing import Any, Protocol

from celery import states
from celery.exceptions import Reject, Retry, TimeLimitExceeded, WorkerLostError

from ...errors import TaskEnded
from ...runtime.dispatch.job import Job
from ...runtime.isolation.process_tree import list_processes, with_descendants
from ...runtime.isolation.supervised_steps import RunningStep, SupervisedSteps
from ...runtime.machine.ending import end, release
from ...runtime.protocol.commands import Command, error_of
from ...runtime.protocol.registration import process_start
from ..delivery import Delivery, delivering
from ..messages import decode_message, to_kombu_message
from ..revocation import ANNOUNCED, EXPIRED, TERMINATED, was_revoked_before_sending
from ..store import Fields
from . import pool_host, reporting
from .execution import Execution, ending_fields
from .internals import CeleryWorker, PoolJob, as_lost_worker, exception_info, failure_result
from .journal import Journal
from .node import Node
from .pool_host import GRACE_S, Returned

log = logging.getLogger("flowfabric")

MAIN_POSITION = 1 << 30  # the states that the main process stores follow those of the pool process
TAGS = itertools.count(1)


class Owner(Protocol):
    node: Node
    worker: CeleryWorker

    def finish(self, held: HeldRun, send_ending: Callable[[], object]) -> None:
        """Frees the slot. `send_ending` must not block, and is called only for the first call with this run."""


class HeldRun:
    pool_job: PoolJob | None = None  # exists once the run has reached the pool
    pid = 0  # of the process or greenlet that has accepted it
    has_own_start = False  # this invocation has saved the start record
    has_returned = False  # the pool has reported an outcome, so the process may have another task by now
    is_ready = False  # for a slot, because it is known not to have been revoked before it was sent
    is_killed = False
    kill_at = math.inf
    waiting_since = began = 0.0
    _overdue: list[RunningStep] | tuple[()] = ()
    _survivors: threading.Timer | None = None

    def __init__(self, owner: Owner, job: Job, claim: Fields, steps: SupervisedSteps) -> None:
        """The job's history has been loaded, and `claim` is an untouched copy. Raises an error for a malformed run."""
        self.job, self.run, self.steps = job, job.invocation, steps
        self.tag = str(next(TAGS))
        self.task = owner.node.app.tasks.get(claim["task"])  # None for the adapter's own tasks
        self._owner, self._node, self._worker = owner, owner.node, owner.worker
        self._claim = claim
        self.is_message = False
        if self.task is not None:
            self._journal = journal = Journal(self.run, self.run.read_input() or {}, MAIN_POSITION)
            default_id = claim.get("key") or claim["run"]
            message = decode_message(journal.current_input(), claim["task"], default_id, claim["queue"])
            self.headers, self._properties = message
            self.is_message = not journal.has_started()

    # ---- on the way into the pool ----

    def may_be_revoked(self) -> bool:
        """Whether `is_revoked` needs a request."""
        if not (self.is_message and self.headers.get("parent_id")):
            return False
        return not (self._journal.manual_retries or self._journal.is_resuming())

    def is_revoked(self) -> bool:
        return self.may_be_revoked() and was_revoked_before_sending(self._node.store, self.headers)

    def needs_start_record(self) -> bool:
        return self.is_message and not self.task.acks_late

    def save_start(self, on_saved: Callable[[], object]) -> None:
        def check(result: Fields) -> None:
            if "error" in result:
                self.has_own_start = False
                self.run.check_ending(result)
                self.run.lose()
            on_saved()

        self.has_own_start = True
        self._journal.save_start(self._node.name, check)

    def deliver(self) -> None:
        """Call it in the main loop. One malformed run must not stop this worker, and then every other one."""
        try:
            if (reason := self.run.cancel_reason) is not None and self.task is not None:
                self.cancel(reason)
            elif self.is_message:
                self._deliver_message()
            else:
                self._worker.deliver_auxiliary(self.run.run_id, self._claim["task"], self.submit)
        except Exception as error:
            self._fail_undelivered(error)

    def _deliver_message(self) -> None:
        journal, headers = self._journal, {**self.headers, "eta": None}  # the store has already waited
        self._properties["delivery_tag"] = self.tag
        self._properties["delivery_info"]["redelivered"] = journal.is_redelivered()
        if journal.follows_manual_retry():
            headers.update(retries=0, expires=None)
        elif headers.get("expires") and journal.is_resuming():
            headers["expires"] = None
        with delivering(self._plain_delivery(headers)) if headers.get("expires") else contextlib.nullcontext():
            self._worker.deliver(to_kombu_message(journal.current_input(), headers, self._properties))

    def _plain_delivery(self, request: Fields) -> Delivery:
        """Tells the result backend the queue for a chord's collector."""
        return Delivery(self._node.store, self.run.run_id, self._claim["queue"], request)

    def submit(self, pool_job: PoolJob) -> Any:
        """Replaces the pool's `apply_async`. With the solo pool, it returns once the task has."""
        self.pool_job = pool_job
        if pool_job.call:
            pool_job.call.request["eta"] = self.headers.get("eta")
        try:
            return pool_job.submit(pool_host.execute, (self._node.worker_id, self._claim, pool_job.call), self)
        except Exception as error:  # such as an argument that cannot be pickled
            pool_job.forget()
            self._fail_undelivered(error)
            self._worker.release_unused_slot()
            return None

    def acknowledge(self, requeue: bool) -> None:
        """Matters only for a message that never reaches the pool."""
        if self.pool_job:
            return
        if requeue:
            self.give_back()
        elif self._worker.take_revocation(self.headers["id"]):
            self.cancel(EXPIRED + ANNOUNCED)
        else:
            self._fail_undelivered(Reject("Celery has rejected the message. The worker's log has the reason."))

    def give_back(self) -> None:
        """Returns a run whose task has not started to its queue."""

        def send() -> None:
            if self.has_own_start:
                self._journal.take_back_start()
            release([self.run])

        self._owner.finish(self, send)

    def cancel(self, reason: str) -> None:
        self._end("finish", {"cancelled": reason})

    def _fail_undelivered(self, error: Exception) -> None:
        self._owner.finish(self, lambda: fail_malformed(self.job, error))

    def _end(self, kind: str, fields: Fields) -> None:
        """For an ending that the pool process has not sent, and that may therefore interrupt steps."""

        def send() -> None:
            running = self.steps.report_death(self.run, [*self._overdue])
            end(self.run, kind, fields | {"running": running} if running else fields)

        self._owner.finish(self, send)

    # ---- stopping the task ----

    def is_executing(self) -> bool:
        return bool(self.pid) and not self.has_returned

    def terminate(self, signal_name: str) -> None:
        """Call it in the main loop."""
        if not (self.pool_job and self.is_executing()) or self.is_killed or self.pool_job.is_revoked():
            return
        if self._worker.forks:  # they may lose their parent, so they are listed now
            subprocesses = {pid: process_start(pid) for pid in with_descendants([self.pid], list_processes())[1:]}
            grace_s = 0 if signal_name == "SIGKILL" else GRACE_S
            self.kill_at = time.monotonic() + grace_s
            self._survivors = threading.Timer(grace_s, kill_survivors, [subprocesses])
            self._survivors.daemon = True
        try:
            # With another ID, the state becomes a record, which a later state of the task replaces.
            with self._worker.interrupting, delivering(self._plain_delivery({"id": self.run.run_id})):
                self.pool_job.terminate(self._worker.pool, signal_name)
        finally:
            if self._survivors:
                self._survivors.start()

    def kill(self) -> None:
        """Pool processes share the worker's process group, so their subprocesses are killed one by one."""
        if self.is_killed or not (self.is_executing() and self._worker.can_interrupt):
            return
        subprocesses = with_descendants([self.pid], list_processes())[1:] if self._worker.forks else []
        if not self.has_returned:
            self.is_killed, self._overdue = True, self.steps.overdue()
            self._worker.kill(self.pid, signal.SIGKILL)
            kill_processes(subprocesses)

    # ---- calls from the pool ----

    def on_accepted(self, pid: int) -> None:
        self.pid = pid

    def on_returned(self, value: Any) -> None:
        assert self.pool_job
        self.has_returned = True
        if not isinstance(value, Returned):  # gevent has killed the greenlet, or the task has leaked its exception
            error = WorkerLostError("The task's greenlet was interrupted.")
            self.on_error(error, exception_info(error))
        elif value.error:
            self.on_error(value.error, None)
        elif not value.has_started:
            self.pool_job.forget()
            self.give_back()
        else:
            if self._survivors:
                self._survivors.cancel()
            self._owner.finish(self, lambda: self._forward(value.ending))
            self.pool_job.report_result(value.result)

    def on_timeout(self, soft: bool, timeout: float) -> None:
        assert self.pool_job
        pool_job = self.pool_job
        if soft:
            pool_job.report_timeout(soft, timeout)
            return
        if self._worker.forks:
            kill_processes(with_descendants([self.pid], list_processes()))
        self._conclude(TimeLimitExceeded(timeout), lambda: pool_job.report_timeout(soft, timeout))

    def on_error(self, error: BaseException, info: Any) -> None:
        assert self.pool_job
        pool_job, problem = self.pool_job, as_lost_worker(error)
        if isinstance(problem, Reject):
            self._conclude(problem, lambda: pool_job.report_result(failure_result(problem)))
        elif not isinstance(problem, TimeLimitExceeded):
            info = info if info and problem is error else exception_info(problem)
            self._conclude(problem, lambda: pool_job.report_error(info))
        elif pool_job.call and not (self.run.is_ended or pool_job.is_revoked()):  # prefork calls `on_timeout` next
            self.has_returned = True
            with delivering(self._new_execution().delivery), contextlib.suppress(TaskEnded):
                pool_job.report_error(info)

    def _forward(self, ending: tuple[str, Fields, str | None] | None) -> None:
        assert self.pool_job
        if ending is None:
            self.run.lose()
            return
        kind, fields, value = ending
        if self.pool_job.is_revoked() and not (kind == "finish" and (value is not None or fields.get("final"))):
            end(self.run, "finish", {"cancelled": TERMINATED + ANNOUNCED})
            return

        def check(result: Fields) -> None:
            if value is not None and result.get("error", {}).get("code") not in (None, "lease_lost"):
                with self.run.lock:  # for example, the value is too large
                    self.run.end("finish", ending_fields(error_of(result), is_reported=False))
            else:
                self.run.check_ending(result)

        with self.run.lock:
            if not self.run.is_ended:
                self.run.is_ended = True
                self.run.host.send(Command(kind, self.run.lease, check, fields, value=value, is_last=True))

    def _new_execution(self) -> Execution:
        assert self.pool_job
        return Execution(self._node, self.run, self._journal, self.pool_job.full_request())

    def _conclude(self, error: Exception, tell_celery: Callable[[], None]) -> None:
        """The pool has no ending for the run. Celery's Request reports that, and the run follows its decision."""
        assert self.pool_job
        self.has_returned = True
        with self._worker.interrupting:  # a greenlet can exit before Celery has noted why it was killed
            pass
        try:
            if self.pool_job.is_revoked():
                self.cancel(TERMINATED + ANNOUNCED)
            elif self.run.is_ended or self.is_killed or self.pool_job.is_cancelled():
                self._end("release", {})
            elif not self.pool_job.call:
                log.error("the pool could not finish run %s: %r", self.run.run_id, error)
            else:
                execution = self._new_execution()
                with delivering(execution.delivery), contextlib.suppress(TaskEnded):
                    self._report_failure(execution, error, tell_celery)
        finally:
            self.pool_job.forget()
            self._end("release", {"crashed": True})  # unless it has another ending

    def _report_failure(self, execution: Execution, error: Exception, tell_celery: Callable[[], None]) -> None:
        assert self.pool_job
        delivery, is_lost = execution.delivery, isinstance(error, WorkerLostError)
        if is_lost and execution.complete_if_succeeded():
            self.pool_job.report_result((0, "", None))
            return
        is_retried_anyway = self.pool_job.retries_lost_task() or self.task.acks_late
        if is_lost and execution.may_retry_lost_task() and not is_retried_anyway:
            reporting.retry_lost_task(self.task, delivery.request, error)
        else:
            tell_celery()
        has_stored_timeout = isinstance(error, TimeLimitExceeded) and not self._worker.is_terminating()
        if delivery.retry:
            execution.finish(states.RETRY, Retry(exc=error))
        elif has_stored_timeout and requeues_after_timeout(self.task):
            self._end("finish", ending_fields(error, retry_in_s=0, is_reported=True))
        elif delivery.is_failure_reported or has_stored_timeout:
            self._end("finish", ending_fields(error, is_reported=True))
        elif not (is_lost and self.task.acks_late):
            execution.report_and_fail(error)


def requeues_after_timeout(task: Any) -> bool:
    """Celery 5.6 has only the combined option."""
    return bool(task.acks_late and not getattr(task, "acks_on_timeout", task.acks_on_failure_or_timeout))


def fail_malformed(job: Job, error: Exception) -> None:
    """The run's failure handler reports the error to Celery."""
    run = job.invocation
    log.error("run %s of task %s is not a valid Celery message: %r", run.run_id, job.definition.name, error)
    end(run, "finish", ending_fields(error, is_reported=False))


def kill_survivors(start_times: dict[int, str]) -> None:
    alive = [pid for pid, start in start_times.items() if process_start(pid) == start]
    kill_processes(with_descendants(alive, list_processes()) if alive else [])


def kill_processes(pids: list[int]) -> None:
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGKILL)
