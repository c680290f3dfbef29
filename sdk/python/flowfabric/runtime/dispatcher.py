"""Claims runs, gives them slots and starts their functions. It is the host of every invocation of a worker."""

import contextlib
import functools
import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING

from .._definition.registry import Tasks
from .._telemetry.log_context import add_context_to_log_records, log_fields
from .._transport.client import Client, HungUp
from ..errors import FlowFabricError
from .attempt import Attempt, release
from .claims import Claim, Slots, Source, plan_sources
from .history import Fields
from .host import BaseHost
from .invocation import Invocation
from .leases import Leases
from .link import Link
from .sender import Sender
from .session import Session
from .stragglers import Straggler

if TYPE_CHECKING:
    import asyncio

log = logging.getLogger("flowfabric")

CLAIM_WAIT_MS = 20_000
UNKNOWN_TASK_DELAY_MS = 10_000  # before any worker gets a run of a task that this one does not define
RETRY_S = 1.0


class Job(Session):
    """A session with its slot."""

    source: Source
    slots: Slots
    unfinished = 1  # runs
    loans = 0  # threads or branches that are waiting for another run
    has_slot = False


class Dispatcher(BaseHost):
    def __init__(
        self,
        client: Client,
        tasks: Tasks,
        leases: Leases,
        slots: Mapping[bool, Slots],
        grace_s: float,
        loop: "asyncio.AbstractEventLoop | None",
    ) -> None:
        super().__init__(client, tasks.hooks, leases.worker_id, leases.running_steps, grace_s, loop)
        self._tasks = tasks
        self._queues: Collection[str] = ()
        self._leases = leases
        self._slots = slots  # keyed by is_async
        self._sender = Sender(self._link, leases.worker_id, self)
        self._lock = threading.Lock()
        self._has_capacity = threading.Condition(self._lock)
        self._has_fewer_runs = threading.Condition(self._lock)
        self._claimers: dict[Source, tuple[Link, threading.Thread]] = {}
        self._held: dict[str, tuple[Invocation, Job | None]] = {}  # by lease, until the server has its last command
        self._by_run: dict[str, Invocation] = {}  # those that have a slot or wait for one
        self._queued: deque[Job] = deque()  # claimed, but their kind of slots is full
        self._alone: Job | None = None  # a run that has crashed a worker before
        self._is_stopping = False
        self.send = self._sender.send
        self.send_event = self._sender.send_event

    # ---- starting and stopping ----

    def start(self) -> None:
        add_context_to_log_records()
        if self._given_loop:
            self._event_loop()
        self._sender.start()
        self._watcher.start()

    def claim_from(self, queues: Collection[str]) -> None:
        """Starts claiming runs of the current tasks, in place of any earlier claims."""
        definitions = [task.definition for task in list(self._tasks.values())]
        with self._lock:
            self._queues = queues
            retired = self._retire_claimers()
            for source in () if self._is_stopping else plan_sources(definitions, queues, self._slots):
                link = Link(self.client.place)
                thread = threading.Thread(target=self._claim_all, args=(source, link), name="flowfabric-claims")
                thread.daemon = True
                self._claimers[source] = link, thread
                thread.start()
        for link in retired:
            link.close()

    def restart_claims(self) -> None:
        """Recovers from an unexpected error, after which a claim may still have slots reserved."""
        self.claim_from(self._queues)

    def stop_claiming(self, timeout_s: float) -> None:
        with self._lock:
            self._is_stopping = True
            retired = self._retire_claimers()
            threads = [thread for _, thread in self._claimers.values()]
            queued, self._queued = self._queued, deque()
        for link in retired:
            link.close()
        for job in queued:
            release(job.runs)
        deadline = time.monotonic() + timeout_s
        for thread in threads:
            thread.join(max(0, deadline - time.monotonic()))

    def wait_until_idle(self, timeout_s: float) -> list[str]:
        """Returns the task names of the runs that are still active."""
        with self._lock:
            self._has_fewer_runs.wait_for(lambda: not self._held, timeout_s)
            return sorted(invocation.claim.get("task", "") for invocation, _ in self._held.values())

    def stop(self, timeout_s: float) -> bool:
        """Releases the active runs. Returns False if the server could not be reached in time."""
        with self._lock:
            held = list(self._held.values())
        release([invocation for invocation, _ in held])
        for _, job in held:
            if job:
                job.invocation.lose()
        is_sent = self._sender.stop(timeout_s)
        self._link.close()
        self._watcher.stop()
        self.reports.wait(timeout_s)
        if self._loop:
            self._loop.stop()
        return is_sent

    def _retire_claimers(self) -> list[Link]:
        for source in self._claimers:
            source.is_retired = True
        self._has_capacity.notify_all()
        return [link for link, _ in self._claimers.values()]

    # ---- claiming ----

    def _claim_all(self, source: Source, link: Link) -> None:
        try:
            while claim := self._wait_for_capacity(source):
                self.accept(claim, self._claim(claim, link))
        except HungUp:
            pass
        except Exception:
            log.exception("unexpected error while claiming runs. The worker will keep retrying.")
            time.sleep(RETRY_S)
            if not source.is_retired:
                self.restart_claims()
        with self._lock:
            del self._claimers[source]

    def _wait_for_capacity(self, source: Source) -> Claim | None:
        with self._lock:
            self._has_capacity.wait_for(lambda: source.is_retired or (source.free() > 0 and not self._alone))
            return None if source.is_retired else source.claim(self._leases.lease_ms, not self._by_run)

    def _claim(self, claim: Claim, link: Link) -> list[Fields]:
        fields = {"worker": self._leases.worker_id, **claim.fields}
        try:
            try:
                response = link.request("claim", {**fields, "wait_ms": CLAIM_WAIT_MS}, CLAIM_WAIT_MS)
            except HungUp:  # the server may have handed out runs at the last moment, and a repeat returns them
                self._release_unstarted(self._link.request("claim", fields).get("runs", ()))
                return []
        except FlowFabricError as problem:
            log.warning("cannot claim runs, and will keep retrying: %s", problem)
            time.sleep(RETRY_S)
            return []
        return list(response.get("runs", ()))

    def _release_unstarted(self, runs: Iterable[Fields]) -> None:
        """The server also releases the runs of a closed claim, so these leases may be stale. Starting such a run would
        displace the invocation that holds its current lease.
        """
        invocations = [Invocation(run, self) for run in runs]
        with self._lock:
            self._held.update((run.lease, (run, None)) for run in invocations)
        release(invocations)

    def accept(self, claim: Claim, runs: list[Fields]) -> None:
        """Takes the runs that a claim returned."""
        source = claim.source
        invocations = [Invocation(run, self) for run in runs]
        jobs, unknown = self._make_jobs(invocations, source)
        for invocation in invocations:
            if earlier := self._by_run.get(invocation.run_id):  # it has timed out, and its event has not arrived yet
                earlier.lose()
        with self._lock:
            source.reserved += len(jobs) - claim.size
            source.has_backlog = len(jobs) + len(unknown) >= claim.size
            for job in jobs:
                for run in job.runs:
                    if earlier := self._by_run.get(run.run_id):  # its last command is still queued
                        self._free_slot(*self._held[earlier.lease])
                    self._held[run.lease] = run, job
                    self._by_run[run.run_id] = run
            self._held.update((run.lease, (run, None)) for run in unknown)
            if invocations:
                self._leases.update(self._held, added=[run.lease for run in invocations])
            is_stopping = self._is_stopping
            if not is_stopping:
                self._queued.extend(jobs)
            admitted = self._admit()
        self._start(admitted)
        release(unknown, UNKNOWN_TASK_DELAY_MS)
        if is_stopping:
            release(invocations)

    def _make_jobs(self, invocations: list[Invocation], source: Source) -> tuple[list[Job], list[Invocation]]:
        jobs: list[Job] = []
        unknown: list[Invocation] = []
        batches: dict[int, list[Invocation]] = {}
        for run in invocations:
            task = self._tasks.get(run.claim.get("task", ""))
            if task is None:
                message = (
                    "run %s belongs to the task %r, which this worker does not define. Releasing it for another worker."
                )
                log.warning(message, run.run_id, run.claim.get("task", ""), extra=log_fields(run.claim))
                unknown.append(run)
                continue
            invocation, runs = run, [run]
            if task.definition.batch_size:
                if batch := batches.get(run.claim.get("batch", 0)):
                    batch.append(run)
                    continue
                invocation = Invocation({**run.claim, "lease": ""}, self)
                if "batch" in run.claim:
                    batches[run.claim["batch"]] = runs
            job = Job(task.definition, task.function, invocation, runs, self)
            job.source, job.slots = source, self._slots[task.definition.is_async]
            jobs.append(job)
        for job in jobs if batches else ():
            job.unfinished = len(job.runs)
        return jobs, unknown

    # ---- slots; these need the lock ----

    def _admit(self) -> list[Job]:
        """Gives slots to queued jobs, and wakes the claimers if slots are left."""
        admitted = []
        for _ in range(len(self._queued)):
            job = self._queued.popleft()
            if job.unfinished and (self._alone or job.slots.used >= job.slots.capacity):
                self._queued.append(job)
                continue
            job.source.reserved -= 1
            if job.unfinished:
                job.has_slot = True
                job.slots.used += 1
                admitted.append(job)
                if "alone_ms" in job.invocation.claim:
                    self._alone = job
        if any(source.free() > 0 for source in self._claimers):
            self._has_capacity.notify_all()
        return admitted

    def _free_slot(self, run: Invocation, job: Job | None) -> None:
        if self._by_run.get(run.run_id) is not run or job is None:
            return
        del self._by_run[run.run_id]
        job.unfinished -= 1
        if not job.unfinished and job.has_slot:
            job.has_slot = False
            job.slots.used -= not job.loans

    # ---- running ----

    def _start(self, jobs: list[Job]) -> None:
        if not jobs:
            return
        # A run's limits may have come from an attempt that has just timed out here.
        limits = {name for job in jobs for name in job.invocation.claim.get("limits", ())}
        rivals = self._holders_of(limits) if limits else []
        if rivals:
            self.pool.run(lambda: self._check_rivals_and_start(rivals, jobs))
        else:
            self._start_now(jobs)

    def _holders_of(self, limits: set[str]) -> list[Invocation]:
        with self._lock:
            others = [(run, job) for run, job in self._held.values() if job and job.running and not run.is_ended]
        return [run for run, _ in others if not limits.isdisjoint(run.claim.get("limits", ()))]

    def _check_rivals_and_start(self, rivals: list[Invocation], jobs: list[Job]) -> None:
        with contextlib.suppress(HungUp, FlowFabricError):
            self._watcher.check(self._link, rivals)
        self._start_now(jobs)

    def _start_now(self, jobs: list[Job]) -> None:
        in_threads: list[Callable[[], object]] = []
        for job in jobs:
            claim = job.invocation.claim
            if "history" in claim or "alone_ms" in claim or self.stragglers.current:
                if self._may_block(job) or not job.definition.is_async:
                    in_threads.append(functools.partial(self._prepare_and_run, job))
                else:
                    self._prepare_and_run(job)
            elif job.definition.is_async:
                Attempt(job).start_on(self._event_loop())
            else:
                in_threads.append(Attempt(job).run)
        if in_threads:
            self.pool.run(*in_threads)

    def _may_block(self, job: Job) -> bool:
        claim = job.invocation.claim
        is_complete = claim.get("history", {"complete": True}).get("complete")
        return not is_complete or "alone_ms" in claim or bool(self.stragglers.current)

    def _prepare_and_run(self, job: Job) -> None:
        invocation = job.invocation
        if "alone_ms" in invocation.claim:
            self._isolate(job, invocation.claim["alone_ms"] / 1000)
        if self.stragglers.current:
            if self._release_held_back_retry(job):
                return
            for run in job.runs:
                for seconds in self.stragglers.pauses(run.run_id, None, job.limits(), job.is_ended):
                    time.sleep(seconds)
        if "history" in invocation.claim and not job.definition.batch_size:
            self._load_history(invocation)
        if job.definition.is_async:
            Attempt(job).start_on(self._event_loop())
        else:
            Attempt(job).run()

    def _release_held_back_retry(self, job: Job) -> bool:
        """Waiting on this worker would use up the attempt's timeout, which pauses while the run is released."""
        if not job.definition.timeout_ms or self.client.clock_stands:
            return False
        delay_ms = max(self.stragglers.retry_delay_ms(run.run_id) for run in job.runs)
        if delay_ms:
            release(job.runs, delay_ms)
        return bool(delay_ms)

    def _isolate(self, job: Job, at_most_s: float) -> None:
        """If the run crashes this worker too, it must take no other runs with it."""

        def wait_for(is_over: Callable[[], bool]) -> None:
            with self._lock:
                self._has_fewer_runs.wait_for(lambda: is_over() or self._is_stopping, at_most_s)

        def end_isolation() -> None:
            wait_for(lambda: all(run.lease not in self._held for run in job.runs))
            with self._lock:
                self._alone = None
                admitted = self._admit()
            self._start(admitted)

        wait_for(lambda: all(other is job or other in self._queued for _, other in self._held.values()))
        self.pool.run(end_isolation)

    def _list_invocations(self) -> list[Invocation]:
        return [invocation for invocation in list(self._by_run.values()) if not invocation.is_loading]

    # ---- calls from invocations and task code ----

    def may_linger(self) -> bool:
        """A test clock waits for leased runs, and queued runs may need the slot."""
        if self._is_stopping or self.client.clock_stands:
            return False
        return all(slots.used < slots.capacity for slots in self._slots.values())

    def forget(self, invocation: Invocation) -> None:
        """The invocation has lost its lease, but its function may still be running."""
        with self._lock:
            _, job = self._held.pop(invocation.lease, (None, None))
            self._leases.update(self._held, dropped=[invocation.lease])
            if job and job.running:
                limits = [*job.limits(), *(name for one in list(job.running) if one is not job for name in one.limits)]
                self.stragglers.add(Straggler(invocation.run_id, None, limits, lambda: bool(job.running)))
            self._free_slot(invocation, job)
            self._has_fewer_runs.notify_all()
            admitted = self._admit()
        if admitted:
            self.pool.run(lambda: self._start(admitted))
        if job and job.invocation is not invocation and job.is_ended():
            self.pool.run(job.invocation.lose)

    def group_commands(self) -> contextlib.AbstractContextManager[None]:
        return self._sender.group()

    def lend_slot(self, session: Session, is_lent: bool) -> None:
        assert isinstance(session, Job)
        with self._lock:
            had_loans = bool(session.loans)
            session.loans += 1 if is_lent else -1
            if session.has_slot:
                session.slots.used += had_loans - bool(session.loans)
            admitted = self._admit()
        self._start(admitted)

    # ---- calls from the sender ----

    def free_slots(self, leases: list[str]) -> Claim | None:
        claim = None
        with self._lock:
            for lease in leases:
                if held := self._held.get(lease):
                    self._free_slot(*held)
                    if held[0].is_suspended:
                        self._cache.put(held[0].run_id, held[0].history)
            if not self._queued and not self._alone:
                sources = (one for one in self._claimers if one.has_backlog and one.free() > 0 and not one.is_retired)
                if source := next(sources, None):
                    claim = source.claim(self._leases.lease_ms, not self._by_run)
            admitted = self._admit()
        self._start(admitted)
        return claim

    def drop_leases(self, leases: list[str]) -> None:
        with self._lock:
            for lease in leases:
                self._held.pop(lease, None)
            self._leases.update(self._held, dropped=leases)
            self._has_fewer_runs.notify_all()
