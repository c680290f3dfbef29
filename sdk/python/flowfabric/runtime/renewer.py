"""A small process that sends a worker's heartbeats, whatever its tasks do, and reports the worker's death at once.

It reads one line of JSON that describes the worker and its list of leases (lease_file.py). It prints a line whenever
the server asks the worker to register again.
"""

import contextlib
import json
import os
import select
import sys
import time
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

if __name__ == "__main__":  # skips everything that the package imports
    package = types.ModuleType("flowfabric")
    package.__path__ = [str(Path(__file__).parents[1])]
    sys.modules["flowfabric"] = package

from flowfabric.errors import FlowFabricError
from flowfabric.runtime.lease_file import read_leases

RETRY_S = 0.1  # after a failed heartbeat
CHECK_S = 0.5  # for the death of a worker whose forks keep the pipe open
MIN_TIMEOUT_S = 2.0
MAX_LEASES = 10_000  # in one heartbeat


class Renewer:
    def __init__(self, terms: dict[str, Any], register_again: Callable[[], None]) -> None:
        from flowfabric._embedded.location import place_from
        from flowfabric._transport.client import Client

        self._terms = terms
        self._interval_s = terms["lease_ms"] / 3000
        # A request that hangs must not use up the lease.
        timeout_s = max(self._interval_s, MIN_TIMEOUT_S)
        self._client = Client(place_from(terms["place"]), patience_s=0, timeout_s=timeout_s)
        self._register_again = register_again

    def renew(self, sleep_while_needed: Callable[[float], bool]) -> None:
        delay_s = 0.0  # starting this process may already have used up part of a lease
        while sleep_while_needed(delay_s):
            started = time.monotonic()
            try:
                self._send_heartbeat()
                delay_s = max(0, started + self._interval_s - time.monotonic())
            except FlowFabricError:
                delay_s = RETRY_S
        self._client.close()

    def report_crash(self) -> None:
        with contextlib.suppress(FlowFabricError):  # then the leases expire
            self._request("leave", crashed=True)

    def _send_heartbeat(self) -> None:
        try:
            leases = read_leases(self._terms["file"])
        except OSError:  # Windows deletes the file when the worker exits
            return
        for first in range(0, max(1, len(leases)), MAX_LEASES):
            part = leases[first : first + MAX_LEASES]
            if self._request("heartbeat", lease_ms=self._terms["lease_ms"], leases=part).get("register"):
                self._register_again()

    def _request(self, name: str, **fields: Any) -> Any:
        body = json.dumps({"worker": self._terms["worker"], **fields}).encode()
        return self._client.request("POST", f"/v1/worker/{name}", body)


def watch_input() -> Callable[[float], bool]:
    """Windows cannot select on a pipe. It has no forks either, so the pipe always closes with the worker."""
    import threading

    closed = threading.Event()

    def read() -> None:
        os.read(0, 1)
        closed.set()

    threading.Thread(target=read, daemon=True).start()
    return lambda seconds: not closed.wait(seconds)


def main() -> None:
    line = sys.stdin.readline()
    if not line:  # the worker has just exited
        return
    terms = json.loads(line)

    def sleep_while_worker_lives(seconds: float) -> bool:
        deadline = time.monotonic() + seconds
        while os.getppid() == terms["pid"]:
            remaining_s = deadline - time.monotonic()
            if select.select([sys.stdin], [], [], min(max(0, remaining_s), CHECK_S))[0]:
                break  # the pipe has closed
            if remaining_s <= CHECK_S:
                return True
        return False

    def register_again() -> None:
        with contextlib.suppress(BrokenPipeError):
            os.write(1, b"register\n")

    renewer = Renewer(terms, register_again)
    renewer.renew(watch_input() if sys.platform == "win32" else sleep_while_worker_lives)
    renewer.report_crash()  # a worker that stops normally kills this process first


if __name__ == "__main__":
    main()
