"""`./dev bench large` measures a tiny backlog and one pair of waits for permits, and rejects invalid options."""

import json
import subprocess
import sys

FIGURES = "counted", "paused", "resumed", "cancelled", "deleted", "cancel_cpu", "delete_cpu"


def bench(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-B", "-m", "large", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def measure(*arguments: str) -> list[dict[str, float]]:
    result = bench("backlog", "--window=0.2", *arguments)
    assert result.returncode == 0, result.stderr
    rows = [json.loads(line) for line in result.stderr.splitlines() if line.startswith("{")]
    assert all(row[name] > 0 for row in rows for name in FIGURES), rows
    # The window is shorter than the console's polling interval, so the server may be idle for all of it.
    assert all(row["count_cpu"] >= 0 for row in rows), rows
    assert result.stdout.count("| SQLite") + result.stdout.count("| Shards") == 2 * len(rows), result.stdout
    return rows


if __name__ == "__main__":
    small, large = measure("--store=SQLite", "--shape=plain", "--runs=1000", "--runs=2000", "--remove=1000")
    assert (small["removed"], large["removed"]) == (750, 1000) and large["cancel_ratio"] > 0
    assert len(measure("--store=SQLite", "--store=Shards", "--shape=limited", "--runs=1000")) == 2
    permits = bench("permits", "--scale=0.01")
    assert permits.returncode == 0 and "| Shards |" in permits.stdout, permits
    for wrong, message in (
        (["backlog", "--runs=1500"], "must be a positive multiple of 1000, not 1500"),
        (["backlog", "--window=0"], "--window must be positive"),
        (["family", "--store=Shards"], "for the part family, not Shards"),
    ):
        rejected = bench(*wrong)
        assert rejected.returncode == 2 and message in rejected.stderr, rejected
