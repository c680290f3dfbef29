"""Runs a Celery application on FlowFabric. Import `Celery` from here, and use a `flowfabric+` broker URL."""

from .._util.extras import require_package

require_package("celery", at_least="5.6", below="6", tested="5.7", extra="celery")

from .app import Celery  # noqa: E402

__all__ = ["Celery"]
