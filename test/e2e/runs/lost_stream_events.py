"""A reader gets an error if the database loses stream events that it has received, as in a failover (RS-12)."""

from __future__ import annotations

import json
import shutil
import subprocess
import urllib.parse
import urllib.request
from typing import TYPE_CHECKING

from servers import Postgres, Valkey, paused, run_cases, running, serving, until

if TYPE_CHECKING:
    import pathlib


def lose_events(database: Postgres | Valkey, work: pathlib.Path) -> None:
    """The reader stays connected to a paused server while its event is replaced by another with the same ID."""
    [data] = work.glob(f"*-{database.port}")
    with running(database), serving(database.url, work) as reading:
        run = reading.call("submit", lane_id="chat", idempotency_key="answer")["execution_id"]
        worker = {"worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 3_600_000}
        handle = reading.call("claim", lane_id="chat", **worker)["handle"]
        database.stop()
        subprocess.run(["cp", "-a", data, work / "replica"], check=True)
        database.start()
        lost = json.dumps({"handle": handle, "values": ['"lost"']})
        until(lambda: reading.ask("POST", "/v1/ops/emit_events", lost)[0] == 200)
        url = f"http://127.0.0.1:{reading.port}/v1/runs/{urllib.parse.quote(run)}/stream?verify=true"
        with urllib.request.urlopen(url, timeout=120) as stream:
            cursor = stream.readline().decode().split()[1]
            with paused(reading):
                database.stop()
                shutil.rmtree(data)
                (work / "replica").rename(data)
                database.start()
                with serving(database.url, work) as writing:
                    writing.call("emit_events", handle=handle, values=['"new"', '"spliced"'])
                    writing.call("complete", handle=handle)
            assert b"spliced" not in stream.read()
        until(reading.ready)
        with urllib.request.urlopen(f"{url}&after={cursor}", timeout=120) as resumed:
            assert b"stream_diverged" in resumed.read()


def postgres(work: pathlib.Path) -> None:
    """On PostgreSQL."""
    lose_events(Postgres(work), work)


def valkey(work: pathlib.Path) -> None:
    """On Valkey."""
    lose_events(Valkey(work), work)


if __name__ == "__main__":
    run_cases([postgres, valkey])
