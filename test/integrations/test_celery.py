"""The Celery adapter, installed from the wheel with the newest and the oldest supported releases."""

import subprocess
from pathlib import Path

import pytest
from virtualenvs import HERE, ROOT, Virtualenv

WITH_SERVERS = "-o", f"pythonpath={HERE.parent}"  # for the package `servers`


@pytest.mark.parametrize("lock", ["celery", "celery-oldest"])
def test_the_guide_and_the_scenarios(lock: str, tmp_path: Path) -> None:
    virtualenv = Virtualenv(tmp_path, lock=lock)
    virtualenv.follow_guide("celery")
    packages = "pytest", "redis", "cryptography", "django-celery-beat", "django-celery-results", "sentry-sdk"
    tracing = "opentelemetry-sdk", "opentelemetry-instrumentation-celery"
    virtualenv.run("pip", "install", *packages, *tracing, "gevent", "flower")
    previous = subprocess.check_output([ROOT / "tool/previous-release"], text=True)
    virtualenv.environment["PREVIOUS_RELEASE"] = previous.strip()
    virtualenv.pytest("celery_cases", *WITH_SERVERS)


def test_more_random_shutdowns(tmp_path: Path) -> None:
    """The tier `seeds` runs this."""
    virtualenv = Virtualenv(tmp_path, lock="celery")
    virtualenv.run("pip", "install", "./sdk/python[celery]", "pytest", "gevent")
    virtualenv.environment["SHUTDOWN_SEEDS"] = "4"
    virtualenv.pytest("celery_cases/test_random_shutdowns.py", *WITH_SERVERS)
