"""A backfill fills only the recorded skips of a schedule that 0.6.0 has fired (SC-6)."""

import os
import subprocess
from pathlib import Path
from typing import Any

from servers import FfServer, Valkey, dev_server, ff_output, run_cases, running, serving, until

TOOL = Path(os.environ["SOURCE_DIR"], "tool/previous-release")
VERSION_0_6 = "24dc9d22"


def read_schedule(server: FfServer) -> Any:
    return server.ask("POST", "/v1/ops/get_schedule", '{"name": "tick"}')[1]


def delete_runs(server: FfServer) -> set[str]:
    """Returns the times of the runs."""
    runs = server.ask("GET", "/v1/runs?task=tick&limit=1000")[1]["runs"]
    for run in runs:
        server.call("cancel_execution", execution_id=run["id"])
        server.call("erase_run", execution_id=run["id"])
    return {run["tags"]["scheduled_for"] for run in runs}


def backfill(server: FfServer, since_ms: int, count: int, *options: str) -> set[str]:
    """Returns the times of the first `count` runs."""
    ff_output("--url", server.origin, "schedule", "backfill", "tick", "--from", f"@{since_ms}", *options)
    times: set[str] = set()
    until(lambda: times.update(delete_runs(server)) or len(times) >= count)
    return times


def skips_of_the_last_release(work: Path) -> None:
    build = Path(subprocess.check_output([TOOL, VERSION_0_6], text=True).strip(), "build/release")
    with running(Valkey(work)) as valkey:
        with running(dev_server(valkey.url, work / "old.log", build)) as old:
            now_ms = old.call("server_time_ms")["now_ms"]
            old.call("put_schedule", name="tick", expression="every 1s", execution_kind="tick", end_at=now_ms + 5000)
            until(lambda: not read_schedule(old)["schedule"].get("next_at"))  # the first run makes the others overlap
            schedule = read_schedule(old)["schedule"]
            fired = delete_runs(old)
        skipped = schedule.get("overlap_count", 0) + schedule.get("missed_count", 0)
        assert len(fired) == 1 and skipped, schedule
        with serving(valkey.url, work) as server:
            filled = backfill(server, schedule["created_at"] + 1, skipped)
            assert len(filled) == skipped and not filled & fired, (filled, fired)
            assert backfill(server, schedule["created_at"] + 1, skipped + 1, "--force") == filled | fired


if __name__ == "__main__":
    run_cases([skips_of_the_last_release])
