"""Claims runs, gives them slots and starts their functions. It is the host of every invocation of a worker."""

import contextlib
import functools
import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING

from ..._definition.isolation import ProcessOptions
from ..._definition.registry import Tasks
from ..._telemetry.log_context import add_context_to_log_records, log_fields
from ..._transport.client import Client, HungUp
from ...errors import FlowFabricError
from ..execution.attempt import Attempt
from ..execution.host import BaseHost, is_failure_handler
from ..execution.session import Session
from ..execution.stragglers import Straggler
from ..liveness.health import Health
from ..liveness.leases import Leases
from ..liveness.lost_leases import LostLeases, has_running_calls
from ..machine.ending import release
from ..machine.history import Fields
from ..machine.invocation import Invocation
from ..protocol.commands import Command
from ..protocol.link import Link
from ..protocol.senders import Senders
from ..supervision.recycling import Recycling
from .claims import Claim, Slots, Source, plan_sources
from .idle_exit import IdleExit
from .job import Executor, IsolatedRun, Job

if TYPE_CHECKING:
    import asyncio

    from ..isolation.processes import Processes

log = logging.getLogger("flowfabric")

CLAIM_WAIT_MS = 20_000
MAX_WRITE_WAIT_S = 0.05  # for a log line, if the server is unreachable
MAX_STAYING_RUNS = 16  # they have no slots, so this bounds their memory
UNKNOWN_TASK_DELAY_MS = 10_000  # before any worker gets a run of a task that this one does not define
RETRY_S = 1.0


class Dispatcher(BaseHost):
    keeps_queue_order = False  # each queue is emptied before the next, instead of taking turns

    def __init__(
        self,
        client: Client,
        tasks: Tasks,
        leases: Leases,
        slots: Mapping[bool, Slots],
        grace_s: float,
        loop: asyncio.AbstractEventLoop | None,
        process_options: ProcessOptions | None,
    ) -> None:
        """Without `process_options`, isolated tasks run like any others."""
        super().__init__(client, tasks.hooks, leases.worker_id, leases.running_steps, grace_s, loop)
        self.health = Health(self, {*slots.values()}, leases.running_steps)
        self.idle_exit: IdleExit | None = None
        self._tasks = tasks
        self._process_options = process_options
        self._processes: Processes | None = None
        self.executor: Executor | None = None  # the processes, unless an adapter sets its own before the start
        self._recycling: Recycling | None = None
        self._on_spent: Callable[[str], None] = lambda _reason: None
        self._timeouts: dict[str, int] = {}  # by lease, the entry in `running_steps` that shows the run's timeout
        self._queues: Collection[str] = ()
        self._leases = leases
        self._slots = slots  # keyed by uses_async_slot
        self._sender = Senders(self._link, leases.worker_id, self)
        self._lost = LostLeases(self._link, leases.worker_id, leases.lease_ms)
        self._lock = threading.Lock()
        self._has_capacity = threading.Condition(self._lock)
        self._has_fewer_runs = threading.Condition(self._lock)
        self._claimers: dict[Source, tuple[Link, threading.Thread]] = {}
        self._held: dict[str, tuple[Invocation, Job | None]] = {}  # by lease, until the server has its last command
        self._staying: set[str] = set()  # leases
        self._by_run: dict[str, Invocation] = {}  # those that have a slot or wait for one
        self._queued: deque[Job] = deque()  # claimed, but their kind of slots is full
        self._alone: Job | None = None  # a run that has crashed a worker before
        self._is_stopping = False
        self.start_functions: Callable[..., None] = self.pool.run  # an inline test replaces it
        self.send = self._sender.send
        self.send_event = self._sender.send_event

    # ---- starting and stopping ----

    def recycle(self, options: ProcessOptions, on_spent: Callable[[str], None]) -> None:
        """Once this process reaches a maximum, it starts no more runs, and calls `on_spent` with the reason."""
        self._recycling, self._on_spent = Recycling(options), on_spent

    def processes(self) -> Processes:
        if self._processes is None:
            from ..isolation.processes import Processes  # most workers never need it

            leases, options = self._leases, self._process_options or ProcessOptions()
            place, capacity = self.client.place, self._slots[False].capacity
            processes = Processes(self, leases.worker_id, place, leases.running_steps, options, capacity)
            with self._lock:
                self.executor = self._processes = self._processes or processes
        return self._processes

    def stop_processes(self, timeout_s: float) -> None:
        if self.executor:
            self.executor.stop(timeout_s)

    def start(self) -> None:
        add_context_to_log_records()
        if self._given_loop:
            self._event_loop()
        self._sender.start()
        self._watcher.start()
        self.health.start()

    def claim_from(self, queues: Collection[str]) -> None:
        """Starts claiming runs of the current tasks, in place of any earlier claims."""
        definitions = [task.definition for task in list(self._tasks.values())]
        with self._lock:
            self._queues = queues
            retired = self._retire_claimers()
            sources = plan_sources(definitions, queues, self._slots, self.keeps_queue_order)
            for source in () if self._is_stopping else sources:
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

    def resume_claiming(self) -> None:
        """A process that has reached a maximum takes runs again, until it reaches a maximum again."""
        with self._lock:
            if not (self._is_stopping and self._recycling):
                return
            self._is_stopping, self._recycling.invocations = False, 0
        self.restart_claims()

    def is_waiting_for_other_runs(self) -> bool:
        """Whether every active run is blocked in a call such as `other.run()`."""
        with self._lock:
            return {bool(job.loans) for _, job in self._held.values() if job and job.has_slot} == {True}

    def active_runs(self) -> list[Invocation]:
        with self._lock:
            return [run for run, _ in self._held.values() if not run.is_ended]

    def has_unconfirmed_endings(self) -> bool:
        with self._lock:
            return any(run.is_ended for run, _ in self._held.values())

    def wait_for_reports(self, timeout_s: float) -> None:
        """A failure is reported when its response arrives, which is after the server has recorded it."""
        with self._lock:
            self._has_fewer_runs.wait_for(lambda: not any(run.is_ended for run, _ in self._held.values()), timeout_s)
        self.reports.wait(timeout_s)

    def wait_until_idle(self, timeout_s: float) -> list[str]:
        """Returns the task names of the runs that are still active."""
        deadline = time.monotonic() + timeout_s
        with self._lock:
            self._has_fewer_runs.wait_for(lambda: not self._held, timeout_s)
            active = [invocation.claim.get("task", "") for invocation, _ in self._held.values()]
        active += self._lost.wait_for_histories(deadline)
        return sorted(active + self._lost.wait_for_undoable_steps(deadline))

    def stop(self, timeout_s: float) -> bool:
        """Releases the active runs. Returns False if the server could not be reached in time."""
        self.health.stop()
        if self.executor:
            self.executor.kill_busy()  # before another worker can start their steps again
        with self._lock:
            held = list(self._held.values())
        release([invocation for invocation, _ in held])
        for _, job in held:
            if job:
                job.invocation.lose()
        self.stop_processes(timeout_s)
        self._lost.stop()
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
            self._has_capacity.wait_for(lambda: source.is_retired or (source.free() > 0 and self._may_start_runs()))
            if self.idle_exit and not self._held:
                self.idle_exit.note_idle_claim(source)
            return None if source.is_retired else source.claim(self._leases.lease_ms, not self._by_run)

    def _claim(self, claim: Claim, link: Link) -> list[Fields]:
        fields = {"worker": self._leases.worker_id, "tasks": claim.source.tasks, **claim.fields}
        wait_ms = self.idle_exit.wait_ms if self.idle_exit else CLAIM_WAIT_MS
        try:
            try:
                response = link.request("claim", {**fields, "wait_ms": wait_ms}, wait_ms)
            except HungUp:  # the server may have handed out runs at the last moment, and a repeat returns them
                self._release_unstarted(self._link.request("claim", fields).get("runs", ()))
                return []
        except FlowFabricError as problem:
            log.warning("cannot claim runs, and will keep retrying: %s", problem)
            time.sleep(RETRY_S)
            return []
        if self.idle_exit and not response.get("runs"):
            self._stop_if_idle(self.idle_exit, claim.source)
        return list(response.get("runs", ()))

    def _stop_if_idle(self, idle_exit: IdleExit, source: Source) -> None:
        with self._lock:
            idle_exit.note_empty_response(source)
            if idle_exit.is_due(self._claimers) and not self._is_stopping:
                self._is_stopping = True
                idle_exit.on_idle()

    def _release_unstarted(self, runs: Iterable[Fields]) -> None:
        """The server also releases the runs of a closed claim, so these leases may be stale. Starting such a run would
        displace the invocation that holds its current lease.
        """
        invocations = [Invocation(run, self) for run in runs]
        with self._lock:
            self._held.update((run.lease, (run, None)) for run in invocations)
        release(invocations)

    def accept(self, claim: Claim, runs: list[Fields]) -> int:
        """Takes the runs that a claim returned. Returns the number of jobs that it has started in other processes."""
        source = claim.source
        invocations = [self._new_invocation(run) for run in runs]
        jobs, unknown = self._make_jobs(invocations, source)
        for invocation in invocations:
            if earlier := self._by_run.get(invocation.run_id):  # it has timed out, and its event has not arrived yet
                earlier.lose()
        with self._lock:
            source.reserved += len(jobs) - claim.size
            is_out_of_order, source.may_skip_runs = source.may_skip_runs, False
            source.is_starting, source.is_claiming = source.is_claiming, False
            source.queues.note_served(run.get("queue", "") for run in runs)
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
                if self.idle_exit:
                    self.idle_exit.reset()
            is_unwanted = self._is_stopping or is_out_of_order
            if is_out_of_order:
                source.reserved -= len(jobs)
                source.slots.returning.update(run.lease for run in invocations)
            if not is_unwanted:
                self._queued.extend(jobs)
                self._sender.assign([run.lease for run in invocations], source.slots.capacity)
            admitted = self._admit()
        self._start(admitted)
        release(unknown, UNKNOWN_TASK_DELAY_MS)
        if is_unwanted:
            release(invocations)
        if source.is_starting:
            with self._lock:
                source.is_starting = False
                if source.free() > 0:
                    self._has_capacity.notify_all()
        return sum(job.is_isolated for job in admitted) if self._processes else 0

    def _new_invocation(self, claim: Fields) -> Invocation:
        task = self._tasks.get(claim.get("task", ""))
        is_isolated = task and task.definition.is_isolated and self._process_options
        return IsolatedRun(claim, self) if is_isolated else Invocation(claim, self)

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
            job.source, job.slots = source, self._slots[task.definition.uses_async_slot()]
            job.is_isolated = isinstance(run, IsolatedRun)
            if "alone_ms" in run.claim:
                job.runs_alone = not job.is_isolated or bool(self.executor and not self.executor.isolates_crashes)
            jobs.append(job)
        for job in jobs if batches else ():
            job.unfinished = len(job.runs)
        return jobs, unknown

    # ---- slots; these need the lock ----

    def _may_start_runs(self) -> bool:
        """If only the event loop is frozen, this worker could still claim runs, but their leases would expire."""
        return not (self._alone or self._is_stopping or self._leases.running_steps.is_frozen())

    def _check_recycling(self, reason: str) -> None:
        if reason and not self._is_stopping:
            self._is_stopping = True
            self._on_spent(reason)

    def _admit(self) -> list[Job]:
        """Gives slots to queued jobs, and wakes the claimers if slots are left."""
        admitted = []
        for _ in range(len(self._queued)):
            job = self._queued.popleft()
            is_full = job.slots.free() <= 0 and not job.slots.is_ordered
            if job.unfinished and (is_full or not self._may_start_runs()):
                self._queued.append(job)
                continue
            job.source.reserved -= 1
            if job.unfinished:
                job.has_slot = True
                job.slots.used += 1
                admitted.append(job)
                if job.runs_alone:
                    self._alone = job
                if not job.is_isolated and (recycling := self._recycling):
                    recycling.invocations += 1
                    self._check_recycling(recycling.reason() if recycling.has_reached_max_runs() else "")
        if any(source.free() > 0 for source in self._claimers):
            self._has_capacity.notify_all()
        return admitted

    def _free_slot(self, run: Invocation, job: Job | None) -> None:
        if self._by_run.get(run.run_id) is not run or job is None:
            return
        del self._by_run[run.run_id]
        job.unfinished -= 1
        job.free_slot_if_done()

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
            others = [run for run, job in self._held.values() if job and job.running and not run.is_ended]
        return [run for run in others if not limits.isdisjoint(run.claim.get("limits", ()))]

    def _check_rivals_and_start(self, rivals: list[Invocation], jobs: list[Job]) -> None:
        with contextlib.suppress(HungUp, FlowFabricError):
            self._watcher.check(self._link, rivals)
        self._start_now(jobs)

    def _start_now(self, jobs: list[Job]) -> None:
        in_threads: list[Callable[[], object]] = []
        for job in jobs:
            claim = job.invocation.claim
            if timeout_ms := job.timeout_ms():
                self._note_timeout(job, timeout_ms)
            if job.is_isolated and not (self.stragglers.current or job.runs_alone):
                self._start_isolated(job)
            elif "history" in claim or "alone_ms" in claim or self.stragglers.current or is_failure_handler(job):
                if self._may_block(job) or not job.definition.uses_async_slot():
                    in_threads.append(functools.partial(self._prepare_and_run, job))
                else:
                    self._prepare_and_run(job)
            elif job.definition.is_async:
                Attempt(job).start_on(self._event_loop())
            else:
                in_threads.append(Attempt(job).run)
        if in_threads:
            self.start_functions(*in_threads)

    def _note_timeout(self, job: Job, timeout_ms: int) -> None:
        """Lets the renewer tell a frozen worker from one whose code may take as long as it likes."""
        with self._lock:
            for run in job.runs:
                if run.lease in self._held:
                    self._timeouts[run.lease] = self.running_steps.add(run.lease, "", "", 0, 0, timeout_ms)

    def _start_isolated(self, job: Job) -> None:
        executor = self.executor or self.processes()
        with self._lock:
            if not job.has_slot:  # its lease is already lost
                return
            job.needs_process = True
            job.running.add(job)
        executor.run(job)

    def _hold_back(self, job: Job) -> None:
        """Waits for abandoned calls that the job must not overlap with, or releases its runs for a while."""
        for run in job.runs:
            if not job.pausable_timeout_ms():
                for seconds in self.stragglers.pauses(run.run_id, None, job.limits(), job.is_ended):
                    time.sleep(seconds)
                continue
            with self._lock:
                claims = [other.claim for other in self._by_run.values() if not other.is_ended]
            holders = {name: sum(name in claim.get("limits", ()) for claim in claims) for name in job.limits()}
            if delay_ms := self.stragglers.delay_ms(run.run_id, None, holders):
                release(job.runs, delay_ms)
                return

    def _may_block(self, job: Job) -> bool:
        claim = job.invocation.claim
        is_complete = claim.get("history", {"complete": True}).get("complete")
        return not is_complete or "alone_ms" in claim or bool(self.stragglers.current) or is_failure_handler(job)

    def _prepare_and_run(self, job: Job) -> None:
        invocation = job.invocation
        if job.runs_alone:
            self._run_alone(job, invocation.claim["alone_ms"] / 1000)
        if self.stragglers.current:
            self._hold_back(job)
        if job.is_ended():
            return
        if job.is_isolated:
            self._start_isolated(job)
            return
        self._load(job)
        if job.definition.is_async:
            Attempt(job).start_on(self._event_loop())
        else:
            Attempt(job).run()

    def _run_alone(self, job: Job, at_most_s: float) -> None:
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

        message = "run %s is in isolation after a worker crash. This worker takes no other runs for up to %g s."
        log.warning(message, job.invocation.run_id, at_most_s, extra=log_fields(job.invocation.claim))
        wait_for(lambda: all(other is job or other in self._queued for _, other in self._held.values()))
        self.pool.run(end_isolation)

    def _list_invocations(self) -> list[Invocation]:
        return [invocation for invocation in list(self._by_run.values()) if not invocation.is_loading]

    # ---- calls from invocations and task code ----

    def send_lasting(self, command: Command) -> Callable[[], object] | None:
        """The renewer has a copy. It dies too if the whole container does, so an idle sender also writes at once."""
        unconfirmed, on_result = self._leases.unconfirmed, command.on_result
        if not unconfirmed or not (record := unconfirmed.add(command.text())):
            return super().send_lasting(command)

        def receive(result: Fields) -> None:
            unconfirmed.confirm(record)
            on_result(result)

        command.on_result = receive
        written = self._sender.send_promptly(command)
        return functools.partial(written.wait, MAX_WRITE_WAIT_S) if written else None

    def may_linger(self) -> bool:
        """A test clock waits for leased runs, and queued runs may need the slot."""
        if self._is_stopping or self.client.clock_stands:
            return False
        return all(slots.free() > 0 for slots in self._slots.values())

    def may_suspend_early(self, invocation: Invocation) -> bool:
        held = self._held.get(invocation.lease)
        return held is not None and not has_running_calls(*held)

    def note_suspended(self, invocation: Invocation) -> None:
        """The lease has already ended, so no command is left that could carry a claim."""
        if claim := self.free_slots([invocation.lease]):
            self.accept(claim, [])
        self.drop_leases([invocation.lease])

    def set_staying(self, invocation: Invocation, is_wanted: bool) -> bool:
        """Returns whether the run waits for its children in this worker. Such a run lends its slot."""
        with self._lock:
            _, job = self._held.get(invocation.lease, (None, None))
            self._staying = {lease for lease in self._staying if lease in self._held}
            was_staying = invocation.lease in self._staying
            is_possible = not (self._is_stopping or self._alone or self.client.clock_stands)
            stays = is_wanted and is_possible and (was_staying or len(self._staying) < MAX_STAYING_RUNS)
            if not job or stays == was_staying:
                return was_staying
            self._staying ^= {invocation.lease}
            job.lend(stays)
        self.pool.run(self.fill_slots)  # the caller holds the invocation's lock
        return stays

    def forget(self, invocation: Invocation) -> None:
        """The invocation has lost its lease, but its function may still be running."""
        self.settle(invocation)
        with self._lock:
            _, job = self._held.pop(invocation.lease, (None, None))
            self._leases.update(self._held, dropped=[invocation.lease])
            self._sender.forget([invocation.lease])
            self._note_returned([invocation.lease])
            if job and job.running:
                limits = [*job.limits(), *(name for one in list(job.running) if one is not job for name in one.limits)]
                self.stragglers.add(Straggler(job, invocation.run_id, None, limits, lambda: bool(job.running)))
            self._free_slot(invocation, job)
            self._has_fewer_runs.notify_all()
            admitted = self._admit()
            entry = self._timeouts.pop(invocation.lease, None)
        if entry:  # if the run has blocked the event loop, the renewer still needs its timeout
            self.call_on_loop(functools.partial(self.running_steps.remove, entry))
        if job and job.needs_process and job.is_ended() and self.executor:
            self.pool.run(functools.partial(self.executor.kill, job))
        if admitted:
            self.pool.run(lambda: self._start(admitted))
        if job and job.invocation is not invocation and job.is_ended():
            self.pool.run(job.invocation.lose)

    def settle(self, invocation: Invocation) -> None:
        if held := self._held.get(invocation.lease):
            self._lost.add(*held)

    def delay_undos(self, invocation: Invocation) -> None:
        if held := self._held.get(invocation.lease):
            self._lost.add_ending(*held)

    def continue_delaying_undos(self, invocation: Invocation) -> None:
        if held := self._held.get(invocation.lease):
            self._lost.continue_ending(*held)

    def extend_timeout(self, invocation: Invocation, seconds: float) -> None:
        with self._lock:
            if entry := self._timeouts.get(invocation.lease):
                self._leases.running_steps.extend(entry, seconds)

    def group_commands(self) -> contextlib.AbstractContextManager[None]:
        return self._sender.group()

    def delay_commands(self, seconds: float) -> None:
        """From now on, each request waits this long for further commands that can share its commit."""
        self._sender.set_delay(seconds)

    def resize(self, capacity: int) -> None:
        """Sets the number of ordered slots. It takes effect when a run ends, or with `fill_slots`."""
        self._slots[False].capacity = capacity

    def return_runs(self, jobs: list[Job]) -> bool:
        """Releases the jobs that wait in the executor, so that no later run overtakes them. Returns False, without any
        effect, while later runs are on their way to the executor.
        """
        runs = [job.invocation for job in jobs]
        with self._lock:
            if any(source.is_starting for source in self._claimers):
                return False
            self._slots[False].returning.update(run.lease for run in runs if run.lease in self._held)
            for source in self._claimers:
                source.may_skip_runs = source.is_claiming
        with self.group_commands():
            release(runs)
            for job in jobs:
                self.finish_isolated(job)
        return True

    def _note_returned(self, leases: list[str]) -> None:
        """Needs the lock."""
        if returning := self._slots[False].returning:
            returning.difference_update(leases)
            self._has_capacity.notify_all()

    def lend_slot(self, session: Session, is_lent: bool) -> None:
        assert isinstance(session, Job)
        with self._lock:
            session.lend(is_lent)
            admitted = self._admit()
        self._start(admitted)

    def finish_isolated(self, job: Job) -> None:
        """No process executes the job any more."""
        with self._lock:
            job.needs_process = False
            job.running.clear()
            job.free_slot_if_done()
        if not job.has_slot:
            self.fill_slots()

    def fill_slots(self) -> None:
        with self._lock:
            admitted = self._admit()
        self._start(admitted)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        """Calls it directly if the worker has no event loop."""
        if self._loop:
            self._loop.submit(callback)
        else:
            callback()

    # ---- calls from the sender ----

    def free_slots(self, leases: list[str]) -> Claim | None:
        claim = None
        with self._lock:
            for lease in leases:
                if held := self._held.get(lease):
                    self._free_slot(*held)
                    if held[0].is_suspended:
                        self._cache.put(held[0].run_id, held[0].history)
            if self._recycling:
                self._check_recycling(self._recycling.reason())
            if not self._queued and self._may_start_runs():
                sources = (one for one in self._claimers if one.has_backlog and one.free() > 0 and not one.is_retired)
                if source := next(sources, None):
                    claim = source.claim(self._leases.lease_ms, not self._by_run)
            admitted = self._admit()
        self._start(admitted)
        return claim

    def wait_for_loop(self, timeout_s: float) -> None:
        if self._loop:
            self._loop.wait_for_submitted(timeout_s)

    def drop_leases(self, leases: list[str]) -> None:
        with self._lock:
            for lease in leases:
                self._held.pop(lease, None)
                if entry := self._timeouts.pop(lease, None):
                    self.running_steps.remove(entry)
            self._leases.update(self._held, dropped=leases)
            self._sender.forget(leases)
            self._note_returned(leases)
            self._has_fewer_runs.notify_all()
