"""Counts the workflows that one worker slot completes at twice its capacity, and at its capacity.

An order takes four invocations, with a sleep after each but the last. It expires if it can't start soon, and it has a
deadline. Each invocation keeps the slot for a fixed time, so the capacity doesn't depend on the store.
"""

import time
import uuid
from pathlib import Path
from typing import Any

from distance.client import LEASE_MS, Client
from peers.report import Row
from peers.servers import FF_SERVER
from servers import FfServer, running

INVOCATIONS = 4
INVOCATION_S = 0.04
ORDER = {"expires_ms": 500, "deadline_ms": 4000}
SLEEP_MS = 300
SECONDS, MIN_SECONDS = 20, 2  # of counting; a shorter time can pass before the first order finishes


class Slot(Client):
    """A worker with one slot, which serves the queue of each of its tasks."""

    def __init__(self, port: int, tasks: list[dict[str, Any]], limits: list[dict[str, Any]]) -> None:
        super().__init__(port)
        self._id = str(uuid.uuid4())
        self._tasks = [task["name"] for task in tasks]
        self._call("register", protocol=1, lease_ms=LEASE_MS, tasks=tasks, limits=limits)

    def claim(self) -> Any:
        """Returns a run, or None. The queues are served in the order of the tasks."""
        runs = self._call("claim", queues=self._tasks, tasks=self._tasks, max=1, lease_ms=LEASE_MS)["runs"]
        return runs[0] if runs else None

    def send(self, run: Any, *commands: dict[str, Any]) -> bool:
        """Returns False if the run's deadline has passed."""
        response = self._call("commands", commands=[command | {"lease": run["lease"]} for command in commands])
        errors = [result["error"] for result in response["results"] if "error" in result]
        if errors and errors[0]["code"] != "lease_lost":
            raise RuntimeError(f"a command failed: {errors[0]}")
        return not errors

    def _call(self, name: str, **fields: object) -> Any:
        return self.request(f"/v1/worker/{name}", {"worker": self._id, **fields})


def count_completed(port: int, task: str, load: int, seconds: float) -> int:
    """Time is counted in turns of the slot, in each of which it can do one invocation."""
    slot, completed = Slot(port, [{"name": task, **ORDER}], []), 0
    invocations: dict[str, int] = {}
    turns, started = int(seconds / INVOCATION_S), time.monotonic()
    for turn in range(2 * turns):  # the first half lets the backlog build up
        if turn * load % INVOCATIONS < load:
            slot.request("/v1/runs", {"task": task})
        run = slot.claim()
        time.sleep(max(0, started + (turn + 1) * INVOCATION_S - time.monotonic()))
        if not run:
            continue
        number = invocations[run["run"]] = invocations.get(run["run"], 0) + 1
        if number < INVOCATIONS:
            sleep = {"type": "wait", "name": "wait", "key": str(number), "duration_ms": SLEEP_MS}
            slot.send(run, sleep, {"type": "suspend"})
        elif slot.send(run, {"type": "finish"}) and turn >= turns:
            completed += 1
    return completed


def measure_overload(folder: Path, store_url: str, scale: float) -> Row:
    seconds = max(SECONDS * scale, MIN_SECONDS)
    server = FfServer(store_url, folder / "servers.log", program=FF_SERVER, folder=folder)
    with running(server):
        usual, overloaded = (count_completed(server.port, f"order{load}", load, seconds) for load in (1, 2))
    if not usual:
        raise RuntimeError("no order completed at the worker's capacity, so the machine is too busy to measure")
    return {"usual": usual, "overloaded": overloaded, "ratio": overloaded / usual}
