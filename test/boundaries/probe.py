"""What the checks that batches.py runs have in common."""

import base64
import concurrent.futures
import contextlib
import os
from collections.abc import Callable
from typing import Any

from callers import Http, output_of, to_base64
from cases import rejected_if

WORKER = {"worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 3_600_000}


class Probe(Http):
    """One size of one check, with a queue of its own."""

    def __init__(self, port: int, store: str, name: str, size: int, limit: int) -> None:
        super().__init__(port)
        self.port, self.size, self.limit, self.queue = port, size, limit, f"{name}-{size}"
        self.url, self.store = f"http://127.0.0.1:{port}", store

    def ff(self, *args: str, stdin: bytes = b"") -> bytes:
        return output_of(os.environ["FF"], "--url", self.url, *args, stdin=stdin)

    @property
    def is_over(self) -> bool:
        return self.size > self.limit

    def rejected_if_over(self, limit_as_text: str = "") -> contextlib.AbstractContextManager[None]:
        return rejected_if(self.is_over, limit_as_text or self.limit)

    def create(self, inputs: list[bytes]) -> None:
        items = [{"lane_id": self.queue, "input_payload": to_base64(value)} for value in inputs]
        self.call("create_executions", items=items)

    def claim(self, count: int = 1000) -> list[Any]:
        return self.outcome("claim_tasks", lane_ids=[self.queue], max=count, **WORKER)[1].get("tasks", [])

    def claim_inputs(self) -> list[bytes]:
        return sorted(base64.b64decode(task["input_payload"]) for task in self.claim())

    def start_run(self) -> Any:
        self.create([b"x"])
        return self.claim()[0]

    def start_runs(self, count: int) -> list[Any]:
        tasks: list[Any] = []
        while len(tasks) < count:
            self.create([b"x"] * min(1000, count - len(tasks)))
            claimed = self.claim()
            assert claimed
            tasks += claimed
        return tasks

    def count_runs(self, state: str) -> int:
        return len(self.ff("list", "--queue", self.queue, "--state", state, "--all", "-o", "jsonl").splitlines())

    def call_many(
        self, operation: str, count: int, args_of: Callable[[int], dict[str, Any]], callers: int = 8
    ) -> None:
        def call_part(first: int) -> None:
            http = Http(self.port)
            for index in range(first, count, callers):
                http.call(operation, **args_of(index))

        with concurrent.futures.ThreadPoolExecutor(callers) as pool:
            list(pool.map(call_part, range(callers)))
