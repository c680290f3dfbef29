"""Sets up the Django project in `shop`, with a worker in this process."""

import contextlib
import os
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import django
import pytest
from shop import exceptions, framework, signals

folder = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
os.environ.update(SHOP_FOLDER=folder.name, DJANGO_SETTINGS_MODULE="shop.settings")
django.setup()
WAIT_S = 300


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def finish(result: Any) -> Any:
    def is_finished() -> bool:
        with contextlib.suppress(exceptions.TaskResultDoesNotExist):  # PostgreSQL's run appears after the commit
            result.refresh()
        return result.is_finished

    wait_until(is_finished)
    return result


@pytest.fixture(scope="session")
def worker() -> Iterator[None]:
    with framework.default_task_backend.create_worker_app().worker(queues=["default"]):
        yield


@pytest.fixture
def sent() -> Iterator[Callable[[Any], list[tuple[Any, ...]]]]:
    """Returns the signals that a result has had so far, with its status, its attempts and the current exception."""
    received = []
    names = {signals.task_enqueued: "enqueued", signals.task_started: "started", signals.task_finished: "finished"}

    def receive(sender: type, signal: Any, task_result: Any, **_: object) -> None:
        assert sender.__name__ == "FlowFabricBackend"
        received.append((task_result.id, names[signal], task_result.status, task_result.attempts, sys.exc_info()[0]))

    for signal in names:
        signal.connect(receive)
    yield lambda result: [entry[1:] for entry in received if entry[0] == result.id]
    for signal in names:
        signal.disconnect(receive)
