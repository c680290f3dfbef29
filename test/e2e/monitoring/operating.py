"""The routes that the console and on-call engineers use, against a real server (OM-1 … OM-12)."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlencode

from e2e.support.http_api import Server, run_cases, serving
from e2e.workers.worker_protocol import HOUR_MS, Worker, problem
from servers import until

SLOW = {"type": "fixed", "delay_ms": HOUR_MS}
AT_ONCE = {"type": "fixed", "delay_ms": 0}


def error(kind: str, message: str = "'email'") -> dict[str, str]:
    return {"type": kind, "message": f'{kind}: {message}\n  File "shop.py", line 7'}


def save(name: str, **fields: Any) -> dict[str, Any]:
    return {"type": "save_step", "name": name, "value": f"{name} result", **fields}


def fail(name: str, kind: str = "KeyError", **fields: Any) -> dict[str, Any]:
    return {"type": "fail_step", "name": name, "error": error(kind), **fields}


def give_up(step: str, kind: str = "KeyError") -> dict[str, Any]:
    return {"type": "finish", "final": True, "error": error("StepFailed", f"{step}: {kind}: 'email'")}


def apply(worker: Worker, lease: str, *commands: dict[str, Any]) -> None:
    results = worker.apply(lease, *commands)
    assert not any(map(problem, results)), results


def get(server: Server, path: str, /, **query: Any) -> Any:
    return server.ok("GET", f"/v1/{path}?{urlencode(query)}")


def keys(server: Server, **query: Any) -> list[str]:
    return [run.get("key") for run in get(server, "runs", **query)["runs"]]


def advance(server: Server, ms: int) -> None:
    server.operation("advance_clock", by_ms=ms, wait_ms=0)


def failed_family(server: Server, key: str) -> tuple[Worker, Worker]:
    """A parent with one saved step and two children. The second child failed after its step `transfer`."""
    parent, child = Worker(server), Worker(server)
    starts = [{"type": "start_child", "name": "payout", "key": k, "task": child.name, "started_after": 1} for k in "ab"]
    apply(parent, parent.start(key=key), save("plan"), *starts, {"type": "suspend", "after": 1, "children": 2})
    apply(child, child.claim()["lease"], save("transfer"), {"type": "finish", "value": 1})
    apply(child, child.claim()["lease"], save("transfer"), fail("notify", key="x"), give_up("notify"))
    apply(parent, parent.claim()["lease"], give_up("payout", "StepFailed"))
    return parent, child


def preview(server: Server, run: str, **options: Any) -> Any:
    return server.ok("POST", f"/v1/runs/{run}/retry", {"dry_run": True, **options})


def causes(server: Server) -> None:
    parent, child = failed_family(server, "causes")
    run = get(server, "runs/causes")
    assert (run["error"]["type"], run["child_count"], run["step"]["name"]) == ("StepFailed", 2, "payout")
    assert run["cause"] == {"type": "KeyError", "message": "KeyError: 'email'"}
    assert run["retained_until"] > run["finished_at"]
    [failed] = get(server, "runs", task=child.name, error_type="KeyError")["runs"]
    assert failed["step"] == {"name": "notify", "key": "x", "attempts": 1, "max_attempts": 1}
    assert get(server, f"runs/{failed['id']}")["ancestors"] == [{"id": run["id"], "task": parent.name, "key": "causes"}]
    assert keys(server, task=parent.name, error_type="StepFailed") == []

    lease = parent.start(key="saga")  # a later failure that the task ignored is not the cause
    apply(parent, lease, fail("ship", "OSError"), fail("refund", "ValueError"), give_up("ship", "OSError"))
    assert keys(server, task=parent.name, error_type="OSError") == ["saga"]


def retry_preview(server: Server) -> None:
    parent, child = failed_family(server, "payroll")
    before = get(server, "runs/payroll")
    plan = preview(server, "payroll")
    assert (plan["kept"], plan["repeated"], "from_step" in plan) == (3, 1, False)
    root, resumed = plan["runs"]
    assert root["kept_steps"] == [{"name": "payout", "count": 1}, {"name": "plan", "count": 1}]
    assert (root["repeated_steps"], resumed["action"], resumed["parent"]) == ([], "resume", root["id"])
    assert resumed["repeated_steps"] == [{"name": "notify", "key": "x", "status": "failed"}]
    again = preview(server, "payroll", from_step="plan")
    assert sorted(run["action"] for run in again["runs"]) == ["restart", "resume", "resume"]
    assert (again["kept"], again["repeated"]) == (1, 4)
    assert (preview(server, "payroll", fresh=True)["kept"], preview(server, "payroll", keep=True)["repeated"]) == (0, 0)
    unknown = server.request("POST", "/v1/runs/payroll/retry", {"dry_run": True, "from_step": "nope"})
    assert unknown.problem == (400, "invalid_input", "from_step")
    assert get(server, "runs/payroll") == before

    server.ok("POST", "/v1/runs/payroll/retry")  # does what the plan said
    assert server.request("POST", "/v1/runs/payroll/retry", {"dry_run": True}).status == 409
    claim = parent.claim()
    assert [step["name"] for step in claim["history"]["steps"]] == ["plan", "payout"]
    starts = [{"type": "start_child", "name": "payout", "key": k, "task": child.name} for k in "ab"]
    apply(parent, claim["lease"], *starts)
    claim = child.claim()
    assert (claim["run"], [step["name"] for step in claim["history"]["steps"]]) == (resumed["id"], ["transfer"])

    apply(parent, parent.start(key="refunded"), save("charge"), fail("ship", key="7"), save("refund"), give_up("ship"))
    plan = preview(server, "refunded")
    assert (plan["from_step"], plan["from_key"], plan["kept"], plan["repeated"]) == ("ship", "7", 1, 2)
    assert server.request("POST", "/v1/runs/refunded/retry").problem == (400, "invalid_input", "from_step")


def interrupted_steps(server: Server) -> None:
    def printed(*arguments: str) -> str:
        done = server.ff(*arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def statuses(*options: str) -> list[tuple[str, str]]:
        rows = [line.split() for line in printed("steps", "trip", *options).splitlines()[1:]]
        return [(row[0], row[2]) for row in rows]

    worker = Worker(server)
    lease = worker.start(key="trip")
    apply(worker, lease, save("quote"))
    worker.post("heartbeat", running=[{"lease": lease, "name": "book", "attempt": 0, "took_ms": 0}])
    assert statuses("-o", "wide") == [("quote", "completed"), ("book", "running")]
    assert "1 saved; book running" in printed("get", "trip")
    worker.post("leave", crashed=True)
    assert statuses() == [("quote", "completed"), ("book", "interrupted")]
    assert "1 saved; book interrupted" in printed("get", "trip", "-o", "wide")
    printed("cancel", "trip")
    plan = printed("retry", "--dry-run", "trip")
    assert "repeat  book (interrupted)" in plan and "a step that had just started may repeat" in plan, plan

    worker = Worker(server)
    apply(worker, worker.start(key="certain"), fail("book"), give_up("book"))
    assert "may repeat" not in printed("retry", "--dry-run", "certain")


def blocked_child(server: Server) -> None:
    parent, child = Worker(server), Worker(server)
    start = {"type": "start_child", "name": "payout", "task": child.name}
    apply(parent, parent.start(key="blocked"), start, {"type": "suspend"})
    apply(child, child.claim()["lease"], fail("ship"), save("refund"), give_up("ship"))
    apply(parent, parent.claim()["lease"], give_up("payout", "StepFailed"))
    _, blocked = preview(server, "blocked")["runs"]
    assert (blocked["action"], "ship" in blocked["reason"]) == ("blocked", True)


def races(server: Server) -> None:
    worker = Worker(server)
    paid = {"type": "wait", "name": "paid", "signal": "paid"}
    nap = {"type": "wait", "name": "nap", "duration_ms": 30_000}
    cases = [
        ([paid, nap], '; step "nap" wakes the run in 30.0 s'),
        ([{**paid, "duration_ms": 50_000}, nap], '; times out in 50.0 s; step "nap" wakes the run in 30.0 s'),
        ([{**paid, "duration_ms": 10_000}, nap], "; times out in 10.0 s"),
    ]
    for number, (waits, _) in enumerate(cases):
        apply(worker, worker.start(key=f"race-{number}"), *waits, {"type": "suspend"})
    sentences = [get(server, f"runs/race-{number}")["why"] for number in range(3)]
    assert sentences == [f'waiting for signal "paid" (step "paid"){timers}' for _, timers in cases]


def retry_now(server: Server) -> None:
    worker = Worker(server, retries=10, backoff=SLOW)
    apply(worker, worker.start(key="backoff"), {"type": "finish", "error": error("OSError")})
    run = get(server, "runs/backoff")
    assert (run["status"], run["attempt"], run["max_attempts"]) == ("retrying", 0, 11)
    assert "File" not in run["why"]
    assert server.ok("POST", "/v1/runs/backoff/retry-now")["status"] == "queued"
    assert server.request("POST", "/v1/runs/backoff/retry-now").problem[:2] == (409, "execution_not_eligible")
    apply(worker, worker.claim()["lease"], fail("call", "HTTPError"), {"type": "suspend"})
    [run] = get(server, "runs", task=worker.name, error_type="HTTPError")["runs"]
    assert (run["status"], run["max_attempts"]) == ("retrying", 11)
    assert run["step"] == {"name": "call", "attempts": 1, "max_attempts": 11}
    server.ok("POST", "/v1/runs/backoff/retry-now")
    [step] = worker.claim()["history"]["steps"]
    assert (step["state"], step["attempts"]) == ("ready", 1)


def step_attempts(server: Server) -> None:
    worker = Worker(server, retries=200, backoff=AT_ONCE)
    lease, card = worker.start(key="receipt"), {"card": "visa"}
    first = fail("charge", input=card, took_ms=5)
    apply(worker, lease, first, first, save("charge", input={"card": "other"}), save("plain"))
    too_large, largest = (save("big", input="x" * size) for size in (65_535, 65_534))  # plus two quotes
    assert [problem(result) for result in worker.apply(lease, too_large, largest)] == [("invalid_input", "input"), None]
    apply(worker, lease, *(fail("flaky", attempt=n) for n in range(101)), {"type": "finish"})
    assert [a["attempt"] for a in get(server, "runs/receipt/attempts", step="flaky")["attempts"]] == list(range(100))
    assert get(server, "runs/receipt/attempts", step="plain") == {"attempts": []}
    steps = get(server, "runs/receipt/steps", results="false")["steps"]
    assert [(s["result_size"], "result" in s) for s in steps if s["name"] == "plain"] == [(14, False)]

    server.ok("POST", "/v1/runs/receipt/retry", {"from_step": "charge", "rerun": True})
    found = get(server, "runs/receipt/attempts", step="charge")
    failed, superseded = found["attempts"]
    assert (found["input"], failed["error"]) == (card, error("KeyError"))
    assert failed["finished_at"] - failed["started_at"] == 5
    assert (superseded["attempt"], superseded["superseded"], superseded["result"]) == (1, True, "charge result")
    apply(worker, worker.claim()["lease"], {"type": "continue_as_new"})
    assert get(server, "runs/receipt/attempts", step="charge") == {"attempts": []}
    assert server.request("GET", "/v1/runs/receipt/attempts?key=7").problem == (400, "invalid_input", "step")


def earlier_results(server: Server) -> None:
    """OM-7"""
    worker, large = Worker(server), "x" * 100_000  # too large to be stored in the run's own record
    apply(worker, worker.start(key="quote"), save("charge"), {"type": "finish", "value": {"receipt": 1}})
    first = get(server, "runs/quote")
    assert server.request("POST", "/v1/runs/quote/retry", {"from_step": "missing", "rerun": True}).status >= 400
    assert get(server, "runs/quote")["result"] == {"receipt": 1}
    assert get(server, "runs/quote/attempts") == {"attempts": []}
    advance(server, 10)
    for options, outcome in (({}, give_up("charge")), ({"keep": True}, {"type": "finish", "value": large})):
        server.ok("POST", "/v1/runs/quote/retry", {"rerun": True, **options})
        apply(worker, worker.claim()["lease"], outcome)
    server.ok("POST", "/v1/runs/quote/retry", {"fresh": True, "rerun": True})
    assert "result" not in get(server, "runs/quote")
    earlier = get(server, "runs/quote/attempts")["attempts"]
    assert [(a["attempt"], a["result"]) for a in earlier] == [(0, {"receipt": 1}), (2, large)]
    assert (earlier[0]["finished_at"], earlier[0]["superseded"]) == (first["finished_at"], True)
    assert [a["result"] for a in get(server, "runs/quote/attempts", step="charge")["attempts"]] == ["charge result"]
    apply(worker, worker.claim()["lease"], {"type": "continue_as_new"})
    assert get(server, "runs/quote/attempts") == {"attempts": []}
    apply(worker, worker.claim()["lease"], {"type": "finish"})


def full_step_log(server: Server) -> None:
    worker = Worker(server)
    lease, large = worker.start(key="full"), "x" * (63 * 1024 - 2)  # with its quotes and overhead, 64 KiB
    for first in range(0, 520, 65):
        apply(worker, lease, *(save("page", key=str(n), input=large) for n in range(first, first + 65)))
    recorded = ["input" in get(server, "runs/full/attempts", step="page", key=key) for key in (510, 511, 512)]
    assert recorded == [True, True, False]
    apply(worker, lease, {"type": "finish"})


def search_finds_a_retrying_step(server: Server) -> None:
    worker = Worker(server, retries=3, backoff=SLOW)
    lease = worker.start(key="gateway-call")
    until(lambda: keys(server, q=worker.name, task=worker.name))  # indexed before it fails
    apply(worker, lease, fail("charge", "UpstreamOutage"), {"type": "suspend"})
    until(lambda: keys(server, q="UpstreamOutage") == ["gateway-call"])


def search_and_prefixes(server: Server) -> None:
    ids = {}
    for key in ("parcel-100", "parcel-1007", "parcel-1008", "parcel-200"):
        ids[key] = server.submit("deliver", key=key)
        advance(server, 10)
    found = ["parcel-100", "parcel-1008", "parcel-1007"]
    until(lambda: keys(server, q="parcel-100") == found)
    paged, after = [], ""
    while after is not None:
        page = get(server, "runs", q="parcel-100", limit=1, after=after)
        paged += [run["key"] for run in page["runs"]]
        after = page.get("next")
    assert paged == found
    assert get(server, "counts", q="parcel-100") == {"counts": {"queued": 3}, "more": []}
    assert keys(server, q="parcel-100", status="failed") == keys(server, q="!") == []
    assert keys(server, task="deliver", order="oldest") == list(ids)
    created = get(server, "runs/parcel-1008")["created_at"]
    assert keys(server, task="deliver", created_from=created, created_to=created + 1) == ["parcel-1008"]

    run_id = ids["parcel-200"]
    partition, uuid = run_id.split(".")
    forms = [run_id[:-8], uuid, uuid[:23].upper(), f"%7Bfp:{partition}%7D:{uuid[:13]}"]
    assert [get(server, f"runs/{form}")["id"] for form in forms] == [run_id] * 4
    assert keys(server, q=run_id[:-3]) == ["parcel-200"]
    twin = server.submit("twin")[:-28]  # has 8 digits, and the clock stands still
    server.submit("twin")
    for ambiguous in (twin[:-4], twin[-8:]):
        assert server.request("GET", f"/v1/runs/{ambiguous}").problem == (400, "invalid_input", "run")
    assert [server.request("GET", f"/v1/runs/{short}").status for short in (twin[:-5], twin[-8:-1])] == [404, 404]
    assert server.request("POST", f"/v1/runs/{run_id[:-8]}/cancel", token="submit").status == 404
    named = server.submit("deliver", key=run_id[:-8])
    assert get(server, f"runs/{run_id[:-8]}")["id"] == named
    for name, value in (("order", "up"), ("created_from", "yesterday"), ("finished_to", "-1")):
        assert server.request("GET", f"/v1/runs?{name}={value}").problem == (400, "invalid_input", name)


def incidents(server: Server) -> None:
    """OM-10"""
    advance(server, HOUR_MS + 1)  # the failures of other cases are over
    crm, hook, held, paused = Worker(server), Worker(server, retries=3, backoff=SLOW), Worker(server), Worker(server)
    for kind in ("KeyError", "KeyError", "ConnectionError"):
        apply(crm, crm.start(), {"type": "finish", "error": error(kind)})
    apply(hook, hook.start(), {"type": "finish", "error": error("HTTPError", "503")})
    server.operation("set_limit", limit="tenant:*", running=1)
    held.start(limits=["tenant:acme"])
    server.submit(held.name, key="held", limits=["tenant:acme"])
    server.ok("POST", f"/v1/tasks/{paused.name}/pause")
    server.submit(paused.name)
    server.submit("resize", queue="images")
    server.submit(crm.name, queue="renamed")  # its worker polls another queue
    server.operation("submit", lane_id=hook.name)  # its worker takes no run without a task
    advance(server, 6000)
    tasks = {crm.name, hook.name, held.name, paused.name, "resize", None}

    def listed() -> set[tuple[str, str | None, int]]:
        ours = [i for i in get(server, "overview")["incidents"] if i.get("task") in tasks]
        return {(i["cause"], i.get("error_type") or i.get("limit") or i.get("task"), i["count"]) for i in ours}

    expected = {("failed", "KeyError", 2), ("failed", "ConnectionError", 1), ("retrying", "HTTPError", 1)}
    expected |= {("throttled", "tenant:acme", 1), ("paused", paused.name, 1), ("no_worker", "resize", 1)}
    expected |= {("no_worker", crm.name, 1), ("no_worker", None, 1)}
    until(lambda: listed() == expected)
    overview = get(server, "overview")
    assert {"task": held.name, "counts": {"throttled": 1, "running": 1}} in overview["backlog"]["tasks"]
    assert {"queue": "images", "counts": {"queued": 1}} in overview["backlog"]["queues"]
    assert "images" in {wait["queue"] for wait in overview["backlog"]["waits"] if wait.get("oldest_ms", 0) >= 6000}
    assert get(server, "overview", failed="false")["backlog"]["tasks"] == overview["backlog"]["tasks"]
    largest = overview["incidents"][0]
    assert largest["message"] == "KeyError: 'email'"
    assert len(keys(server, status="failed", error_type="KeyError", finished_from=largest["at"] - 1000)) == 2
    assert keys(server, throttled_by="tenant:acme") == ["held"]
    assert keys(server, throttled_by="tenant:other") == []
    run = get(server, "runs/held")
    assert (run["throttled_by"], run["limits"]) == ("tenant:acme", ["tenant:acme"])

    def acme() -> tuple[bool, int, int]:
        [found] = [entry for entry in server.operation("list_limits")["limits"] if entry["limit"] == "tenant:acme"]
        return found["inherited"], found["running"], found["max_running"]

    server.operation("set_limit", limit="tenant:acme", running=5)
    assert acme() == (False, 1, 5)
    server.operation("delete_limit", limit="tenant:acme")
    assert acme() == (True, 1, 1)


def counts(server: Server) -> None:
    worker = Worker(server)
    apply(worker, worker.start(), {"type": "finish", "error": error("OSError")})
    apply(worker, worker.start(), {"type": "finish"})
    server.submit(worker.name, delay="1d")
    rare = {"scheduled": 1, "completed": 1, "failed": 1}
    assert get(server, "counts", task=worker.name) == {"counts": rare, "more": []}
    advance(server, 10)
    server.ok("POST", "/v1/runs/batch", {"runs": [{"task": worker.name, "queue": "a-long-queue"}] * 1000})
    # The shared count can predate the runs. Until it is refreshed, the result is a lower bound.
    counted = until(lambda: "queued" not in (found := get(server, "counts", task=worker.name))["more"] and found)
    assert counted == {"counts": {**rare, "queued": 1000}, "more": []}
    assert "queued" in get(server, "counts", task=worker.name, parent="none")["more"]
    server.submit("last", queue="z-short-queue")
    short = {"queue": "z-short-queue", "counts": {"queued": 1}}
    long = {"queue": "a-long-queue", "counts": {"queued": 1000}}
    assert until(lambda: short in (queues := get(server, "overview")["backlog"]["queues"]) and long in queues)
    assert get(server, "counts", task=worker.name, status="failed") == {"counts": {"failed": 1}, "more": []}
    assert server.request("GET", "/v1/counts?status=broken").problem == (400, "invalid_input", "status")


def behind_a_backlog(server: Server) -> None:
    """Lists by status take shortcuts, which must find the same runs as a full walk."""
    worker = Worker(server)
    for key in ("old-1", "old-2"):
        server.submit(worker.name, key=key, tags={"age": "old"})
        advance(server, 10)
    server.ok("POST", "/v1/runs/batch", {"runs": [{"task": worker.name, "delay": "1d"}] * 1000})
    server.submit(worker.name, key="new")
    assert keys(server, task=worker.name, status="queued") == ["new", "old-2", "old-1"]
    assert keys(server, task=worker.name, status="paused") == []
    for route, body in ((f"tasks/{worker.name}/pause", {}), ("ops/set_lane_state", {"state": "paused"})):
        server.ok("POST", f"/v1/{route}", body and {"lane_id": worker.name, **body})
        assert keys(server, task=worker.name, status="paused") == ["new", "old-2", "old-1"]
        server.ok("POST", f"/v1/tasks/{worker.name}/resume")
    server.operation("set_lane_state", lane_id=worker.name, state="active")


def skipping_failures(server: Server) -> None:
    """The first request for the overview, so nothing has read `attention.failed` yet."""
    worker = Worker(server)
    apply(worker, worker.start(), {"type": "finish", "error": error("OSError")})
    brief = get(server, "overview", failed="false")
    assert (brief["attention"]["failed"], [i["task"] for i in brief["incidents"]]) == ([], [worker.name]), brief
    assert [failed["kind"] for failed in get(server, "overview")["attention"]["failed"]] == [worker.name]


def store_clock_behind(_: Server) -> None:
    """The last hour is measured by the store's clock, which shows the year 2020 here."""
    with serving("memory:", FF_DEV_MODE="1", FF_TEST_CLOCK="1600000000000") as server:
        skipping_failures(server)


def overflowing_statistics(server: Server) -> None:
    """The clock stands still, so the sums stay pending until they are read."""
    advance(server, HOUR_MS)
    get(server, "stats")
    for names in (range(1000), range(1000, 2000), range(2000, 2002)):
        server.ok("POST", "/v1/runs/batch", {"runs": [{"task": f"many-{n}", "queue": "many"} for n in names]})
        claim = {"worker": "many", "request_id": str(names.start), "queues": ["many"], "max": 1000}
        claim["lease_ms"] = HOUR_MS
        assert len(server.ok("POST", "/v1/worker/claim", claim)["runs"]) == len(names)
    started = {task["task"]: task["started"] for task in get(server, "stats", period="1m")["tasks"]}
    assert (len(started), started["many-1999"], started["(other)"]) == (2001, 1, 2)


def suspend_for_approval(server: Server) -> str:
    """Creates the run `deploy` as a flow file creates an approval step, and returns its ID."""
    tags, condition = {"flow.step": "release"}, {"Single": {"waitpoint_key": "approval", "matcher": "Wildcard"}}
    run_id = server.submit("ff-flow", queue="flows", key="deploy", text="Release it?", tags=tags)
    claim = {"lane_id": "flows", "worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": HOUR_MS}
    handle = server.operation("claim", **claim)["Claimed"]["handle"]
    waitpoint = {"waitpoint_id": "00000000-0000-7000-8000-0000000000b1", "waitpoint_key": "approval"}
    wait = {"waitpoints": [waitpoint], "resume_condition": condition, "reason_code": "WaitingForApproval"}
    server.operation("suspend", handle=handle, suspension_id="00000000-0000-7000-8000-0000000000a1", **wait)
    return run_id


def flow_approvals(server: Server) -> None:
    run_id = suspend_for_approval(server)
    expected = {"run": run_id, "name": "release", "question": "Release it?"}
    assert expected.items() <= get(server, "approvals")["approvals"][-1].items()
    assert server.request("POST", "/v1/runs/deploy/approve", {"comment": "x" * 1025}).problem[::2] == (400, "comment")
    advance(server, 10)
    assert server.ff("approve", "deploy", "--by", "Bo", "--reject", "--comment", "not today").returncode == 0
    newest, older, *_ = get(server, "approvals", state="answered")["approvals"]
    assert {**expected, "answer": "rejected", "by": "Bo", "comment": "not today"}.items() <= newest.items()
    assert older["run_key"] == "late"
    assert get(server, "approvals", state="answered", limit=1) == {"approvals": [newest], "more": True}
    assert run_id not in [pending["run"] for pending in get(server, "approvals")["approvals"]]


def approvals(server: Server) -> None:
    worker = Worker(server)
    ask = {"type": "wait", "name": "ship", "signal": "ship", "question": "Ship it?", "duration_ms": 60_000}
    for key in ("yes", "no", "late"):
        apply(worker, worker.start(key=key), ask, {"type": "suspend"})
        advance(server, 10)
    assert [a["run_key"] for a in get(server, "approvals")["approvals"]] == ["yes", "no", "late"]
    last_page = get(server, "approvals", after=get(server, "approvals", limit=2)["next"])
    assert [a["run_key"] for a in last_page.pop("approvals")] == ["late"] and not last_page
    assert server.request("GET", "/v1/approvals?after=1").problem == (400, "invalid_input", "after")
    long = server.request("POST", "/v1/runs/yes/approve", {"comment": "x" * 1025})
    assert long.problem == (400, "invalid_input", "comment")
    server.ok("POST", "/v1/runs/yes/approve", {"by": "Ann", "comment": "x" * 1024})
    advance(server, 10)
    server.ok("POST", "/v1/runs/no/approve", {"reject": True})
    advance(server, 60_000)
    late, no, yes = get(server, "approvals", state="answered")["approvals"]
    assert [a["answer"] for a in (late, no, yes)] == ["timed_out", "rejected", "approved"]
    assert (yes["by"], yes["comment"], yes["question"]) == ("Ann", "x" * 1024, "Ship it?")
    assert get(server, "approvals", state="answered", limit=2) == {"approvals": [late, no], "more": True}
    [step] = get(server, "runs/yes/steps", results="false")["steps"]
    assert (step["result"], step["comment"]) == ("yes", "x" * 1024)
    assert server.request("GET", "/v1/approvals?state=open").problem == (400, "invalid_input", "state")


def repeated_approval(server: Server) -> None:
    worker = Worker(server)
    ask = {"type": "wait", "name": "ship", "signal": "ship", "question": "Ship it?"}
    lease = worker.start(key="twice")
    apply(worker, lease, {**ask, "key": "1"}, {**ask, "key": "2"})
    for request_id, waiting in [("a", 1), ("a", 1), ("b", 0), ("b", 0)]:
        server.ok("POST", "/v1/runs/twice/approve", {"name": "ship", "request_id": request_id})
        assert len(get(server, "runs/twice").get("approvals", [])) == waiting
    apply(worker, lease, {"type": "finish"})


def original_errors(server: Server) -> None:
    worker = Worker(server)
    python, node = '\n  File "shop.py", line 7', "\n    at charge (shop.js:7:3)"
    rows = [
        ("Declined", f"shop.Declined: no funds\ntry later{python}", ("Declined", "no funds\ntry later")),
        ("TypeError", f"TypeError: a: b{node}", ("TypeError", "a: b")),
        ("Declined", f"Declined{python}", ("Declined", None)),
        ("StepFailed", f"flowfabric.errors.StepFailed: pay['a']: StepFailed: card: Error: no{node}", ("Error", "no")),
        ("StepFailed", "StepFailed: pay: it was cancelled", ("StepFailed", "pay: it was cancelled")),
        ("Declined", "Bank: no funds", None),
    ]
    for number, (kind, message, expected) in enumerate(rows):
        failure = {"error": {"type": kind, "message": message}, "final": True}
        commands = [{"type": "fail_step", "name": "pay", **failure}, {"type": "finish", **failure}]
        failed, _ = worker.apply(worker.start(key=f"original{number}"), *commands)
        for found in (failed["step"]["error"], get(server, f"runs/original{number}")["error"]):
            original = found.get("original")
            assert (original and (original["type"], original.get("message"))) == expected, found


def unread_claims(server: Server) -> None:
    worker, other = Worker(server), Worker(server)
    for name in [worker.name] * 71 + [other.name]:
        server.submit(name)
    shared = "r" * 128  # so long that the server stores it without a prefix for the worker
    listed = worker.post("claim", **worker.claim_fields(request_id="unread", max=70, lease_ms=1000))["runs"]
    unlisted, foreign = worker.claim(lease_ms=1000), other.claim(request_id=shared, lease_ms=1000)
    for _ in range(3):
        advance(server, 900)
        assert worker.post("heartbeat", claims=["unread", shared]) == {"lost": []}
    leases = [run["lease"] for run in [*listed, unlisted, foreign]]
    lost = [leases.index(lease) for lease in worker.post("heartbeat", leases=leases)["lost"]]
    assert lost == [70, 71], lost
    advance(server, 1000)
    assert worker.post("heartbeat", claims=["unread"], leases=leases[:1]) == {"lost": leases[:1]}
    assert worker.request("heartbeat", claims=[""]).problem == (400, "invalid_input", "claims")


def roles(server: Server) -> None:
    """OM-11"""
    worker = Worker(server)
    apply(worker, worker.start(key="roles"), {"type": "finish"})
    requests = [
        ("/v1/ops/list_lanes", {}, {"viewer", "operator", "administrator"}),
        ("/v1/runs/roles/retry", {"dry_run": True}, {"viewer", "operator", "administrator"}),
        ("/v1/runs/missing/retry", {}, {"operate", "operator", "admin", "administrator"}),
        ("/v1/runs/missing/retry-now", {}, {"operate", "operator", "admin", "administrator"}),
        (f"/v1/tasks/{worker.name}/resume", {}, {"operate", "operator", "admin", "administrator"}),
        ("/v1/ops/set_limit", {"limit": "roles", "running": 1}, {"admin", "administrator"}),
    ]
    tokens = {"viewer", "operate", "operator", "admin", "administrator", "submit", "work"}
    for path, body, allowed in requests:
        assert {t for t in tokens if server.request("POST", path, body, t).status != 403} == allowed, path
    assert server.request("GET", "/v1/token", token="operator").json["scopes"] == ["read", "submit", "operate"]
    assert get(server, "token")["scopes"] == ["read", "submit", "work", "admin"]


def base_path(server: Server) -> None:
    for path in ("/ff", "/ff/", "/ff?x=1"):
        assert 'src="/ff/console/app.js' in server.request("GET", path).text
    assert [server.request("GET", f"{p}/v1/tasks").status for p in ("", "/ff", "/ffx")] == [200, 200, 404]
    assert server.request("GET", "/ff/v1/tasks", token=None).status == 401
    assert server.request("GET", "/ff/runs", Accept="text/html").headers["Location"] == "/ff/#/runs"
    assert server.ff("list", "--url", f"http://127.0.0.1:{server.port}/ff").returncode == 0


if __name__ == "__main__":
    with serving("memory:", FF_DEV_MODE="1", FF_TEST_CLOCK="1", FF_BASE_PATH="/ff/") as started:
        runs = [skipping_failures, causes, retry_preview, blocked_child, retry_now, step_attempts, full_step_log]
        runs += [earlier_results, search_and_prefixes, approvals, flow_approvals, races]
        runs += [search_finds_a_retrying_step]
        runs += [roles, base_path, incidents, counts, repeated_approval, original_errors, unread_claims]
        run_cases(started, [*runs, store_clock_behind, behind_a_backlog, interrupted_steps, overflowing_statistics])
