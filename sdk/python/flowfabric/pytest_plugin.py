"""Provides the fixtures flowfabric_app and flowfabric_inline. pytest loads this plugin automatically."""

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
