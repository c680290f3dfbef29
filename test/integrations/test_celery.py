"""The Celery adapter, installed from the wheel with the newest and the oldest supported releases."""

from pathlib import Path

import pytest
from virtualenvs import HERE, Virtualenv


@pytest.mark.parametrize("lock", ["celery", "celery-oldest"])
def test_the_guide_and_the_scenarios(lock: str, tmp_path: Path) -> None:
    virtualenv = Virtualenv(tmp_path, lock=lock)
    virtualenv.follow_guide("celery")
    packages = "pytest", "redis", "cryptography", "django-celery-beat", "django-celery-results", "sentry-sdk"
    virtualenv.run("pip", "install", *packages)
    virtualenv.pytest("celery_cases", "-o", f"pythonpath={HERE.parent}")  # for the package `servers`
