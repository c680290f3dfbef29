"""Compares the SDKs' throughput on a SQLite file with and without encryption.

A job has an input and a result of 1 KB each. One process submits all jobs, and then runs them.
"""

import functools
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from pairs import measure_cost
from peers.report import Row
from peers.servers import FF_SERVER, ROOT, scratch_folder

HERE = Path(__file__).parent


def measure(command: list[str], runs: int, is_encrypted: bool) -> dict[str, float]:
    """Returns the jobs per second for each way to submit them."""
    keys = f"k1:{os.urandom(32).hex()}" if is_encrypted else ""
    environment = {**os.environ, "FF_ENCRYPTION_KEYS": keys, "FLOWFABRIC_SERVER": str(FF_SERVER)}
    with scratch_folder() as folder:
        seconds = json.loads(subprocess.check_output([*command, str(folder / "jobs.db"), str(runs)], env=environment))
    return {f"{kind.title()} submits": 1 / (seconds[kind] + seconds["drain"]) for kind in ("single", "bulk")}


def measure_encryption_cost(runs: int, rounds: int) -> Iterator[Row]:
    sdk = FF_SERVER.with_name("typescript")
    build = [str(ROOT / "test/typescript/run.sh"), str(sdk), "build"]
    subprocess.run(build, env={**os.environ, "FFSERVER": str(FF_SERVER)}, check=True, stdout=subprocess.DEVNULL)
    node = subprocess.check_output([ROOT / "tool/node-path"], text=True).strip() + "/node"
    commands = {"Python": [sys.executable, str(HERE / "jobs.py")], "Node.js": [node, str(HERE / "jobs.cjs"), str(sdk)]}
    for language, command in commands.items():
        yield from measure_cost(f"Encryption in {language}", functools.partial(measure, command, runs), rounds)
