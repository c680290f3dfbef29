"""A call that changes nothing succeeds although another engine has outdated the cache."""

import json

from servers import Postgres, Valkey, run_cases, running, serving

ROUNDS = 5  # background work can refresh the cache at any time


def call_after_another_engine(work, database, parameters, operation, **arguments):
    url = database.url + parameters
    with running(database), serving(url, work) as first, serving(url, work) as second:
        worker = {"protocol": 1, "worker": "w", "lease_ms": 600_000, "tasks": [{"name": "ship"}]}
        status, response = first.ask("POST", "/v1/worker/register", json.dumps(worker))
        assert status == 200, response
        for number in range(ROUNDS):
            for server in first, second:
                server.call("set_limit", limit=f"limit-{server.port}", running=number + 1)
            first.call(operation, **arguments)


def active_task_on_postgres(work):
    call_after_another_engine(work, Postgres(work), "", "set_task_state", name="ship", state="active")


def active_task_on_valkey(work):
    call_after_another_engine(work, Valkey(work), "", "set_task_state", name="ship", state="active")


def subject_without_events_on_shards(work):
    call_after_another_engine(work, Valkey(work), "?shards=2", "erase_subject", subject="customer-1")


run_cases([active_task_on_postgres, active_task_on_valkey, subject_without_events_on_shards])
