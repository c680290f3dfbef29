"""The chart's autoscaled worker. The tests in keda_cases run in a virtualenv that has the schemas."""

import os
import shutil
from pathlib import Path

import pytest
from containers.tools import CHART, HELM, shell, tool_environment, write_guide_values
from virtualenvs import Virtualenv


def test_the_manifest(tmp_path: Path, tmp_path_factory: pytest.TempPathFactory) -> None:
    if not shutil.which("prometheus") and os.environ.get("CI") != "true":
        pytest.skip("prometheus is not installed")
    virtualenv = Virtualenv(tmp_path, lock="keda")
    virtualenv.run("pip", "install", "./sdk/python", "cloudcoil-models-keda", "kubernetes-validate", "pytest")
    virtualenv.environment["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"  # cloudcoil has a plugin for test clusters
    home = tmp_path_factory.mktemp("helm")
    write_guide_values(home)
    render = f"helm template flowfabric {CHART} --values values.yaml,autoscaling.yaml -s templates/workers.yaml"
    virtualenv.environment["MANIFEST"] = shell(render, tool_environment(home, HELM))
    assert virtualenv.pytest("keda_cases") == 2
