"""A small process that renews the leases of a worker's tasks, whatever their handlers do, and ends with that worker.

Reads a line of JSON that says which process that is, how to reach the server and where the tasks are (slots.py). Writes
lines, too: the names of tasks that are no longer the worker's, and "away" when the server does not answer.
"""

import json
import os
import sys
import time
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

if __name__ == "__main__":  # without all that the package imports
    package = types.ModuleType("flowfabric")
    package.__path__ = [str(Path(__file__).parent)]
    sys.modules["flowfabric"] = package

from flowfabric.errors import FlowFabricError
from flowfabric.slots import read_slots

LOOK_S = 1.0  # how soon a cancelled task is heard of
RETRY_S = 0.1  # after a failed renewal
MIN_TIMEOUT_S = 2.0
MANY = 1000  # at most in a call

# The task is no longer this worker's: cancelled, expired, or taken over.
LOST = {
    "execution_not_active",
    "execution_not_found",
    "lease_conflict",
    "lease_expired",
    "lease_revoked",
    "stale_lease",
}


class Renewer:
    def __init__(self, terms: dict[str, Any], report: Callable[[str], None]) -> None:
        from flowfabric.client import Client
        from flowfabric.place import place_from

        self._renew_s = terms["lease_ms"] / 3000
        # A request that hangs must not use up the lease.
        self._client = Client(place_from(terms["place"]), patience_s=0, timeout_s=max(self._renew_s, MIN_TIMEOUT_S))
        self._file = terms["file"]
        self._report = report
        self._lost: set[str] = set()  # and told

    def keep(self, sleep_while_needed: Callable[[float], bool]) -> None:
        renewed, reported, has_failed = time.monotonic(), 0.0, False
        while sleep_while_needed(RETRY_S if has_failed else min(LOOK_S, self._renew_s)):
            started = time.monotonic()
            due = started - renewed >= self._renew_s - LOOK_S / 2
            there = read_slots(self._file)
            self._lost &= there.keys()
            held = [task for task in there.items() if task[0] not in self._lost]
            reached = [self._look(held[first : first + MANY], not due) for first in range(0, len(held), MANY)]
            has_failed = not all(reached)
            if has_failed and started - reported >= LOOK_S:
                reported = started
                self._report("away")
            if due and not has_failed:
                renewed = started
        self._client.close()

    def _look(self, held: list[tuple[str, Any]], check_only: bool) -> bool:
        """False if an error kept the server from handling some of the leases."""
        items = [{"handle": handle} for _, handle in held]
        try:
            slots = self._client.call("renew_many", items=items, check_only=check_only).body["slots"]
        except FlowFabricError:
            return False
        codes = [(slot.get("error") or {}).get("code") for slot in slots]
        for (name, _), code in zip(held, codes, strict=True):
            if code in LOST:
                self._lost.add(name)
                self._report(name)
        return all(code is None or code in LOST for code in codes)


def tell(word: str) -> None:
    try:
        os.write(1, f"{word}\n".encode())
    except BrokenPipeError:  # the worker has just ended
        sys.exit()


def main() -> None:
    line = sys.stdin.readline()
    if not line:  # the worker has just ended
        return
    terms = json.loads(line)

    def sleep_while_worker_lives(seconds: float) -> bool:
        time.sleep(seconds)
        return bool(os.getppid() == terms["worker"])

    Renewer(terms, tell).keep(sleep_while_worker_lives)


if __name__ == "__main__":
    main()
