"""A run that outdated workers decline wakes a current worker that is waiting behind them."""

import contextlib
import http.client
import json
import time

from servers import Postgres, Valkey, run_cases, running, serving

WAIT_MS = 30_000
OUTDATED_WORKERS = 50  # Shards try one waiting claim per second, which must not be enough.


def work_as(worker, server, route, **fields):
    status, response = server.ask("POST", f"/v1/worker/{route}", json.dumps({"worker": worker, **fields}))
    assert status == 200, response
    return response


def start_claim(stack, server, worker):
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)))
    claim = {"worker": worker, "request_id": worker, "lease_ms": 600_000, "wait_ms": WAIT_MS, "queues": ["ship"]}
    connection.request("POST", "/v1/worker/claim", json.dumps(claim), {"Content-Type": "application/json"})
    return connection


def fill_limit(server):
    server.call("submit", lane_id="other", policy=json.dumps({"limits": ["dock"]}))
    (run,) = work_as("other", server, "claim", request_id="other", lease_ms=600_000, queues=["other"])["runs"]
    server.call("set_limit", limit="dock", running=1)
    return run["lease"]


def reject_run(server, run):
    reject = {"type": "reject", "lease": run["lease"], "message": "unknown field"}
    (result,) = work_as("first", server, "commands", commands=[reject])["results"]
    assert result["action"] == "deferred", result


def add_run_that_all_decline(server):
    """Its task is current only on a worker that never claims."""
    task = {"name": "label", "queue": "ship", "definition": "v2"}
    work_as("busy", server, "register", protocol=1, lease_ms=600_000, tasks=[task])
    status, response = server.ask("POST", "/v1/runs", json.dumps({"task": "label", "definition": "v2"}))
    assert status == 200, response
    claim = {"request_id": "label", "lease_ms": 600_000, "wait_ms": WAIT_MS, "queues": ["ship"]}
    reject_run(server, *work_as("first", server, "claim", **claim)["runs"])


def check_wakeup(rejecting_server, waiting_server, *, waits_for_limit=False, has_other_run=False):
    other_task = {"name": "label", "queue": "ship", "definition": "v1"}
    outdated = [f"old-{number}" for number in range(OUTDATED_WORKERS)]
    for worker in ["first", *outdated, "new"]:
        task = {"name": "ship", "queue": "ship", "definition": "v2" if worker == "new" else "v1"}
        work_as(worker, rejecting_server, "register", protocol=1, lease_ms=600_000, tasks=[task, other_task])
    rejecting_server.call("set_limit", limit="dock", running=2)
    policy = {"limits": ["dock"]} if waits_for_limit else {}
    body = {"task": "ship", "queue": "ship", "definition": "v2", "policy": policy}
    status, response = rejecting_server.ask("POST", "/v1/runs", json.dumps(body))
    assert status == 200, response
    with contextlib.ExitStack() as stack:
        (run,) = json.load(start_claim(stack, rejecting_server, "first").getresponse())["runs"]
        if has_other_run:
            add_run_that_all_decline(rejecting_server)
        if waits_for_limit:
            lease = fill_limit(rejecting_server)
            reject_run(rejecting_server, run)
        for worker in outdated:
            start_claim(stack, waiting_server, worker)
        time.sleep(0.5)  # The pauses put the claims in the hardest order, but any order must work.
        current = start_claim(stack, waiting_server, "new")
        time.sleep(0.5)
        if waits_for_limit:
            work_as("other", rejecting_server, "commands", commands=[{"type": "finish", "lease": lease, "value": 1}])
        else:
            reject_run(rejecting_server, run)
        assert [claimed["run"] for claimed in json.load(current.getresponse())["runs"]] == [run["run"]]


def check_two_engines(work, database, parameters=""):
    url = database.url + parameters
    with running(database), serving(url, work) as first, serving(url, work) as second:
        check_wakeup(first, second)


def on_sqlite(work):
    with serving(f"sqlite:{work}/runs.db", work) as server:
        check_wakeup(server, server)


def when_a_limit_has_capacity_again(work):
    with serving(f"sqlite:{work}/runs.db", work) as server:
        check_wakeup(server, server, waits_for_limit=True)


def after_declining_another_run(work):
    with serving(f"sqlite:{work}/runs.db", work) as server:
        check_wakeup(server, server, waits_for_limit=True, has_other_run=True)


def on_postgres(work):
    check_two_engines(work, Postgres(work))


def on_valkey(work):
    check_two_engines(work, Valkey(work))


def on_shards(work):
    check_two_engines(work, Valkey(work), "?shards=2")


run_cases([on_sqlite, when_a_limit_has_capacity_again, after_declining_another_run, on_postgres, on_valkey, on_shards])
