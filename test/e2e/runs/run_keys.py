"""Unique runs, debounce and signal with start, with racing processes and real servers (RN-11, RN-16, RN-17, RN-33).

On PostgreSQL and Valkey the clients are spread over two servers. With FF_SOAK, the test for growth sends 100,000
submissions instead of 3,000.
"""

from __future__ import annotations

import base64
import concurrent.futures
import contextlib
import http.client
import json
import multiprocessing
import os
import sqlite3
import threading
import time
import uuid
from typing import TYPE_CHECKING, Any

from e2e.support.stores import two_servers
from servers import members, run_cases, serving

if TYPE_CHECKING:
    import pathlib

RACERS, PROCESSES, INPUTS, MESSAGES = 64, 4, 60, 15
DEADLINE_S = 240


class Client:
    """One connection to a server."""

    def __init__(self, port: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=120)

    def post(self, path: str, **body: Any) -> Any:
        """Sends the request again if it lost too many races, as an SDK does."""
        while True:
            self.connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            response = self.connection.getresponse()
            answer = json.loads(response.read())
            if response.status == 200:
                return answer
            assert answer.get("code") == "retry_exhausted" or answer.get("retryable"), (path, answer)

    def submit(self, **body: Any) -> Any:
        """The run."""
        return self.post("/v1/runs", request_id=str(uuid.uuid4()), **body)

    def claim(self, queue: str) -> Any:
        """The claimed run, or None after a short wait."""
        worker = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 600000, "max_wait_ms": 200}
        answer = members(self.post("/v1/ops/claim_task", lane_ids=[queue], **worker))
        return answer.get("task") if isinstance(answer, dict) else None


def decode(value: str) -> Any:
    """Of a payload in a low-level response."""
    return json.loads(base64.b64decode(value))


def race(port: int, barrier: threading.Barrier) -> list[Any]:
    """This process's share of the submitters, released together with the other processes."""
    count = RACERS // PROCESSES

    def join_others() -> None:
        barrier.wait(DEADLINE_S)

    together = threading.Barrier(count, action=join_others)

    def submit(number: int) -> Any:
        client = Client(port)
        client.connection.connect()
        together.wait(DEADLINE_S)
        return client.submit(task="race", key="one", **({"unique_until": "finished"} if number % 2 else {}))

    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        return list(threads.map(submit, range(count)))


def debounce(port: int, key: int) -> dict[str, list[int]]:
    """The last input that each run acknowledged. The delay is so short that submissions keep meeting claims."""
    client, last = Client(port), {}
    for number in range(INPUTS):
        run = client.submit(task="index", queue="index", key=f"doc-{key}", input=[key, number], debounce="1ms")
        last[run["id"][-36:]] = [key, number]
        time.sleep(number % 4 / 1000)
    return last


def chat(port: int, sender: int) -> None:
    """Sends each message twice with one request id, as if the first response had been lost."""
    client = Client(port)
    for number in range(MESSAGES):
        signal = {"name": "message", "value": [sender, number]}
        request_id = f"{sender}/{number}"
        for _ in range(2):
            client.post("/v1/runs", task="chat", queue="chat", key="ann", signal=signal, request_id=request_id)


def execute_debounced(client: Client, keys: int) -> dict[str, list[int]]:
    """The input of each run, until the last input of every key has been executed."""
    executed: dict[str, list[int]] = {}
    deadline = time.monotonic() + DEADLINE_S
    while sum(number == INPUTS - 1 for _, number in executed.values()) < keys:
        assert time.monotonic() < deadline, f"a last input was lost: {executed}"
        if task := client.claim("index"):
            executed[task["execution_id"][-36:]] = decode(task["input_payload"])
            client.post("/v1/ops/complete", handle=task["handle"])
    return executed


def read_messages(client: Client, count: int) -> list[list[int]]:
    """Each run reads one message and completes, while more keep arriving."""
    read: list[list[int]] = []
    deadline = time.monotonic() + DEADLINE_S
    while len(read) < count:
        assert time.monotonic() < deadline, f"a message was lost: {read}"
        if task := client.claim("chat"):
            wait = members(client.post("/v1/ops/await_step", handle=task["handle"], name="read", signal="message"))
            read.append(decode(wait["step"]["result"]))
            client.post("/v1/ops/complete", handle=task["handle"])
    return read


def check_races(ports: list[int]) -> None:
    """The three promises, one after the other."""
    spread = [ports[number % len(ports)] for number in range(PROCESSES)]
    context = multiprocessing.get_context("fork")
    with context.Manager() as manager, context.Pool(PROCESSES) as pool:
        barrier = manager.Barrier(PROCESSES)
        runs = [run for part in pool.starmap(race, [(port, barrier) for port in spread], 1) for run in part]
        assert len(runs) == RACERS, runs
        assert len({run["id"] for run in runs}) == 1, runs
        assert sum(run["created"] for run in runs) == 1, runs

        debouncing = pool.starmap_async(debounce, [(port, key) for key, port in enumerate(spread[:2])], 1)
        executed = execute_debounced(Client(ports[-1]), 2)
        assert executed == {run: last for part in debouncing.get(DEADLINE_S) for run, last in part.items()}

        chatting = pool.starmap_async(chat, [(port, sender) for sender, port in enumerate(spread)], 1)
        read = read_messages(Client(ports[0]), PROCESSES * MESSAGES)
        chatting.get(DEADLINE_S)
        for sender in range(PROCESSES):
            assert [number for by, number in read if by == sender] == list(range(MESSAGES)), read
        assert Client(ports[0]).claim("chat") is None, "a message was delivered twice"


def races_on_sqlite(work: pathlib.Path) -> None:
    """One server owns the file."""
    with serving(f"sqlite:{work}/races.db", work) as server:
        check_races([server.port])


def races_on_postgres(_work: pathlib.Path) -> None:
    """Two servers."""
    with two_servers("postgres") as servers:
        check_races([server.port for server in servers])


def races_on_valkey(_work: pathlib.Path) -> None:
    """Two servers."""
    with two_servers("valkey") as servers:
        check_races([server.port for server in servers])


def debounce_keys(work: pathlib.Path, submissions: int) -> tuple[dict[str, int], int, set[str]]:
    """Submits to 100 keys. Returns the rows of each table, the pages in use and the runs, after the server stopped."""
    runs: set[str] = set()
    with serving(f"sqlite:{work}/growth.db", work) as server:
        client = Client(server.port)
        for start in range(0, submissions, 1000):
            options = {"task": "index", "debounce": "1h", "tags": {"source": "editor"}}
            batch = [
                {"key": f"doc-{n % 100}", "input": f"{n:07}", "request_id": str(uuid.uuid4()), **options}
                for n in range(start, start + 1000)
            ]
            runs.update(run["id"] for run in client.post("/v1/runs/batch", runs=batch)["runs"])
    with contextlib.closing(sqlite3.connect(work / "growth.db")) as db:
        tables = [name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
        rows = {name: db.execute(f'SELECT count(*) FROM "{name}"').fetchone()[0] for name in tables}
        pages = db.execute("PRAGMA page_count").fetchone()[0] - db.execute("PRAGMA freelist_count").fetchone()[0]
    return rows, pages, runs


def debounce_does_not_grow(work: pathlib.Path) -> None:
    """After 20 submissions for each key, its list of recent request ids is full."""
    rows, pages, runs = debounce_keys(work, 2000)
    later_rows, later_pages, later_runs = debounce_keys(work, 98000 if os.environ.get("FF_SOAK") else 1000)
    assert len(runs) == rows["execution"] == 100, rows
    assert later_runs == runs
    assert later_rows == rows, (rows, later_rows)
    assert later_pages <= pages + 4, (pages, later_pages)  # a B-tree that is rewritten may split differently


if __name__ == "__main__":
    run_cases([races_on_sqlite, races_on_postgres, races_on_valkey, debounce_does_not_grow])
