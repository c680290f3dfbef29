"""The routes of the worker protocol, against a real server. The scripts in test/script cover what commands do."""

from __future__ import annotations

import base64
import itertools
import json
import os
import random
import signal
from typing import Any

from e2e.support.http_api import EventReader, Response, Server, receive, run_cases, serving
from servers import until

HOUR_MS = 3_600_000
KIB, MIB = 1 << 10, 1 << 20
ROUTES = ["register", "claim", "steps", "commands", "events", "heartbeat", "leave"]
FEATURES = ["expiry", "step_lifecycle", "after_failure", "limit_by", "value_types", "exposed_values", "requests"]
FEATURES += ["events", "encryption", "approvers", "native_concurrency", "compensation", "failover_checks", "fan_out"]
FEATURES += ["undoes_all"]
FEATURES += ["inbox", "child_reopening", "clock"]
numbers = itertools.count()


class Worker:
    """A registered worker with one task, both of which have a name that no other case uses."""

    def __init__(self, server: Server, **definition: Any) -> None:
        self.server, self.name = server, f"task{next(numbers)}"
        self.registration = {"protocol": 1, "lease_ms": HOUR_MS, "tasks": [{"name": self.name, **definition}]}
        expected = {"protocol": 1, "features": FEATURES, "warnings": [], "neighbors": []}
        assert self.post("register", **self.registration) == expected

    def request(self, route: str, /, **fields: Any) -> Response:
        return self.server.request("POST", f"/v1/worker/{route}", {"worker": self.name, **fields})

    def post(self, route: str, /, **fields: Any) -> Any:
        return self.server.ok("POST", f"/v1/worker/{route}", {"worker": self.name, **fields})

    def claim_fields(self, **fields: Any) -> dict[str, Any]:
        usual = {"request_id": f"c{next(numbers)}", "lease_ms": HOUR_MS, "queues": [self.name], "tasks": [self.name]}
        return {**usual, **fields}

    def claim(self, **fields: Any) -> Any:
        [run] = self.post("claim", **self.claim_fields(wait_ms=30_000, **fields))["runs"]
        return run

    def start(self, **submission: Any) -> str:
        """Submits and claims a run, and returns its lease."""
        self.server.submit(self.name, **submission)
        return str(self.claim()["lease"])

    def apply(self, lease: str, *commands: dict[str, Any]) -> Any:
        return self.post("commands", commands=[{"lease": lease, **command} for command in commands])["results"]

    def apply_text(self, *commands: str) -> Response:
        body = f'{{"worker": "{self.name}", "commands": [{",".join(commands)}]}}'
        return self.server.request("POST", "/v1/worker/commands", body)

    def steps(self, lease: str, after: int = 0) -> Response:
        return self.server.request("POST", "/v1/worker/steps", {"lease": lease, "after": after})


def problem(result: Any) -> tuple[str, str | None] | None:
    return (result["error"]["code"], result["error"].get("field")) if "error" in result else None


def life_of_a_run(server: Server) -> None:
    worker = Worker(server, retries=1, budget={"tokens": 10}, backoff={"type": "fixed", "delay_ms": 0})
    fields = worker.claim_fields(wait_ms=30_000)
    waiting = server.send("POST", "/v1/worker/claim", {"worker": worker.name, **fields})
    run_id = server.submit(worker.name, key="order-7", input={"cents": 42}, tags={"shop": "a"})
    [run] = receive(waiting).json["runs"]
    assert worker.post("claim", **fields)["runs"] == [run]
    lease = run.pop("lease")
    assert run.pop("idempotency_prefix")
    assert run.pop("created_at")
    assert (run.pop("retries"), run.pop("retries_left")) == (1, 1)
    names = {"run": run_id, "task": worker.name, "queue": worker.name, "key": "order-7"}
    assert run == {**names, "tags": {"shop": "a"}, "input": {"cents": 42}}

    failure = {"type": "Timeout", "message": "slow", "details": {"after": 3}}
    failed, saved, charged, *rest = worker.apply(
        lease,
        {"type": "fail_step", "name": "charge", "error": failure},
        {"type": "save_step", "name": "charge", "value": 0, "started_after": 0},
        {"type": "charge", "unit": "tokens", "key": "1", "amount": 4},
        {"type": "log", "text": "hello", "id": "1"},
        {"type": "progress", "percent": 50, "message": "half"},
        {"type": "emit", "values": ["paid"]},
        {"type": "wait", "name": "ship", "signal": "ship", "question": "Ship it?"},
        {"type": "suspend", "after": 2},
    )
    assert failed == {"step": {"name": "charge", "kind": "step", "state": "ready", "error": failure, "attempts": 1}}
    assert saved == {"step": {"name": "charge", "kind": "step", "state": "completed", "seq": 1}, "saved": True}
    assert (charged["used"], charged["budget"]) == (4, 10)
    assert rest == [{}, {}, {}, {"step": {"name": "ship", "kind": "signal", "state": "waiting"}}, {}]
    assert worker.post("heartbeat", leases=[lease]) == {"lost": [lease]}
    assert worker.steps(lease).problem == (409, "lease_lost", None)
    assert [problem(r) for r in worker.apply(lease, {"type": "finish"}, {"type": "emit"})] == [("lease_lost", None)] * 2

    server.ok("POST", f"/v1/runs/{run_id}/approve")
    run = worker.claim()
    lease, history = run["lease"], run["history"]
    assert (run["emitted"], history["last"], history["complete"]) == (1, 3, True)
    assert [step.get("value", step.get("value_text")) for step in history["steps"]] == [0, 4, "yes"]
    assert worker.steps(lease, 2).json == {"id": history["id"], "last": 3, "steps": history["steps"][2:], "more": False}

    [started] = worker.apply(lease, {"type": "start_child", "name": "mail", "task": worker.name, "input": [1]})
    watching = server.send("POST", "/v1/worker/events", {"wait_ms": 30_000, "runs": [{"lease": lease, "after": 3}]})
    [child] = worker.post("commands", commands=[], claim=worker.claim_fields())["runs"]
    assert (child["run"], child["parent"], child["input"]) == (started["step"]["child"], run_id, [1])
    assert worker.apply(child["lease"], {"type": "finish", "value": None}) == [{"state": "completed"}]
    step = {"name": "mail", "kind": "child", "state": "completed", "seq": 4, "value": None, "child": child["run"]}
    assert receive(watching).json == {"events": [{"type": "step", "lease": lease, "step": step}]}

    server.ok("POST", f"/v1/runs/{run_id}/cancel", {"ask": True, "reason": "enough"})
    cancel = {"type": "cancel", "lease": lease, "reason": "enough"}
    assert worker.post("events", runs=[{"lease": lease, "after": 4}]) == {"events": [cancel]}
    assert worker.post("heartbeat", leases=[lease]) == {"lost": []}
    assert worker.apply(lease, {"type": "finish", "value": None, "cancelled": "enough"})[0]["state"] == "cancelled"
    assert worker.post("events", runs=[{"lease": lease}]) == {"events": [{"type": "lost", "lease": lease}]}
    assert worker.post("leave") == {}
    assert worker.post("heartbeat") == {"lost": [], "register": True}


def lost_messages(server: Server) -> None:
    """Two runs stand for one run before and after a failover."""
    worker, leases, receipts = Worker(server), [], []
    for value in 1, 2:
        server.ok("POST", f"/v1/runs/{server.submit(worker.name)}/signals/paid", {"cents": value})
        leases.append(worker.claim()["lease"])
        wait, drain = ({"type": kind, "name": kind, "signal": "paid"} for kind in ("wait", "take_signals"))
        steps = [result["step"] for result in worker.apply(leases[-1], wait, drain)]
        receipts.append([{"name": step["name"], "digest": step["digest"]} for step in steps])
    save = {"type": "save_step", "name": "ship", "started_after": 2, "received": receipts[0]}
    finish = {"type": "finish", "received": receipts[0]}
    assert not any(map(problem, worker.apply(leases[0], save, {"type": "withdraw", "name": "wait"}, finish, finish)))

    history_id = worker.steps(leases[1]).json["id"]
    results = worker.apply(leases[1], save, {**save, "late": True}, {"type": "finish"})
    assert [problem(result) for result in results] == [("lease_lost", None)] * 3
    run = worker.claim()
    assert run["history"]["id"] != history_id and run["history"]["last"] == 2 and "alone_ms" not in run


def fan_outs(server: Server) -> None:
    worker = Worker(server)
    worker.post("register", **worker.registration, limits=[{"name": worker.name, "running": 1}])
    lease, acquire = worker.start(), {"type": "acquire", "limits": [worker.name]}
    worker.apply(lease, *({**acquire, "name": name} for name in "abc"), {"type": "save_step", "name": "a"})
    watched = {"lease": lease, "throttled": True}
    [event] = worker.post("events", wait_ms=30_000, runs=[watched])["events"]
    assert (event["step"]["name"], event["step"]["state"]) == ("b", "ready")
    assert worker.post("events", runs=[{**watched, "ready": [{"name": "b"}]}]) == {"events": []}
    assert worker.apply(lease, {**acquire, "name": "b"})[0]["acquired"]
    assert worker.post("events", runs=[watched]) == {"events": []}

    def stays(group_size: int, **submission: Any) -> bool:
        start = {"type": "start_child", "name": "page", "task": "unserved", "group_size": group_size}
        return "stay" in worker.apply(worker.start(**submission), start)[0]

    assert stays(200) and not stays(199)
    server.ok("POST", "/v1/ops/set_limit", {"limit": "tenant", "running": 1})
    assert not stays(200, limits=["tenant"])
    assert not stays(200, policy={"timeout_policy": {"attempt_timeout_ms": HOUR_MS}})


def resets(server: Server) -> None:
    worker = Worker(server, retries=1, backoff={"type": "fixed", "delay_ms": 0})
    lease = worker.start(key="resets")
    emits = [{"type": "emit", "name": name, "values": [name]} for name in ("retried", "withdrawn", "failed")]
    endings: list[dict[str, Any]] = [
        {"type": "fail_step", "name": "retried"},
        {"type": "fail_step", "name": "retried", "attempt": 1},
        {"type": "withdraw", "name": "withdrawn"},
        {"type": "fail_step", "name": "failed", "final": True},
    ]
    for _ in range(2):
        assert not any(map(problem, worker.apply(lease, *emits, *endings)))
    worker.apply(lease, {"type": "finish"})
    events = [(e["step"], e.get("discard_from")) for _, e in EventReader(server, "/v1/runs/resets/stream").rest()[:-1]]
    assert events == [("retried", None), ("withdrawn", None), ("failed", None), ("retried", 1), ("withdrawn", 2)]


def values_of_other_clients(server: Server) -> None:
    worker = Worker(server)
    cases = [
        (b"7", "text", {"input_text": "7", "input_encoding": "text"}),
        (b'1,"lease":"x"', "json", {"input_text": '1,"lease":"x"'}),
        (b"\xff\x00", None, {"input_base64": "/wA="}),
        (b" [1] ", None, {"input": [1]}),
        (b"", None, {}),
    ]
    for stored, encoding, expected in cases:
        payload = {"input_payload": base64.b64encode(stored).decode(), "payload_encoding": encoding}
        server.operation("submit", lane_id=worker.name, execution_kind=worker.name, **payload)
        assert {name: value for name, value in worker.claim().items() if name.startswith("input")} == expected


SCALARS = ["0", "-0", "1.10", "1e400", "12345678901234567890123", "null", "false", '""', '"é😀"', r'"\u0000\ud800\/"']
MALFORMED: list[tuple[Any, str | None]] = [
    (7, None),
    ({}, "type"),
    ({"type": "finsh"}, "type"),
    ({"type": 7}, "type"),
    ({"type": "finish", "lease": None}, "lease"),
    ({"type": "finish", "lease": "x" * 96}, "lease"),
    ({"type": "finish", "valeu": 1}, "valeu"),
    ({"type": "finish", "signal": "s"}, "signal"),
    ({"type": "finish", "value": 1, "error": {}}, "value"),
    ({"type": "finish", "error": "boom"}, "error"),
    ({"type": "finish", "error": {"kind": "E"}}, "error.kind"),
    ({"type": "finish", "unused": [{"name": "a"}, {"key": "k"}]}, "unused[1].name"),
    ({"type": "save_step"}, "name"),
    ({"type": "save_step", "name": ""}, "name"),
    ({"type": "save_step", "name": "a\0b"}, "name"),
    ({"type": "save_step", "name": "\ud800"}, "name"),
    ({"type": "save_step", "name": "s", "took_ms": 1.5}, "took_ms"),
    ({"type": "fail_step", "name": "s", "attempt": -1}, "attempt"),
    ({"type": "fail_step", "name": "s", "attempt": 2**32}, "attempt"),
    ({"type": "fail_step", "name": "s", "final": 1}, "final"),
    ({"type": "acquire", "name": "s", "limits": ["a", 1]}, "limits[1]"),
    ({"type": "wait", "name": "s", "duration_ms": 1, "until": 1}, "until"),
    ({"type": "start_child", "name": "s"}, "task"),
    ({"type": "start_child", "name": "s", "task": "t", "tags": {"a": 1}}, "tags.a"),
    ({"type": "start_child", "name": "s", "task": "t", "priority": 9001}, "priority"),
    ({"type": "take_signals", "name": "s"}, "signal"),
    ({"type": "charge", "unit": "u"}, "key"),
    ({"type": "progress", "percent": 101}, "percent"),
    ({"type": "emit", "values": 1}, "values"),
]


def random_json(dice: random.Random, depth: int) -> str:
    if not depth or dice.random() < 0.4:
        return dice.choice(SCALARS)
    space = dice.choice(["", "", " ", "\r\n\t"])
    items = [random_json(dice, depth - 1) for _ in range(dice.randrange(4))]
    if dice.random() < 0.5:
        return f"[{space}{f',{space}'.join(items)}]"
    return "{" + ",".join(f'{space}"k"{space}:{item}' for item in items) + space + "}"


def random_batches(server: Server) -> None:
    """Wherever a malformed command stands, it gets its own error, and the values around it are stored unchanged."""
    seed = int(os.environ.get("FF_SEED", "1"))
    dice, worker = random.Random(seed), Worker(server)
    for _ in range(300 if os.environ.get("FF_SOAK") else 5):
        lease = worker.start()
        values = [random_json(dice, 4) for _ in range(40)]
        batch: list[tuple[str, tuple[str, str | None] | None]] = []
        for number, value in enumerate(values):
            fields = ['"type": "save_step"', f'"lease":"{lease}"', f'"n\\u0061me" :"s{number}"', f'"value":\n{value}']
            batch.append(("{" + ",".join(dice.sample(fields, len(fields))) + " }", None))
        texts = [(json.dumps({"lease": lease, **bad} if isinstance(bad, dict) else bad), at) for bad, at in MALFORMED]
        for text, field in [*texts, (f'{{"type": "finish", "lease": "{lease}", "type": "finish"}}', "type")]:
            batch.insert(dice.randrange(len(batch) + 1), (text, ("invalid_input", field)))
        results = worker.apply_text(*(text for text, _ in batch)).json["results"]
        for (text, expected), result in zip(batch, results, strict=True):
            assert problem(result) == expected, (seed, text, result)
        steps = ",".join(
            f'{{"name":"s{number}","kind":"step","state":"completed","seq":{number + 1},"value":{value}}}'
            for number, value in enumerate(values)
        )
        assert worker.steps(lease).text.endswith(f'"steps":[{steps}],"more":false}}'), seed


def malformed_requests(server: Server) -> None:
    worker = Worker(server)
    for route in ROUTES:
        path = f"/v1/worker/{route}"
        assert server.request("POST", path, '{"worker": "w",}').problem == (400, "invalid_input", None)
        assert server.request("POST", path, []).problem == (422, "invalid_input", None)
        assert server.request("POST", path, {"wroker": "w"}).problem == (422, "invalid_input", "wroker")
        assert server.request("GET", path).status == 405
    assert server.request("POST", "/v1/worker/other", {}).status == 404
    newer = worker.request("register", novelty=1, protocol=3)
    assert newer.problem == (400, "invalid_input", "protocol")
    assert "upgrade the server" in newer.text
    assert worker.request("register", **{**worker.registration, "protocol": 0}).problem[2] == "protocol"
    for task, expected in (({"retries": "3"}, (422, "tasks[0].retries")), ({"queue": ""}, (400, "tasks[0].queue"))):
        response = worker.request("register", **{**worker.registration, "tasks": [{"name": "t", **task}]})
        assert response.problem[::2] == expected, response.text
    assert worker.request("claim", **worker.claim_fields(worker="a b")).problem == (400, "invalid_input", "worker")
    assert worker.post("commands", commands=[]) == {"results": []}
    lease = worker.start()
    assert worker.apply_text(f'{{"type": "finish", "lease": "{lease}"}}', "{").status == 400
    assert worker.post("heartbeat", leases=[lease]) == {"lost": []}


def access(server: Server) -> None:
    for route, token in itertools.product(ROUTES, [None, "read", "submit", "admin", "work"]):
        status = server.request("POST", f"/v1/worker/{route}", [], token).status
        assert status == {None: 401, "work": 422}.get(token, 403)

    def register(token: str, running: int = 1, **task: Any) -> Response:
        body = {"protocol": 1, "worker": "scoped", "lease_ms": HOUR_MS, "tasks": [{"name": "scoped", **task}]}
        limits = [{"name": "scoped", "running": running}]
        return server.request("POST", "/v1/worker/register", {**body, "limits": limits}, token)

    assert register("work").json["warnings"] == []
    assert register("work", running=2).json["warnings"]
    assert register("read+submit+work+admin", running=2).json["warnings"] == []
    assert register("work", running=2, schedules=[{"cron": "0 0 29 2 *"}]).status == 403
    assert register("work", running=2, on=["a"]).status == register("work", running=2, cancel_on=["a"]).status == 403
    assert server.operation("list_schedules")["schedules"] == []
    assert register("work+submit", running=2, schedules=[{"cron": "0 0 29 2 *"}]).status == 200
    assert len(server.operation("list_schedules")["schedules"]) == 1


def abandoned_claims(server: Server) -> None:
    worker = Worker(server)
    run_id = server.submit(worker.name)
    connection = server.send("GET", "/healthz")
    connection.getresponse().read()
    server.process.send_signal(signal.SIGSTOP)  # so that the server gets the claim and the hang-up together
    os.waitpid(server.process.pid, os.WUNTRACED)
    body = json.dumps({"worker": "impatient", **worker.claim_fields(wait_ms=30_000)})
    connection.request("POST", "/v1/worker/claim", body, {"Authorization": "Bearer work"})
    connection.close()
    server.process.send_signal(signal.SIGCONT)
    until(lambda: "started_at" in server.ok("GET", f"/v1/runs/{run_id}"))
    run = worker.claim()
    assert (run["run"], run.get("attempt")) == (run_id, None)

    threads = server.process_status("Threads")
    claim = {"worker": worker.name, **worker.claim_fields(wait_ms=30_000, request_id=None)}
    watch = {"wait_ms": 30_000, "runs": [{"lease": run["lease"]}]}
    waiting = [server.send("POST", f"/v1/worker/{r}", b) for r, b in [("claim", claim), ("events", watch)] * 50]
    assert worker.post("heartbeat") == {"lost": []}
    assert server.process_status("Threads") < threads + 10
    for connection in waiting:
        connection.close()
    assert worker.start()


def request_limits(server: Server) -> None:
    worker = Worker(server)
    lease = worker.start()

    def names(count: int) -> list[str]:
        return [f"n{number}" for number in range(count)]

    rows: list[tuple[str, str, int, Any]] = [
        ("claim", "max", 1000, int),
        ("claim", "wait_ms", 30_000, int),
        ("claim", "lease_ms", 86_400_000, int),
        ("claim", "request_id", 128, lambda size: "r" * size),
        ("claim", "worker", 256, lambda size: "w" * size),
        ("claim", "tasks", 10_000, names),
        ("claim", "queues", 10_000, lambda count: [worker.name, *names(count - 1)]),
        ("register", "lease_ms", 86_400_000, int),
        ("register", "queues", 10_000, names),
        ("events", "wait_ms", 30_000, int),
        ("events", "runs", 10_000, lambda count: [{"lease": lease}] * count),
        ("heartbeat", "leases", 10_000, lambda count: [lease] * count),
        ("heartbeat", "claims", 100, names),
        ("commands", "commands", 1000, lambda count: [{"type": "release", "lease": lease}] * count),
    ]
    worker.apply(lease, {"type": "finish"})
    usual = {"register": worker.registration, "events": {"runs": [{"lease": lease}]}}
    for (route, field, limit, make), excess in itertools.product(rows, (-1, 0, 1)):
        if route == "claim":
            server.submit(worker.name, queue=worker.name)
        fields = worker.claim_fields() if route == "claim" else usual.get(route, {})
        response = worker.request(route, **{**fields, field: make(limit + excess)})
        expected = ("invalid_input", field) if excess > 0 else (None, None)
        assert response.problem[1:] == expected, (route, field, excess, response.text[:300])
        assert excess < 1 or str(limit) in response.text

    sizes = [8 * MIB, MIB, 64 * KIB, 64 * MIB, 8 * MIB, 8 * MIB, 8 * MIB]
    for route, size in zip(ROUTES, sizes, strict=True):
        path = f"/v1/worker/{route}"
        assert server.request("POST", path, "[]".ljust(size)).status == 422
        assert server.request("POST", path, None, Content_Length=str(size + 1)).json["limit_bytes"] == size


def string_of(size: int) -> str:
    """A string whose JSON has this many bytes."""
    return "x" * (size - 2)


def command_limits(server: Server) -> None:
    worker = Worker(server)
    lease = worker.start()
    rows: list[tuple[str, int, Any]] = [
        ("name", 128, lambda size: {"type": "save_step", "name": "n" * size}),
        ("key", 256, lambda size: {"type": "save_step", "name": "n", "key": "k" * size}),
        ("error.type", 256, lambda size: {"type": "fail_step", "name": "f", "error": {"type": "t" * size}}),
        ("error.message", 64 * KIB, lambda size: {"type": "fail_step", "name": "f", "error": {"message": "m" * size}}),
        ("error.details", 64 * KIB, lambda n: {"type": "fail_step", "name": "f", "error": {"details": string_of(n)}}),
        ("text", 64 * KIB, lambda size: {"type": "log", "text": "t" * size}),
        ("values", 64 * KIB, lambda size: {"type": "emit", "values": [string_of(size)]}),
        ("values", 10_000, lambda count: {"type": "emit", "values": [1] * count}),
    ]
    for field, limit, make in rows:
        below, at, above = worker.apply(lease, *(make(limit + excess) for excess in (-1, 0, 1)))
        assert (problem(below), problem(at), above["error"]["field"]) == (None, None, field)
        assert str(limit) in above["error"]["message"]


def large_values(server: Server) -> None:
    worker = Worker(server)
    lease = worker.start()

    def saves(*sizes: int) -> list[dict[str, Any]]:
        return [{"type": "save_step", "lease": lease, "name": f"s{size}", "value": string_of(size)} for size in sizes]

    assert worker.request("commands", commands=saves(4 * MIB, 4 * MIB + 1)).problem[1:] == ("invalid_input", "commands")
    results = worker.post("commands", commands=saves(16 * MIB, 8 * MIB))["results"]
    assert [result.get("saved") for result in results] == [True, True]
    page = worker.steps(lease).json
    assert ([step["value"] for step in page["steps"]], page["more"]) == ([string_of(16 * MIB)], True)
    assert worker.apply(lease, *saves(16 * MIB + 1))[0]["step"]["state"] == "failed"
    [rejected] = worker.apply(lease, {"type": "continue_as_new", "input": string_of(16 * MIB + 1)})
    assert problem(rejected) == ("payload_too_large", "input")
    assert worker.apply(lease, {"type": "continue_as_new", "input": string_of(16 * MIB)}) == [{}]
    for _ in range(2):
        server.submit(worker.name, input=string_of(MIB))
    runs = worker.post("claim", **worker.claim_fields(max=3))["runs"]
    assert [len(run["input"]) + 2 for run in runs] == [16 * MIB, MIB]


def documents(server: Server) -> None:
    paths = server.ok("GET", "/v1/openapi.json")["paths"]
    metrics = server.request("GET", "/metrics").text
    for route in ROUTES:
        body = paths[f"/v1/worker/{route}"]["post"]["requestBody"]["content"]["application/json"]
        assert {"worker", "lease"} & body["schema"]["properties"].keys()
        assert f'path="/v1/worker/{route}",status="200"' in metrics


if __name__ == "__main__":
    with serving() as started:
        basics = [life_of_a_run, documents, resets, values_of_other_clients, random_batches, malformed_requests]
        basics += [lost_messages, fan_outs]
        run_cases(started, [*basics, access, abandoned_claims, request_limits, command_limits, large_values])
