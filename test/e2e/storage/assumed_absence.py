"""An engine assumes that keys and steps are new, and recovers if another engine has stored them."""

import json
import re
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from servers import Postgres, Valkey, run_cases, running, serving


def post(server, path, **body):
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


def count_conflicts(server):
    with urllib.request.urlopen(f"http://127.0.0.1:{server.port}/metrics") as response:
        return int(re.search(r"^\w*store_conflicts\w* (\d+)", response.read().decode(), re.MULTILINE)[1])


def check_duplicates(first, second):
    keys = [f"order-{number}" for number in range(40)]
    runs = [post(first, "runs", task="ship", key=key)["id"] for key in keys]
    for number in range(5):  # fills the cache of queues and settings
        post(second, "runs", task="ship", key=f"other-{number}")
    before = count_conflicts(second)
    assert [post(second, "runs", task="ship", key=key)["id"] for key in keys] == runs
    assert count_conflicts(second) - before < 10, "the engine kept assuming that the keys were new"


def check_saved_step(first, second, value):
    post(first, "worker/register", protocol=1, worker="w", lease_ms=600_000, tasks=[{"name": "pay"}])
    run = post(first, "runs", task="pay")["id"]

    def claim_and_send(server, *commands):
        claimed = post(server, "worker/claim", worker="w", queues=["pay"], tasks=["pay"], lease_ms=600_000)
        for command in commands:
            lease = claimed["runs"][0]["lease"]
            [result] = post(server, "worker/commands", worker="w", commands=[{**command, "lease": lease}])["results"]
            assert "error" not in result, result

    claim_and_send(first, {"type": "save_step", "name": "charge", "value": value}, {"type": "release"})
    claim_and_send(second, {"type": "save_step", "name": "charge", "value": "second"})
    steps = second.ask("GET", f"/v1/runs/{run}/steps")[1]["steps"]
    assert [(step["name"], step["result"]) for step in steps] == [("charge", value)]


def check_claim_after_handover(first, second):
    """After a waiting claim has received a new run, the engine expects the next claim to find nothing."""
    post(first, "worker/register", protocol=1, worker="m", lease_ms=600_000, tasks=[{"name": "mail"}])

    def claim(request_id, **options):
        fields = {"worker": "m", "queues": ["mail"], "tasks": ["mail"], "lease_ms": 600_000, **options}
        return [run["run"] for run in post(first, "worker/claim", request_id=request_id, **fields)["runs"]]

    with ThreadPoolExecutor(1) as pool:
        for number in range(4):
            waiting = pool.submit(claim, f"waiting-{number}", wait_ms=30_000)
            time.sleep(0.1)
            handed_over = post(first, "runs", task="mail")["id"]
            assert waiting.result() == [handed_over]
            queued = [post(second, "runs", task="mail")["id"]] if number > 1 else []
            assert claim(f"next-{number}") == queued
            assert claim(f"waiting-{number}") == [handed_over], "a repeated claim must return its run"


def find_rows_of_another_engine(database, work):
    with running(database), serving(database.url, work) as first, serving(database.url, work) as second:
        check_claim_after_handover(first, second)
        check_duplicates(first, second)
        for value in "packed", "too large to be packed" * 100:
            check_saved_step(first, second, value)


def on_postgres(work):
    find_rows_of_another_engine(Postgres(work), work)


def on_valkey(work):
    find_rows_of_another_engine(Valkey(work), work)


run_cases([on_postgres, on_valkey])
