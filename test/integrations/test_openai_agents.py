"""The OpenAI Agents SDK integration, installed from the wheel with the newest and the oldest supported release."""

from pathlib import Path

import pytest
from virtualenvs import Virtualenv


@pytest.mark.parametrize("lock", ["openai-agents", "openai-agents-oldest"])
def test_the_guide_and_the_cases(lock: str, tmp_path: Path) -> None:
    virtualenv = Virtualenv(tmp_path, lock=lock)
    virtualenv.environment["OPENAI_AGENTS_DISABLE_TRACING"] = "1"
    virtualenv.follow_guide("openai-agents")
    virtualenv.run("pip", "install", "pytest")
    virtualenv.pytest("openai_agents_cases", "-W", "error:FlowFabric is tested with")
