"""The actions of actions/cases.json in HTTP, ff and MCP. An interface has a method for each action that it offers."""

import dataclasses
import json
import os
import re
import subprocess
from typing import Any

from e2e.support.action_world import World


@dataclasses.dataclass
class Outcome:
    error: str | None = None
    message: str = ""
    count: int | None = None


class Http:
    def __init__(self, world: World) -> None:
        self.world = world

    def send(self, path: str, body: object = None, listed: str = "") -> Outcome:
        method, text = ("GET", None) if listed else ("POST", json.dumps(body))
        status, response = self.world.server.ask(method, path, text)
        if status != 200:
            return Outcome(response["code"], response.get("detail", ""))
        return Outcome(count=len(response[listed]) if listed else None)

    def act(self, route: str, run: str = "", **body: Any) -> Outcome:
        return self.send(f"/v1/runs/{run or self.world.name}/{route}", body)

    def approve(self, **fields: Any) -> Outcome:
        return self.act("approve", **fields)

    def cancel(self, **fields: Any) -> Outcome:
        return self.act("cancel", **fields)

    def retry(self, **fields: Any) -> Outcome:
        return self.act("retry", **fields)

    def retry_now(self, **fields: Any) -> Outcome:
        return self.act("retry-now", **fields)

    def dismiss(self, **fields: Any) -> Outcome:
        return self.act("dismiss", **fields)

    def edit(self, **fields: Any) -> Outcome:
        return self.act("edit", **fields)

    cancel_if = cancel
    edit_if = edit

    def pause(self) -> Outcome:
        return self.act("pause")

    def unpause(self, **fields: Any) -> Outcome:
        return self.act("unpause", **fields)

    unpause_if = unpause

    def signal(self, name: str, key: str) -> Outcome:
        return self.act(f"signals/{name}?key={key}")

    def start(self, **fields: Any) -> Outcome:
        return self.send("/v1/runs", {"task": self.world.name, "check_input": True, **fields})

    def list_children(self, parent: str) -> Outcome:
        return self.send(f"/v1/runs?parent={parent}", listed="runs")

    def list_audit(self, run: str) -> Outcome:
        return self.send(f"/v1/audit?run={run}", listed="entries")

    def set_priority(self, priority: int) -> Outcome:
        return self.send("/v1/ops/change_priority", {"execution_id": self.world.seen["id"], "new_priority": priority})

    def edit_schedule(self, **fields: Any) -> Outcome:
        return self.send("/v1/ops/edit_schedule", {"name": self.world.name, **fields})

    def run_schedule(self, **fields: Any) -> Outcome:
        return self.send("/v1/ops/run_schedule", {"name": self.world.name, **fields})

    def edit_limit(self, **fields: Any) -> Outcome:
        return self.send("/v1/ops/edit_limit", {"limit": self.world.name, **fields})

    def set_queue(self, **fields: Any) -> Outcome:
        return self.send("/v1/ops/set_lane_state", {"lane_id": self.world.name, **fields})

    def reset_budget(self, **fields: Any) -> Outcome:
        return self.send("/v1/ops/reset_budget", {"budget_id": self.world.seen["budget"], **fields})


def run_ff(world: World, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    command = [os.environ["FF"], *arguments, "--url", world.server.origin]
    return subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)


def options_of(fields: dict[str, Any]) -> list[str]:
    return [f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}") for name, value in fields.items()]


class CommandLine:
    def __init__(self, world: World) -> None:
        self.world = world

    def ff(self, *arguments: str, stdin: str = "") -> Outcome:
        done = run_ff(self.world, *arguments, "-o", "jsonl", stdin=stdin)
        if done.returncode == 0:
            return Outcome(count=len(done.stdout.splitlines()))
        code = re.match(r"ff: (\w+)", done.stderr)
        assert code, done.stderr
        return Outcome("invalid_input" if code[1] == "usage" else code[1], done.stderr)

    def change_listed(self, command: str, finished_at: int) -> Outcome:
        """Passes the run's line of `ff list` as it was when the run first finished."""
        listed = json.loads(run_ff(self.world, "list", "--key", self.world.name, "-o", "jsonl").stdout)
        assert "completed_at" in listed or command == "retry", listed
        return self.ff(command, "--stdin", stdin=json.dumps(listed | {"completed_at": finished_at}))

    def approve(self, **fields: Any) -> Outcome:
        return self.ff("approve", self.world.name, *options_of(fields))

    def cancel(self, run: str = "") -> Outcome:
        return self.ff("cancel", run or self.world.name)

    def cancel_if(self, status: str) -> Outcome:
        """Passes the run's line of `ff list` as it was before the run started."""
        assert status == "queued"
        listed = json.loads(run_ff(self.world, "list", "--key", self.world.name, "-o", "jsonl").stdout)
        unstarted = {name: value for name, value in listed.items() if name not in ("started_at", "completed_at")}
        return self.ff("cancel", "--stdin", stdin=json.dumps(unstarted))

    def retry(self, finished_at: int) -> Outcome:
        return self.change_listed("retry", finished_at)

    def retry_now(self, retrying_since: int) -> Outcome:
        listed = json.loads(run_ff(self.world, "list", "--key", self.world.name, "-o", "jsonl").stdout)
        assert "last_transition_at" in listed, listed
        return self.ff("retry", "--now", "--stdin", stdin=json.dumps(listed | {"last_transition_at": retrying_since}))

    def dismiss(self, finished_at: int) -> Outcome:
        return self.change_listed("dismiss", finished_at)

    def edit(self, **fields: Any) -> Outcome:
        return self.ff("edit", self.world.name, "--input", json.dumps(fields["input"]))

    def pause(self) -> Outcome:
        return self.ff("pause", self.world.name)

    def unpause(self) -> Outcome:
        return self.ff("unpause", self.world.name)

    def signal(self, name: str, key: str) -> Outcome:
        return self.ff("send", self.world.name, name, "--key", key)

    def start(self, **fields: Any) -> Outcome:
        return self.ff("submit", self.world.name, json.dumps(fields["input"]), "--check-input")

    def list_children(self, parent: str) -> Outcome:
        return self.ff("list", "--parent", parent)

    def list_audit(self, run: str) -> Outcome:
        return self.ff("audit", "--run", run)

    def set_priority(self, priority: int) -> Outcome:
        return self.ff("priority", self.world.name, str(priority))

    def edit_schedule(self, expression: str = "", **fields: Any) -> Outcome:
        fields |= {"cron": expression} if expression else {}
        return self.ff("schedule", "edit", self.world.name, *options_of(fields))

    def edit_limit(self, remove: tuple[str, ...] = (), **fields: Any) -> Outcome:
        return self.ff("limit", "update", self.world.name, *options_of(fields | dict.fromkeys(remove, "none")))


class Mcp:
    def __init__(self, world: World) -> None:
        self.world = world

    def call(self, tool: str, /, **arguments: Any) -> Outcome:
        params = {"name": tool, "arguments": arguments}
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params})
        result = json.loads(run_ff(self.world, "mcp", "--allow-writes", stdin=request).stdout)["result"]
        data = json.loads(result["content"][0]["text"])
        if result.get("isError"):
            return Outcome(data["error"]["code"], data["error"].get("message", ""))
        return Outcome(count=len(data["data"].get("runs", [])))

    def approve(self, **fields: Any) -> Outcome:
        """Adds what an agent that has just described the run would know."""
        for approval in self.world.run().get("approvals", []):
            if all(approval.get(name) == fields[name] for name in fields.keys() & {"name", "key"}):
                assert self.call("approve_run", run=self.world.name).error == "invalid_input"
                fields = {name: approval[name] for name in approval.keys() & {"key", "asked_at"}} | fields
                break
        return self.call("approve_run", run=self.world.name, **fields)

    def cancel(self, run: str = "", **fields: Any) -> Outcome:
        return self.call("cancel_run", run=run or self.world.name, **fields)

    cancel_if = cancel

    def retry(self, **fields: Any) -> Outcome:
        return self.call("retry_run", run=self.world.name, **fields)

    def signal(self, **fields: Any) -> Outcome:
        return self.call("signal_run", run=self.world.name, **fields)

    def start(self, **fields: Any) -> Outcome:
        return self.call("start_run", task=self.world.name, **fields)

    def list_children(self, parent: str) -> Outcome:
        return self.call("search_runs", parent=parent)
