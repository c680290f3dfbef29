"""FlowFabric's worker inside Celery's. It registers, claims runs, renews their leases and sends their endings."""

import os

from ...app import worker_options
from ...worker import RELEASE_S, Worker
from ..remote.events import outbox_of
from ..settings import queue_order
from ..store import RECORD_TASK
from .commands import Commands
from .definitions import define_tasks
from .feeder import Feeder
from .internals import CeleryWorker
from .node import Node, nodes
from .pool_host import PoolHost, hosts
from .supervisor import Supervisor


class Consumer(Worker):
    _is_claiming = _is_started = False

    def __init__(self, node: Node, worker: CeleryWorker) -> None:
        """Call it before the pool forks."""
        define_tasks(node)
        self._node, self._worker, self._queue_order = node, worker, queue_order(node.app)
        lease = node.app.conf.broker_transport_options.get("lease", "15s")
        options = worker_options(self._queue_names(), threads=max(1, worker.capacity()), lease=lease)
        super().__init__(node.definitions.client, node.definitions.tasks, health_addr=None, _name=node.name, **options)
        self._dispatcher.keeps_queue_order = self._queue_order != "round_robin"
        self._slots[False].is_ordered = True
        node.worker_id = self._leases.worker_id
        nodes[node.worker_id] = node
        if not worker.forks:
            hosts[node.worker_id, os.getpid()] = PoolHost(node, self._leases.running_steps)
        self.feeder = self._dispatcher.executor = Feeder(node, worker, self._dispatcher, self._leases.running_steps)
        self._supervisor = Supervisor(self.feeder, self._dispatcher, self._follow_worker)
        self._commands = Commands(self.feeder, self._dispatcher.send, self._update)

    def start(self) -> None:
        """Claims nothing until Celery's loop runs, because receivers of `worker_ready` precede the first task."""
        if not self._is_started:
            self._claimed_version = self._tasks.version
            self.__enter__()
            self._is_started = True
            self._supervisor.start()
            self._commands.start()
            self.feeder.loop.post(self._start_claiming)

    def has_registered(self) -> bool:
        return self._has_registered

    def stop_claiming(self) -> None:
        """Unlike `stop`, this hands no run over between two steps, which would repeat the code outside steps."""
        self._is_claiming = False
        self._node.close()
        if probes := self._leases.probe_state:
            probes.set("draining", True)
        self._dispatcher.stop_claiming(0)

    def is_idle(self) -> bool:
        """Whether the store has the ending of every run."""
        return self.feeder.is_idle() and not self._dispatcher.wait_until_idle(0)

    def close(self) -> None:
        if self._is_started:
            self._is_started = False
            self.stop_claiming()
            self._dispatcher.stop_claiming(RELEASE_S)
            self._commands.stop()
            self._grace_s = 0
            self.__exit__()
            self._supervisor.stop()
            outbox_of(self._node.store).flush()
        if host := hosts.pop((self._node.worker_id, os.getpid()), None):
            host.stop()
        nodes.pop(self._node.worker_id, None)

    def _check_isolation(self) -> None:
        """The tasks are isolated only so that the feeder gets their runs."""

    def _queue_names(self) -> list[str]:
        names = self._worker.queue_names()
        return [RECORD_TASK, *(names if self._queue_order == "priority" else sorted(names))]

    def _start_claiming(self) -> None:
        self._is_claiming = not self._node.is_closed()
        self._dispatcher.claim_from(self._queues)

    def _follow_worker(self) -> None:
        """Called several times a second, also while a task or a signal receiver occupies the main loop."""
        if self._worker.is_stopping() and not self._node.is_closed():
            self.stop_claiming()
        if self._node.is_closed():
            self.feeder.loop.post_if_idle()
        elif self._is_claiming and (names := self._queue_names()) != self._queues:
            self._queues = names
            self._tasks.note_change()
        self.feeder.follow_pool()
