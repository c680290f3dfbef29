"""ff mcp from the wheel, with the official Python and TypeScript clients."""

import shutil
import subprocess
from pathlib import Path

import pytest
from virtualenvs import HERE, ROOT, Virtualenv


@pytest.fixture(scope="module")
def virtualenv(tmp_path_factory: pytest.TempPathFactory) -> Virtualenv:
    virtualenv = Virtualenv(tmp_path_factory.mktemp("mcp"), lock="mcp")
    virtualenv.run("pip", "install", "./sdk/python", "mcp")
    virtualenv.check_versions_are_pinned()
    return virtualenv


def test_python_client(virtualenv: Virtualenv) -> None:
    virtualenv.run("pip", "install", "pytest")
    assert virtualenv.pytest("mcp_cases") == 44


def test_typescript_client(virtualenv: Virtualenv, tmp_path: Path) -> None:
    node_folder = subprocess.check_output([ROOT / "tool/node-path"], text=True, timeout=1200).strip()
    environment = ("env", f"PATH={node_folder}:{virtualenv.environment['PATH']}")
    for name in "package.json", "package-lock.json", "client.mjs":
        shutil.copy(HERE / "mcp_typescript" / name, tmp_path)
    virtualenv.run(*environment, "npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", cwd=tmp_path)
    output = virtualenv.run(*environment, "node", "client.mjs", cwd=tmp_path)
    assert output.splitlines() == ["2025-11-25: called 12 tools", "2026-07-28: called 12 tools"]
