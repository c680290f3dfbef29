"""The dispatcher's executor. It hands claimed runs to Celery's worker whenever the pool has a free slot."""

import functools
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Any

from ...errors import DecryptionFailed
from ...runtime.dispatch.dispatcher import Dispatcher
from ...runtime.dispatch.job import Job
from ...runtime.isolation.supervised_steps import SupervisedSteps
from ...runtime.liveness.running_steps import RunningSteps
from ...runtime.machine.ending import end, release
from ..revocation import REVOKED
from ..store import RECORD_TASK
from .claim_ahead import GATHER_S, MAX_WAIT_S, ClaimAhead
from .held_run import HeldRun, fail_malformed
from .internals import CeleryWorker, PoolJob
from .main_loop import MainLoop
from .node import Node

RETRY_MS = 10_000  # before any worker gets a run whose revocation this one cannot read
MIN_GATHERED = 8  # waiting runs, without which the pool would be idle while endings gather


class Feeder:
    """Any thread may call it. The dispatcher has a slot for each run here, including those that are claimed ahead."""

    def __init__(self, node: Node, worker: CeleryWorker, dispatcher: Dispatcher, running_steps: RunningSteps) -> None:
        self.node, self.worker = node, worker
        self.isolates_crashes = worker.forks
        self.loop = MainLoop(worker.hub)
        self.lock = threading.RLock()
        self.capacity = worker.capacity()
        self._dispatcher = dispatcher
        self._running_steps = running_steps
        self._ahead = ClaimAhead()
        self._waiting: deque[HeldRun] = deque()
        self._in_slots: dict[str, HeldRun] = {}  # by delivery tag
        self.by_lease: dict[str, HeldRun] = {}  # the same runs
        self._is_fill_posted = False
        self._known_queues: set[str] = set()  # including those that the worker no longer serves

    # ---- calls from the dispatcher ----

    def run(self, job: Job) -> None:
        if job.definition.name == RECORD_TASK:
            self._finish_job(job, lambda: end(job.invocation, "finish", {}))
        elif job.invocation.claim.get("history", {"complete": True}).get("complete"):
            self._prepare(job)
        else:
            self._dispatcher.pool.run(lambda: self._prepare(job))

    def kill(self, job: Job) -> None:
        """A run that the pool has not accepted yet is dropped when its turn comes, or killed by the supervisor."""
        with self.lock:
            if held := self.by_lease.get(job.invocation.lease):
                held.kill()

    def kill_busy(self) -> None:
        with self.lock:
            for held in self.active():
                held.kill()
                if not held.pool_job:
                    held.give_back()

    def stop(self, timeout_s: float) -> None:
        """Celery stops its own pool."""

    def _prepare(self, job: Job) -> None:
        run = job.invocation
        claim = {**run.claim, "history": {**run.claim["history"]}} if "history" in run.claim else run.claim
        try:
            if "history" in claim and claim["task"] in self.node.app.tasks:
                self._dispatcher.load_history(run)
            held = HeldRun(self, job, claim, SupervisedSteps(self._running_steps))
        except DecryptionFailed as problem:
            with run.lock:
                run.end_undecryptable(problem)
            self._dispatcher.finish_isolated(job)
        except Exception as error:
            self._finish_job(job, functools.partial(fail_malformed, job, error))
        else:
            self._enqueue(held)

    def _enqueue(self, held: HeldRun) -> None:
        held.is_ready = not held.may_be_revoked()
        with self.lock:
            if "limits" in held.run.claim:
                self._ahead.reset()
            held.waiting_since = time.monotonic()
            self._waiting.append(held)
            if held.is_ready:
                self._fill_soon()
            else:
                self._dispatcher.pool.run(lambda: self._check_revocation(held))

    def _check_revocation(self, held: HeldRun) -> None:
        """The run keeps its position meanwhile."""
        send_ending: Callable[[], object] | None = functools.partial(release, [held.run], RETRY_MS)
        try:
            cancel = functools.partial(end, held.run, "finish", {"cancelled": REVOKED})
            send_ending = cancel if held.is_revoked() else None
        finally:
            with self.lock:
                held.is_ready = True
                if send_ending and held in self._waiting:
                    self._waiting.remove(held)
                    self._finish_job(held.job, send_ending)
                self._fill_soon()

    # ---- slots ----

    def active(self) -> list[HeldRun]:
        with self.lock:
            return list(self._in_slots.values())

    def is_idle(self) -> bool:
        return not (self._in_slots or self._waiting)

    def follow_pool(self) -> None:
        """Adopts the pool's size, and releases the runs that have waited too long or cannot start any more."""
        with self.lock:
            self.capacity = self.worker.capacity()
            is_full = len(self._in_slots) >= self.capacity
            if self._waiting and (self._is_closed() or (is_full and self._has_waited_too_long())):
                self._ahead.reset()
                self._resize()
                waiting, self._waiting = self._waiting, deque()
                if not self._dispatcher.return_runs([held.job for held in waiting]):
                    self._waiting = waiting
            self._resize()
            self._fill_soon()
        self._dispatcher.fill_slots()

    def _has_waited_too_long(self) -> bool:
        return time.monotonic() - self._waiting[0].waiting_since > MAX_WAIT_S

    def _is_closed(self) -> bool:
        return self.node.is_closed() or self.worker.is_stopping()

    def _resize(self) -> None:
        waiting = self._waiting
        self._dispatcher.resize(self.capacity + self._ahead.count(self.capacity))
        may_gather = len(waiting) >= MIN_GATHERED and not waiting[0].needs_start_record()
        self._dispatcher.delay_commands(GATHER_S if may_gather else 0)

    def _fill_soon(self) -> None:
        """Only a responsive main loop takes a slot, because a start record forbids running the task anywhere else."""
        if self._waiting and len(self._in_slots) < self.capacity and not self._is_fill_posted:
            self._is_fill_posted = True
            self.loop.post(self._fill_in_loop)

    def _fill_in_loop(self) -> None:
        with self.lock, self._dispatcher.group_commands():
            self._is_fill_posted = False
            self._fill()

    def _fill(self) -> None:
        while self._waiting and self._waiting[0].is_ready and len(self._in_slots) < self.capacity:
            if self._is_closed():
                return
            held = self._waiting.popleft()
            self._in_slots[held.tag] = self.by_lease[held.run.lease] = held
            held.began = time.monotonic()
            post_delivery = functools.partial(self.loop.post, functools.partial(self._deliver, held))
            if held.needs_start_record() and held.run.cancel_reason is None:
                self._dispatcher.delay_commands(0)
                held.save_start(post_delivery)
            else:
                post_delivery()

    def _deliver(self, held: HeldRun) -> None:
        queue = held.run.claim["queue"]
        is_cancelled = held.is_message and queue in self._known_queues and not self.serves(queue)  # by cancel_consumer
        if held.run.is_ended or is_cancelled or self._is_closed():
            held.give_back()
        else:
            held.deliver()

    def finish(self, held: HeldRun, send_ending: Callable[[], object]) -> None:
        """The ending shares a commit with the start record of the next task."""
        with self.lock:
            if not self._in_slots.pop(held.tag, None):
                return
            del self.by_lease[held.run.lease]
            self._ahead.note_task(time.monotonic() - held.began)
            self._resize()
            with self._dispatcher.group_commands():
                send_ending()
                held.steps.clear(held.run)
                self._fill()
                self._dispatcher.finish_isolated(held.job)

    def _finish_job(self, job: Job, send_ending: Callable[[], object]) -> None:
        with self._dispatcher.group_commands():
            send_ending()
            self._dispatcher.finish_isolated(job)

    # ---- calls from Celery ----

    def submit(self, tag: str, pool_job: PoolJob) -> Any:
        return self._in_slots[tag].submit(pool_job)

    def wait(self, timeout_s: float | None) -> None:
        self.loop.wait(timeout_s)

    def serves(self, queue: str) -> bool:
        """The transport asks whenever Celery starts consuming from a queue."""
        names = self.worker.queue_names()
        self._known_queues.update(names)
        return queue in names

    def acknowledge(self, tag: str, requeue: bool) -> None:
        if held := self._in_slots.get(tag):
            held.acknowledge(requeue)
