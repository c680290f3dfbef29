"""Compares the throughput of a limited token with that of an unlimited one, on a server with a SQLite file."""

import hashlib
import json
import secrets
import statistics
import time
from concurrent.futures import ProcessPoolExecutor
from urllib.parse import urlsplit

from distance.client import Worker
from peers.servers import cpu_seconds, flowfabric_server, scratch_folder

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


def measure(is_limited: bool, runs: int, batch: int) -> tuple[float, float]:
    """Returns the jobs per second, and the jobs per second of the server's CPU time."""
    token, batches = secrets.token_hex(32), max(1, runs // CLIENTS // batch)
    entry = {"name": "team", "hashes": [hashlib.sha256(token.encode()).hexdigest()], "scopes": "submit+work"}
    with scratch_folder() as folder, ProcessPoolExecutor(CLIENTS) as pool:
        (folder / "access.json").write_text(json.dumps({"tokens": [{**entry, **LIMITS} if is_limited else entry]}))
        with flowfabric_server(folder, "sqlite:jobs.db", FF_ACCESS_FILE="access.json") as server:
            port, began = urlsplit(server.url).port or 0, time.perf_counter()
            for client in [pool.submit(run_jobs, port, token, f"billing.{n}", batches, batch) for n in range(CLIENTS)]:
                client.result()
            jobs = CLIENTS * batches * batch
            return jobs / (time.perf_counter() - began), jobs / cpu_seconds(*server.pids)


def print_token_cost(runs: int, rounds: int) -> None:
    """Alternates which token goes first. The cost is the median of the pairs' ratios."""
    print(f"{'Jobs/s with one step':28}{'unlimited':>10}{'limited':>10}{'cost':>8}")
    for name, count, batch in (("Single", runs // 4, 1), ("Bulk", runs * 2, 100)):
        orders = [(True, False) if number % 2 else (False, True) for number in range(rounds)]
        pairs = [{is_limited: measure(is_limited, count, batch) for is_limited in order} for order in orders]
        for column, row in enumerate((f"{name} calls", "  per server CPU second")):
            unlimited, limited = (statistics.median(pair[side][column] for pair in pairs) for side in (False, True))
            cost = statistics.median(1 - pair[True][column] / pair[False][column] for pair in pairs)
            print(f"{row:28}{unlimited:10,.0f}{limited:10,.0f}{cost:8.1%}", flush=True)
