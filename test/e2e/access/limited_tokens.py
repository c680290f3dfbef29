"""Calls every operation, route and MCP tool with limited tokens on the data of another team.

Each call must reveal and change nothing. The same call must then succeed with the owner's limited token, which shows
that it was valid. Anything without a rule in src/op/authorize/rules.def or a sample in limited_samples.py fails.

usage: limited_tokens.py [STORE_URL [PATTERN]]
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import pathlib
import re
import sys
import time
import urllib.parse
import uuid
from typing import TYPE_CHECKING, Any

from e2e.support.access_world import entry, ff_as, serving_with
from e2e.support.http_api import ALL_SCOPES, PATIENCE_S, Server
from e2e.support.limited_samples import (
    CLAIM,
    DENIED_ROUTES,
    HOUR_MS,
    OPERATIONS,
    ROUTES,
    SIGNAL,
    SUSPENSION,
    TOOLS,
    Sample,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    Call = Callable[[str, dict[str, Any], "Target"], tuple[int, str]]  # a token and arguments -> a status and a body

SOURCE = pathlib.Path(__file__).resolve().parents[3] / "src"
OUTSIDERS = [entry("by-task", tasks=["billing.*"], events=["billing.*"]), entry("by-queue", queues=["billing*"])]
OWNERS = [
    entry("owner", tasks=["secret.*"], queues=["secret.*"], events=["secret.*"]),
    entry("queue-owner", queues=["secret.*"]),
]
REJECTED = r'"code":\s*"(forbidden|\w+_not_found|lease_lost)"|unlimited token|may not use|not found|no run has'
numbers = itertools.count()


def unwrap(result: Any) -> Any:
    """Removes the outcome from a result such as {"Claimed": {...}}."""
    return next(iter(result.values())) if len(result) == 1 and next(iter(result))[0].isupper() else result


class Target:
    """A task of the other team with its queue, worker, schedule and one run."""

    def __init__(self, server: Server, state: str) -> None:
        self.server, task = server, f"secret.{next(numbers)}"
        self.values: dict[str, Any] = {"task": task, "uuid": str(uuid.uuid4()), "name": "ship"}
        self.values["cursor"] = self.call("subscribe_completion")["next_cursor"]
        retries = {"retries": int(state == "retrying"), "backoff": {"type": "fixed", "delay_ms": HOUR_MS}}
        worker = {"worker": task, "protocol": 1, "lease_ms": HOUR_MS, "tasks": [{"name": task, **retries}]}
        server.ok("POST", "/v1/worker/register", worker)
        self.call("put_schedule", name=task, expression="0 0 29 2 *", execution_kind=task, lane_id=task)
        run = server.submit(task, queue=task, key=task, input="secret input", tags={"a.b": "secret tag"})
        partition, run_uuid = run.split(".")
        self.values.update(run=run, id=run_uuid, partition=f"{{fp:{partition}}}", new_run=f"1.{uuid.uuid4()}")
        self.advance(state)

    def fill(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {name: self.fill(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self.fill(item) for item in value]
        return self.values[value[1:]] if isinstance(value, str) and value.startswith("$") else value

    def call(self, operation: str, /, **arguments: Any) -> Any:
        result = self.server.operation(operation, **self.fill(arguments))
        return unwrap(result) if isinstance(result, dict) else result

    def advance(self, state: str) -> None:
        run, lease = {"execution_id": "$run"}, {"handle": "$handle"}
        steps: dict[str, tuple[str, dict[str, Any]]] = {
            "held": ("place_hold", run),
            "unserved": ("mark_worker_dead", {"worker_instance_id": "$task"}),
            "completed": ("complete", {**lease, "result_payload": "e30="}),
            "failed": ("fail", {**lease, "reason": "secret error"}),
            "retrying": ("fail", {**lease, "reason": "secret error"}),
            "logging": ("append_frame", {**lease, "bytes": "e30=", "mode": "summary"}),
            "asking": ("await_step", {**lease, "name": "ship", "signal": "ship", "question": "secret question"}),
            "requested": ("send_request", {**run, "name": "ship", "idempotency_key": "k"}),
            "cancelling": ("cancel_execution", {**run, "ask": True, "reason": "secret reason"}),
        }
        if state == "leased":
            claim = self.fill(ROUTES["POST /v1/worker/claim"].arguments)
            self.values["lease"] = self.server.ok("POST", "/v1/worker/claim", claim)["runs"][0]["lease"]
        elif state not in {"queued", "held", "unserved"}:
            self.values["handle"] = self.call("claim", lane_id="$task", **CLAIM)["handle"]
        if state in steps:
            self.call(steps[state][0], **steps[state][1])
        if state == "asking":
            self.values["asked_at"] = self.call("describe_run", **run)["details"]["approvals"][0]["asked_at"]
        if state in {"suspended", "signaled"}:
            self.call("suspend", **lease, **SUSPENSION)
            self.values["token"] = self.call("read_waitpoint_token", **run, waitpoint_id="$uuid")["token"]
        if state == "signaled":
            self.call("deliver_signal", **SIGNAL)
        if state == "published":
            self.values["event"] = self.call("publish_event", name="$task")["event"]

    def snapshot(self) -> list[Any]:
        return [
            self.call("query_executions", lane_id="$task"),
            self.call("query_executions", lane_id="default", execution_kind="$task"),
            self.call("read_stream", **OPERATIONS["read_stream"].arguments),
            self.call("list_schedules", task="$task"),
            self.call("list_tasks", name="$task"),
            len(self.call("list_published_events", name="$task")["events"]),
        ]

    def close(self) -> None:
        self.call("mark_worker_dead", worker_instance_id="$task")


def check_sample(server: Server, sample: Sample, call: Call) -> None:
    with contextlib.closing(Target(server, sample.state)) as target:
        arguments, reveals = target.fill(sample.arguments), target.fill(sample.reveals)
        is_read = bool(reveals) and sample.state != "queued"
        deadline = time.monotonic() + PATIENCE_S
        while is_read:  # the search index, the statistics and the overview can lag
            status, text = call(sample.owner, arguments, target)
            assert status == 200, ("owner", status, text[:300])
            assert time.monotonic() < deadline, ("owner", text[:300])
            if re.search(reveals, text):
                break
            time.sleep(0.1)
        before = target.snapshot()
        for outsider in OUTSIDERS:
            status, text = call(outsider["name"], arguments, target)
            problem = outsider["name"], status, text[:300]
            if sample.is_public:
                assert status == 200, problem
            elif reveals:
                assert status in {200, 204, 403, 404}, problem
                assert not re.search(reveals, text), problem
            else:
                assert status in {200, 403, 404, 409}, problem
                assert re.search(REJECTED, text), problem
            unechoed = text.replace(target.values["task"], "") if re.search(REJECTED, text) else text
            assert not re.search(r"secret(\.\d| (input|tag|error|question|reason))", unechoed), problem
        assert target.snapshot() == before, "an outsider changed the target"
        if is_read:
            return
        status, text = call(sample.owner, arguments, target)
        assert status in {200, 201}, ("owner", status, text[:300])
        assert sample.is_public or not re.search(rf'{REJECTED}|"code":', text), ("owner", text[:300])
        assert re.search(reveals or "", text), ("owner", text[:300])


def send(server: Server, method: str, path: str, token: str, arguments: dict[str, Any]) -> tuple[int, str]:
    """Of a stream, this returns the data of the first write."""
    query = urllib.parse.urlencode(arguments) if method == "GET" else arguments.get("?")
    body = None if method in {"GET", "DELETE"} else arguments
    with contextlib.closing(server.send(method, f"{path}?{query}" if query else path, body, token)) as connection:
        response = connection.getresponse()
        if response.length is not None:
            return response.status, response.read().decode()
        is_feed, data = path.startswith("/v1/events/"), b""
        if is_feed:
            assert response.fp
            response.fp.raw._sock.setblocking(False)  # type: ignore[attr-defined]
        with contextlib.closing(response):
            data = response.read1(1 << 20) if is_feed else response.readline()
        return response.status, data.decode()


def route_call(server: Server, method: str, template: str, parameters: list[str] | None = None) -> Call:
    """`parameters` names the arguments that a named route takes from its path."""

    def call(token: str, arguments: dict[str, Any], target: Target) -> tuple[int, str]:
        rest, names = dict(arguments), iter(parameters or [])

        def substitute(match: re.Match[str]) -> str:
            if not parameters:
                return str(target.values[match[1]])
            name = next(names)
            return str(target.values["run"] if name == "*handle" else rest.pop(name))

        path = re.sub(r"\{(\w+)\}", substitute, template)
        if method == "GET" and "words" in rest:
            rest = {"q": rest["words"]}
        if method == "GET" and "cursor" in rest:
            rest = {"cursor": rest["cursor"].replace("+", "-").replace("/", "_").rstrip("=")}
        return send(server, method, path, token, rest)

    return call


def ask_mcp(server: Server, token: str, method: str, params: dict[str, Any]) -> Any:
    request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
    return json.loads(ff_as(server, token, "mcp", "--allow-writes", stdin=request).stdout)["result"]


def tool_call(server: Server, tool: str) -> Call:
    def call(token: str, arguments: dict[str, Any], _: Target) -> tuple[int, str]:
        result = ask_mcp(server, token, "tools/call", {"name": tool, "arguments": arguments})
        return 403 if result.get("isError") else 200, result["content"][0]["text"]

    return call


def check_denied(server: Server, operation: str, method: str, path: str, required: list[str]) -> None:
    """The message shows that the request was parsed, and then rejected for the token's limits."""
    samples: dict[str, Any] = {"partition": 0, "dimensions": {}, "deltas": [], "value": "v"}
    samples |= {f"{side}execution_id": f"1.{uuid.uuid4()}" for side in ("", "upstream_", "downstream_")}
    arguments = {name: samples.get(name, str(uuid.uuid4()) if re.search("id|hex", name) else 1) for name in required}
    if operation.startswith("cancel_flow"):
        arguments["cancellation_policy"] = "cancel_all"
    if operation in {"claim_for_worker", "issue_claim_grant", "issue_reclaim_grant"}:
        arguments |= {"worker_id": "w", "worker_instance_id": "w", "lane_id": "q", "grant_ttl_ms": 1000}
        path = path.replace("{worker_id}", "w")
    if operation == "report_usage":
        with contextlib.closing(Target(server, "running")) as target:
            arguments, path = {"handle": target.values["handle"]}, path.replace("{id}", target.values["run"])
    path = re.sub(r"(?<=executions/)\{id\}|\{(eid|downstream|run)\}", samples["execution_id"], path)
    status, text = send(server, method, re.sub(r"\{\w+\}", str(uuid.uuid4()), path), "by-task", arguments)
    assert status == 403, (status, text)
    assert f"{operation} needs an unlimited token" in text, text


def list_checks(server: Server) -> Iterator[tuple[str, Callable[[], None]]]:
    rows = re.findall(r"^([A-Z]+)\((\w+)", (SOURCE / "op/authorize/rules.def").read_text(), re.M)
    rules = {operation: rule for rule, operation in rows}
    paths = server.ok("GET", "/v1/openapi.json")["paths"]
    routes = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
    fixed = re.findall(r'\{"(/[^"]+)", ROUTE_(?!PRIVATE_)', (SOURCE / "server/request.c").read_text())
    routes |= {f"GET {path}" for path in fixed}
    for source in (SOURCE / "server").rglob("*.c"):
        routes |= {" ".join(found) for found in re.findall(r'\{"([A-Z]+)", "(/[^"]+)",', source.read_text())}
    table = (SOURCE / "wire/rest/routes.def").read_text()
    row_pattern = r'^ROUTE\("(\w+)", "([^"]+)", \w, (\w+),\s+(NULL|"[^"]*"),((?:\s+(?:\w+|"[^"]*"(?:\s+"[^"]*")*),){2})'
    named = re.findall(row_pattern, table, re.M)
    assert len(named) == table.count("\nROUTE(")
    named += [("POST", path, path.removeprefix("/v1/ops/"), "", "") for path in paths if path.startswith("/v1/ops/")]
    named += [(*route.split(), operation, "", "") for route, operation in DENIED_ROUTES.items()]

    def check_operation(method: str, path: str, operation: str, parameters: str, fields: str) -> None:
        assert operation in rules, "add a row to src/op/authorize/rules.def"
        if rules[operation] == "DENY":
            check_denied(server, operation, method, path, re.findall(r"(\w+)(?::\*?\w+)?!", fields))
        else:
            check_listed(OPERATIONS, operation, route_call(server, method, path, parameters.strip('"').split()))

    def check_listed(samples: dict[str, Sample], name: str, call: Call) -> None:
        assert name in samples, "add a sample to limited_samples.py"
        check_sample(server, samples[name], call)

    for row in named:
        routes.discard(f"{row[0]} {row[1]}")
        yield " ".join(row[:3]), functools.partial(check_operation, *row)
    for route in sorted(routes):
        method, path = route.split()
        yield route, functools.partial(check_listed, ROUTES, route, route_call(server, method, path))
    for tool in (found["name"] for found in ask_mcp(server, ALL_SCOPES, "tools/list", {})["tools"]):
        yield f"MCP {tool}", functools.partial(check_listed, TOOLS, tool, tool_call(server, tool))


def main(store_url: str = "memory:", pattern: str = "") -> None:
    failures = 0
    with serving_with({"tokens": OUTSIDERS + OWNERS}, store_url) as server:
        checks = [(name, check) for name, check in list_checks(server) if re.search(pattern, name)]
        assert len(checks) > (0 if pattern else 350)
        for name, check in checks:
            try:
                check()
            except AssertionError as error:
                print(f"FAILED {name}: {error}", flush=True)
                failures += 1
    print(f"{len(checks)} calls checked, {failures} failed")
    sys.exit(bool(failures))


if __name__ == "__main__":
    main(*sys.argv[1:])
