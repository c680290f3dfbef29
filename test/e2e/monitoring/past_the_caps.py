"""Lists, searches and counts find the item that comes just after each of their caps (doc/internals/caps.md)."""

from __future__ import annotations

import collections
import contextlib
import json
import time
from typing import TYPE_CHECKING, Any
from uuid import uuid4

from e2e.monitoring.on_call import on_pipe, rows
from e2e.monitoring.operating import SLOW, advance, apply, error, get
from e2e.support.http_api import Server, run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.worker_protocol import HOUR_MS, Worker, problem
from servers import until

if TYPE_CHECKING:
    from collections.abc import Iterator

TENANT = "Müller & Söhne GmbH"


def submit_all(server: Server, runs: list[dict[str, Any]]) -> list[str]:
    batches = (runs[first : first + 1000] for first in range(0, len(runs), 1000))
    return [run["id"] for batch in batches for run in server.ok("POST", "/v1/runs/batch", {"runs": batch})["runs"]]


def claim_all(worker: Worker, count: int) -> list[str]:
    leases: list[str] = []
    while len(leases) < count:
        fields = worker.claim_fields(wait_ms=30_000, max=min(100, count - len(leases)))
        leases += [run["lease"] for run in worker.post("claim", **fields)["runs"]]
    return leases


def finish_all(worker: Worker, count: int, **outcome: Any) -> None:
    submit_all(worker.server, [{"task": worker.name}] * count)
    leases = claim_all(worker, count)
    for first in range(0, count, 100):
        commands = [{"lease": lease, "type": "finish", **outcome} for lease in leases[first : first + 100]]
        assert not any(map(problem, worker.post("commands", commands=commands)["results"]))


def list_all(server: Server, **query: Any) -> list[dict[str, Any]]:
    page = get(server, "runs", **query)
    runs = page["runs"]
    while "next" in page:
        page = get(server, "runs", **query, after=page["next"])
        runs += page["runs"]
    return runs


def ids(runs: list[dict[str, Any]]) -> list[str]:
    return [run["id"] for run in runs]


def next_millisecond(server: Server) -> None:
    now = server.operation("server_time_ms")["now_ms"]
    until(lambda: server.operation("server_time_ms")["now_ms"] > now + 1)


def incidents(server: Server, **fields: Any) -> list[dict[str, Any]]:
    found = get(server, "overview", failed="false")["incidents"]
    return [incident for incident in found if fields.items() <= incident.items()]


def causes(server: Server, task: str) -> dict[str, int]:
    exact = [incident for incident in incidents(server, task=task) if not incident.get("more")]
    return {incident["error_type"]: incident["count"] for incident in exact if "error_type" in incident}


def checks(server: Server) -> dict[str, str]:
    return {check["name"]: check["detail"] for check in server.operation("doctor")["checks"]}


def search(server: Server) -> None:
    note = {"note": "teapot"}
    wanted = server.submit("brew", key="order-1", queue="tea", tags={**note, "customer": "Globex GmbH"})
    named = server.submit("brew", key="teapot", queue="tea")
    next_millisecond(server)
    newer = submit_all(server, [{"task": "brew", "queue": "tea", "tags": note}] * 1100)
    until(lambda: "search_behind_ms" not in get(server, "runs", q="teapot"))
    for selector in ({"tag": "customer=Globex GmbH"}, {"key": "order-1"}):
        assert ids(list_all(server, q="teap", **selector)) == [wanted]
        until(lambda only=selector: get(server, "counts", q="teap", **only) == {"counts": {"queued": 1}, "more": []})
    newest = ids(list_all(server, q="teapot", limit=300))
    assert (newest[0], sorted(newest[1:-1]), newest[-1]) == (named, sorted(newer), wanted)
    assert ids(list_all(server, q="teapot", limit=1000, order="oldest")) == [named, *reversed(newest[1:])]
    first = get(server, "runs", q="teapot", limit=1)
    assert ids(first["runs"] + get(server, "runs", q="teapot", limit=1, after=first["next"])["runs"]) == newest[:2]
    assert "failed" in get(server, "counts", q="teapot")["more"], "an older match may have failed"
    assert (first["searched"], get(server, "runs", q="?")["searched"]) == ("tags", "keys")
    assert server.request("GET", "/v1/runs?q=teapot&after=kx").status == 400
    for command in (("list", "--search", "teapot"), ("search", "teapot")):
        assert len(on_pipe(server, *command, "-o", "jsonl").splitlines()) == len(newest)
    on_pipe(server, "cancel", "--search", "teapot", "--yes")
    assert len(list_all(server, task="brew", status="cancelled", limit=1000)) == len(newest)


def small_incident(server: Server) -> None:
    worker = Worker(server)
    finish_all(worker, 3, final=True, error=error("KeyError"))
    next_millisecond(server)
    finish_all(worker, 1501, final=True, error=error("ConnectionError"))
    until(lambda: causes(server, worker.name) == {"KeyError": 3, "ConnectionError": 1501})
    on_pipe(server, "dismiss", "--task", worker.name, "--error-type", "ConnectionError", "--yes")
    until(lambda: causes(server, worker.name) == {"KeyError": 3})


def second_flood(server: Server) -> None:
    """The complete counts of the first flood don't make those of the second one exact."""
    worker, expected = Worker(server), {}
    for flood in "OSError", "TimeoutError":
        finish_all(worker, 1501, final=True, error=error(flood))
        expected[flood] = 1501
        time.sleep(1.1)  # the server reuses an overview for a second
        deadline = time.monotonic() + 120
        while (exact := causes(server, worker.name)) != expected:
            assert time.monotonic() < deadline, exact
            assert exact.get(flood, 1501) == 1501, exact
            time.sleep(0.05)
    on_pipe(server, "dismiss", "--task", worker.name, "--yes")


def many_causes(server: Server) -> None:
    worker = Worker(server, retries=1, backoff=SLOW)
    submit_all(server, [{"task": worker.name}] * 101)
    for number, lease in enumerate(claim_all(worker, 101)):
        apply(worker, lease, {"type": "finish", "error": error(f"Error{number}")})
    next_millisecond(server)
    finish_all(worker, 251, error=error("Timeout"))
    until(lambda: causes(server, worker.name) == {"Timeout": 251} | {f"Error{n}": 1 for n in range(101)})


def unfinished_runs(server: Server) -> None:
    worker = Worker(server)
    submit_all(server, [{"task": worker.name}] * 1001)
    claim_all(worker, 1001)
    server.submit("rare", queue="rare", delay="2h")
    next_millisecond(server)
    submit_all(server, [{"task": "remind", "queue": "remind", "delay": "2h"}] * 1001)
    scheduled, running = {"task": "remind", "status": "scheduled"}, {"task": worker.name, "status": "running"}
    until(lambda: get(server, "counts", **scheduled) == {"counts": {"scheduled": 1001}, "more": []})
    until(lambda: get(server, "counts", **running) == {"counts": {"running": 1001}, "more": []})
    until(lambda: {"queue": "rare", "counts": {"scheduled": 1}} in get(server, "overview")["backlog"]["queues"])
    until(lambda: ["remind", "active", "0", "0", "0", "0", "0", "1001"] in rows(on_pipe(server, "queues")))
    until(lambda: ["remind", "0", "0", "-", "active", "1001 scheduled"] in rows(on_pipe(server, "top")))
    assert [worker.name, "1001"] in [row[:2] for row in rows(on_pipe(server, "top"))]
    assert get(server, "counts", **scheduled, parent="none")["more"], "no shared count has this filter"


def completed_runs(server: Server) -> None:
    """The last run overtakes the backlog."""
    worker = Worker(server)
    finish_all(worker, 60)
    completed = ids(list_all(server, task=worker.name))
    next_millisecond(server)
    submit_all(server, [{"task": worker.name}] * 10_001)
    for selector in ({"task": worker.name}, {"queue": worker.name}):
        assert ids(list_all(server, status="completed", **selector)) == completed
    next_millisecond(server)
    server.submit(worker.name, priority=9)
    claimed = worker.claim()  # shards don't compare their priorities, so there it can be another run
    apply(worker, claimed["lease"], {"type": "finish"})
    completed.insert(0, claimed["run"])
    assert ids(list_all(server, status="completed"))[:61] == completed
    assert ids(list_all(server, status="completed", task=worker.name, order="oldest")) == completed[::-1]


def limits(server: Server) -> None:
    for name in ("api:*", "tenant:*", "unused"):
        server.operation("set_limit", limit=name, running=1)
    busy, worker = Worker(server, limit_by={"api": "/n"}), Worker(server, limit_by={"tenant": "/name"})
    submit_all(server, [{"task": busy.name, "input": {"n": n}} for n in range(1001)])
    claim_all(busy, 1001)
    submit_all(server, [{"task": worker.name, "input": {"name": TENANT}}] * 3)
    worker.start(input={"name": "Secret Ltd"}, tags={"ff.secret": "true"}, priority=9)
    worker.claim()
    assert worker.post("claim", **worker.claim_fields())["runs"] == []

    [incident] = until(lambda: incidents(server, cause="throttled", label=f"tenant:{TENANT}", count=2))
    waiting = server.operation("list_limits", only="waiting")
    assert waiting["labels"] == [incident["label"]]
    assert incident["limit"] in [item["name"] for item in get(server, "overview")["attention"]["full"]]
    assert [item["limit"] for item in server.operation("list_limits", contains=TENANT)["limits"]] == [incident["limit"]]
    named = server.operation("list_limits", name=incident["limit"])
    assert [item["limit"] for item in named["limits"]] == ["tenant:*", incident["limit"]]
    assert "Secret" not in json.dumps(server.operation("list_limits", contains="tenant"))
    assert checks(server)["limits"] == "3 defined, 1 with waiting runs"
    assert TENANT in on_pipe(server, "limit", "list")
    assert server.request("POST", "/v1/ops/list_limits", {"only": "x"}).problem == (400, "invalid_input", "only")


def schedules(server: Server) -> None:
    worker = Worker(server)
    for name in [f"a{n:04}" for n in range(1000)] + ["last"]:
        server.operation("put_schedule", name=name, expression="0 0 1 1 *", execution_kind=worker.name)
    server.operation("run_schedule", name="last")
    apply(worker, worker.claim()["lease"], {"type": "finish", "final": True, "error": error("KeyError")})
    for selector in ({"only": "failing"}, {"contains": "las"}):
        first = server.operation("list_schedules", **selector)
        rest = server.operation("list_schedules", **selector, cursor=first["next_cursor"], with_last_runs=True)
        assert (first["schedules"], rest["schedules"][0]["name"], rest["last_statuses"]) == ([], "last", ["failed"])


def tasks_and_queues(server: Server) -> None:
    tasks = [{"name": f"z{n:04}", "lane_id": f"z{n:04}"} for n in range(1001)]
    server.operation("register_tasks", worker_instance_id="z", liveness_ttl_ms=HOUR_MS, tasks=tasks, lanes=["z0000"])
    server.operation("create_executions", items=[{"lane_id": task["lane_id"]} for task in tasks[1:]])
    server.ok("POST", "/v1/tasks/z1000/pause")
    server.operation("set_lane_state", lane_id="z1000", state="paused")
    server.operation("set_lane_state", lane_id="z0001", state="draining")
    until(lambda: incidents(server, cause="paused", task="z1000") and incidents(server, cause="paused", queue="z1000"))
    assert checks(server)["tasks"].endswith("registered, 1 paused")
    assert "1 paused, 1 draining" in (lanes := checks(server)["lanes"]), lanes
    found = [get(server, f"tasks/{name}") for name in ("z0000", "z0001")]
    assert [(task["workers"], task["queue_state"]) for task in found] == [(1, "active"), (0, "draining")]


def lost_worker(server: Server) -> None:
    lost, other = Worker(server), Worker(server)
    apply(lost, lost.start(), {"type": "finish"})
    held = sorted(submit_all(server, [{"task": lost.name}] * 2))
    claim_all(lost, 2)
    assert sorted(ids(list_all(server, worker=lost.name))) == held
    server.operation("retire_worker", worker_instance_id=lost.name, crashed=True)
    other.post("register", **lost.registration)
    apply(other, other.claim(queues=[lost.name], tasks=[lost.name])["lease"], {"type": "finish"})
    assert sorted(ids(list_all(server, worker=lost.name))) == held
    assert get(server, "counts", worker=lost.name, task=lost.name)["counts"]["completed"] == 1
    assert list_all(server, worker=other.name) == []
    assert len(on_pipe(server, "list", "--worker", lost.name, "-o", "jsonl").splitlines()) == 2


def flow_statuses(server: Server) -> None:
    flow = str(uuid4())
    steps = [f"m{n}" for n in range(202)]
    members = [{"name": step, "lane_id": "etl", "execution_kind": "m", "tags": {"flow.step": step}} for step in steps]
    edges = [{"upstream": "m0", "downstream": "m1"}]
    names = {"flow_kind": "etl", "namespace": "etl", "creator_identity": "t"}
    server.operation("create_flow_graph", flow_id=flow, members=members, edges=edges, **names)
    server.operation("set_lane_state", lane_id="etl", state="paused")
    statuses = get(server, f"flows/{flow}/graph")["statuses"]
    assert collections.Counter(statuses) == {"paused": 201, "awaiting_children": 1}
    shown = on_pipe(server, "flow", "show", flow)
    assert sum("paused" in row for row in rows(shown)) == 201
    server.operation("set_lane_state", lane_id="etl", state="active")


def id_prefix(server: Server) -> None:
    runs = submit_all(server, [{"task": "alike", "queue": "alike"}] * 21)
    last = max(runs, key=lambda run: (int(run.split(".")[0]), run))
    server.ok("POST", f"/v1/runs/{last}/cancel", {})
    prefix = last.split(".")[1][:8]
    for selector, count in (({"status": "cancelled"}, 1), ({}, sum(f".{prefix}" in run for run in runs))):
        found = server.operation("query_executions", id_prefix=prefix, execution_kind="alike", **selector)
        assert len(found["executions"]) == count, found


def shared_key(server: Server) -> None:
    submit_all(server, [{"task": f"k{n:04}", "queue": "keyed", "key": "shared"} for n in range(1001)])
    for selector, count in (({}, 1001), ({"execution_kind": "k1000"}, 1)):
        assert len(server.operation("find_executions", idempotency_key="shared", **selector)["execution_ids"]) == count


def expired_key(_: Server) -> None:
    settings = {"FF_DEV_MODE": "1", "FF_TEST_CLOCK": "1600000000000", "FF_RETENTION_MS": str(99 * HOUR_MS)}
    with serving("memory:", **settings) as server:
        brief = {"queue": "brief", "key": "brief"}
        oldest = submit_all(server, [{"task": "oldest", **brief}])
        advance(server, 1)
        submit_all(server, [{"task": f"b{n:04}", **brief} for n in range(1000)])
        on_pipe(server, "cancel", "--queue", "brief", "--yes")
        advance(server, 25 * HOUR_MS)
        while server.operation("run_scanner", name="dedup_sweep")["processed"]:
            pass
        lookup = {"idempotency_key": "brief", "execution_kind": "oldest"}
        assert "the newest 1000 runs" in server.request("POST", "/v1/ops/find_executions", lookup).text
        assert ids(list_all(server, key="brief", task="oldest")) == oldest


def position_in_queue(server: Server) -> None:
    submit_all(server, [{"task": "line", "queue": "line"}] * 1001)
    next_millisecond(server)
    last = server.submit("line", queue="line")
    assert "behind 1000 or more runs" in on_pipe(server, "why", last)


def dependencies(server: Server) -> None:
    members = [{"name": f"m{n}", "lane_id": "join", "execution_kind": "join"} for n in range(513)]
    edges = [{"upstream": member["name"], "downstream": "last"} for member in members]
    members.append({"name": "last", "lane_id": "join", "execution_kind": "joined"})
    names = {"flow_kind": "join", "namespace": "join", "creator_identity": "t"}
    server.operation("create_flow_graph", flow_id=str(uuid4()), members=members, edges=edges, **names)
    assert "513 pending" in on_pipe(server, "why", *ids(list_all(server, task="joined")))


def audit_entries(server: Server) -> None:
    run = server.submit("audited", queue="audited")
    for n in range(5001):
        server.operation("unpause_run" if n % 2 else "pause_run", execution_id=run)
    page = server.operation("list_audit_entries", execution_id=run, actor="nobody")
    assert not page.get("entries") and page["next_cursor"], page
    assert len(on_pipe(server, "audit", "--run", run, "-o", "jsonl").splitlines()) == 5001


def waiting_steps(server: Server) -> None:
    worker = Worker(server)
    submit_all(server, [{"task": worker.name}] * 1001)
    for lease in claim_all(worker, 1001):
        apply(worker, lease, {"type": "wait", "name": "paid", "signal": "paid"}, {"type": "suspend"})
    assert "only the first 1000 waiting steps" in server.ff("suspended").stderr
    assert on_pipe(server, "list", "--status", "awaiting_signal,awaiting_approval").count(worker.name) == 1001


def approvals(server: Server) -> None:
    worker = Worker(server)
    lease = worker.start()
    for name in (f"q{n}" for n in range(101)):
        apply(worker, lease, {"type": "wait", "name": name, "signal": name, "question": "Ship it?"})
    [run] = list_all(server, task=worker.name)
    assert len(server.ok("GET", f"/v1/runs/{run['id']}")["approvals"]) == 101


def event_readers(server: Server) -> None:
    worker = Worker(server)
    tasks = [{"name": f"on{n}", "on": [f"e{n}"]} for n in range(1001)]
    worker.post("register", **worker.registration | {"tasks": tasks})
    assert "only a sample" in checks(server)["events"]


def budgets(server: Server) -> None:
    for _ in range(1001):
        server.operation("create_quota_policy", quota_policy_id=str(uuid4()), max_concurrent=1)
    until(lambda: "budgets" in get(server, "overview").get("partial", []))


@contextlib.contextmanager
def store_of(kind: str) -> Iterator[str]:
    if kind == "sqlite":
        yield "sqlite:test.db"
        return
    with empty_store("postgres" if kind == "postgres" else "valkey") as (url, _):
        yield f"{url}&shards=2" if kind == "shards" else url


if __name__ == "__main__":
    cases = [search, lost_worker, small_incident, many_causes, flow_statuses, unfinished_runs, limits, completed_runs]
    cases += [id_prefix, approvals]
    sqlite_cases = [budgets, shared_key, event_readers, expired_key, position_in_queue, dependencies, audit_entries]
    sqlite_cases += [waiting_steps, second_flood]
    for store in ("sqlite", "postgres", "valkey", "shards"):
        with store_of(store) as store_url, serving(store_url, FF_DEV_MODE="1") as started:
            print(store, flush=True)
            run_cases(started, cases + [schedules, tasks_and_queues] + sqlite_cases * (store == "sqlite"))
