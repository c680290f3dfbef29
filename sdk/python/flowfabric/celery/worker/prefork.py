"""The prefork pool, which consists of FlowFabric's isolated processes with Celery's startup and time limits."""

import contextlib
import logging
import math
import os
import signal
import socket
import time
from typing import Any

from celery.concurrency.prefork import process_destructor, process_initializer
from celery.exceptions import TimeLimitExceeded

from ..._definition.registry import Tasks
from ...runtime.dispatch.job import Job
from ...runtime.isolation.isolated_host import WorkerChannel, serve
from ...runtime.isolation.isolated_process import IsolatedProcess, RunningStep
from ...runtime.machine.ending import end
from ..store import Fields
from .fork_server import ForkedProcess, ForkServer
from .node import Node

log = logging.getLogger("flowfabric")


def run_pool_process(node: Node, tasks: Tasks, connection: socket.socket, terms: Fields) -> None:
    channel = WorkerChannel(connection)
    process_initializer(node.app, node.name)
    node.time_limits.enable(channel)
    node.capture_context()
    serve(channel, tasks, terms)
    process_destructor(os.getpid(), 0)


class PoolProcess(IsolatedProcess):
    """The worker's view of a process. time_limits.py has the other end of the message `time_limits`."""

    _soft_deadline = _hard_deadline = _hard_s = math.inf
    _exceeded_s: float | None = None

    def __init__(self, fork_server: ForkServer, *args: Any) -> None:
        super().__init__(*args)
        self._fork_server = fork_server

    def _spawn(self, terms: Fields, connection: socket.socket) -> ForkedProcess:
        return self._fork_server.fork(terms, connection)

    def _on_time_limits(self, soft_s: float, hard_s: float) -> None:
        now = time.monotonic()
        self._soft_deadline, self._hard_deadline, self._hard_s = now + soft_s, now + hard_s, hard_s

    def _is_due_to_die(self) -> bool:
        now = time.monotonic()
        if now >= self._soft_deadline:
            self._soft_deadline = math.inf
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._process.pid, signal.SIGUSR1)
        elif now >= self._hard_deadline:
            self._exceeded_s = self._hard_s
            self.kill()
        return super()._is_due_to_die()

    def _report_death(self, job: Job, overdue: list[RunningStep], is_crash: bool) -> None:
        if self._exceeded_s is None:
            super()._report_death(job, overdue, is_crash)
            return
        message = f"the task exceeded its time limit of {self._exceeded_s:g} s, so its process was killed"
        log.warning("run %s of task %s: %s", job.invocation.run_id, job.definition.name, message)
        error = {"type": TimeLimitExceeded.__name__, "message": message, "details": self._exceeded_s}
        running = [step.running_entry() for step in self._steps.values()]
        end(job.invocation, "finish", {"error": error, "final": True, "running": running})
