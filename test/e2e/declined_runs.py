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
    assert work_as("other", server, "claim", request_id="other", lease_ms=600_000, queues=["other"])["runs"]
    server.call("set_limit", limit="dock", running=1)


def check_wakeup(rejecting_server, waiting_server, *, waits_for_limit=False):
    outdated = [f"old-{number}" for number in range(OUTDATED_WORKERS)]
    for worker in ["first", *outdated, "new"]:
        task = {"name": "ship", "queue": "ship", "definition": "v2" if worker == "new" else "v1"}
        work_as(worker, rejecting_server, "register", protocol=1, lease_ms=600_000, tasks=[task])
    policy = {"limits": ["dock"]} if waits_for_limit else {}
    body = {"task": "ship", "queue": "ship", "definition": "v2", "policy": policy}
    status, response = rejecting_server.ask("POST", "/v1/runs", json.dumps(body))
    assert status == 200, response
    with contextlib.ExitStack() as stack:
        (run,) = json.load(start_claim(stack, rejecting_server, "first").getresponse())["runs"]
        if waits_for_limit:
            fill_limit(rejecting_server)
        for worker in outdated:
            start_claim(stack, waiting_server, worker)
        time.sleep(0.5)  # The pauses put the claims in the hardest order, but any order must work.
        current = start_claim(stack, waiting_server, "new")
        time.sleep(0.5)
        reject = {"type": "reject", "lease": run["lease"], "message": "unknown field"}
        (result,) = work_as("first", rejecting_server, "commands", commands=[reject])["results"]
        assert result["action"] == "deferred", result
        if waits_for_limit:
            time.sleep(0.5)
            rejecting_server.call("set_limit", limit="dock", running=2)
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


def on_postgres(work):
    check_two_engines(work, Postgres(work))


def on_valkey(work):
    check_two_engines(work, Valkey(work))


def on_shards(work):
    check_two_engines(work, Valkey(work), "?shards=2")


run_cases([on_sqlite, when_a_limit_has_capacity_again, on_postgres, on_valkey, on_shards])
