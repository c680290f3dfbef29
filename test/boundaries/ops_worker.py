"""Executes plans (cases.py) with /v1/ops, as doc/reference/worker-protocol.md describes it.

It also appends to `paths` how it had to load the steps, which shows that a threshold is where limits.txt says.
"""

import base64
import contextlib
import json
import threading
from pathlib import Path
from typing import Any

from callers import Http, to_base64
from cases import FAILED, RejectedError
from python_worker import lines_of, perform_step, record


class Invocation:
    def __init__(self, http: Http, claimed: dict[str, Any]) -> None:
        self.http, self.task = http, claimed["task"]
        value = base64.b64decode(self.task["input_payload"])
        self.plan = json.loads(value)["plan"]
        record(self.plan, "seen", value)
        page = claimed.get("kept", {})
        steps = page.get("steps", [])
        self.paths = {"all in the claim": any(step["key"] == "final" for step in steps), "pages": 0, "reads": 0}
        while page.get("more"):
            after = {"after_name": steps[-1]["name"], "after_key": steps[-1]["key"]} if steps else {}
            page = http.call("list_steps", execution_id=self.task["execution_id"], limit=1000, **after)
            steps += page["steps"]
            self.paths["pages"] += 1
        self.saved = {(step["name"], step["key"]): step for step in steps}

    def call(self, operation: str, /, **args: Any) -> tuple[str, Any]:
        return self.http.outcome(operation, handle=self.task["handle"], **args)

    def receive(self, step: dict[str, Any]) -> None:
        if step["state"] != "failed" and "result" not in step:
            self.paths["reads"] += 1
            where = {"execution_id": self.task["execution_id"], "name": step["name"], "key": step["key"]}
            step = self.http.call("read_step", **where)["step"]
        record(self.plan, "seen", FAILED if step["state"] == "failed" else base64.b64decode(step["result"]))

    def step(self, name: str, key: str, path: str) -> None:
        if (name, key) not in self.saved:
            result = to_base64(Path(path).read_bytes())
            self.saved[name, key] = self.call("save_step", name=name, key=key, result=result)[1]["step"]
            perform_step(self.plan, name, key, path)  # last: the server's check of the step is under test, not ours
        self.receive(self.saved[name, key])

    def execute(self, verb: str, args: list[str]) -> bool:
        """False when the run was suspended."""
        if verb == "step":
            self.step(*args)
        elif verb == "child" and ("child", args[0]) not in self.saved:
            child = {"lane_id": "probe", "input_payload": to_base64(Path(args[1]).read_bytes())}
            self.call("start_child", name="child", key=args[0], **child)
        elif verb == "join":
            if self.call("await_children")[0] == "Delayed":
                return False
            for line in lines_of(self.plan):
                if line[0] == "child":
                    where = {"execution_id": self.task["execution_id"], "name": "child", "key": line[1]}
                    self.receive(self.http.call("read_step", **where)["step"])
        elif verb == "signal":
            outcome, body = self.call("await_step", name=args[0], signal=args[0])
            if outcome == "Delayed":
                return False
            self.receive(body["step"])
        elif verb == "pause":
            return self.call("await_step", name="z", wait_ms=1)[0] != "Delayed"
        elif verb == "tag":
            record(self.plan, "seen", self.task["tags"]["t"].encode())
        elif verb == "log":
            with contextlib.suppress(RejectedError):
                self.call("append_frame", bytes=to_base64(Path(args[0]).read_bytes()))
        elif verb == "result":
            record(self.plan, "paths", json.dumps(self.paths).encode())
            self.call("complete", result_payload=to_base64(Path(args[0]).read_bytes()))
        return True

    def run(self) -> None:
        try:
            all(self.execute(verb, args) for verb, *args in lines_of(self.plan))
        except RejectedError as error:
            self.call("fail", reason=str(error), failure_class="permanent")


def work(port: int, queues: list[str], stop: threading.Event) -> None:
    http = Http(port)
    worker = {"worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 3_600_000}
    while not stop.is_set():
        outcome, claimed = http.outcome("claim_task", lane_ids=queues, max_wait_ms=500, **worker)
        if outcome == "Claimed":
            Invocation(http, claimed).run()
