"""The commit that a release is built from."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build"
VERSION: str = re.findall(r"project\(flowfabric VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0]


def run(*command: str | Path, cwd: Path = ROOT, env: dict[str, str] | None = None) -> str:
    """Returns the command's output."""
    return subprocess.check_output(command, cwd=cwd, env=env, text=True).strip()


def commit_id() -> str:
    return run("git", "rev-parse", "HEAD")


def commit_time() -> int:
    """Generated files get this time, so that the same inputs give the same checksums."""
    return int(run("git", "log", "-1", "--no-show-signature", "--format=%ct"))
