"""The bootstep that replaces the source of tasks in Celery's own worker."""

import contextlib
import time
from collections.abc import Iterator
from typing import Any

from celery import bootsteps, signals
from celery.exceptions import ImproperlyConfigured

from ...errors import FlowFabricError
from ..delivery import current_delivery
from ..settings import check_worker_settings
from ..store import DAY_S, is_flowfabric_url
from ..unsupported import BadSetting, check_worker
from .consumer import Consumer
from .definitions import define_tasks, read_rate
from .internals import REQUIRED_STEPS, CeleryWorker
from .node import Node
from .shutdown import drain
from .supervisor import CHECK_S


@contextlib.contextmanager
def explaining_bad_settings() -> Iterator[None]:
    try:
        yield
    except (ImproperlyConfigured, FlowFabricError) as error:
        raise BadSetting(f"Cannot start the worker: {error}") from error


class Checks(bootsteps.Step):
    """Runs before Celery creates its pool and its consumer."""

    def __init__(self, parent: Any, **_options: Any) -> None:
        if is_flowfabric_url(parent.app.conf.broker_read_url):
            with explaining_bad_settings():
                check_worker(parent)
                check_worker_settings(parent.app)
                for task in parent.app.tasks.values():
                    read_rate(task)


class Runs(bootsteps.StartStopStep):
    requires = REQUIRED_STEPS

    def include_if(self, parent: Any) -> bool:
        return is_flowfabric_url(parent.app.conf.broker_read_url)

    def create(self, parent: Any) -> None:
        with explaining_bad_settings():
            self._worker = worker = CeleryWorker(parent)
            has_no_limits = bool(worker.controller.disable_rate_limits)
            self._node = node = Node(worker.app, worker.name, forks=worker.forks, disables_rate_limits=has_no_limits)
            self._consumer = consumer = Consumer(node, worker)
        worker.connect(consumer.feeder, consumer.feeder.submit, lambda: define_tasks(node))
        worker.before_pool_closes(lambda: drain(worker, consumer))
        signals.task_failure.connect(note_reported_failure)
        self._patience_s = node.store.client.patience_s
        node.store.client.patience_s = DAY_S  # an outage must not fail a finished task that is sending its successor

    def start(self, parent: Any) -> None:
        self._consumer.start()
        while not self._consumer.has_registered():
            self._worker.exit_if_stopping()
            time.sleep(CHECK_S)

    def register_with_event_loop(self, parent: Any, hub: Any) -> None:
        self._consumer.feeder.loop.register()

    def shutdown(self, parent: Any) -> None:
        self._consumer.close()
        self._consumer.feeder.loop.close()
        self._node.store.client.patience_s = self._patience_s


def note_reported_failure(task_id: str, **_details: Any) -> None:
    if (delivery := current_delivery.get()) and delivery.has_id(task_id):
        delivery.is_failure_reported = True
