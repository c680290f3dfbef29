"""Sends a remote command to each chosen worker, and collects the replies. worker/commands.py is the other end."""

import math
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from celery.worker.control import Panel

from ..._definition.start_window import utc_time
from ...errors import RunNotFound
from ..messages import decode_body, decode_headers
from ..payloads import accepted_types, pack, unpack
from ..revocation import REVOKED_TAG
from ..store import FINISHED, ID_TAG, RECORD_TASK, Fields, Store
from . import mail

# The prefixes of the task names. Only a token with the scope `operate` may create a run with the second.
READING, CHANGING = "celery.inspect", "celery.control"
MONITORING = ("heartbeat", "enable_events")  # Celery lists them as control commands, but they only cause events
WRITING = ("hello", "objgraph")  # Celery lists them as inspect commands

LIFETIME_S = 300  # of a command that changes a worker, which a busy worker executes even after the caller's timeout
POLL_MS = 50  # while several replies are outstanding
REVOKED_FOR_S = 3 * 3600  # as long as a Celery worker lists an ID
PAGE_RUNS = 1000


class Node(NamedTuple):
    name: str
    worker_id: str
    queues: list[str]


def only_reads(command: str) -> bool:
    """The sender of a custom command must have imported it. Otherwise it counts as a change."""
    meta = Panel.meta.get(command)
    return command in MONITORING or bool(meta and meta.type == "inspect" and command not in WRITING)


def list_nodes(store: Store) -> list[Node]:
    """A Celery worker's ID is NODE/PID/RANDOM."""
    workers = mail.list_workers(store.client)
    return sorted(Node(one.rsplit("/", 2)[0], one, queues) for one, queues in workers if RECORD_TASK in queues)


def send_command(
    store: Store, nodes: list[Node], command: str, arguments: Fields, serializer: str, timeout_s: float
) -> dict[str, Node]:
    """Returns the nodes by run ID."""
    is_reading = only_reads(command)
    addresses = [mail.address(READING if is_reading else CHANGING, node.worker_id) for node in nodes]
    lifetime_s = timeout_s + 10 if is_reading and command not in MONITORING else max(timeout_s, LIFETIME_S)
    value = {"command": command, "arguments": pack(arguments, serializer)}
    return dict(zip(mail.send(store.client, mail.CONTROL_QUEUE, addresses, value, lifetime_s), nodes, strict=True))


def collect_replies(app: Any, store: Store, runs: dict[str, Node], timeout_s: float) -> Iterator[tuple[Node, Any]]:
    """As in Celery, the timeout starts again after each reply."""
    deadline = time.monotonic() + timeout_s
    while runs:
        left_ms = max(0, math.ceil((deadline - time.monotonic()) * 1000))
        wait_ms = min(left_ms, POLL_MS if len(runs) > 1 else 20_000)
        for run_id in list(runs):
            run, wait_ms = store.get(f"/v1/runs/{run_id}", wait_ms, input="false"), 0
            if run["status"] in FINISHED:
                node = runs.pop(run_id)
                if result := store.client.keys.decrypt(run.get("result"), "result"):
                    deadline, left_ms = time.monotonic() + timeout_s, 1
                    yield node, unpack(result, accepted_types(app))["reply"]
        if not left_ms:
            return


# ---- what a Celery worker keeps in memory, and FlowFabric in the store ----


def list_revoked(store: Store) -> list[str]:
    since_ms = round((time.time() - REVOKED_FOR_S) * 1000)
    records = list_all(store, queue=RECORD_TASK, created_from=since_ms)
    return list({record["tags"][REVOKED_TAG] for record in records if REVOKED_TAG in record.get("tags", ())})


def list_scheduled(app: Any, store: Store, node: Node, nodes: list[Node]) -> Iterator[Fields]:
    """A queue's runs count under its first node, so that the replies of all nodes list each run once."""
    taken = {queue for other in nodes[: nodes.index(node)] for queue in other.queues}
    for queue in sorted({*node.queues} - taken - {RECORD_TASK}):
        for run in list_all(store, queue=queue, status="scheduled,retrying"):
            if ID_TAG in run.get("tags", ()) and "resumes_at" in run:
                try:
                    request = describe_request(app, store, run) | {"hostname": node.name}
                except RunNotFound:
                    continue
                yield {"eta": utc_time(run["resumes_at"]).isoformat(), "priority": 6, "request": request}


def describe_request(app: Any, store: Store, run: Fields) -> Fields:
    fields = store.client.keys.decrypt(store.get(f"/v1/runs/{run['id']}")["input"], "input")
    request = decode_headers(fields, run["task"], run["tags"][ID_TAG], run["queue"])
    request |= decode_body(fields, accepted_types(app))
    described = {name: request[name] for name in ("id", "args", "kwargs", "delivery_info")}
    names = {"name": request.get("shadow") or run["task"], "type": run["task"]}
    return described | names | {"time_start": None, "acknowledged": False, "worker_pid": None}


def list_all(store: Store, **query: object) -> Iterator[Fields]:
    return store.list_runs(limit=PAGE_RUNS, **query)
