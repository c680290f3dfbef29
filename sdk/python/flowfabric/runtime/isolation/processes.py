"""The isolated processes of a worker. They start on demand, and one that is killed or recycled is replaced at once."""

import logging
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Collection

from ..._definition.isolation import ProcessOptions
from ..._embedded.location import Place
from ..._telemetry.log_context import log_fields
from ...errors import FlowFabricError
from ..dispatch.job import Job
from ..liveness.running_steps import RunningSteps
from ..machine.ending import release
from .isolated_process import IsolatedProcess, Worker

log = logging.getLogger("flowfabric")

FAILED_DELAY_MS = 10_000  # before any worker gets a run for which this one has no process
STARTING_DELAY_MS = 200
MAX_SHARE_OF_TIMEOUT = 0.02  # that a run may spend waiting for a process to start


class Processes:
    isolates_crashes = True

    def __init__(
        self,
        worker: Worker,
        worker_id: str,
        place: Place,
        running_steps: RunningSteps,
        options: ProcessOptions,
        capacity: int,
    ) -> None:
        self._worker = worker
        self._place = place
        self._running_steps = running_steps
        self._module = options.module
        self._capacity = capacity
        self._terms = {
            "worker": worker_id,
            "options": options,
            "grace_s": worker.grace_s,
            "cwd": os.getcwd(),
            "path": [os.path.abspath(folder) for folder in sys.path],
        }
        self._lock = threading.Lock()
        self._all: list[IsolatedProcess] = []  # includes those that are exiting
        self._usable: set[IsolatedProcess] = set()
        self._starting: dict[IsolatedProcess, str] = {}  # with the run that was released to wait for each, if any
        self._idle: list[IsolatedProcess] = []
        self._waiting: deque[Job] = deque()
        self._startup_s = 0.0
        self._is_stopping = False

    def start_first(self, task_names: Collection[str]) -> None:
        """Raises an error if a process cannot run these tasks."""
        began = time.monotonic()
        with self._lock:
            process = self._start_process()
        process.started.wait()
        self._startup_s = time.monotonic() - began
        if not process.is_ready:
            problem = f"an isolated process cannot load {self._module}: {process.failure.rstrip()}"
            raise FlowFabricError(problem, code="config", field="module")
        if missing := sorted({*task_names} - {*process.task_names}):
            problem = f"importing {self._module} does not define the isolated task {missing[0]!r}"
            raise FlowFabricError(problem, code="config", field="module", advice="import the task in that module")

    def run(self, job: Job) -> None:
        if not self._module:
            self._refuse(job, "the worker has no module=")
            return
        timeout_ms = job.pausable_timeout_ms()
        with self._lock:
            if self._idle:
                process = self._idle.pop()
                process.job = job
            elif self._is_stopping or not timeout_ms or self._startup_s * 1000 < timeout_ms * MAX_SHARE_OF_TIMEOUT:
                process = None
                if not self._is_stopping:
                    self._waiting.append(job)
                    if len(self._waiting) > len(self._starting):
                        self._start_process()
                    return
            else:
                process = None
                self._start_process_for(job.invocation.run_id)
        if process:
            self._hand_over(process, job)
        else:
            self._give_up(job, STARTING_DELAY_MS)  # the run's timeout pauses until it is claimed again

    def kill(self, job: Job) -> None:
        with self._lock:
            for process in self._all:
                if process.job is job:
                    process.kill_after_cleanup()
            if is_waiting := job in self._waiting:
                self._waiting.remove(job)
        if is_waiting:
            self._worker.finish_isolated(job)

    def kill_busy(self) -> None:
        """Returns when the runs of those processes have been released."""
        with self._lock:
            self._is_stopping = True
            self._waiting.clear()
            busy = [process for process in self._all if process.job and not process.job.is_ended()]
            busy += self._starting
        for process in busy:
            process.kill()
        for process in busy:
            process.thread.join()

    def stop(self, timeout_s: float) -> None:
        """Lets the other processes finish their hooks and exit handlers."""
        self.kill_busy()
        for process in self._all:
            if process.is_ready:
                process.ask_to_exit()
        deadline = time.monotonic() + timeout_s
        for process in self._all:
            process.thread.join(max(0, deadline - time.monotonic()))
            process.kill()
        for process in self._all:
            process.thread.join()

    def _start_process(self, run_id: str = "") -> IsolatedProcess:
        process = IsolatedProcess(self._worker, self, self._running_steps, self._terms)
        process.thread.start()
        self._all = [*(other for other in self._all if other.thread.is_alive()), process]
        self._usable.add(process)
        self._starting[process] = run_id
        return process

    def _start_process_for(self, run_id: str) -> None:
        if run_id in self._starting.values():
            return
        spare = [process for process, wanted_by in self._starting.items() if not wanted_by][len(self._waiting) :]
        if spare:
            self._starting[spare[0]] = run_id
        elif len(self._starting) < self._capacity:
            self._start_process(run_id)

    def _hand_over(self, process: IsolatedProcess, job: Job) -> None:
        if job.is_ended():  # its lease was lost before `kill` could find it
            process.kill()
            return
        if job.definition.name not in process.task_names:
            problem = f"importing {self._module} does not define the task"
        else:
            try:
                process.run(job, self._place.terms())
                return
            except ValueError:
                problem = "its input or history is nested too deeply"
        process.job = None
        self._refuse(job, problem)
        self.note_idle(process)

    def _refuse(self, job: Job, problem: str) -> None:
        claim = job.invocation.claim
        message = "cannot execute run %s of the isolated task %s, so it is released for another worker: %s"
        log.error(message, claim["run"], claim["task"], problem.rstrip(), extra=log_fields(claim))
        self._give_up(job, FAILED_DELAY_MS)

    def _give_up(self, job: Job, delay_ms: int) -> None:
        release(job.runs, delay_ms)
        self._worker.finish_isolated(job)

    # ---- calls from the processes' threads ----

    def note_idle(self, process: IsolatedProcess) -> None:
        with self._lock:
            is_new = self._starting.pop(process, None) is not None
            if process.must_die or process not in self._usable:
                return
            job = process.job = self._waiting.popleft() if self._waiting else None
            if not job and len(self._idle) >= self._capacity:  # it was started while a task waited for another run
                self._usable.remove(process)
                process.ask_to_exit()
            elif not job:
                self._idle.insert(0 if is_new else len(self._idle), process)
        if job:
            self._hand_over(process, job)

    def note_gone(self, process: IsolatedProcess) -> None:
        refused: list[Job] = []
        with self._lock:
            if process not in self._usable:
                return
            self._usable.remove(process)
            self._starting.pop(process, None)
            if process in self._idle:  # a process that dies on its own is replaced on demand, which cannot loop
                self._idle.remove(process)
            elif process.is_ready and not self._is_stopping:
                self._start_process()
            while len(self._waiting) > len(self._starting):
                refused.append(self._waiting.pop())
        if self._startup_s and not (process.is_ready or refused or self._is_stopping):
            log.error("an isolated process cannot load %s: %s", self._module, process.failure.rstrip())
        for job in refused:
            self._refuse(job, f"a process cannot load {self._module}: {process.failure}")
