"""Requests of the worker protocol. They are all safe to repeat, so an outage only delays them."""

import logging
import threading
import time
from collections.abc import Callable

from ..._embedded.location import Place
from ..._transport.client import Client, HungUp
from ..._transport.connection import Request
from ..._transport.responses import is_too_large
from ...errors import FlowFabricError
from ..machine.history import Fields
from .commands import ENCODER

log = logging.getLogger("flowfabric")

WARN_AFTER_S = 3.0  # of an outage
WARN_EVERY_S = 30.0
RETRY_S = 0.5
INVALID_REQUEST = {
    "invalid_input",
    "payload_too_large",
    "http_400",
    "http_422",
    "invalid_policy_json",
    "lease_lost",
    "replay_not_allowed",
}


def path_of(name: str) -> str:
    return "/v1/ops/capabilities" if name == "capabilities" else f"/v1/worker/{name}"


class Link:
    """Any thread may use it. `interrupt` makes the requests that are in flight raise HungUp."""

    def __init__(self, place: Place) -> None:
        self._place = place
        self.client = Client(place, patience_s=WARN_AFTER_S)
        self._lock = threading.Lock()
        self._is_closed = False
        self._next_warning = 0.0

    def request(
        self,
        name: str,
        body: Fields | str,
        wait_ms: int = 0,
        client: Client | None = None,
        on_written: Callable[[], None] | None = None,
    ) -> Fields:
        """Raises FlowFabricError only if the request itself is invalid. Pass a `client` that was read earlier to be
        interrupted by every `interrupt` since then.
        """
        client = client or self.client
        data = (body if isinstance(body, str) else ENCODER.encode(body)).encode()
        while not client.hung_up:
            try:
                response: Fields = client.send(Request("POST", path_of(name), data, wait_ms, meanwhile=on_written))
                return response
            except FlowFabricError as problem:
                if problem.code in INVALID_REQUEST or is_too_large(problem):
                    raise
                if time.monotonic() >= self._next_warning and not client.hung_up:
                    self._next_warning = time.monotonic() + WARN_EVERY_S
                    log.warning("the worker is waiting for the server and will keep retrying: %s", problem)
            time.sleep(RETRY_S)
        raise HungUp

    def interrupt(self) -> None:
        with self._lock:
            client = self.client
            if not self._is_closed:
                self.client = Client(self._place, patience_s=WARN_AFTER_S)
        client.hang_up()
        client.close()

    def close(self) -> None:
        """All later requests raise HungUp too."""
        with self._lock:
            self._is_closed = True
        self.interrupt()
