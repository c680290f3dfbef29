"""Compares the waits of runs with two unused limits and of plain runs, on shards whose only worker is always busy."""

import random
import statistics
import time
from pathlib import Path

from peers.report import Row
from peers.servers import FF_SERVER
from servers import FfServer, running

from .overload import Slot

PAIRS = 30
BULK_S = 0.8  # a shard then sees a claim less often than it returns idle permits
SUBMISSIONS = {"plain": {}, "limited": {"limits": ["tenant:acme", "payments"]}}
LIMITS = [{"name": "tenant:*", "running": 5}, {"name": "payments", "running": 20}]


def execute_bulk(slot: Slot, task: str) -> bool:
    """Executes one run. Returns False if it belongs to `task`, which takes no time."""
    run = slot.claim()
    if not run:
        raise RuntimeError("the worker ran out of runs, so the shards are not busy")
    if run["task"] != task:
        slot.request("/v1/runs", {"task": "bulk"})
        time.sleep(BULK_S)
    slot.send(run, {"type": "finish"})
    return bool(run["task"] != task)


def measure_wait(slot: Slot, task: str, offset_s: float) -> float:
    """The run arrives `offset_s` before the slot is free. Any permits of earlier runs have been returned by then."""
    for _ in range(3):
        execute_bulk(slot, task)
    slot.request("/v1/runs", {"task": task, **SUBMISSIONS[task]})
    submitted = time.monotonic()
    time.sleep(offset_s)
    while execute_bulk(slot, task):
        pass
    return time.monotonic() - submitted


def measure_permits(folder: Path, store_url: str, scale: float) -> Row:
    server = FfServer(store_url, folder / "servers.log", program=FF_SERVER, folder=folder)
    waits: dict[str, list[float]] = {task: [] for task in SUBMISSIONS}
    with running(server):
        slot = Slot(server.port, [{"name": task} for task in (*SUBMISSIONS, "bulk")], LIMITS)
        for _ in range(300):
            slot.request("/v1/runs", {"task": "bulk"})
        for _ in range(max(1, round(PAIRS * scale))):
            offset_s = random.uniform(0, BULK_S)
            for task, measured in waits.items():
                measured.append(measure_wait(slot, task, offset_s))
    plain, limited = map(statistics.mean, waits.values())
    return {"plain": plain, "limited": limited, "ratio": limited / plain}
