"""Sends a value to one process as a run, whose task name only that process claims. A reply is the run's result.

The server knows the two queues, and leaves their runs out of its overview, statistics and alerts.
"""

import contextlib
import hashlib
import itertools
import json
import logging
import os
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from ..._client.submission import submit_calls
from ..._transport.client import Client
from ...call import Call, Options
from ...errors import DecryptionFailed
from ...runtime.protocol.link import Link
from ..store import Fields, to_text, translating_outages

log = logging.getLogger("flowfabric")

CONTROL_QUEUE, EVENTS_QUEUE = "celery.control", "celery.events"
RETENTION_MS = 60_000
LEASE_MS = 300_000  # which nothing renews
MAX_RUNS = 20  # in one claim


class Letter(NamedTuple):
    run: Fields
    value: Any  # None if the run was not sent by `send`, or has been changed since


def address(prefix: str, worker_id: str) -> str:
    return f"{prefix}.{digest(worker_id)[:16]}"


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def list_workers(client: Client) -> Iterator[tuple[str, list[str]]]:
    """Yields the ID and the queues of each live worker."""
    cursor = None
    while True:
        with translating_outages():
            page = client.call("list_workers", after=cursor, limit=100).body
        for worker in page.get("workers", ()):
            yield worker["worker_instance_id"], worker.get("lanes", [])
        if not (cursor := page.get("cursor")):
            return


def send(client: Client, queue: str, addresses: Iterable[str], value: object, lifetime_s: float) -> list[str]:
    """Returns the IDs of the runs.

    The server checks the token that creates a run. The key is a digest of the input, because a schedule cannot choose
    a key, and a worker that continues the run as new cannot change it.
    """
    policy = {
        "timeout_policy": {"execution_deadline_ms": max(1, round(lifetime_s * 1000))},
        "stream_policy": {"retention_ttl_ms": RETENTION_MS},
    }
    text = f"{os.urandom(16).hex()} {to_text(value)}"
    shared = {"input": to_text(text), "options": Options(queue, key=digest(text)), "policy": policy, "definition": None}
    calls = [Call[Any](task=task, returns=lambda: Any, **shared) for task in addresses]
    with translating_outages():
        return [run.id for run in client.perform(submit_calls(client, calls))] if calls else []


class Mailbox:
    def __init__(self, client: Client, worker_id: str, queue: str, addresses: list[str]) -> None:
        self.link = Link(client.place)
        self._keys = client.keys
        self._fields: Fields = {"worker": worker_id, "queues": [queue], "tasks": addresses}
        self._fields |= {"max": MAX_RUNS, "lease_ms": LEASE_MS}
        self._numbers = itertools.count()

    def take(self, wait_ms: int) -> list[Letter]:
        """Raises HungUp once the link is closed."""
        fields = self._fields | {"request_id": f"mail{next(self._numbers)}", "wait_ms": wait_ms}
        return [Letter(run, self._open(run)) for run in self.link.request("claim", fields, wait_ms).get("runs", ())]

    def _open(self, run: Fields) -> Any:
        try:
            text = self._keys.decrypt(run.get("input"), "input")
        except DecryptionFailed as problem:
            log.warning("cannot read run %s of task %s: %s", run["run"], run["task"], problem)
            return None
        is_intact = isinstance(text, str) and text.isascii() and run.get("key") == digest(text)
        with contextlib.suppress(ValueError):
            return json.loads(text.partition(" ")[2]) if is_intact else None
        return None
