"""Brings finished waits, cancellation requests and lost leases to the invocations that are executing."""

import logging
import threading
import time
from collections.abc import Callable, Collection
from typing import NamedTuple

from ..._transport.client import HungUp
from ...errors import FlowFabricError
from ..machine.history import Fields, StepId, read_step
from ..machine.invocation import Invocation
from .link import Link

log = logging.getLogger("flowfabric")

ROUND_S = 0.5  # most runs end sooner than this, and are never watched
WAIT_MS = 1000
MAX_RUNS = 10_000
RESTART_S_PER_RUN = 0.0001  # limits how often a long list of runs is sent again


class Listing(NamedTuple):
    """What the request in flight asks about the steps of one run."""

    retrying: set[StepId]
    throttled: bool
    ready: set[StepId]

    @staticmethod
    def of(run: Fields) -> Listing:
        retrying, ready = ({(one["name"], one["key"]) for one in run.get(name, ())} for name in ("retrying", "ready"))
        return Listing(retrying, "throttled" in run, ready)

    def covers(self, invocation: Invocation) -> bool:
        if invocation.throttled and not (self.throttled and self.ready.isdisjoint(invocation.throttled)):
            return False
        return invocation.retrying <= self.retrying


class Watcher:
    def __init__(self, link: Link, worker_id: str, list_invocations: Callable[[], list[Invocation]]) -> None:
        self._link = link
        self._worker_id = worker_id
        self._list_invocations = list_invocations
        self._lock = threading.Lock()
        self._wanted: set[Invocation] = set()
        self._asked: dict[Invocation, Listing] = {}  # the runs of the request in flight
        self._idle: set[Invocation] = set()  # those of them that a test clock does not wait for
        self._has_work = threading.Event()
        self._is_stopping = False
        self._thread = threading.Thread(target=self._watch_all, name="flowfabric-events", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._is_stopping = True
        self._has_work.set()
        self._link.close()

    def watch(self, invocation: Invocation) -> None:
        """The invocation has open waits, so it must not wait for the next round."""
        with self._lock:
            asked = self._asked.get(invocation)
            is_same = invocation.is_only_waiting == (invocation in self._idle)
            if asked is not None and asked.covers(invocation) and is_same:
                return
            self._wanted.add(invocation)
            self._has_work.set()
            is_in_flight, self._asked = bool(self._asked), {}
        if is_in_flight:
            self._link.interrupt()

    def check(self, link: Link, invocations: Collection[Invocation]) -> None:
        """Asks for events without waiting."""
        runs = {invocation: describe(invocation) for invocation in list(invocations)[:MAX_RUNS]}
        deliver(runs, link.request("events", {"worker": self._worker_id, "runs": list(runs.values())}))

    def _watch_all(self) -> None:
        previous: set[Invocation] = set()
        next_round = 0.0
        while not self._is_stopping:
            self._has_work.clear()
            with self._lock:
                if time.monotonic() >= next_round:
                    next_round = time.monotonic() + ROUND_S
                    current = set(self._list_invocations())
                    self._wanted |= current & previous
                    previous = current
                self._wanted = {invocation for invocation in self._wanted if not invocation.is_ended}
                wanted = list(self._wanted)[:MAX_RUNS]
            if not wanted:
                self._has_work.wait(ROUND_S)
                continue
            try:
                self._poll(wanted)
            except Exception:
                log.exception("unexpected error while watching for events. The worker will keep retrying.")
                time.sleep(ROUND_S)

    def _poll(self, invocations: list[Invocation]) -> None:
        idle = {invocation for invocation in invocations if invocation.is_only_waiting}
        runs = {invocation: describe(invocation) for invocation in dict.fromkeys([*idle, *invocations])}
        with self._lock:
            self._idle = idle
            client = self._link.client
            self._asked = {one: Listing.of(run) for one, run in runs.items()}
            wait_ms = 0 if self._has_work.is_set() else WAIT_MS  # the list may be out of date already
        try:
            body = {"worker": self._worker_id, "wait_ms": wait_ms, "runs": list(runs.values())}
            response = self._link.request("events", {**body, "idle_runs": len(idle)} if idle else body, wait_ms, client)
        except HungUp:
            response = {}
        except FlowFabricError as problem:
            log.warning("cannot watch for events, and will keep retrying: %s", problem)
            response = {}
            time.sleep(ROUND_S)
        with self._lock:
            self._asked = {}
        deliver(runs, response)
        if len(runs) > 1:
            time.sleep(len(runs) * RESTART_S_PER_RUN)


def describe(invocation: Invocation) -> Fields:
    with invocation.lock:
        run: Fields = {
            "lease": invocation.lease,
            "after": max(invocation.history.seen, invocation.reported),
            "cancel_seen": invocation.cancel_reason is not None,
            "retrying": [{"name": name, "key": key} for name, key in invocation.retrying],
        }
        if invocation.throttled:
            steps = invocation.history.steps
            invocation.reported_ready = {one for one in invocation.reported_ready if steps[one].state == "ready"}
            run["throttled"] = True
            run["ready"] = [{"name": name, "key": key} for name, key in invocation.reported_ready]
        return run


def deliver(invocations: Collection[Invocation], response: Fields) -> None:
    by_lease = {invocation.lease: invocation for invocation in invocations}
    for event in response.get("events", ()):
        invocation = by_lease[event["lease"]]
        if "paused" in event:
            invocation.is_paused = True
        if event["type"] == "step":
            invocation.receive_steps([read_step(invocation.keys, event["step"])])
        elif event["type"] == "cancel":
            invocation.receive_cancel(event.get("reason", ""))
        elif event["type"] == "lost":
            invocation.lose(event.get("reason", ""))
