"""Provides the fixture flowfabric_app. pytest loads this plugin automatically."""

from collections.abc import Iterator

import pytest

from .testing import TestApp


@pytest.fixture
def flowfabric_app() -> Iterator[TestApp]:
    """An in-memory engine for one test. Every App in the process uses this engine during the test."""
    with TestApp() as test:
        yield test
