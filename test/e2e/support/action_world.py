"""The runs, schedules and limits of one case in actions/cases.json, and what happens to them between actions."""

import json
import time
import uuid
from typing import Any

from servers import FfServer

HOUR_MS = 3_600_000
SCHEMA = {
    "type": "object",
    "properties": {
        "count": {"type": "integer"},
        "day": {"anyOf": [{"type": "string", "format": "date"}, {"type": "null"}]},
        "mode": {"enum": ["fast", "safe"]},
    },
    "required": ["count"],
    "additionalProperties": False,
}


class World:
    """`name` is the task, the queue, the run's key, the schedule and the limit. `seen` has the cases' variables."""

    def __init__(self, server: FfServer, given: str) -> None:
        self.server, self.given = server, given
        self.name = f"n{uuid.uuid4().hex[:12]}"
        self.handle = ""
        self.seen: dict[str, Any] = {"name": self.name, "long": "x" * 5000, "request_id": str(uuid.uuid7())}
        getattr(self, f"given_{given}")()

    def request(self, method: str, path: str, body: object = None) -> Any:
        status, response = self.server.ask(method, path, None if body is None else json.dumps(body))
        assert status == 200, (path, response)
        return response

    def run(self) -> Any:
        return self.request("GET", f"/v1/runs/{self.seen['id']}")

    # ---- `given` ----

    def given_queued(self, **options: Any) -> None:
        task = {"name": self.name, "queue": self.name, "definition": "v1", "input_schema": SCHEMA, **options}
        worker = {"worker": self.name, "protocol": 1, "lease_ms": HOUR_MS, "tasks": [task]}
        self.request("POST", "/v1/worker/register", worker)
        body = {"task": self.name, "queue": self.name, "key": self.name, "input": {"count": 1}}
        run_id = self.request("POST", "/v1/runs", body)["id"]
        self.seen |= {"id": run_id, "prefix": run_id[:-2]}

    def given_failed(self) -> None:
        self.given_queued()
        self.fail()
        self.seen["finished_at"] = self.run()["finished_at"]

    def given_retrying(self) -> None:
        self.given_queued(retries=5, backoff={"type": "fixed", "delay_ms": HOUR_MS})
        self.fail(failure_class="transient")
        self.seen["retrying_since"] = self.run()["retrying_since"]

    def given_paused(self) -> None:
        self.given_queued()
        self.request("POST", f"/v1/runs/{self.seen['id']}/pause", {})
        self.seen["paused_at"] = self.run()["paused_at"]

    def given_parent(self) -> None:
        self.given_queued()
        self.claim()
        self.server.call("start_child", handle=self.handle, name="child", lane_id=f"{self.name}-child")

    def given_question(self) -> None:
        self.given_queued()
        self.claim()
        self.ask("pay", "0")
        self.seen["asked_at"] = self.run()["approvals"][0]["asked_at"]

    def given_two_questions(self) -> None:
        self.given_queued()
        self.claim()
        self.ask("delete-account")
        self.ask("discount")

    def given_waitpoint(self) -> None:
        self.given_queued()
        self.claim()
        self.server.call(
            "suspend",
            handle=self.handle,
            suspension_id=str(uuid.uuid4()),
            reason_code="WaitingForApproval",
            waitpoints=[{"waitpoint_id": str(uuid.uuid4()), "waitpoint_key": "k"}],
            resume_condition={"Single": {"waitpoint_key": "k", "matcher": "Wildcard"}},
        )

    def given_schedule(self) -> None:
        dates = {"start_at": 4_000_000_000_000, "end_at": 4_100_000_000_000}
        schedule = {"expression": "every 1h", "execution_kind": self.name, "jitter_ms": 600_000, "priority": 7}
        self.server.call("put_schedule", name=self.name, **schedule, **dates)

    def given_limit(self) -> None:
        self.server.call("set_limit", limit=self.name, running=2, open=5)

    def given_budget(self) -> None:
        self.seen["budget"] = str(uuid.uuid4())
        limits = [{"dimension": "tokens", "hard_limit": 10}]
        self.server.call("create_budget", budget_id=self.seen["budget"], limits=limits)

    # ---- `meanwhile` ----

    def claim(self) -> None:
        worker = {"worker_id": self.name, "worker_instance_id": self.name, "lease_ttl_ms": HOUR_MS}
        self.handle = self.server.call("claim_task", lane_ids=[self.name], **worker)["task"]["handle"]

    def fail(self, failure_class: str = "permanent") -> None:
        time.sleep(0.002)  # two outcomes differ only in their time in milliseconds
        self.claim()
        self.server.call("fail", handle=self.handle, reason="broken", failure_class=failure_class)

    def complete(self) -> None:
        self.claim()
        self.server.call("complete", handle=self.handle)

    def fail_attempt(self) -> None:
        self.fail(failure_class="transient")

    def pause_again(self) -> None:
        self.request("POST", f"/v1/runs/{self.seen['id']}/unpause", {})
        time.sleep(0.002)
        self.request("POST", f"/v1/runs/{self.seen['id']}/pause", {"reason": "fraud review"})

    def retry(self) -> None:
        self.request("POST", f"/v1/runs/{self.seen['id']}/retry", {})

    def ask(self, name: str, key: str | None = None) -> None:
        question = {"name": name, "key": key, "signal": name, "question": f"Allow {name}?"}
        self.server.call("await_step", handle=self.handle, stay=True, **question)

    def ask_next(self) -> None:
        self.ask("pay", "1")

    def answer(self) -> None:
        self.request("POST", f"/v1/runs/{self.seen['id']}/approve", {})

    def another_task_uses_key(self) -> None:
        self.request("POST", "/v1/runs", {"task": f"{self.name}-other", "key": self.name})

    def delete_schedule(self) -> None:
        self.server.call("delete_schedule", name=self.name)

    # ---- `state` ----

    def state(self) -> dict[str, Any]:
        if self.given == "schedule":
            found = self.server.call("get_schedule", name=self.name)
            return {**found, **found["schedule"]}
        if self.given == "limit":
            limits = self.server.call("list_limits", limit=1000)["limits"]
            return next(limit for limit in limits if limit["limit"] == self.name)
        steps = self.request("GET", f"/v1/runs/{self.seen['id']}/steps")["steps"]
        entries = self.request("GET", f"/v1/audit?run={self.seen['id']}")["entries"]
        return {
            **self.run(),
            "answers": {f"{step['name']}/{step.get('key', '')}": step["result"] for step in steps if "result" in step},
            "audit": [entry["details"]["answer"] for entry in entries if "answer" in entry["details"]],
            "signals": sum(entry["action"] == "send_signal" for entry in entries),
        }
