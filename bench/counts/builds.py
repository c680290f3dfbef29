"""Builds the last release, and the driver for each SDK of a checkout."""

import subprocess
import sys
from pathlib import Path

from peers.install import build_typescript_sdk, run
from peers.servers import ROOT

from .session import DRIVERS

SDKS = ("python", "node", "go")


def build_last_release() -> Path:
    """tool/previous-release doesn't optimize, so its builds can't be compared with ours."""
    recorded = [folder.name for folder in (ROOT / "test/released").glob("[0-9a-f]" * 8)]
    commit = subprocess.check_output(["git", "rev-list", "--topo-order", "-1", *recorded], cwd=ROOT, text=True)[:8]
    checkout = Path(subprocess.check_output([ROOT / "tool/cache-path", f"baseline-{commit}"], text=True).strip())
    archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=checkout, check=True)  # keeps the times, so nothing is rebuilt
    run("cmake", "--preset", "release", folder=checkout)
    run("ninja", "-C", "build/release", "ff", "ff-server", "modules", folder=checkout)
    return checkout


def build_driver(sdk: str, checkout: Path, folder: Path) -> list[str]:
    """Returns the command that starts the driver."""
    if sdk == "python":
        return ["env", f"PYTHONPATH={checkout}/sdk/python", sys.executable, "-B", str(DRIVERS / "driver.py")]
    if sdk == "node":
        build_typescript_sdk(checkout)
        return ["node", str(DRIVERS / "driver.mjs"), f"{checkout}/sdk/typescript/dist/cjs/index.js"]
    script = 'SOURCE_DIR=$PWD; . test/go/env.inc; CGO_ENABLED=0 go -C "$0/sdk/go" build -o "$1" "$2"'
    run("sh", "-ec", script, checkout, folder / "driver", DRIVERS / "driver.go")
    return [str(folder / "driver")]
