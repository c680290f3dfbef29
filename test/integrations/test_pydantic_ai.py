"""The Pydantic AI integration, installed from the wheel. The tests in pydantic_ai_cases run in that virtualenv."""

from pathlib import Path

import pytest
from virtualenvs import Virtualenv

IMPORT = "import flowfabric.pydantic_ai"
ADVICE = 'Run: pip install "flowfabric[pydantic-ai]"'


@pytest.fixture(scope="module", params=["pydantic-ai", "pydantic-ai-oldest"])
def virtualenv(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Virtualenv:
    """As a reader of the guide leaves it."""
    virtualenv = Virtualenv(tmp_path_factory.mktemp("pydantic-ai"), lock=request.param)
    virtualenv.follow_guide("agents")
    return virtualenv


def test_the_conformance_suite_the_kills_and_the_other_cases(virtualenv: Virtualenv) -> None:
    virtualenv.run("pip", "install", "pytest", "pydantic-ai-slim[mcp]", "fastmcp-slim[server]")  # for the MCP case
    conformance_tests, kill_tests, other_tests = 14, 1, 81
    assert virtualenv.pytest("pydantic_ai_cases") == conformance_tests + kill_tests + other_tests


def test_importing_the_sdk_does_not_import_the_library(virtualenv: Virtualenv) -> None:
    program = "import sys; from flowfabric import *; print([name for name in sys.modules if 'pydantic' in name])"
    assert virtualenv.run(virtualenv.python, "-c", program) == "[]\n"


def test_a_missing_extra_and_unsupported_versions_say_what_to_install(tmp_path: Path) -> None:
    virtualenv = Virtualenv(tmp_path, lock="pydantic-ai")
    virtualenv.run("pip", "install", "./sdk/python")
    assert f"it is not installed. {ADVICE}" in virtualenv.run(virtualenv.python, "-c", IMPORT, check=False)

    [wheel_metadata] = tmp_path.glob("venv/lib/*/site-packages/flowfabric-*.dist-info/METADATA")
    assert 'Requires-Dist: pydantic-ai-slim>=2.82; extra == "pydantic-ai"' in wheel_metadata.read_text()
    virtualenv.run("pip", "install", "flowfabric[pydantic-ai]")
    [metadata] = tmp_path.glob("venv/lib/*/site-packages/pydantic_ai_slim-*.dist-info/METADATA")
    for version, message in {
        "2.81.9": f"needs pydantic-ai-slim>=2.82, but version 2.81.9 is installed. {ADVICE}",
        "2.86.0": "UserWarning: FlowFabric is tested with pydantic-ai-slim 2.82 to 2.85, but version 2.86.0",
    }.items():
        metadata.unlink()  # it is a hard link into uv's cache
        metadata.write_text(f"Metadata-Version: 2.1\nName: pydantic-ai-slim\nVersion: {version}\n")
        assert message in virtualenv.run(virtualenv.python, "-c", IMPORT, check="Warning" in message)
