"""Provides the fixtures flowfabric_app and flowfabric_inline. pytest loads this plugin automatically."""

import importlib
import os
import sys
from collections.abc import Iterator

import pytest

from .testing import TestApp


@pytest.fixture
def flowfabric_app() -> Iterator[TestApp]:
    """An in-memory engine for one test. Every App in the process uses this engine during the test."""
    with TestApp() as test:
        yield test


@pytest.fixture
def flowfabric_inline() -> Iterator[TestApp]:
    """Like flowfabric_app, but sync tasks run on the test's thread before `submit` returns."""
    with TestApp(inline=True) as test:
        yield test


@pytest.hookimpl(tryfirst=True)
def pytest_fixture_setup(request: pytest.FixtureRequest) -> None:
    """Celery's fixtures create their own application, whose class must accept a FlowFabric broker."""
    if request.fixturename not in ("celery_app", "celery_session_app") or "celery.contrib.pytest" not in sys.modules:
        return
    settings = [request.getfixturevalue(name) for name in ("celery_config", "celery_parameters")]
    if "flowfabric+" in repr([settings, request.node.get_closest_marker("celery"), os.getenv("CELERY_BROKER_URL")]):
        adapter = importlib.import_module("flowfabric.celery")
        vars(importlib.import_module("celery.contrib.testing.app"))["Celery"] = adapter.Celery
