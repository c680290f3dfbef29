"""The guides for frameworks that need no adapter. Each installs its libraries into an empty virtualenv."""

from pathlib import Path

import pytest
from virtualenvs import Virtualenv


@pytest.mark.parametrize("guide", ["openai-agents", "langgraph"])
def test_the_guide(guide: str, tmp_path: Path) -> None:
    Virtualenv(tmp_path, lock="agent-frameworks").follow_guide(guide)
