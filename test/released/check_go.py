#!/usr/bin/env python3
"""Checks that a release's Go SDK and the programs written for it keep working. FFSERVER names today's server.

usage: check_go.py RELEASE KIND
  api      the current SDK has every exported declaration of the released one, and the released programs compile with it
  old_sdk  the released SDK passes its conformance scenarios against the current server; all of them with FF_SOAK
"""

import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SCENARIOS = "" if os.environ.get("FF_SOAK") else "^(steps|lost|signals|cancelled)"


def go(folder, *arguments):
    return subprocess.check_output([HERE / "go.sh", "-C", folder, *arguments], text=True)


def api(work):
    released, current = work / "sdk/go", ROOT / "sdk/go"
    old, new = (set(go(HERE, "run", "go_api.go", sdk).splitlines()) for sdk in (released, current))
    assert len(old) > 300, old
    assert old <= new, "\n".join(["these declarations were changed or removed:", *sorted(old - new)])

    programs = shutil.copytree(released / "examples", work / "programs")
    shutil.copytree(released / "internal/conformance", programs / "conformance")
    go(programs, "mod", "init", "programs")
    go(programs, "mod", "edit", "-require=flowfabric@v0.0.0", f"-replace=flowfabric={current}")
    go(programs, "build", "./...")


def old_sdk(work):
    driver = work / "driver"
    go(work / "sdk/go", "build", "-o", driver, "./internal/conformance")
    environment = os.environ | {"FLOWFABRIC_SERVER": os.environ["FFSERVER"], "GORACE": "atexit_sleep_ms=0"}
    for file, names in ("scenarios", SCENARIOS), ("client_scenarios", ""), ("event_scenarios", ""):
        runner = [sys.executable, ROOT / "sdk/conformance/run.py", "--file", work / f"sdk/conformance/{file}.json"]
        subprocess.run([*runner, "--name", names, driver, "scenarios"], env=environment, check=True)


def main(release, kind):
    with tempfile.TemporaryDirectory() as folder:
        for name in "go.tar.gz", "python.tar.gz":  # the second has the scenarios
            with tarfile.open(HERE / release / name) as archive:
                archive.extractall(folder)
        {"api": api, "old_sdk": old_sdk}[kind](Path(folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
