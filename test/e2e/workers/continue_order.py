"""Every eighth time that a run continues as new, it goes behind the runs that already wait (S-2)."""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable
from typing import Any

from e2e.support.http_api import Server, run_cases, serving

DAY_MS = 86_400_000
TURN = 8
WORKER = {"worker_id": "w", "worker_instance_id": "w"}


def call(server: Server, operation: str, **arguments: Any) -> Any:
    """Returns the fields of the result, without the name of its outcome."""
    result = server.operation(operation, **arguments)
    return result.get("Claimed") or result.get("Granted") or result


def claim(server: Server, queue: str, **fields: Any) -> Any:
    result = call(server, "apply_commands", lane_ids=[queue], max=1, lease_ttl_ms=DAY_MS, **WORKER, **fields)
    return result["runs"][0]["task"]


def assert_turns(server: Server, claim_next: Callable[[], Any]) -> None:
    """Expects two runs that have not continued yet."""
    order = []
    for _ in range(2 * TURN + 1):
        run = claim_next()
        order.append(run["execution_id"])
        time.sleep(0.002)  # runs are ordered by the millisecond
        server.operation("begin_again", handle=run["handle"])
    assert order[0] != order[TURN], order
    assert order == [order[0]] * TURN + [order[TURN]] * TURN + [order[0]], order


def start_two_runs(server: Server, queue: str) -> None:
    """Both runs are released again, because first starts would alternate with returning runs."""
    for _ in range(2):
        server.submit("loop", queue=queue)
    release_two_runs(server, queue)


def release_two_runs(server: Server, queue: str) -> None:
    commands = [{"type": "release", "handle": claim(server, queue)["handle"]} for _ in range(2)]
    server.operation("apply_commands", commands=commands)


def workers(server: Server) -> None:
    start_two_runs(server, "plain")
    assert_turns(server, lambda: claim(server, "plain", request_id=str(uuid.uuid4())))
    start_two_runs(server, "embedded")
    assert_turns(server, lambda: claim(server, "embedded"))


def grants(server: Server) -> None:
    def claim_with_grant() -> Any:
        grant = call(server, "claim_for_worker", lane_id="grants", grant_ttl_ms=60_000, **WORKER)
        lease = {"lane_id": "grants", "lease_id": str(uuid.uuid4()), "lease_ttl_ms": DAY_MS}
        result = call(server, "claim_resumed_execution", execution_id=grant["execution_id"], **lease, **WORKER)
        return result.get("claimed", result)

    start_two_runs(server, "grants")
    assert_turns(server, claim_with_grant)


def custom_scheduler(server: Server) -> None:
    run = server.submit("loop", queue="custom")
    for _ in range(TURN):
        lease = call(server, "issue_grant_and_claim", execution_id=run, lane_id="custom", lease_duration_ms=60_000)
        server.operation("begin_again", handle=lease["handle"])
        assert run[-36:] in str(server.operation("scan_eligible_executions", lane_id="custom", limit=9))


def failure_handlers(server: Server) -> None:
    tasks = [{"name": "job", "after_failure": True}, {"name": "job.after_failure", "queue": "job"}]
    server.ok("POST", "/v1/worker/register", {"protocol": 1, "worker": "w", "lease_ms": DAY_MS, "tasks": tasks})
    for _ in range(2):
        server.operation("cancel_execution", execution_id=server.submit("job", queue="override"))
    release_two_runs(server, "override")
    assert_turns(server, lambda: claim(server, "override"))
    # One of the two handlers is still requeued.
    by_task = {"lane_ids": ["job"], "kinds": ["job.after_failure"], "max": 9, "lease_ttl_ms": DAY_MS}
    assert len(call(server, "claim_tasks", **by_task, **WORKER)["tasks"]) == 2


if __name__ == "__main__":
    with serving("memory:") as started:
        run_cases(started, [workers, grants, custom_scheduler, failure_handlers])
