"""Executes an invocation inside Celery's pool, which is another process, a thread, a greenlet or the main thread.

Steps go straight to the server. The command that ends the lease returns with Celery's result, so that the main process
can send it together with its next claim.
"""

import contextlib
import contextvars
import functools
import os
import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from ...context import running_task
from ...failure_annotations import annotate_failure
from ...runtime.dispatch.claims import Claim
from ...runtime.execution.attempt import Attempt
from ...runtime.execution.host import BaseHost
from ...runtime.execution.pool import django_cleanup
from ...runtime.execution.session import Session, StepTracker
from ...runtime.machine.invocation import Invocation
from ...runtime.protocol.commands import Command, Emit
from ...runtime.protocol.sender import Sender
from ...task import Task
from ..delivery import delivering
from ..store import Fields
from .execution import EarlyAckTask, Execution, LateAckTask, request_of_lost_task
from .internals import TraceCall, TraceResult, as_lost_worker, is_abort, pass_on_shutdown
from .journal import INPUT_FIELDS, Journal
from .node import Node, nodes
from .step_notes import StepNotes

GRACE_S = 30.0  # for the steps in a task's other threads, and for the cleanup after a signal


class Returned(NamedTuple):
    """The result of `execute`."""

    has_started: bool = True
    result: TraceResult | None = None
    ending: tuple[str, Fields, str | None] | None = None  # the kind, the fields and the value of a command
    error: Exception | None = None  # instead of an ending, if Celery's Request has to report it first


class PoolSession(Session):
    is_auxiliary = False
    ending: Command | None = None
    execution: Execution | None = None
    abort: BaseException | None = None
    last_answer: threading.Event | None = None  # the commands of a lease are answered in order
    on_end: Callable[[], None] | None = None

    def has_span(self, is_step: bool) -> bool:
        """Celery's instrumentation has the task's span, in the trace of its message."""
        return is_step and not self.is_auxiliary

    def is_abort(self, problem: BaseException) -> bool:
        return is_abort(problem)


class PoolAttempt(Attempt):
    _session: PoolSession

    def _report_exception(self, problem: BaseException) -> None:
        if isinstance(problem, Exception) or type(problem).__module__.startswith("flowfabric."):
            super()._report_exception(problem)
        else:
            self._session.abort = problem


class PoolHost(BaseHost):
    """Starts no thread until a task has a step or stores a state."""

    def __init__(self, node: Node, tracker: StepTracker) -> None:
        tasks = node.definitions.tasks
        super().__init__(node.definitions.client, tasks.hooks, node.worker_id, tracker, GRACE_S, None)
        self.sessions: dict[str, PoolSession] = {}  # by lease
        self._node = node
        self._sender: Sender | None = None
        self._lock = threading.Lock()

    def stop(self) -> None:
        if self._sender:
            self._sender.stop(0)
        self._watcher.stop()
        self._link.close()

    def execute(self, claim: Fields, call: TraceCall | None) -> Returned:
        """Without `call`, the run is one of the adapter's own, or that of a task whose worker was lost."""
        handler, run = self._node.definitions.tasks[claim["task"]], Invocation(claim, self)
        session = self.sessions[run.lease] = PoolSession(handler.definition, handler.function, run, [run], self)
        session.is_auxiliary = claim["task"] not in self._node.app.tasks
        if not session.is_auxiliary:
            session.function = functools.partial(self._call_task, call)
        thread, token = threading.current_thread(), running_task.set(None)
        thread_name = thread.name
        try:
            self._load(session)
            if call:  # as in Celery, context variables outlive a task
                PoolAttempt(session).run()
            else:
                contextvars.copy_context().run(PoolAttempt(session).run)
                if close_old_connections := django_cleanup():
                    close_old_connections()
            self._wait_for_end(session)
        finally:
            running_task.reset(token)
            thread.name = thread_name
            del self.sessions[run.lease]
        return self._describe_end(session)

    def _call_task(self, call: TraceCall | None, task: Task, *submitted: Any) -> Fields | None:
        session = self.sessions[task._claim["lease"]]
        run = session.invocation
        try:
            journal = Journal(run, dict(zip(INPUT_FIELDS, submitted, strict=True)))
            request = call.request if call else request_of_lost_task(self._node, run, journal)
            execution = session.execution = Execution(self._node, run, journal, request)
            session.task = (LateAckTask if execution.task.acks_late else EarlyAckTask)(session, {})
            with delivering(execution.delivery):
                if call:
                    return execution.trace(call)
                execution.handle_lost_worker()
                return None
        except Exception as error:  # the run's retries are only for `self.retry`
            annotate_failure(error, retryable=False)
            raise

    def _wait_for_end(self, session: PoolSession) -> None:
        """An ending waits for the steps in the task's other threads, and must not overtake any other command."""
        run, ended = session.invocation, None
        with run.lock:
            if session.abort:
                run.is_ended = True
                run.notify()
            elif not run.is_ended:
                ended = threading.Event()
                session.on_end = ended.set
        if ended:
            ended.wait()
        if session.last_answer:
            session.last_answer.wait(GRACE_S if session.abort else None)

    def _describe_end(self, session: PoolSession) -> Returned:
        execution, command = session.execution, session.ending
        session.execution = session.ending = None  # they refer to the session
        if abort := session.abort:
            if self.supervise_step or (is_abort(abort) and not isinstance(abort, SystemExit)):
                raise abort  # the pool reports it
            pass_on_shutdown(abort)
            return Returned(error=as_lost_worker(abort))
        result = execution.result if execution else None
        if execution and execution.rejection:
            return Returned(result=result, error=execution.rejection)
        if command and "error" in command.fields:
            command.on_result({"state": "failed"} if command.fields.get("final") else {})  # logs the failure
        return Returned(result=result, ending=(command.kind, command.fields, command.value) if command else None)

    def _list_invocations(self) -> list[Invocation]:
        return [one.invocation for one in list(self.sessions.values()) if not one.invocation.is_loading]

    def _started_sender(self) -> Sender:
        with self._lock:
            if not self._sender:
                self._sender = Sender(self._link, self._node.worker_id, self)
                self._sender.start()
                self._watcher.start()
        return self._sender

    def _note_unanswered(self, command: Command) -> None:
        on_result, answered = command.on_result, threading.Event()

        def note_answer(result: Fields) -> None:
            try:
                on_result(result)
            finally:
                answered.set()

        command.on_result = note_answer
        if session := self.sessions.get(command.lease):
            session.last_answer = answered

    # ---- calls from invocations and task code ----

    def send(self, command: Command) -> None:
        if not command.is_last:
            self._note_unanswered(command)
            self._started_sender().send(command)
        elif session := self.sessions.get(command.lease):
            session.ending = command
            self.forget(session.invocation)

    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None:
        def new_noted_command() -> Emit:
            self._note_unanswered(command := new_command())
            return command

        self._started_sender().send_event(lease, source, value, new_noted_command)

    def forget(self, invocation: Invocation) -> None:
        if (session := self.sessions.get(invocation.lease)) and session.on_end:
            session.on_end()

    def may_linger(self) -> bool:
        return False

    def set_staying(self, invocation: Invocation, is_wanted: bool) -> bool:
        """A waiting run would occupy a slot of the pool."""
        return False

    def settle(self, invocation: Invocation) -> None:
        """The main process does this."""

    def delay_undos(self, invocation: Invocation) -> None:
        """The adapter's failure handlers undo nothing."""

    def extend_timeout(self, invocation: Invocation, seconds: float) -> None:
        """Celery's time limits are not the run's timeout."""

    def group_commands(self) -> contextlib.AbstractContextManager[None]:
        return contextlib.nullcontext()

    def lend_slot(self, session: Session, is_lent: bool) -> None:
        """As in Celery, a task that waits for another one keeps its slot."""

    # ---- calls from the sender, which never ends a lease or claims a run here ----

    def free_slots(self, leases: list[str]) -> Claim | None:
        return None

    def drop_leases(self, leases: list[str]) -> None:
        pass

    def accept(self, claim: Claim, runs: list[Fields]) -> int:
        return 0

    def wait_for_loop(self, timeout_s: float) -> None:
        pass

    def restart_claims(self) -> None:
        pass


hosts: dict[tuple[str, int], PoolHost] = {}  # by worker ID and process


def create_forked_host(worker_id: str) -> PoolHost:
    node = nodes[worker_id]
    assert node.step_sockets
    notes = StepNotes(node.step_sockets[1], lambda lease: host.sessions.get(lease))
    host: PoolHost = PoolHost(node, notes)
    host.supervise_step = notes.supervise
    hosts[worker_id, os.getpid()] = host
    return host


def execute(worker_id: str, claim: Fields, call: TraceCall | None) -> Returned:
    """The function that the pool calls."""
    if nodes[worker_id].is_closed():
        return Returned(has_started=False)
    return (hosts.get((worker_id, os.getpid())) or create_forked_host(worker_id)).execute(claim, call)
