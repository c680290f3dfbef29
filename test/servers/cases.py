"""Runs the cases of an end-to-end test, and the `ff` program that $FF names."""

import json
import os
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from .ff_server import FfServer
from .host import temporary_folder

FF_TIMEOUT_S = 1800 if os.environ.get("FF_SOAK") else 120  # the soak tier moves stores with over 100,000 runs


def ff(*args: str) -> subprocess.CompletedProcess[str]:
    """Runs the command line and captures its output."""
    return subprocess.run([os.environ["FF"], *args], capture_output=True, text=True, timeout=FF_TIMEOUT_S, check=False)


def ff_output(*args: str) -> str:
    """Runs a command that must succeed."""
    done = ff(*args)
    assert done.returncode == 0, f"ff {' '.join(args)}: {done.stderr}"
    return done.stdout.strip()


def store_finding(server: FfServer) -> str:
    """Returns the line of `ff doctor` about the store."""
    report = json.loads(ff("--url", server.origin, "-o", "json", "doctor").stdout)
    checks = report["checks"] if isinstance(report, dict) else report
    return next(f"{check['status']}: {check['detail']}" for check in checks if check["name"] == "store")


def isolate_home(folder: str | Path) -> None:
    """Hides the user's own profiles and default store from the programs under test."""
    for name in ("FF_URL", "FF_PROFILE"):
        os.environ.pop(name, None)
    os.environ.update(HOME=str(folder), FF_DATA_DIR=str(folder))


def run_cases(cases: Sequence[Callable[[Path], None]]) -> None:
    """Runs the cases named on the command line, or all, each in an empty folder."""
    chosen = [case for case in cases if case.__name__ in sys.argv[1:] or not sys.argv[1:]]
    assert chosen
    for case in chosen:
        with temporary_folder() as work:
            isolate_home(work)
            case(work)
        print(f"ok {case.__name__}")
