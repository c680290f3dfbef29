#!/usr/bin/env python3
"""Prints a PATH on which Python and PostgreSQL's clients start quickly: direct_path.py FOLDER.

The tests start these programs thousands of times. A wrapper, such as a pyenv shim or Debian's pg_wrapper, takes several
times as long to start as the program itself. FOLDER becomes a virtualenv of this Python, with requirements.txt.
"""

import fcntl
import os
import shutil
import subprocess
import sys
import venv
from pathlib import Path

REQUIREMENTS = Path(__file__).with_name("requirements.txt")


def create_virtualenv(folder: Path) -> None:
    record, wanted = folder / "installed", f"{Path(sys.executable).resolve()}\n{REQUIREMENTS.read_text()}"
    folder.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not record.exists() or record.read_text() != wanted:
            venv.create(folder, symlinks=True, clear=True, with_pip=True)
            pip = [folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check"]
            subprocess.run([*pip, "-r", REQUIREMENTS], stdout=sys.stderr, check=True)
            record.write_text(wanted)


def postgres_folders() -> list[str]:
    """The folder of the newest PostgreSQL, if `psql` is Debian's wrapper."""
    if Path(shutil.which("psql") or "").resolve().name != "pg_wrapper":
        return []
    folders = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda folder: float(folder.parent.name))
    return [str(folder) for folder in folders[-1:]]


if __name__ == "__main__":
    virtualenv = Path(sys.argv[1]).resolve()
    create_virtualenv(virtualenv)
    print(os.pathsep.join([str(virtualenv / "bin"), *postgres_folders(), os.environ["PATH"]]))
