"""The release under test and the Debian root around it, which run.sh has prepared."""

import os
import platform
import subprocess
from pathlib import Path

SOURCE = Path(os.environ["SOURCE_DIR"])
ROOT = Path(os.environ["DEBIAN_ROOT"])
FOLDER = ROOT / "release"
VERSION = next(FOLDER.glob("*.whl")).name.split("-")[1]
MACHINE = platform.machine()


def run(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True).strip()


def mount_system_folders(root: Path) -> None:
    """The mounts end with the test's namespace."""
    run("mount", "-t", "proc", "proc", root / "proc")
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", root / "dev")
    for device in "null", "urandom":
        (root / "dev" / device).touch()
        run("mount", "--bind", f"/dev/{device}", root / "dev" / device)


class Project:
    """A folder in the Debian root. Its commands get none of this process's variables."""

    def __init__(self, name: str, environment: dict[str, str]) -> None:
        self.folder = ROOT / "home" / name
        self.folder.mkdir()
        self.environment = dict(environment)

    def shell(self, script: str) -> str:
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        return run("chroot", ROOT, "/usr/bin/env", "-iC", f"/home/{self.folder.name}", *variables, "sh", "-ec", script)

    def write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)
