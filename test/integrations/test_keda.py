"""The manifest in the autoscaling guide. The tests in keda_cases run in a virtualenv that has the schemas."""

import os
import shutil
from pathlib import Path

import pytest
from virtualenvs import Virtualenv


def test_the_manifest(tmp_path: Path) -> None:
    if not shutil.which("prometheus") and os.environ.get("CI") != "true":
        pytest.skip("prometheus is not installed")
    virtualenv = Virtualenv(tmp_path, lock="keda")
    virtualenv.run("pip", "install", "./sdk/python", "cloudcoil-models-keda", "kubernetes-validate", "pytest")
    virtualenv.environment["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"  # cloudcoil has a plugin for test clusters
    assert virtualenv.pytest("keda_cases") == 2
