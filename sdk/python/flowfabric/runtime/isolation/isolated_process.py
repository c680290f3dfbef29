"""One isolated process, as its worker sees it. A thread relays its commands, and kills it when a timeout passes."""

import contextlib
import json
import logging
import math
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Collection
from typing import Any, Protocol

from ..._embedded.interpreter import find_interpreter
from ..._embedded.programs import NO_TERMINAL
from ..._telemetry.log_context import log_fields
from ..dispatch.job import Job
from ..liveness.running_steps import RunningSteps
from ..machine.backoff_wait import MAX_BACKOFF_S
from ..machine.ending import end, release
from ..machine.history import Fields
from ..machine.invocation import Host, Invocation
from ..protocol.commands import Command, Emit
from .channel import Message, Reader, Writer, encode
from .process_tree import kill_tree
from .supervised_steps import RunningStep, SupervisedSteps

log = logging.getLogger("flowfabric")

CHECK_S = 0.1  # for timeouts, and for the death of a process whose forks keep the socket open
WATCH_AFTER_S = 0.2  # most invocations end sooner, and need no request for events
EXPIRE_AFTER_S = 1.0  # past a run's timeout, if the server has not reported it
DRAIN_S = 1.0
EXIT_S = 5.0  # for exit handlers
BOOTSTRAP = (
    "import json, sys; terms = json.loads(sys.stdin.readline()); sys.path[:] = terms['path']; "
    "from flowfabric.runtime.isolation.isolated_host import main; main(terms)"
)


class Worker(Host, Protocol):
    def continue_delaying_undos(self, invocation: Invocation) -> None: ...
    def extend_timeout(self, invocation: Invocation, seconds: float) -> None: ...
    def group_commands(self) -> contextlib.AbstractContextManager[None]: ...
    def lend_slot(self, session: Job, is_lent: bool) -> None: ...
    def finish_isolated(self, job: Job) -> None: ...


class Owner(Protocol):
    def note_idle(self, process: IsolatedProcess) -> None: ...
    def note_gone(self, process: IsolatedProcess) -> None:
        """The process takes no more jobs. This may be called twice."""


class IsolatedProcess:
    job: Job | None = None
    task_names: Collection[str] = ()
    is_ready = False
    must_die = False
    _spared_job: Job | None = None  # its steps continue until its `undoable_until`
    _has_steps = False  # waits and children are steps too
    failure = ""  # why the process could not start

    def __init__(self, worker: Worker, owner: Owner, running_steps: RunningSteps, terms: Fields) -> None:
        self.started = threading.Event()  # also set if the process could not start
        self.thread = threading.Thread(target=self._supervise, args=(terms,), name="flowfabric-process", daemon=True)
        self._worker = worker
        self._owner = owner
        self._running_steps = running_steps
        self._steps = SupervisedSteps(running_steps)
        self._event_sources: dict[tuple[Any, ...], list[int]] = {}  # the numbers of the items in each open command
        self._watch_at = self._expire_at = self._kill_at = math.inf

    def run(self, job: Job, place: Fields) -> None:
        """`job` has already been assigned."""
        claims = [run.claim for run in job.runs]
        self._has_steps = "history" in claims[0]
        now = time.monotonic()
        self._watch_at = now + WATCH_AFTER_S
        self._expire_at = now + max(claim.get("timeout_ms", math.inf) for claim in claims) / 1000 + EXPIRE_AFTER_S
        worker = self._worker
        self._writer.write(encode(("run", claims, worker.may_linger(), place, worker.keys.entries)))

    def kill(self) -> None:
        self.must_die = True

    def kill_after_cleanup(self) -> None:
        """The lease is lost. A running cleanup step gets the grace period, unless the run's time is up. So does a step
        or a function without steps that a failure handler waits for, because an aborted call could take effect after
        the undo."""
        job = self.job
        if job and not job.invocation.loss_reason and self._steps.has_cleanup():
            self._kill_at = min(self._kill_at, self._expire_at, time.monotonic() + self._worker.grace_s)
        elif job and job.undoable_until and (self._steps.note_unsaved(job.invocation) or self._is_one_call(job)):
            self._spared_job = job
        else:
            self.kill()

    def _is_one_call(self, job: Job) -> bool:
        return not (self._has_steps or job.definition.batch_size)

    def ask_to_exit(self) -> None:
        self._writer.write(encode(("exit",)))

    # ---- the rest runs on the process's thread ----

    def _supervise(self, terms: Fields) -> None:
        try:
            with contextlib.ExitStack() as opened:
                self._serve(terms, opened)
        except Exception as problem:
            self.failure = self.failure or str(problem)
            if self.is_ready:
                log.exception("unexpected error while supervising an isolated process")
        self._owner.note_gone(self)
        self.started.set()
        if job := self.job:
            release(job.runs)
            self._finish_job(job)

    def _serve(self, terms: Fields, opened: contextlib.ExitStack) -> None:
        connection, other_end = socket.socketpair()
        opened.enter_context(connection)
        with other_end:
            self._process = process = spawn(terms, other_end)
        opened.callback(self._kill_and_wait)
        opened.callback(self._running_steps.remove, self._running_steps.add("", "", "", 0, 0, None, process.pid))
        connection.settimeout(CHECK_S)
        self._writer = Writer(connection, self._worker.pool.run)
        opened.callback(self._writer.close)
        reader = Reader(connection)
        while (messages := reader.read()) is not None:
            self._handle(messages)
            self._send_notices()
            if self._is_due_to_die() or (not messages and process.poll() is not None):
                break
        overdue = self._steps.overdue()
        is_crash = not (overdue or self.must_die or time.monotonic() >= self._kill_at)
        self.must_die = True
        if self.job or not is_crash:
            kill_tree(process.pid)
        else:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(EXIT_S)
        self._kill_and_wait()
        deadline = time.monotonic() + DRAIN_S
        while time.monotonic() < deadline and (messages := reader.read()) is not None:
            self._handle(messages)  # a step may have returned just before the process died
        self.failure = self.failure or f"the process {describe_exit(process.returncode)}"
        self._owner.note_gone(self)
        if job := self.job:
            self._report_death(job, overdue, is_crash)

    def _kill_and_wait(self) -> None:
        if self._process.poll() is None:
            kill_tree(self._process.pid)
        self._process.wait()

    def _is_due_to_die(self) -> bool:
        now, job = time.monotonic(), self.job
        if job and now >= self._watch_at:
            self._watch_at = math.inf
            for run in job.runs:
                self._worker.watch(run)
        if job and now >= self._expire_at:
            for run in job.runs:
                run.lose()
        if job and job is self._spared_job and now >= min(job.undoable_until, self._expire_at):
            self.kill()
        if job and now >= self._kill_at:
            message = "killing the process of run %s, whose code is still running %g s after its invocation ended"
            log.warning(message, job.invocation.run_id, self._worker.grace_s, extra=log_fields(job.invocation.claim))
        return self.must_die or now >= self._kill_at or self._steps.must_kill()

    def _send_notices(self) -> None:
        if self.job and (notice := self.job.invocation.stop_notice):
            self._writer.write(encode(("stopping", *notice)))
        for number in self._steps.take_new_overdue():
            self._writer.write(encode(("overdue", number)))

    def _report_death(self, job: Job, overdue: list[RunningStep], is_crash: bool) -> None:
        with self._worker.group_commands():
            interrupted = self._steps.report_death(job.invocation, overdue)
            if is_crash and not job.is_ended():
                claim = job.invocation.claim
                message = "the process of run %s of task %s %s, which counts as a worker crash"
                cause = describe_exit(self._process.returncode)
                log.error(message, claim["run"], claim["task"], cause, extra=log_fields(claim))
            for run in job.runs:
                end(run, "release", {"crashed": is_crash, "running": interrupted})
            release(job.runs)

    def _finish_job(self, job: Job) -> None:
        self._steps.clear(job.invocation)
        self._event_sources.clear()
        self._watch_at = self._expire_at = self._kill_at = math.inf
        self.job = self._spared_job = None
        self._worker.finish_isolated(job)

    # ---- messages from the process ----

    def _handle(self, messages: list[Message]) -> None:
        with self._worker.group_commands() if len(messages) > 1 else contextlib.nullcontext():
            for kind, *arguments in messages:
                getattr(self, f"_on_{kind}")(*arguments)

    def _on_ready(self, task_names: str) -> None:
        self.task_names, self.is_ready = frozenset(json.loads(task_names)), True
        self._owner.note_idle(self)
        self.started.set()

    def _on_failed(self, reason: str) -> None:
        self.failure = reason

    def _on_exiting(self) -> None:
        self._kill_at = time.monotonic() + EXIT_S

    def _on_idle(self, reason_to_retire: str) -> None:
        assert self.job
        self._finish_job(self.job)
        if reason_to_retire:
            log.info("replacing an isolated process that %s", reason_to_retire)
            self._owner.note_gone(self)
        else:
            self._owner.note_idle(self)

    def _on_command(self, number: int, kind: str, lease: str, text: str, value: str | None, is_last: bool) -> None:
        job, fields = self.job, json.loads(text)
        run = next((run for run in job.runs if run.lease == lease), None) if job else None
        self._has_steps |= bool(run and "name" in fields)
        ends_run = False
        if job and run and is_last:
            with run.lock:
                ends_run, run.is_ended = not run.is_ended, True
            if job.is_ended():
                self._kill_at = min(self._kill_at, time.monotonic() + max(self._worker.grace_s, CHECK_S))
        may_save_late = kind == "save_step" and "late" not in fields and not self._event_sources

        def reply(result: Fields) -> None:
            if run and kind == "fail_step" and "cleanup" in fields and self.job is job:
                self._expire_at += MAX_BACKOFF_S
                self._worker.extend_timeout(run, MAX_BACKOFF_S)
            self._reply([number], result)
            if run and result.get("error", {}).get("code") == "lease_lost":
                if may_save_late:  # the process may be killed before it can do this itself
                    self._send_result(run, Command(kind, lease, ignore, {**fields, "late": True}, value=value))
                if ends_run:
                    self._worker.settle(run)

        command = Command(kind, lease, reply, fields, value=value, is_last=is_last)
        if run and kind == "save_step":
            command.resumes_process = True
            self._send_result(run, command)
        else:
            self._worker.send(command)
        if run and kind == "settle":
            self._worker.continue_delaying_undos(run)

    def _send_result(self, run: Invocation, command: Command) -> None:
        """A lost lease is not settled while a step's result is unanswered."""
        on_result = command.on_result

        def answered(result: Fields) -> None:
            on_result(result)
            with run.lock:
                run.unanswered -= 1

        command.on_result = answered
        with run.lock:
            run.unanswered += 1
        self._worker.send(command)

    def _on_event(self, number: int, lease: str, fields_text: str, value: str) -> None:
        fields = json.loads(fields_text)
        source = lease, fields.get("name"), fields.get("key"), fields.get("attempt")
        numbers = self._event_sources.get(source, [])
        numbers.append(number)

        def new_command() -> Emit:
            own = self._event_sources[source] = [numbers.pop()]
            return Emit(lease, lambda result: self._reply(own, result), fields, own)

        self._worker.send_event(lease, numbers, value, new_command)

    def _on_lost(self, lease: str) -> None:
        for run in self.job.runs if self.job else ():
            if run.lease == lease:
                run.lose()

    def _on_lend(self, is_lent: bool) -> None:
        if self.job:
            self._worker.lend_slot(self.job, is_lent)

    def _on_step_started(self, number: int, text: str) -> None:
        if self.job:
            self._steps.note_start(self.job.invocation.lease, self._process.pid, number, text)

    def _on_step_terms(self, number: int, is_cleanup: bool, text: str) -> None:
        self._steps.note_terms(number, is_cleanup, text)

    def _on_kill_after(self, number: int, seconds: float) -> None:
        self._steps.kill_after(number, seconds)

    def _on_step_ended(self, number: int) -> None:
        if (job := self.job) and job.invocation.is_lost:  # the step may only have been abandoned
            self._steps.note_unsaved(job.invocation)
        self._steps.note_end(number)

    def _reply(self, numbers: list[int], result: Fields) -> None:
        self._writer.write(encode(("result", numbers, result)))


def ignore(_result: Fields) -> None:
    pass


def spawn(terms: Fields, connection: socket.socket) -> subprocess.Popen[Any]:
    python = find_interpreter()
    if python is None:
        raise OSError(f"{sys.executable} is not a Python interpreter")
    options: dict[str, Any] = {**NO_TERMINAL, "pass_fds": [connection.fileno()]}
    if sys.platform == "win32":
        # A virtual environment's python.exe starts the interpreter as a child, which could not use a shared socket.
        options = {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP}
        options["env"] = {**os.environ, "__PYVENV_LAUNCHER__": python}
        python = getattr(sys, "_base_executable", python)
    flags = vars(subprocess)["_args_from_interpreter_flags"]()  # such as -O, which multiprocessing also passes on
    process = subprocess.Popen([python, *flags, "-c", BOOTSTRAP], stdin=subprocess.PIPE, cwd=terms["cwd"], **options)
    assert process.stdin
    with contextlib.suppress(OSError), process.stdin:  # the process may have exited
        if sys.platform == "win32":
            shared = connection.share(process.pid).hex()
        else:
            shared = connection.fileno()
        process.stdin.write(json.dumps({**terms, "socket": shared}).encode() + b"\n")
    return process


def describe_exit(status: int) -> str:
    if status >= 0:
        return f"exited with status {status}"
    with contextlib.suppress(ValueError):
        return f"was killed by {signal.Signals(-status).name}"
    return f"was killed by signal {-status}"
