"""Measures the peak memory of ff-server while clients submit batches as fast as they can."""

import concurrent.futures
import json
from pathlib import Path

from peers import servers
from peers.report import Row
from servers import FfServer, running

from .usage import peak_mb

BATCH = json.dumps({"runs": [{"task": "job", "input": "x" * 100}] * 1000})


def measure_burst(name: str, folder: Path, store_url: str, runs: int) -> Row:
    """Each burst has a new server, because a process has only one peak."""
    row: Row = {"store": name, "runs": runs}
    for column, clients in ("one", 1), ("many", 32):
        server = FfServer(store_url, folder / "servers.log", program=servers.FF_SERVER, folder=folder)
        with running(server), concurrent.futures.ThreadPoolExecutor(clients) as pool:
            row.setdefault("idle", peak_mb(server.process.pid))
            list(pool.map(submit_batch, [server] * (runs // 1000)))
            row[column] = peak_mb(server.process.pid)
    return row


def submit_batch(server: FfServer) -> None:
    status, response = server.ask("POST", "/v1/runs/batch", BATCH)
    if status >= 300 or not all(run.get("created") for run in response["runs"]):
        raise RuntimeError(f"a batch failed with status {status}: {response!r:.300}")
