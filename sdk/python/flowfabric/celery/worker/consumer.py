"""FlowFabric's worker, with the pools, the startup and the shutdown that Celery applications expect."""

import functools
from collections.abc import Callable

from ...worker import RELEASE_S, Worker
from .fork_server import ForkServer
from .prefork import PoolProcess


class Consumer(Worker):
    def __enter__(self) -> Consumer:
        """Claims nothing until `start_claiming`, because receivers of `worker_ready` run before the first task."""
        self._claimed_version = self._tasks.version
        super().__enter__()
        return self

    def execute_in_forks(self, fork_server: ForkServer) -> None:
        self._dispatcher.processes().new_process = functools.partial(PoolProcess, fork_server)

    def execute_with(self, start_jobs: Callable[..., None]) -> None:
        self._dispatcher.start_functions = start_jobs

    def has_registered(self) -> bool:
        return self._has_registered

    def start_claiming(self) -> None:
        self._dispatcher.claim_from(self._queues)

    def stop_claiming(self) -> None:
        """Unlike `stop`, this hands no run over between two steps, which would repeat the code outside steps."""
        if probes := self._leases.probe_state:
            probes.set("draining", True)
        self._dispatcher.stop_claiming(RELEASE_S)

    def is_idle_within(self, timeout_s: float) -> bool:
        return not self._dispatcher.wait_until_idle(timeout_s)
