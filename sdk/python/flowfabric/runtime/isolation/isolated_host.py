"""The main program of an isolated process. It executes one invocation at a time, a sync one on its main thread.

Commands go through the worker, where they share requests and commits with those of other runs. The process reads
histories and events directly from the server. isolated_process.py has the other end of every message.
"""

import contextlib
import contextvars
import io
import itertools
import logging
import os
import queue
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from typing import Any

from ..._definition.isolation import ProcessOptions, importing
from ..._definition.registry import Tasks
from ..._embedded.location import place_from
from ..._encryption.keyring import Keyring
from ..._telemetry.log_context import add_context_to_log_records
from ..._transport.client import Client
from ...errors import FlowFabricError
from ..execution.attempt import Attempt
from ..execution.host import BaseHost
from ..execution.pool import django_cleanup
from ..execution.session import Session
from ..liveness.lost_leases import has_running_calls, may_be_undone
from ..machine.history import Fields
from ..machine.invocation import Invocation
from ..machine.stop_notice import StopNotice
from ..protocol.commands import ENCODER, Command, Emit, encode_fields
from ..supervision import sigterm
from ..supervision.recycling import Recycling
from ..supervision.reload import load
from .channel import Message, Reader, encode
from .overdue_steps import stop_overdue_step
from .process_tree import kill_tree

log = logging.getLogger("flowfabric")

POLL_S = 0.01

MAX_UNANSWERED = 1000  # commands, before a log line waits for its commit


class WorkerChannel:
    """Also the process's step tracker. The worker hears of a start before the function can freeze this process."""

    def __init__(self, connection: socket.socket) -> None:
        self.jobs: queue.SimpleQueue[Message | None] = queue.SimpleQueue()
        self.callbacks: dict[int, Callable[[Fields], None]] = {}
        self.numbers = itertools.count(1)
        self.listeners: dict[str, Callable[..., None]] = {}  # for messages about the current job
        self._connection = connection
        self._group: list[Message] | None = None
        self._lock = threading.Lock()
        threading.Thread(target=self._read_all, name="flowfabric-results", daemon=True).start()

    def send(self, *messages: Message) -> None:
        with self._lock:
            if self._group is not None:
                self._group += messages
                return
            with contextlib.suppress(OSError):  # the reader notices that the worker is gone
                self._connection.sendall(encode(*messages))

    @contextlib.contextmanager
    def group(self) -> Iterator[None]:
        with self._lock:
            self._group = self._group or []
        try:
            yield
        finally:
            with self._lock:
                messages, self._group = self._group, None
            self.send(*messages or ())

    def add(self, lease: str, name: str, key: str, attempt: int, started_after: int, timeout_ms: int | None) -> int:
        entry = next(self.numbers)
        self.send(("step_started", entry, ENCODER.encode([name, key, attempt, started_after, timeout_ms])))
        return entry

    def remove(self, entry: int) -> None:
        self.send(("step_ended", entry))

    def _read_all(self) -> None:
        reader = Reader(self._connection)
        while (messages := reader.read()) is not None:
            for message in messages:
                if message[0] in ("stopping", "overdue"):
                    if listener := self.listeners.get(message[0]):
                        listener(*message[1:])
                    continue
                if message[0] != "result":
                    self.jobs.put(message if message[0] == "run" else None)
                    continue
                _, numbers, result = message
                try:
                    self.callbacks.get(numbers[0], lambda _result: None)(result)
                except Exception:
                    log.exception("unexpected error while handling the result of a command")
                for number in numbers:
                    self.callbacks.pop(number, None)
        kill_tree(os.getpid())


class IsolatedHost(BaseHost):
    def __init__(self, channel: WorkerChannel, tasks: Tasks, client: Client, terms: Fields) -> None:
        super().__init__(client, tasks.hooks, terms["worker"], channel, terms["grace_s"], None)
        self.supervise_step: Callable[[int, bool, Fields], None] | None = self._send_step_terms
        self.is_retiring = False
        self._channel = channel
        self._tasks = tasks
        self._recycling = Recycling(ProcessOptions(*terms["options"]))
        self._session: Session | None = None  # until the worker knows that this process is idle
        self._may_linger = self._has_ended = False
        self._ended: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._lock = threading.Lock()
        channel.listeners = {"stopping": self._note_stopping, "overdue": self._stop_overdue_step}
        self._watcher.start()

    def execute(self, claims: list[Fields], may_linger: bool) -> None:
        """Returns when all code of the invocation has returned, including abandoned steps."""
        task = self._tasks[claims[0]["task"]]
        runs = [Invocation(claim, self) for claim in claims]
        invocation = Invocation({**claims[0], "lease": ""}, self) if task.definition.batch_size else runs[0]
        self._may_linger, self._has_ended = may_linger, False
        self._recycling.invocations += 1
        session = self._session = Session(task.definition, task.function, invocation, runs, self)
        self._load(session)
        if task.definition.is_async:
            Attempt(session).start_on(self._event_loop())
        else:
            contextvars.Context().run(Attempt(session).run)
            if close_old_connections := django_cleanup():
                close_old_connections()
        self._ended.get()
        while self._session and self._is_busy(session):
            time.sleep(POLL_S)
        with self._lock:
            if idle := self._idle_messages(session):
                self._channel.send(*idle)
        if invocation.is_suspended:
            self._cache.put(invocation.run_id, invocation.history)

    def finish_reports(self) -> None:
        while self._channel.callbacks:
            time.sleep(POLL_S)
        self.reports.wait(self.grace_s)

    def _is_busy(self, session: Session) -> bool:
        run = session.invocation
        is_reporting = run.is_lost and (run.unanswered or any(step.began for step in list(run.executing)))
        return bool(session.running or self.stragglers.count() or is_reporting)

    def _idle_messages(self, session: Session) -> list[Message]:
        if self._session is not session or self._is_busy(session):
            return []
        self._session = None
        reason = self._recycling.reason()
        self.is_retiring = bool(reason)
        return [("idle", reason)]

    def _note_end(self, lease: str, message: Message) -> None:
        """If the process is idle, it says so in the same write, so that the command can carry the next claim."""
        with self._lock:
            session = self._session
            if not (session and any(run.lease == lease for run in session.runs) and session.is_ended()):
                self._channel.send(message)
                return
            self._channel.send(message, *self._idle_messages(session))
            if not self._has_ended:
                self._has_ended = True
                self._ended.put(None)

    def _send_step_terms(self, entry: int, is_cleanup: bool, timeout_fields: Fields) -> None:
        self._channel.send(("step_terms", entry, is_cleanup, ENCODER.encode(timeout_fields)))

    def _note_stopping(self, deadline: float, has_successor: bool) -> None:
        if session := self._session:
            session.invocation.stop_notice = StopNotice(deadline, has_successor)

    def _stop_overdue_step(self, entry: int) -> None:
        def kill_after(seconds: float) -> None:
            self._channel.send(("kill_after", entry, seconds))

        if session := self._session:
            self.pool.run(lambda: stop_overdue_step(session, entry, kill_after))

    def _list_invocations(self) -> list[Invocation]:
        session = self._session
        return [run for run in session.runs if not run.is_loading] if session else []

    # ---- calls from invocations and task code ----

    def send(self, command: Command) -> None:
        if isinstance(command, Emit):  # it is sent again after a failover
            command.value = f"[{','.join(command.values)}]"
        number = self._expect_result(command)
        fields_text = encode_fields(command.fields)  # marshal rejects subclasses of str and int
        message = "command", number, command.kind, command.lease, fields_text, command.value, command.is_last
        if command.is_last:
            self._note_end(command.lease, message)
        else:
            self._channel.send(message)

    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None:
        command = new_command()
        command.add(value)
        self._channel.send(("event", self._expect_result(command), lease, ENCODER.encode(command.fields), value))

    def _expect_result(self, command: Command) -> int:
        number = next(self._channel.numbers)
        self._channel.callbacks[number] = command.on_result
        return number

    def send_lasting(self, command: Command) -> Callable[[], object] | None:
        """The worker has the command once it is in the channel."""
        if len(self._channel.callbacks) >= MAX_UNANSWERED:
            return super().send_lasting(command)
        self.send(command)
        return None

    def may_linger(self) -> bool:
        return self._may_linger

    def set_staying(self, invocation: Invocation, is_wanted: bool) -> bool:
        """A waiting run would occupy this whole process."""
        return False

    def forget(self, invocation: Invocation) -> None:
        """Steps that may be undone continue, because the worker kills this process unless a handler waits for them."""
        if (session := self._session) and may_be_undone(invocation, session):
            session.undoable_until = time.monotonic() + self.grace_s
        self._note_end(invocation.lease, ("lost", invocation.lease))

    def settle(self, invocation: Invocation) -> None:
        """The worker does this, because it has relayed the result."""

    def delay_undos(self, invocation: Invocation) -> None:
        """The worker continues the reports after this first one, until the process is idle or dead."""
        if has_running_calls(invocation, self._session):
            invocation.send_command("settle", None, lambda _result: None)

    def extend_timeout(self, invocation: Invocation, seconds: float) -> None:
        """The worker does this, because it has relayed the failure."""

    def group_commands(self) -> contextlib.AbstractContextManager[None]:
        return self._channel.group()

    def lend_slot(self, session: Session, is_lent: bool) -> None:
        if session is self._session:
            self._channel.send(("lend", is_lent))


def connect(terms: Fields) -> socket.socket:
    if sys.platform == "win32":
        connection = socket.fromshare(bytes.fromhex(terms["socket"]))
    else:
        connection = socket.socket(fileno=terms["socket"])
    connection.set_inheritable(False)
    connection.setblocking(True)
    return connection


def main(terms: dict[str, Any]) -> None:
    channel = WorkerChannel(connect(terms))
    for stream in sys.stdout, sys.stderr:
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(line_buffering=True)  # a kill must not lose what a task has printed
    importing.set()
    try:
        app = load(terms["options"][0], 'app.worker(module="shop:app")')
    except BaseException as problem:
        channel.send(("failed", str(problem) if isinstance(problem, FlowFabricError) else traceback.format_exc()))
        return
    importing.clear()
    serve(channel, app.tasks, terms)


def serve(channel: WorkerChannel, tasks: Tasks, terms: Fields) -> None:
    sigterm.catch(lambda _number, _frame: None)  # systemd signals every process, and the worker decides when to stop
    add_context_to_log_records()
    channel.send(("ready", ENCODER.encode([*tasks])))
    host = None
    while not (host and host.is_retiring) and (job := channel.jobs.get()):
        _, claims, may_linger, place, keys = job
        if host is None:
            client = Client(place_from(place))
            client.keys = Keyring(keys)  # the module may have read other keys than the worker has registered
            host = IsolatedHost(channel, tasks, client, terms)
        host.execute(claims, may_linger)
    if host:
        host.finish_reports()
    channel.send(("exiting",))
