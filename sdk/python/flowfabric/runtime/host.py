"""The parts of a worker that its invocations use, whether they run in the worker's process or in an isolated one."""

import threading
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING

from .._transport.client import Client, HungUp
from ..errors import DecryptionFailed, FlowFabricError
from ..hooks import Hooks
from .attempt import release
from .history import Fields, HistoryCache, Step, UndecryptableStep, read_step
from .invocation import Invocation
from .link import Link
from .pool import Pool
from .reports import Reports
from .session import StepTracker
from .stragglers import Stragglers
from .undecryptable import end_undecryptable
from .watcher import Watcher

if TYPE_CHECKING:
    import asyncio

    from .event_loop import EventLoop

UNREADABLE_DELAY_MS = 10_000  # before any worker gets a run whose history this one cannot read


class BaseHost:
    features: Collection[str] = ()  # of the server, known once the worker has registered
    # In an isolated process, the worker enforces a step's timeout. This gives it the step's entry in `running_steps`,
    # and the fields of the `fail_step` command.
    enforce_timeout: Callable[[int, Fields], None] | None = None

    def __init__(
        self,
        client: Client,
        hooks: Hooks,
        worker_id: str,
        running_steps: StepTracker,
        grace_s: float,
        loop: "asyncio.AbstractEventLoop | None",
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

    def refresh(self, invocation: Invocation) -> None:
        self.pool.run(lambda: invocation.receive_steps(self._read_steps(invocation), is_refresh=True))

    def end_undecryptable(self, invocation: Invocation, problem: DecryptionFailed) -> None:
        end_undecryptable(invocation, problem, self.pool, self.reports)

    def _list_invocations(self) -> list[Invocation]:
        """The invocations to watch for events."""
        raise NotImplementedError

    def _load_history(self, invocation: Invocation) -> None:
        sent = invocation.claim["history"]
        cached = self._cache.take(invocation.run_id, sent.get("id", ""))
        if sent.get("complete"):
            steps = [read_step(self.keys, fields) for fields in sent.pop("steps", ())]
        else:
            invocation.history = cached or invocation.history
            steps = self._read_steps(invocation)
        history = invocation.history
        with invocation.lock:
            history.id = sent.get("id", "")
            for step in steps:
                if isinstance(step, UndecryptableStep):
                    self.end_undecryptable(invocation, step.problem)
                    return
                history.record(step)
            history.mark_seen(max([sent.get("last", 0), *(step.seq for step in steps)]))
            invocation.is_loading = False

    def _read_steps(self, invocation: Invocation) -> list[Step]:
        """Returns the steps after those that the invocation has seen. If they cannot be read, the invocation ends."""
        steps: list[Step] = []
        fields = {"run": invocation.run_id, "lease": invocation.lease, "after": invocation.history.seen}
        try:
            while True:
                page = self._link.request("steps", fields)
                steps += [read_step(self.keys, step) for step in page.get("steps", ())]
                if not page.get("more"):
                    return steps
                fields["after"] = steps[-1].seq
        except (HungUp, FlowFabricError):
            release([invocation], UNREADABLE_DELAY_MS)
            return []

    def _event_loop(self) -> "EventLoop":
        if self._loop is None:
            from .event_loop import EventLoop  # imports asyncio, which is slow

            with self._loop_lock:
                self._loop = self._loop or EventLoop(self._given_loop)
        return self._loop
