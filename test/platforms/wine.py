#!/usr/bin/env python3
"""Runs installed.py with Windows builds of Python and Node under Wine, and moves a store between Windows and Linux.

usage: wine.py [CHECK…]    FFSERVER names a Linux build. The checks are those of installed.py, and `moving`.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable
from pathlib import Path

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[1] / "build"
RUNTIMES = BUILD / "windows-runtimes"
# These are older than the SDKs require. conda-forge has no Python 3.15 for Windows, and Node.js 24 crashes in Wine 8.
PACKAGES = ["python=3.14", "nodejs=22"]
NEWER_DEFAULTS = {
    "PIP_IGNORE_REQUIRES_PYTHON": "1",
    "PYTHONUTF8": "1",
    "NODE_OPTIONS": "--import=data:text/javascript,Error.isError=process.getBuiltinModule('util').types.isNativeError",
}
# Wine 8 aborts in these two, which the standard library uses only if they exist.
SITE_CUSTOMIZE = "import sys, _winapi\ndel _winapi.CopyFile2\nsys.modules['_wmi'] = None\n"
WINDOWS_PYTHON = BUILD / "installed/my prøject 项目/venv/Scripts/python.exe"
DEADLINE_S = 3600


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


def prepare() -> None:
    if not (RUNTIMES / "node.exe").exists():
        if not shutil.which("micromamba"):
            sys.exit("wine.py: install micromamba, which downloads Python and Node for Windows from conda-forge")
        create = ["micromamba", "create", "-q", "-y", "-p", str(RUNTIMES), "--platform", "win-64", "-c", "conda-forge"]
        subprocess.run([*create, *PACKAGES], check=True, timeout=DEADLINE_S)
        (RUNTIMES / "Lib/sitecustomize.py").write_text(SITE_CUSTOMIZE)
    os.environ.update(NEWER_DEFAULTS)
    search_path = ";".join(windows_path(folder) for folder in (RUNTIMES, RUNTIMES / "Library/bin"))
    os.environ.update(WINEPREFIX=str(BUILD / "wine"), WINEDEBUG="-all", WINEPATH=search_path, LC_ALL="C.UTF-8")
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # these runtimes come without bytecode, and start slowly without it
    if not (BUILD / "wine").exists():
        windows_10 = ["wine", "winecfg", "-v", "win10"]  # Node requires it
        subprocess.run(windows_10, check=True, stdin=subprocess.DEVNULL, timeout=DEADLINE_S)


def resume(system: str, store: Path, action: str, expected: str) -> None:
    """Returns after the embedded server has closed the store."""
    environment = {name: value for name, value in os.environ.items() if name not in ("FLOWFABRIC_SERVER", "PYTHONPATH")}
    if system == "Windows":
        command = ["wine", str(WINDOWS_PYTHON), windows_path(HERE / "resume.py"), windows_path(store), action]
    else:
        command = [sys.executable, str(HERE / "resume.py"), str(store), action]
        environment.update(FLOWFABRIC_SERVER=os.environ["FFSERVER"], PYTHONPATH=str(BUILD.parent / "sdk/python"))
    ran = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, timeout=DEADLINE_S, check=False
    )
    deadline = time.monotonic() + 120
    while "stopped" not in Path(f"{store}.log").read_text():
        assert time.monotonic() < deadline, "the server is still running"
        time.sleep(0.1)
    # Wine's own server can write diagnostics to stderr when it shuts down.
    assert ran.stdout.decode().strip() == expected, (ran.stdout + ran.stderr).decode(errors="replace")
    assert b"Traceback" not in ran.stderr, ran.stderr.decode(errors="replace")


def move_stores() -> None:
    for first, second in (("Windows", "Linux"), ("Linux", "Windows")):
        with tempfile.TemporaryDirectory() as folder:
            store, moved = Path(folder, "shop.db"), Path(folder, "moved.db")
            resume(first, store, "crash", "charged")
            shutil.copy(store, moved)
            resume(second, moved, "finish", "shipped")
        print(f"ok     a run that started on {first} finished on {second}", flush=True)


def print_lines(lines: Iterable[bytes]) -> None:
    for line in lines:
        print(line.decode(errors="replace").rstrip(), flush=True)


def run_installed(checks: list[str], **settings: str) -> None:
    command = ["wine", str(RUNTIMES / "python.exe"), windows_path(HERE / "installed.py"), windows_path(BUILD)]
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    # Windows Python cannot use a Linux terminal.
    process = subprocess.Popen([*command, *checks], env={**os.environ, **settings}, **pipes)
    relay = threading.Thread(target=print_lines, args=(process.stdout,), daemon=True)
    relay.start()
    try:
        process.wait(DEADLINE_S)
    finally:
        process.kill()
        relay.join(30)  # Wine's own services also hold the pipe, until a few seconds after the last program
    if process.returncode:
        sys.exit(process.returncode)


def main(names: list[str]) -> None:
    prepare()
    checks = [name for name in names if name != "moving"]
    if checks or not names:
        run_installed(checks)
    if "moving" in names or not names:
        move_stores()


if __name__ == "__main__":
    main(sys.argv[1:])
