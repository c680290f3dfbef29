#!/usr/bin/env python3
"""Prints a PATH on which Python and PostgreSQL's clients start quickly: direct_path.py FOLDER.

The tests start these programs thousands of times. A wrapper, such as a pyenv shim or Debian's pg_wrapper, takes several
times as long to start as the program itself. FOLDER becomes a virtualenv of this Python, with access to its pytest.
"""

import importlib.util
import os
import shutil
import sys
import venv
from pathlib import Path


def create_virtualenv(folder: Path) -> None:
    pytest = importlib.util.find_spec("pytest")
    packages = Path(pytest.origin).parent.parent if pytest and pytest.origin else ""
    link = folder / f"lib/python{sys.version_info.major}.{sys.version_info.minor}/site-packages/pytest.pth"
    text = f"# {Path(sys.executable).resolve()}\n{packages}\n"
    if not link.exists() or link.read_text() != text:
        venv.create(folder, symlinks=True, clear=True)
        link.write_text(text)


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
