"""The parts of a worker that its invocations use, whether they run in the worker's process or in an isolated one."""

import functools
import threading
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from ..._transport.client import Client, HungUp
from ...errors import DecryptionFailed, FlowFabricError
from ...failed_run import FailedRunSignature
from ...hooks import Hooks
from ..calls.failed_steps import FailedSteps
from ..failures.reports import Reports
from ..machine.ending import end_after_steps
from ..machine.history import Fields, HistoryCache, Step, UndecryptableStep, read_step
from ..machine.invocation import Invocation
from ..machine.undecryptable import end_undecryptable
from ..protocol.commands import Command
from ..protocol.link import Link
from ..protocol.watcher import Watcher
from .pool import Pool
from .session import Session, StepTracker
from .stragglers import Stragglers

if TYPE_CHECKING:
    import asyncio

    from ..aio.event_loop import EventLoop

UNREADABLE_DELAY_MS = 10_000  # before any worker gets a run whose history this one cannot read


def is_failure_handler(session: Session) -> bool:
    return type(session.definition.signature) is FailedRunSignature


class BaseHost:
    # In an isolated process, the worker enforces a step's timeout. This gives it the step's entry in `running_steps`,
    # whether the step is marked as cleanup, and the fields of the `fail_step` command if the step has a timeout.
    supervise_step: Callable[[int, bool, Fields], None] | None = None
    send: Callable[..., None]

    def __init__(
        self,
        client: Client,
        hooks: Hooks,
        worker_id: str,
        running_steps: StepTracker,
        grace_s: float,
        loop: asyncio.AbstractEventLoop | None,
    ) -> None:
        self.client = client
        self.keys = client.keys
        self.hooks = hooks
        self.running_steps = running_steps
        self.grace_s = grace_s
        self.pool = Pool()
        self.reports = Reports(hooks, self.pool, self._event_loop)
        self.stragglers = Stragglers(grace_s)
        self._given_loop = loop
        self._loop: EventLoop | None = None
        self._loop_lock = threading.Lock()
        self._link = Link(client.place)
        self._cache = HistoryCache()
        self._watcher = Watcher(Link(client.place), worker_id, self._list_invocations)
        self.watch = self._watcher.watch

    def send_lasting(self, command: Command) -> Callable[[], object] | None:
        """Returns a function that blocks until the command would outlast this process, or None if it already does."""
        answered, on_result = threading.Event(), command.on_result

        def receive(result: Fields) -> None:
            on_result(result)
            answered.set()

        command.on_result = receive
        self.send(command)
        return answered.wait

    def may_suspend_early(self, invocation: Invocation) -> bool:
        """Only the process that holds a lease can end it without a last command (early_suspension.py)."""
        return False

    def note_suspended(self, invocation: Invocation) -> None:
        raise NotImplementedError

    def refresh(self, invocation: Invocation) -> None:
        self.pool.run(lambda: invocation.receive_steps(self._read_steps(invocation), is_refresh=True))

    def end_undecryptable(self, invocation: Invocation, problem: DecryptionFailed, step: Step | None) -> None:
        end_undecryptable(invocation, problem, step)

    def _list_invocations(self) -> list[Invocation]:
        """The invocations to watch for events."""
        raise NotImplementedError

    def _load(self, session: Session) -> None:
        """Reads the stored steps that the function needs."""
        invocation = session.invocation
        if "history" in invocation.claim and not session.definition.batch_size:
            self.load_history(invocation)
        if is_failure_handler(session):
            invocation.failed_steps = self._read_failed_steps(invocation)

    def _read_failed_steps(self, invocation: Invocation) -> FailedSteps:
        def leave_for_other_worker(problem: DecryptionFailed) -> None:
            with invocation.lock:
                invocation.end_undecryptable(problem)

        try:
            steps = self._read_pages({"lease": invocation.lease, "failed_run": True}, 0)
            return FailedSteps(self.keys, steps, on_missing_key=leave_for_other_worker)
        except HungUp:
            invocation.lose()
            return FailedSteps(self.keys)
        except FlowFabricError as problem:
            if problem.code == "lease_lost":
                invocation.lose()
            return FailedSteps(self.keys, problem=problem)

    def load_history(self, invocation: Invocation) -> None:
        sent = invocation.claim["history"]
        cached = self._cache.take(invocation.run_id, sent.get("id", ""))
        if sent.get("complete"):
            steps = [read_step(self.keys, fields) for fields in sent.pop("steps", ())]
        else:
            invocation.history = cached or invocation.history
            steps = self._read_steps(invocation)
        history = invocation.history
        with invocation.lock:
            history.id, history.claimed = sent.get("id", ""), sent.get("last", 0)
            undecryptable = None
            for step in steps:
                if isinstance(step, UndecryptableStep):
                    undecryptable = undecryptable or step
                else:
                    history.record(step)
            if undecryptable:
                end_undecryptable(invocation, undecryptable.problem, undecryptable)
                return
            history.mark_seen(max([sent.get("last", 0), *(step.seq for step in steps)]))
            invocation.is_loading = False

    def _read_steps(self, invocation: Invocation) -> list[Step]:
        """Returns the steps after those that the invocation has seen. If they cannot be read, the invocation ends."""
        fields = {"run": invocation.run_id, "lease": invocation.lease}
        try:
            return [read_step(self.keys, step) for step in self._read_pages(fields, invocation.history.seen)]
        except (HungUp, FlowFabricError):
            with invocation.lock:
                release = functools.partial(invocation.end, "release", {"delay_ms": UNREADABLE_DELAY_MS})
                end_after_steps(invocation, release, self.grace_s)
            return []

    def _read_pages(self, fields: Fields, after: int) -> Iterator[Fields]:
        while True:
            page = self._link.request("steps", {**fields, "after": after})
            yield from page.get("steps", ())
            if not page.get("more"):
                return
            after = page["steps"][-1]["seq"]

    def _event_loop(self) -> EventLoop:
        if self._loop is None:
            from ..aio.event_loop import EventLoop  # imports asyncio, which is slow

            with self._loop_lock:
                self._loop = self._loop or EventLoop(self._given_loop)
        return self._loop
