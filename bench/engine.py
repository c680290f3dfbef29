"""Measures the engine's throughput and latency from C, on each store, for doc/internals/benchmarks.md.

Each trial of `ff bench` gets a fresh store that syncs every write. The table shows the medians of the rounds.
"""

import argparse
import contextlib
import json
import statistics
import subprocess
from pathlib import Path
from typing import Any

import result_file
from figures import BLOCKS
from peers import report, servers

STORES: dict[str, servers.Server | None] = {"SQLite": None, "PostgreSQL": servers.postgres, "Valkey": servers.valkey}
RATE = {"per_s": "throughput_per_s"}  # our field, and the field of `ff bench` that supplies it
LATENCY = {"p50_ms": "p50_ms", "p99_ms": "p99_ms"}
WORKLOADS = (("throughput", 10_000, RATE), ("throughput.bulk", 20_000, RATE), ("latency", 200, LATENCY))


def ff_bench(work: str, size: float, *options: str, serve: servers.Server | None = None, ff: Path = servers.FF) -> Any:
    """Returns the result of one trial on a fresh store, which is a SQLite file unless `serve` is given."""
    with servers.scratch_folder() as folder, serve(folder) if serve else contextlib.nullcontext() as store:
        command = [str(ff), "bench", work, "-n", str(max(200, round(size))), "--runs", "1", "-q", "-o", "jsonl"]
        command += [*options, *(["--url", store.url] if store else [])]
        printed = subprocess.check_output(command, cwd=folder, text=True, timeout=300)
    return next(line for line in map(json.loads, printed.splitlines()) if line["work"] == work)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench engine", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="trials of each workload on each store (default: 3)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the size of every workload (default: 1)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error(f"--rounds must be greater than 0, got {options.rounds}")
    rows: report.Rows = []
    for work, size, fields in WORKLOADS:
        for store, serve in STORES.items():
            runs = size * options.scale
            trials = [ff_bench(work, runs, "--floor", "none", serve=serve) for _ in range(options.rounds)]
            medians = {name: statistics.median(trial[field] for trial in trials) for name, field in fields.items()}
            rows.append({"work": f"`{work}`", "store": store, **medians})
    print(f"{report.describe_machine()}.\n\n{BLOCKS['engine'](rows)}")
    if options.record:
        result_file.record("engine", rows, note=f"Rounds: {options.rounds}.")


if __name__ == "__main__":
    main()
