"""Compares the SDKs' throughput on a SQLite file with and without encryption.

A job has an input and a result of 1 KB each. One process submits all jobs, and then runs them.
"""

import json
import os
import statistics
import subprocess
import sys
from pathlib import Path

from peers.servers import FF_SERVER, ROOT, scratch_folder

HERE = Path(__file__).parent


def measure(command: list[str], is_encrypted: bool, runs: int) -> dict[str, float]:
    """Returns the jobs per second for each way to submit them."""
    keys = f"k1:{os.urandom(32).hex()}" if is_encrypted else ""
    environment = {**os.environ, "FF_ENCRYPTION_KEYS": keys, "FLOWFABRIC_SERVER": str(FF_SERVER)}
    with scratch_folder() as folder:
        seconds = json.loads(subprocess.check_output([*command, str(folder / "jobs.db"), str(runs)], env=environment))
    return {f"{kind} submits": 1 / (seconds[kind] + seconds["drain"]) for kind in ("single", "bulk")}


def print_encryption_cost(runs: int, rounds: int) -> None:
    """Alternates which setting goes first. The cost is the median of the pairs' ratios."""
    sdk = FF_SERVER.with_name("typescript")
    build = [str(ROOT / "test/typescript/run.sh"), str(sdk), "build"]
    subprocess.run(build, env={**os.environ, "FFSERVER": str(FF_SERVER)}, check=True, stdout=subprocess.DEVNULL)
    node = subprocess.check_output([ROOT / "tool/node-path"], text=True).strip() + "/node"
    commands = {"Python": [sys.executable, str(HERE / "jobs.py")], "Node.js": [node, str(HERE / "jobs.cjs"), str(sdk)]}
    print(f"{'Jobs/s with 1 KB values':28}{'plain':>10}{'encrypted':>10}{'cost':>8}")
    orders = [(True, False) if number % 2 else (False, True) for number in range(rounds)]
    for name, command in commands.items():
        pairs = [{is_encrypted: measure(command, is_encrypted, runs) for is_encrypted in order} for order in orders]
        for row in pairs[0][False]:
            plain, encrypted = (statistics.median(pair[side][row] for pair in pairs) for side in (False, True))
            cost = statistics.median(1 - pair[True][row] / pair[False][row] for pair in pairs)
            print(f"{f'{name}, {row}':28}{plain:10,.0f}{encrypted:10,.0f}{cost:8.1%}", flush=True)
