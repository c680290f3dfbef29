"""The optional features of the worker protocol, against a real server and without an SDK."""

import hashlib
import json
import os
import shlex
import urllib.parse

from e2e.support.http_api import EventReader, run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.worker_protocol import HOUR_MS, KIB, Worker, problem
from servers import until

RECORD = "cancel requested"
MANY_CHILDREN = 9990 if os.environ.get("FF_SOAK") else 1100
MAX_EVENTS = 2000  # in one response


def begin(worker, **submission):
    run = worker.server.submit(worker.name, **submission)
    return run, worker.claim()["lease"]


def status(server, run):
    return server.ok("GET", f"/v1/runs/{run}")["status"]


def statuses(server, run):
    return {step["name"]: step["status"] for step in server.ok("GET", f"/v1/runs/{run}/steps")["steps"]}


def ask(server, run):
    server.ok("POST", f"/v1/runs/{run}/cancel", {"ask": True, "reason": "enough"})


def deliver(worker, lease, *operations, **fields):
    [result] = worker.apply(lease, {"type": "deliver_cancel", "open": list(operations), **fields})
    return [(step["name"], step.get("key", ""), step["state"]) for step in result["steps"]]


def interrupted_steps_and_late_results(server):
    worker = Worker(server)
    run, lease = begin(worker)
    running = [{"lease": lease, "name": name} for name in ("charge", "mail")]
    assert worker.post("heartbeat", leases=[lease], running=running) == {"lost": []}
    assert statuses(server, run) == {"charge": "running", "mail": "running"}
    assert worker.steps(lease).json["steps"] == []
    listed = json.loads(server.ff("steps", run, "-o", "json").stdout)
    assert {(step["state"], step["status"]) for step in listed} == {("trying", "running")}
    assert "the run has not finished" in server.ff("retry", run, "--dry-run").stderr

    server.ok("POST", f"/v1/runs/{run}/cancel")
    assert statuses(server, run) == {"charge": "interrupted", "mail": "interrupted"}
    save = {"type": "save_step", "name": "charge", "value": 7}
    assert problem(worker.apply(lease, save)[0]) == ("lease_lost", None)
    assert worker.apply(lease, {**save, "late": True})[0]["saved"]
    assert worker.post("heartbeat", running=running) == {"lost": []}
    preview = server.ok("POST", f"/v1/runs/{run}/retry", {"dry_run": True})
    assert (preview["kept"], preview["uncertain"]) == (1, True)
    assert preview["runs"][0]["repeated_steps"] == [{"name": "mail", "status": "interrupted"}]

    server.ok("POST", f"/v1/runs/{run}/retry", {"force": True})
    assert problem(worker.apply(lease, {**save, "name": "mail", "late": True})[0]) == ("lease_lost", None)
    assert [step["value"] for step in worker.claim()["history"]["steps"]] == [7]


def late_result_reaches_the_next_worker(server):
    worker = Worker(server)
    _, lost = begin(worker)
    worker.apply(lost, {"type": "release"})
    lease = worker.claim()["lease"]
    assert worker.apply(lost, {"type": "save_step", "name": "charge", "value": 1, "late": True})[0]["saved"]
    [event] = worker.post("events", runs=[{"lease": lease}])["events"]
    assert (event["step"]["name"], event["step"]["value"]) == ("charge", 1)
    assert worker.apply(lease, {"type": "save_step", "name": "charge", "value": 2})[0]["step"]["value"] == 1


def late_results_replace_events(server):
    worker = Worker(server)
    run, lost = begin(worker)
    worker.apply(lost, {"type": "emit", "name": "write", "values": ["a"]}, {"type": "release"})
    lease = worker.claim()["lease"]
    worker.apply(lease, *({"type": "emit", "name": name, "values": ["x"]} for name in ("write", "silent")))
    save = {"type": "save_step", "name": "write", "late": True, "values": ["a", "b"]}
    assert problem(worker.apply(lost, {**save, "values": ["x" * 64 * KIB]})[0]) == ("payload_too_large", "values")
    worker.apply(lost, save, save, {**save, "name": "silent", "values": []})
    worker.apply(lease, {"type": "emit", "name": "write", "position": 1, "values": ["y"]})
    worker.apply(lease, {"type": "save_step", "name": "write"}, {"type": "finish"})
    events = EventReader(server, f"/v1/runs/{run}/stream").rest()[:-1]
    assert [event.get("discard_from") or event["value"] for _, event in events] == ["a", 1, "x", "x", 3, "a", "b", 4]


def late_result_under_a_live_lease_completes_its_events(server):
    worker = Worker(server)
    run, lease = begin(worker)
    worker.apply(lease, {"type": "emit", "name": "write", "values": ["a"]})
    save = {"type": "save_step", "name": "write", "late": True, "values": ["a", "b"]}
    worker.apply(lease, save, save, {**save, "name": "unsent", "values": ["c"]}, {"type": "finish"})
    events = EventReader(server, f"/v1/runs/{run}/stream").rest()[:-1]
    assert [event.get("value") for _, event in events] == ["a", "b", "c"]


def at_most_once(server):
    worker = Worker(server)
    run, lease = begin(worker)
    start = {"type": "start_step", "name": "wire"}
    assert [result["started"] for result in worker.apply(lease, start, start)] == [True, True]
    worker.apply(lease, {"type": "release", "crashed": True})
    lease = worker.claim()["lease"]
    [result] = worker.apply(lease, start)
    assert ("started" in result, result["step"]["error"]["type"]) == (False, "StepInterrupted")
    worker.apply(lease, {"type": "finish", "error": {"type": "StepFailed"}, "final": True})
    server.ok("POST", f"/v1/runs/{run}/retry")
    assert worker.apply(worker.claim()["lease"], start)[0]["started"]


def frozen_worker(server):
    worker = Worker(server, timeout_ms=HOUR_MS)
    (guilty, overdue), (innocent, lease) = begin(worker), begin(worker)
    worker.post("leave", frozen=True, overdue=[overdue], running=[{"lease": lease, "name": "mail"}])
    assert statuses(server, innocent) == {"mail": "interrupted"}
    runs = [worker.claim(idle=True), worker.claim(idle=True)]
    assert {run["run"]: run.get("attempt", 0) for run in runs} == {guilty: 1, innocent: 0}
    assert all(0 < run["timeout_ms"] <= HOUR_MS for run in runs)


def receivers(server):
    worker = Worker(server, cancellation="once")
    run, lease = begin(worker)
    long_key = "k" * 256
    paid, nap = {"name": "paid", "ordinal": 1}, {"name": "nap", "key": long_key, "ordinal": 2}
    refund = {"name": "refund", "cleanup": True}
    worker.apply(lease, {"type": "wait", "name": "paid", "signal": "paid"})
    assert problem(worker.apply(lease, {"type": "deliver_cancel"})[0]) == ("invalid_input", "type")
    server.ok("POST", f"/v1/runs/{run}/signals/paid", 5)
    ask(server, run)

    worker.apply(lease, {"type": "save_step", "name": "charge"})
    assert deliver(worker, lease, paid, {"name": "charge"}, after=1) == [("charge", "", "completed")]
    record = (RECORD, "paid//1", "failed")
    assert deliver(worker, lease, refund, paid, nap, after=2) == [("paid", "", "withdrawn"), record]
    assert deliver(worker, lease, refund, paid, nap, after=2) == [record]
    assert deliver(worker, lease, nap, after=3) == []
    hashed = hashlib.sha256(f"nap/{long_key}/2".encode()).hexdigest()
    assert deliver(worker, lease, refund, nap, after=3, spread=True) == [(RECORD, hashed, "failed")]
    assert deliver(worker, lease, {"name": "next"}, after=4, cancellation="all") == [(RECORD, "next//0", "failed")]
    assert worker.apply(lease, {"type": "wait", "name": "again", "signal": "paid"})[0]["step"]["value"] == 5
    [result] = worker.apply(lease, {"type": "deliver_cancel", "cancellation": "some"})
    assert problem(result) == ("invalid_input", "cancellation")


def children_are_asked(server):
    parent, child = Worker(server), Worker(server)
    run, lease = begin(parent)

    def start(name, key=""):
        [result] = parent.apply(lease, {"type": "start_child", "name": name, "key": key, "task": child.name})
        return result["step"]["child"]

    awaited, awaited_lease = start("ship", "0"), child.claim()["lease"]
    other, other_lease = start("audit"), child.claim()["lease"]
    unstarted = start("ship", "1")
    ask(server, run)
    steps = deliver(parent, lease, {"name": "ship", "key": "0", "children": ["0", "1"]})
    assert steps == [(RECORD, "ship/0/0", "waiting"), ("ship", "0", "waiting"), ("ship", "1", "failed")]
    assert [status(server, one) for one in (awaited, other, unstarted)] == ["running", "running", "cancelled"]
    assert child.post("events", runs=[{"lease": other_lease}]) == {"events": []}

    parent.apply(lease, {"type": "suspend", "after": 1, "cancel_seen": True})
    assert child.apply(awaited_lease, {"type": "finish", "cancelled": "enough"})[0]["cancel_requested"] == "enough"
    resumed = parent.claim()
    assert [step["name"] for step in resumed["history"]["steps"]] == ["ship", "ship", RECORD, "audit"]
    parent.apply(resumed["lease"], {"type": "finish", "cancelled": "enough"})
    [event] = child.post("events", wait_ms=30_000, runs=[{"lease": other_lease}])["events"]
    assert (event["type"], status(server, other)) == ("cancel", "running")


def start_children(parent, lease, child, name, count):
    """Returns the operation that waits for the children, and their leases."""
    keys, leases = [str(key) for key in range(count)], []
    starts = [{"type": "start_child", "name": name, "key": key, "task": child.name} for key in keys]
    for first in range(0, count, 500):
        assert not any(map(problem, parent.apply(lease, *starts[first : first + 500])))
    while len(leases) < count:
        leases += [run["lease"] for run in child.post("claim", **child.claim_fields(max=100))["runs"]]
    return {"name": name, "key": "0", "children": keys}, leases


def event_types(worker, leases):
    pages = [leases[first : first + MAX_EVENTS] for first in range(0, len(leases), MAX_EVENTS)]
    responses = [worker.post("events", runs=[{"lease": lease} for lease in page]) for page in pages]
    return [event["type"] for response in responses for event in response["events"]]


def many_children(server):
    parent, child, count = Worker(server), Worker(server), MANY_CHILDREN // 2
    run, lease = begin(parent)
    operation, awaited = start_children(parent, lease, child, "ship", count)
    _, others = start_children(parent, lease, child, "audit", count)
    ask(server, run)
    assert deliver(parent, lease, operation)[0] == (RECORD, "ship/0/0", "waiting")
    until(lambda: event_types(child, awaited) == ["cancel"] * count)
    assert event_types(child, others) == []
    parent.apply(lease, {"type": "finish", "cancelled": "enough"})
    until(lambda: event_types(child, others) == ["cancel"] * count)


def children_have_limited_time(server):
    def advance(duration_ms):
        server.operation("advance_clock", by_ms=duration_ms, has_wait_ms=True, wait_ms=0)

    parent, child = Worker(server), Worker(server)
    run, lease = begin(parent)
    operation, leases = start_children(parent, lease, child, "ship", 1)
    leases += start_children(parent, lease, child, "work", MANY_CHILDREN)[1]
    ask(server, run)
    deliver(parent, lease, operation)
    parent.apply(lease, {"type": "suspend", "cancel_seen": True})
    advance(29_999)
    assert (parent.post("claim", **parent.claim_fields())["runs"], statuses(server, run)[RECORD]) == ([], "waiting")
    advance(1)
    lease = parent.claim()["lease"]
    assert statuses(server, run)[RECORD] == "failed"

    parent.apply(lease, {"type": "finish", "cancelled": "enough"})
    advance(299_999)
    until(lambda: event_types(child, leases) == ["cancel"] * len(leases))
    advance(1)
    until(lambda: event_types(child, leases) == ["lost"] * len(leases))


def retry_after_cleanup_starts_over(server):
    worker = Worker(server)
    run, lease = begin(worker)
    worker.apply(lease, {"type": "save_step", "name": "charge"})
    ask(server, run)
    deliver(worker, lease, {"name": "ship"}, after=1)
    refund = {"type": "save_step", "name": "refund", "started_after": 2}
    worker.apply(lease, refund, {"type": "finish", "cancelled": "enough"})
    preview = server.ok("POST", f"/v1/runs/{run}/retry", {"dry_run": True})
    assert (preview["fresh"], preview["kept"], "from_step" in preview) == (True, 0, False)
    assert "this plan needs --fresh" in server.ff("retry", run, "--dry-run").stdout
    assert "--force" in server.ff("retry", run).stderr
    suggestion = shlex.split(server.ff("retry", run, "--force").stderr.splitlines()[-1])
    assert ("--fresh" in suggestion, server.ff(*suggestion[1:]).returncode) == (True, 0), suggestion
    assert (worker.claim()["run"], statuses(server, run)) == (run, {})


def asked_runs_are_not_retried(server):
    worker = Worker(server, retries=5, backoff={"type": "fixed", "delay_ms": HOUR_MS})
    fail = {"type": "finish", "error": {"type": "Timeout"}}
    run, lease = begin(worker)
    worker.apply(lease, {"type": "save_step", "name": "charge"})
    ask(server, run)
    worker.apply(lease, fail)  # it has not received the request yet, so it is invoked once more
    lease = worker.claim()["lease"]
    deliver(worker, lease, {"name": "ship"}, after=1)
    assert [result["state"] for result in worker.apply(lease, fail, fail)] == ["cancelled"] * 2


def decline(worker, lease):
    """Receives the request and announces an ordinary step. Returns the result of the last command."""
    for _ in range(2):  # a repeat must not count as declining
        deliver(worker, lease, {"name": "paid"}, {"name": "nap"}, cancellation="once")
    offer = {"type": "deliver_cancel", "cancellation": "once", "after": 1, "open": [{"name": "invoice"}]}
    return worker.apply(lease, offer)[0]


def runs_that_decline_keep_their_retries(server):  # WP-18
    worker = Worker(server, retries=5, backoff={"type": "fixed", "delay_ms": HOUR_MS})
    for saves in False, True:
        run, lease = begin(worker)
        ask(server, run)
        decline(worker, lease)
        if saves:
            worker.apply(lease, {"type": "save_step", "name": "invoice"})
        fail = {"type": "finish", "error": {"type": "Timeout"}}
        assert not any(map(problem, worker.apply(lease, fail, fail)))
        assert status(server, run) == ("retrying" if saves else "cancelled")


def children_decline_only_their_own_requests(server):  # WP-19
    parent, child = Worker(server), Worker(server)
    run, lease = begin(parent)
    operation, [inheriting] = start_children(parent, lease, child, "ship", 1)
    parent.apply(lease, {"type": "start_child", "name": "audit", "task": child.name})
    audit = child.claim()
    ask(server, run)
    deliver(parent, lease, operation, {"name": "audit", "ordinal": 1})
    assert event_types(child, [audit["lease"]]) == []  # WP-20
    assert problem(decline(child, inheriting))[0] == "lease_lost"
    assert statuses(server, run)["ship"] == "failed"

    ask(server, audit["run"])
    decline(child, audit["lease"])
    assert child.apply(audit["lease"], {"type": "save_step", "name": "invoice"})[0]["saved"]
    deliver(parent, lease, {"name": "audit", "ordinal": 2, "children": [""]})
    assert status(server, audit["run"]) == "cancelled"


def failure_handlers(server):
    worker, handler = Worker(server), Worker(server)
    handler.name = f"{worker.name}.after_failure"
    tasks = [{"name": worker.name, "after_failure": True, "retention_ms": 1}, {"name": handler.name}]
    worker.post("register", **{**worker.registration, "tasks": tasks})

    run, lease = begin(worker, queue=worker.name, key="order-7", input={"cents": 42})
    error = {"type": "ValueError", "message": 'ValueError: bad\n  File "shop.py"'}
    finish = {"type": "finish", "error": error, "running": [{"name": "charge"}]}
    worker.apply(lease, finish, finish)
    # The claim must wait, because on PostgreSQL it skips the handler's row while retention has that row locked.
    handling = handler.claim(max=5, queues=[worker.name, "default"])
    facts = {"run_id": run, "key": "order-7", "status": "failed", "input": {"cents": 42}}
    assert handling["input"] == {**facts, "error_type": "ValueError", "message": "bad", "interrupted": ["charge"]}

    _, completing = begin(worker)
    worker.apply(completing, {"type": "finish"})
    expired = server.submit(worker.name, policy={"timeout_policy": {"execution_deadline_ms": 1}})
    assert handler.claim()["input"]["run_id"] == expired
    server.submit(worker.name, policy={"timeout_policy": {"attempt_timeout_ms": 1}})
    worker.claim()
    assert handler.claim()["input"]["message"] == "the last attempt exceeded its timeout"

    start = {"type": "start_step", "name": "wire"}
    worker.apply(begin(worker)[1], start, {"type": "release"})
    worker.apply(worker.claim()["lease"], start, {"type": "finish", "error": error})
    assert handler.claim()["input"]["interrupted"] == ["wire"]
    server.ok("POST", f"/v1/runs/{server.submit(worker.name)}/cancel", {"reason": "no"})
    assert handler.claim()["input"]["message"] == "no"

    assert server.request("POST", f"/v1/runs/{run}/retry").problem[1] == "replay_not_allowed"
    handler.apply(handling["lease"], {"type": "finish", "error": error})
    assert handler.post("claim", **handler.claim_fields())["runs"] == []


def define_limits(server, *names):
    for name in names:
        server.ok("POST", "/v1/ops/set_limit", {"limit": name, "running": 100})


def limits_from_the_input(server):
    define_limits(server, "api", "own", "tenant")
    worker = Worker(server, limits=["api"], limit_by={"tenant": "/to/0/a~1b"})
    hashed = "sha256-" + hashlib.sha256(b"Acme Inc").hexdigest()[:32]
    for value, key in [("acmé", "acmé"), (7, "7"), (None, "null"), ("Acme Inc", hashed)]:
        server.submit(worker.name, input={"to": [{"a/b": value}], "padding": "x" * KIB})
        run = worker.claim()
        assert run["limits"] == ["api", f"tenant:{key}"]
    worker.apply(run["lease"], {"type": "continue_as_new", "input": {"to": [{"a/b": "next"}]}})
    assert worker.claim()["limits"] == ["api", "tenant:next"]
    server.submit(worker.name, limits=["own"])
    assert worker.claim()["limits"] == ["own", "tenant:null"]
    crowded = {"task": worker.name, "limits": ["a", "b", "c", "d"]}
    assert server.request("POST", "/v1/runs", crowded).problem[1:] == ("invalid_input", "limits")

    for bad in [{"tenant": "tenant"}, {"tenant": "/~"}, {"tenant:a": "/a"}, dict.fromkeys("abcde", "/a")]:
        response = worker.request("register", protocol=1, lease_ms=1, tasks=[{"name": "bad", "limit_by": bad}])
        assert response.problem[1:] == ("invalid_input", "tasks[0].limit_by")


def limits_of_runs_that_predate_the_task(server):
    define_limits(server, "by")
    worker = Worker(server)
    worker.name += "-late"
    server.submit(worker.name, input={"tenant": "acme"})
    worker.post("register", protocol=1, lease_ms=HOUR_MS, tasks=[{"name": worker.name, "limit_by": {"by": "/tenant"}}])
    assert worker.claim()["limits"] == ["by:acme"]


def value_types(server):
    worker = Worker(server)
    types = [[["at"], "Date"]]
    run = server.submit(worker.name, input_types=types, input={"at": "2030"})
    claimed = worker.claim()
    assert (claimed["input_types"], "input_encoding" in claimed) == (types, False)
    server.ok("POST", f"/v1/runs/{run}/signals/paid?value_types={urllib.parse.quote(json.dumps(types))}", 1)
    largest = "t" * (64 * KIB - 2)
    save = {"type": "save_step", "name": "load", "value": 1}
    waited, rejected, saved, _ = worker.apply(
        claimed["lease"],
        {"type": "wait", "name": "paid", "signal": "paid"},
        {**save, "value_types": largest + "t"},
        {**save, "value_types": largest},
        {"type": "finish", "value": 2, "value_types": types},
    )
    assert (waited["step"]["value_types"], saved["saved"]) == (types, True)
    assert server.ok("GET", f"/v1/runs/{run}/steps")["steps"][0]["result_types"] == largest
    assert problem(rejected) == ("invalid_input", "value_types")
    finished = server.ok("GET", f"/v1/runs/{run}")
    assert (finished["input_types"], finished["result_types"]) == (types, types)


CASES = [
    interrupted_steps_and_late_results,
    late_result_reaches_the_next_worker,
    late_results_replace_events,
    late_result_under_a_live_lease_completes_its_events,
    at_most_once,
    frozen_worker,
    receivers,
    children_are_asked,
    retry_after_cleanup_starts_over,
    asked_runs_are_not_retried,
    runs_that_decline_keep_their_retries,
    children_decline_only_their_own_requests,
    limits_from_the_input,
    limits_of_runs_that_predate_the_task,
    value_types,
    failure_handlers,
    many_children,
]

if __name__ == "__main__":
    with serving("memory:", FF_TEST_CLOCK="1", FF_DEV_MODE="1") as started:
        run_cases(started, [children_have_limited_time])
    with serving() as started:
        run_cases(started, CASES)
    for kind in "postgres", "valkey":
        print(f"On {kind}:")
        with empty_store(kind) as (url, _), serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, CASES)
