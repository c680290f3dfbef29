"""The programs that the deployment tests need, and the files and commands of the guide."""

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "packaging/helm/flowfabric"
GUIDE = ROOT / "doc/guides/kubernetes.md"
HELM = "kubernetes-helm=4.2"


def tool_environment(home: Path, *packages: str) -> dict[str, str]:
    """Installs the packages. The result has none of the user's variables, so no tool can find a real cluster."""
    installed = subprocess.check_output([ROOT / "tool/conda-path", *packages], text=True).strip()
    (home / "bin").mkdir()
    for name, target in ("python", sys.executable), ("ff", os.environ["FF"]), ("ff-server", os.environ["FFSERVER"]):
        (home / "bin" / name).symlink_to(target)
    kept = {name: value for name, value in os.environ.items() if name == "FF_MODULE_DIR" or "SAN_OPTIONS" in name}
    return kept | {
        "HOME": str(home),
        "PATH": f"{home}/bin:{installed}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT / "sdk/python"),
        "PYTHONDONTWRITEBYTECODE": "1",
        "KUBECONFIG": str(home / "kubeconfig"),
        "DOCKER_HOST": f"unix://{home}/no-engine",
    }


def shell(script: str, environment: dict[str, str]) -> str:
    """Runs in the environment's home folder, and returns the output."""
    command = ["bash", "-ec", script]
    done = subprocess.run(
        command, cwd=environment["HOME"], env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout


def guide_blocks(language: str) -> list[str]:
    return re.findall(f"```{language}\n(.*?)```", GUIDE.read_text(), re.DOTALL)


def write_guide_values(folder: Path) -> None:
    for block in guide_blocks("yaml"):
        (folder / block.split()[1]).write_text(block)


def localize(text: str, replacements: dict[str, str]) -> str:
    """Replaces a container's addresses and paths with those of the test."""
    text = re.sub(f"(?:{'|'.join(map(re.escape, replacements))})(?![0-9])", lambda found: replacements[found[0]], text)
    assert set(re.findall(r"://(?:[^@/]*@)?([^:/]*)", text)) <= {"127.0.0.1"}, f"{text} names another host"
    return text
