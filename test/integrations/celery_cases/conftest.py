"""A Valkey for Celery, an ff-server for the adapter, and deployments of shop.py on them."""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from celery.result import AsyncResult
from deployment import Deployment, Servers
from servers import Valkey, running, serving, temporary_folder


@pytest.fixture(scope="session")
def servers() -> Iterator[Servers]:
    with temporary_folder() as work, running(Valkey(work)) as valkey, serving(f"sqlite:{work}/runs.db", work) as server:
        yield Servers(work, f"redis://127.0.0.1:{valkey.port}", server.origin)
    del AsyncResult.__del__  # each unfinished result would keep reconnecting to the stopped Valkey


@pytest.fixture
def deploy(servers: Servers) -> Iterator[Callable[..., Deployment]]:
    """For a test that starts and stops its own workers."""
    with contextlib.ExitStack() as cleanup:

        def create(system: str = "adapter", **settings: Any) -> Deployment:
            return cleanup.enter_context(Deployment(servers, system, **settings))

        yield create


@pytest.fixture(scope="module")
def shared(servers: Servers, system: str) -> Iterator[Deployment]:
    with Deployment(servers, system) as deployment:
        deployment.start_worker("-Q", f"{deployment.queue},{deployment.queue}.other")
        yield deployment


@pytest.fixture
def shop(shared: Deployment) -> Iterator[Deployment]:
    """Has a prefork worker. Each module defines the fixture `system`."""
    shared.app.set_current()
    yield shared
    shared.print_logs()
