"""A worker skips limited runs of other tasks. Beyond 16 unregistered names in a queue, only registered tasks count."""

import json

from servers import run_cases, serving

UNREGISTERED = [f"job.{number}" for number in range(16)]  # No two of these share a bit in the queue's estimate.


def post(server, route, **fields):
    status, response = server.ask("POST", f"/v1/{route}", json.dumps(fields))
    assert status == 200, response
    return response


def at_the_bound(work):
    def submit(task):
        post(server, "runs", task=task, queue="shared", policy={"limits": ["api"]})

    def claim(worker, request_id):
        fields = {"worker": worker, "request_id": request_id, "lease_ms": 600_000, "queues": ["shared"], "max": 100}
        return sorted(run["task"] for run in post(server, "worker/claim", **fields)["runs"])

    with serving(f"sqlite:{work}/runs.db", work) as server:
        server.call("set_limit", limit="api", running=100)
        for name in "mail", "ship":
            tasks = [{"name": name, "queue": "shared"}]
            post(server, "worker/register", worker=name, protocol=1, sdk="python/0.4.0", lease_ms=600_000, tasks=tasks)
        for name in UNREGISTERED:
            submit(name)
        assert claim("mail", "at the bound") == []
        for name in "ship", "seventeenth", "mail":
            submit(name)
        assert claim("mail", "beyond the bound") == ["mail", "seventeenth"]
        assert claim("ship", "registered") == ["ship"]
        assert claim("any", "the rest") == sorted(UNREGISTERED)


run_cases([at_the_bound])
