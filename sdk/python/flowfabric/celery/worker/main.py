"""`celery worker`. Celery imports the tasks, reads the options and sets up logging, and FlowFabric does the rest."""

import contextlib
import contextvars
import functools
import logging
import os
import queue
import sys
import time
from collections.abc import Callable
from typing import Any

from celery import signals
from celery._state import _set_task_join_will_block
from celery.apps import worker as celery_worker
from celery.beat import EmbeddedService
from celery.exceptions import ImproperlyConfigured

from ..._definition.isolation import ProcessOptions
from ...app import worker_options
from ...errors import FlowFabricError
from ..store import DAY_S, RECORD_TASK
from ..transport import NO_EVENTS, warn_once
from ..unsupported import check_pool, check_worker
from .consumer import Consumer
from .definitions import define_tasks
from .fork_server import ForkServer
from .node import Node
from .prefork import run_pool_process
from .shutdown import CHECK_S, Shutdown

log = logging.getLogger("flowfabric")

HEARTBEAT_S = 2.0


class Worker(celery_worker.Worker):
    """Also stands in for Celery's consumer as the sender of signals."""

    app: Any
    pool_cls: Any
    autoscale = None
    _fork_server: ForkServer | None = None

    class Blueprint(celery_worker.Worker.Blueprint):
        def apply(self, parent: Any, **options: Any) -> Any:
            """The bootsteps would create Celery's pool and consumer."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.controller = self
        self._stopper = Shutdown(self.hostname, self.app.conf.worker_soft_shutdown_timeout or 0)
        self._solo_jobs: queue.Queue[Callable[[], object]] = queue.Queue()

    def start(self) -> None:
        self.exitcode = 0
        try:
            with contextlib.ExitStack() as cleanup:
                self._work(cleanup)
        except (ImproperlyConfigured, FlowFabricError) as error:
            print(f"Cannot start the worker: {error}", file=sys.__stderr__)
            self.exitcode = 1
        if self._stopper.wants_restart:
            os.execv(sys.executable, sys.orig_argv)

    def stop(self, in_sighandler: bool = False, exitcode: int | None = None) -> None:
        self.exitcode = exitcode or 0
        self._stopper.request()

    def terminate(self, in_sighandler: bool = False) -> None:
        self._stopper.request("SIGQUIT", is_cold=True)

    def install_platform_tweaks(self, worker: Any) -> None:
        self._stopper.catch_signals(restarts_on_hangup=not self._isatty)
        celery_worker.install_cry_handler()

    def _work(self, cleanup: contextlib.ExitStack) -> None:
        pool = check_pool(self.pool_cls)
        check_worker(self.app, self.options)
        self.on_start()
        if self.pidlock:
            cleanup.callback(self.pidlock.release)
        cleanup.callback(signals.worker_shutdown.send, sender=self)
        cleanup.callback(self.on_close)
        if self.task_events:
            warn_once(NO_EVENTS)
        if self.options.get("beat"):
            beat = EmbeddedService(self.app, schedule_filename=self.schedule_filename, scheduler_cls=self.scheduler)
            beat.start()
            cleanup.callback(beat.stop)
        with self._create_consumer(pool, cleanup) as consumer:
            self._stopper.watch(consumer)
            self._run_main_thread(consumer)

    def _create_consumer(self, pool: str, cleanup: contextlib.ExitStack) -> Consumer:
        queues = [*(one.name for one in self.app.amqp.queues.consume_from.values()), RECORD_TASK]
        lease = self.app.conf.broker_transport_options.get("lease", "15s")
        options = worker_options(queues, threads=1 if pool == "solo" else self.concurrency, lease=lease)
        max_bytes = (self.max_memory_per_child or 0) * 1024
        options["process_options"] = ProcessOptions(self.hostname, self.max_tasks_per_child or None, max_bytes or None)
        node = Node(self)
        node.store.client.patience_s = DAY_S  # an outage must not fail a finished task that is sending its successor
        app = define_tasks(node, is_isolated=pool == "prefork")
        if pool == "prefork":
            signals.worker_before_create_process.send(sender=self)
            self._fork_server = ForkServer(functools.partial(run_pool_process, node, app.tasks))
            cleanup.callback(self._fork_server.stop)
        _set_task_join_will_block(self.pool_cls.task_join_will_block)
        cleanup.callback(_set_task_join_will_block, False)
        consumer = Consumer(app.client, app.tasks, health_addr=None, _name=self.hostname, **options)
        if self._fork_server:
            consumer.execute_in_forks(self._fork_server)
        elif pool == "solo":
            consumer.execute_with(self._queue_solo_jobs)
            signals.worker_process_init.send(sender=None)
        node.capture_context()
        return consumer

    def _queue_solo_jobs(self, *jobs: Callable[[], object]) -> None:
        for job in jobs:
            self._solo_jobs.put(job)

    def _run_main_thread(self, consumer: Consumer) -> None:
        while not (consumer.has_registered() or self._stopper.is_requested):
            time.sleep(CHECK_S)
        if consumer.has_registered():
            self.ready_callback(self)
            consumer.start_claiming()
        next_heartbeat = 0.0
        while not self._stopper.is_complete:
            with contextlib.suppress(queue.Empty):
                contextvars.Context().run(self._solo_jobs.get(timeout=CHECK_S))
            if time.monotonic() >= next_heartbeat and not self.options.get("without_heartbeat"):
                next_heartbeat = time.monotonic() + (self.options.get("heartbeat_interval") or HEARTBEAT_S)
                signals.heartbeat_sent.send(sender=self)  # liveness probes commonly depend on it
            if self._fork_server and not (self._stopper.is_requested or self._fork_server.is_alive()):
                log.error("the process that forks the pool has died, so the worker exits")
                self.stop(exitcode=1)
