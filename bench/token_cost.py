"""Compares the throughput of a limited token with that of an unlimited one, on a server with a SQLite file."""

import hashlib
import json
import secrets
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from urllib.parse import urlsplit

from distance.client import Worker
from pairs import measure_cost
from peers.report import Row
from peers.servers import flowfabric_server, scratch_folder

CLIENTS = 4
LIMITS = {"tasks": ["mail.*", "report", "billing.*"], "queues": ["default", "billing.*"]}


def run_jobs(port: int, token: str, task: str, batches: int, batch: int) -> None:
    worker = Worker(port, task, token=token)
    for _ in range(batches):
        remaining = len(worker.submit_many(batch))
        while remaining:
            leases = worker.claim(remaining)
            worker.send("save_step", leases, name="charge", value=1)
            worker.send("finish", leases)
            remaining -= len(leases)


def measure(is_limited: bool, runs: int, batch: int) -> float:
    """Returns the jobs per second."""
    token, batches = secrets.token_hex(32), max(1, runs // CLIENTS // batch)
    entry = {"name": "team", "hashes": [hashlib.sha256(token.encode()).hexdigest()], "scopes": "submit+work"}
    with scratch_folder() as folder, ProcessPoolExecutor(CLIENTS) as pool:
        (folder / "access.json").write_text(json.dumps({"tokens": [{**entry, **LIMITS} if is_limited else entry]}))
        with flowfabric_server(folder, "sqlite:jobs.db", FF_ACCESS_FILE="access.json") as server:
            port, began = urlsplit(server.url).port or 0, time.perf_counter()
            for client in [pool.submit(run_jobs, port, token, f"billing.{n}", batches, batch) for n in range(CLIENTS)]:
                client.result()
            return CLIENTS * batches * batch / (time.perf_counter() - began)


def measure_token_cost(runs: int, rounds: int) -> Iterator[Row]:
    def measure_both(is_limited: bool) -> dict[str, float]:
        return {"Single calls": measure(is_limited, runs // 4, 1), "Bulk calls": measure(is_limited, runs * 2, 100)}

    return measure_cost("Limited token", measure_both, rounds)
