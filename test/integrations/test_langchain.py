"""The LangChain integration, installed from the wheel with the newest and the oldest supported releases."""

from pathlib import Path

import pytest
from virtualenvs import Virtualenv


@pytest.mark.parametrize("lock", ["langchain", "langchain-oldest"])
def test_the_guide_and_the_idioms(lock: str, tmp_path: Path) -> None:
    virtualenv = Virtualenv(tmp_path, lock=lock)
    virtualenv.environment |= {"LANGSMITH_TRACING": "false"}
    virtualenv.follow_guide("langgraph")
    virtualenv.run("pip", "install", "pytest", "langgraph-checkpoint-sqlite")
    virtualenv.pytest("langchain_cases")
