"""Sends the commands of all runs. Those that arrive while a request is in flight share the next request and commit."""

import contextlib
import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from typing import Protocol

from ..._transport.client import HungUp
from ..._transport.reconnect import MAX_DELAY_S, backoff_delays
from ..._transport.responses import is_too_large
from ...errors import FlowFabricError
from ..dispatch.claims import Claim
from ..machine.history import Fields
from .commands import ENCODER, PROTOCOL, Command, Emit
from .link import Link

log = logging.getLogger("flowfabric")

MAX_COMMANDS = 1000
MAX_CHARACTERS = 1 << 20  # in a batch of more than one command
MAX_GATHER_S = 0.002
LARGE_CLAIM = 128  # runs; a worker with that many slots has a second sender to keep the server busy
MAX_LOOP_WAIT_S = 0.05
MAX_LOST_LEASES = 10_000
LEASE_LOST = {"error": {"code": "lease_lost"}}


class Owner(Protocol):
    def free_slots(self, leases: list[str]) -> Claim | None:
        """These leases are about to end. Returns a claim to send along with the commands."""

    def drop_leases(self, leases: list[str]) -> None: ...
    def accept(self, claim: Claim, runs: list[Fields]) -> int:
        """Returns the number of jobs that it has started in other processes."""
        ...

    def wait_for_loop(self, timeout_s: float) -> None: ...
    def restart_claims(self) -> None: ...


class Sender:
    delay_s = 0.0  # before each request

    def __init__(self, link: Link, worker_id: str, owner: Owner) -> None:
        self._link = link
        self._head = f'{{"protocol":{PROTOCOL},"worker":{ENCODER.encode(worker_id)},"commands":['
        self._owner = owner
        self._queue: deque[Command] = deque()
        self._open_emits: dict[str, Emit] = {}  # by lease, if that is the run's latest command and is still queued
        self._lost_leases: dict[str, None] = {}  # oldest first
        self._postponed: dict[str, list[Command]] = {}  # by lease, from its first retryable error on
        self._retry_at = 0.0
        self._delays_s = backoff_delays()
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._is_idle = False
        self._is_stopping = False
        self._open_groups = 0
        self._has_large_claim = False
        self._written: threading.Event | None = None  # of the next request
        self._thread = threading.Thread(target=self._send_all, name="flowfabric-sender", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self, timeout_s: float) -> bool:
        """Returns whether all commands were sent in time."""
        with self._lock:
            self._is_stopping = True
            self._changed.notify()
        self._thread.join(timeout_s)
        return not self._thread.is_alive()

    def is_current_thread(self) -> bool:
        return threading.current_thread() is self._thread

    def send(self, command: Command) -> None:
        with self._lock:
            if self._open_emits:
                self._open_emits.pop(command.lease, None)
            self._append(command)

    def send_promptly(self, command: Command) -> threading.Event | None:
        """If no request is in flight, returns an event that is set once the command has been written to the server."""
        with self._lock:
            if self._is_idle and not self._open_groups:
                self._written = threading.Event()
            written = self._written
            self._open_emits.pop(command.lease, None)
            self._append(command)
        return written

    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None:
        with self._lock:
            command = self._open_emits.get(lease)
            if command is None or command.source is not source or not command.has_capacity():
                command = self._open_emits[lease] = new_command()
                self._append(command)
            command.add(value)

    @contextlib.contextmanager
    def group(self) -> Iterator[None]:
        """Delays sending until the block ends, so that its commands share a commit. The block must not wait."""
        with self._lock:
            self._open_groups += 1
        try:
            yield
        finally:
            with self._lock:
                self._open_groups -= 1
                self._changed.notify()

    def _append(self, command: Command) -> None:
        self._queue.append(command)
        if self._is_idle:
            self._is_idle = False
            self._changed.notify()

    def _requeue_postponed(self) -> float | None:
        """Returns the seconds until the next retry, if commands remain postponed."""
        if not self._postponed:
            return None
        if (left_s := self._retry_at - time.monotonic()) > 0:
            return left_s
        while self._postponed:
            self._queue.extendleft(reversed(self._postponed.popitem()[1]))
        return None

    def _take(self) -> list[Command]:
        if self.delay_s:
            time.sleep(self.delay_s)
        with self._lock:
            while True:
                retry_in_s = self._requeue_postponed()
                if (self._queue and not self._open_groups) or (self._is_stopping and retry_in_s is None):
                    break
                self._is_idle = True
                self._changed.wait(retry_in_s)
            self._open_emits.clear()
            batch: list[Command] = []
            size = 0
            while self._queue and len(batch) < MAX_COMMANDS:
                size += self._queue[0].size
                if batch and size > MAX_CHARACTERS:
                    break
                batch.append(self._queue.popleft())
            return batch

    def _send_all(self) -> None:
        with contextlib.suppress(HungUp):
            while batch := self._take():
                ending = [command.lease for command in batch if command.is_last]
                try:
                    self._send_or_postpone(batch, self._owner.free_slots(ending) if ending else None)
                except HungUp:
                    raise
                except Exception:
                    log.exception("unexpected error while sending commands. Their runs resume when the leases expire.")
                    for command in batch:
                        deliver_result(command, LEASE_LOST)
                    self._owner.restart_claims()
                if self._postponed:
                    ending = [one.lease for one in batch if one.is_last and not self._is_postponed(one)]
                if ending:
                    self._owner.drop_leases(ending)
                if self._has_large_claim:  # its short async runs would otherwise finish in many small commits
                    self._has_large_claim = False
                    batch.clear()  # frees the finished runs, so that the garbage collector doesn't scan them meanwhile
                    self._owner.wait_for_loop(MAX_LOOP_WAIT_S)

    def _send_or_postpone(self, batch: list[Command], claim: Claim | None) -> None:
        """The commands for an unavailable shard wait aside, so that they don't delay other runs."""
        if self._postponed:
            for command in batch:
                if command.lease in self._postponed:
                    self._postponed[command.lease].append(command)
            batch = [command for command in batch if command.lease not in self._postponed]
        again = self._send(batch, claim)
        if again and not self._postponed:
            if time.monotonic() > self._retry_at + MAX_DELAY_S:
                self._delays_s = backoff_delays()
            self._retry_at = time.monotonic() + next(self._delays_s)
        for command in again:
            self._postponed.setdefault(command.lease, []).append(command)

    def _is_postponed(self, command: Command) -> bool:
        return any(other is command for other in self._postponed.get(command.lease, ()))

    def _send(self, batch: list[Command], claim: Claim | None) -> list[Command]:
        """Returns the commands that must be sent again."""
        if self._lost_leases:
            batch = self._drop_lost(batch)
        if not batch:
            if claim:
                self._owner.accept(claim, [])
            return []
        tail = f'],"claim":{claim.text()}}}' if claim else "]}"
        began = time.monotonic()
        written, self._written = self._written, None
        try:
            body = self._head + ",".join([one.text() for one in batch]) + tail
            response = self._link.request("commands", body, on_written=written.set if written else None)
        except FlowFabricError as problem:
            first = batch[0]
            if is_too_large(problem) and len(batch) == 1 and isinstance(first, Emit) and len(first.values) > 1:
                middle = len(first.values) // 2
                batch = [first.part(0, middle), first.part(middle, len(first.values))]
            if claim or len(batch) > 1:  # find the command that the server or a proxy rejects
                if claim:
                    self._owner.accept(claim, [])
                for half in batch[: len(batch) // 2], batch[len(batch) // 2 :]:
                    if half:
                        self._send_or_postpone(half, None)
                return []
            response = {"results": [{"error": {"code": problem.code, "field": problem.field, "message": str(problem)}}]}
        again, queued = [], len(self._queue)
        for command, result in zip(batch, response["results"], strict=True):
            if "error" in result:
                if result["error"].get("retryable"):
                    again.append(command)
                    continue
                if result["error"].get("code") == "lease_lost":
                    self._note_lost(command.lease)
            deliver_result(command, result)
        runs = response.get("runs", [])
        self._has_large_claim = len(runs) >= LARGE_CLAIM
        isolated = self._owner.accept(claim, runs) if claim else 0
        if isolated := isolated + sum(command.resumes_process for command in batch):
            self._gather(queued + isolated, min(time.monotonic() - began, MAX_GATHER_S))
        return again

    def _note_lost(self, lease: str) -> None:
        self._lost_leases[lease] = None
        if len(self._lost_leases) > MAX_LOST_LEASES:
            del self._lost_leases[next(iter(self._lost_leases))]

    def _drop_lost(self, batch: list[Command]) -> list[Command]:
        """A lease that was reported lost can still be live. Its queued commands must not overtake the rejected one."""
        kept = []
        for command in batch:
            if command.lease not in self._lost_leases or command.outlives_lease():
                kept.append(command)
            else:
                deliver_result(command, LEASE_LOST)
        return kept

    def _gather(self, count: int, timeout_s: float) -> None:
        """Waits briefly for `count` commands. Processes with short tasks would otherwise take turns to commit."""
        deadline = time.monotonic() + timeout_s
        with self._lock:
            while len(self._queue) < count and (left_s := deadline - time.monotonic()) > 0:
                self._is_idle = True
                self._changed.wait(left_s)


def deliver_result(command: Command, result: Fields) -> None:
    try:
        command.on_result(result)
    except Exception:
        log.exception("unexpected error while handling the result of a command")
