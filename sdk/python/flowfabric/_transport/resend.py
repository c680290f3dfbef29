"""Sends a request again while it is unanswered, because a load balancer may have passed it to a silent server."""

import queue
import threading
from typing import Any

from .client import Client

RESEND_S = 2.0


def post_until_response(client: Client, path: str, body: bytes) -> Any:
    """Returns the first response, or raises the first error. The other requests end with the client's timeout."""
    outcomes: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def post() -> None:
        try:
            outcomes.put(client.request("POST", path, body))
        except Exception as problem:
            outcomes.put(problem)

    while True:
        try:
            threading.Thread(target=post, name="flowfabric-heartbeat", daemon=True).start()
        except RuntimeError:  # the process is at its thread limit
            post()
        try:
            outcome = outcomes.get(timeout=RESEND_S)
        except queue.Empty:
            client.close()  # so that the next request opens a connection
            continue
        if isinstance(outcome, Exception):
            raise outcome
        return outcome
