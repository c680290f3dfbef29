"""Keeps the invocations of a stopping worker informed, so that they release their runs between two steps."""

import contextlib
import threading
import time
from collections.abc import Callable

from ..._embedded.location import Place
from ..._transport.client import HungUp
from ...errors import FlowFabricError
from ..machine.invocation import Invocation
from ..machine.stop_notice import StopNotice
from ..protocol.link import Link

ASK_EVERY_S = 0.5
MAX_LEASES = 10_000  # in one heartbeat


class Handover:
    """Use it in a `with` statement that lasts for the grace period."""

    def __init__(
        self, place: Place, worker_id: str, lease_ms: int, grace_s: float, list_runs: Callable[[], list[Invocation]]
    ) -> None:
        self._link = Link(place)
        self._fields = {"worker": worker_id, "lease_ms": lease_ms, "stopping": True}
        self._deadline = time.monotonic() + grace_s
        self._list_runs = list_runs
        self._stopped = threading.Event()

    def __enter__(self) -> None:
        if runs := self._list_runs():
            self._notify(runs, set())
            with contextlib.suppress(RuntimeError):  # no thread can start while the interpreter exits
                threading.Thread(target=self._ask_for_successors, name="flowfabric-handover", daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        self._link.close()

    def _ask_for_successors(self) -> None:
        with contextlib.suppress(HungUp, FlowFabricError):  # without an answer, the runs keep their first notice
            while runs := self._list_runs()[:MAX_LEASES]:
                response = self._link.request("heartbeat", {**self._fields, "leases": [run.lease for run in runs]})
                self._notify(runs, set(response.get("handover", ())))
                self._stopped.wait(ASK_EVERY_S)

    def _notify(self, runs: list[Invocation], with_successor: set[str]) -> None:
        for run in runs:
            run.stop_notice = StopNotice(self._deadline, run.lease in with_successor)
