"""A retry starts only unsuccessful work that is still wanted. Most of these tasks are not registered."""

import json
import os
import subprocess
from typing import Any

from e2e.recovery.compensation import DONE, ERROR, Shop, advance, child, fail, get, save, undo
from e2e.support.http_api import ALL_SCOPES, Response, Server, run_cases, serving
from servers import until

DAY_MS = 86_400_000


def finish(server: Server, task: str, operation: str, **submission: Any) -> str:
    """Submits a run, and ends it with a low-level call, as a shell worker does."""
    run = server.submit(task, queue=task, **submission)
    claim = {"lane_ids": [task], "worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": DAY_MS}
    server.operation(operation, handle=server.operation("claim_task", **claim)["Claimed"]["task"]["handle"])
    return run


def retry(server: Server, run: str, **options: object) -> Response:
    return server.request("POST", f"/v1/runs/{run}/retry", options)


def rejection(response: Response) -> str:
    assert response.problem[:2] == (409, "replay_not_allowed"), response.text
    return str(response.json["context"]["reason"])


def retry_by_filter(server: Server, task: str, *options: str) -> str:
    result = server.ff("retry", f"--task={task}", "--yes", *options)
    assert result.returncode == 0, result
    return result.stderr


def statuses(server: Server, *runs: str) -> list[str]:
    return [get(server, run)["status"] for run in runs]


def a_completed_run_needs_a_rerun(server: Server) -> None:
    run = finish(server, "payout", "complete", key="payout-7")
    result = server.ff("retry", "payout-7", "--force")
    assert result.returncode == 1 and "payout-7 has completed; to run it again, use ff rerun" in result.stderr, result
    assert "--force" not in result.stderr + server.ff("retry", run, "--dry-run").stdout
    assert "use ff rerun" in server.ff("retry", "--task=payout", "--status=completed", "--yes").stderr
    assert "no matching runs" in server.ff("rerun", "--task=payout", "--yes").stderr
    for options in {}, {"rerun": False}, {"force": True}, {"fresh": True}, {"skip_replaced": True}:
        assert rejection(retry(server, run, **options)) == "completed"
    assert rejection(server.request("POST", f"/v1/runs/{run}/replay", {})) == "completed"
    assert retry(server, run, dry_run=True).json["outcome"] == "reject"
    assert statuses(server, run) == ["completed"]

    by_id, by_filter, over_http = (finish(server, task, "complete") for task in ("by-id", "by-filter", "over-http"))
    assert server.ff("rerun", by_id).returncode == 0
    assert server.ff("rerun", "--task=by-filter", "--status=completed", "--yes").returncode == 0
    assert retry(server, over_http, rerun=True).status == 200
    assert statuses(server, by_id, by_filter, over_http) == ["queued"] * 3


def a_completed_handler_with_an_incomplete_undo_can_be_retried(server: Server) -> None:
    shop = Shop(server, after_failure=True)
    shop.begin(save("charge"), ERROR)
    handler = shop.handle(undo("charge"), fail("refund"), DONE)["run"]
    assert retry(server, handler).status == 200
    shop.handle(undo("charge"), save("refund"), DONE)
    assert rejection(retry(server, handler)) == "completed"


def mcp_rejects_a_completed_run(server: Server) -> None:
    run = finish(server, "agent", "complete")
    finished_at = server.ok("GET", f"/v1/runs/{run}")["finished_at"]
    client = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
    environment = os.environ | {"FF_URL": server.origin, "FF_API_TOKEN": ALL_SCOPES}
    for options, status in ({}, "completed"), ({"rerun": True}, "queued"):
        call = {"name": "retry_run", "arguments": {"run": run, "finished_at": finished_at, **options}}
        requests = [
            {"id": 1, "method": "initialize", "params": client},
            {"id": 2, "method": "tools/call", "params": call},
        ]
        lines = "".join(json.dumps({"jsonrpc": "2.0", **request}) + "\n" for request in requests)
        command = [os.environ["FF"], "mcp", "--allow-writes"]
        output = subprocess.run(command, env=environment, input=lines, capture_output=True, text=True, check=True)
        assert ("has completed" in output.stdout, statuses(server, run)) == (not options, [status]), output


def the_low_level_routes_keep_their_meaning(server: Server) -> None:
    def post(run: str, action: str) -> Response:
        partition, uuid = run.split(".")
        path = f"/v1/executions/%7Bfp:{partition}%7D:{uuid}/{action}"
        return server.request("POST", path, {"reason": "unwanted"})

    completed, failed = finish(server, "low-1", "complete"), finish(server, "low-2", "fail")
    cancelled = server.submit("low-3")
    assert post(cancelled, "cancel").status == 200
    assert post(failed, "cancel").problem[1] == "execution_not_active"
    assert [post(run, "replay").status for run in (completed, failed, cancelled)] == [200] * 3


def every_cancellation_dismisses_its_run(server: Server) -> None:
    wanted, failed = finish(server, "ship", "fail"), finish(server, "ship", "fail")
    by_worker, queued = finish(server, "ship", "cancel"), server.submit("ship")
    for run in failed, queued:
        assert server.ff("cancel", run).returncode == 0
    assert "3 skipped: a cancellation has dismissed them" in retry_by_filter(server, "ship", "--force")
    assert statuses(server, wanted, failed, by_worker, queued) == ["queued", "failed", "cancelled", "cancelled"]
    for run in failed, by_worker, queued:
        assert rejection(retry(server, run)) == "cancelled"
        assert retry(server, run, force=True).json["status"] == "queued"


def a_bulk_retry_skips_an_expired_run(server: Server) -> None:
    failed, code = finish(server, "send", "fail"), server.submit("send", expires="1ms")
    advance(server, 2)
    until(lambda: statuses(server, code) == ["timed_out"], "the code to expire")
    for options in [], ["--skip-expired", "--keep-start"]:
        assert "1 skipped: they expired" in retry_by_filter(server, "send", *options)
    assert statuses(server, failed, code) == ["queued", "timed_out"]
    assert retry(server, code, skip_expired=True, keep_start=True).json["status"] == "queued"


def a_bulk_retry_skips_the_child_of_a_completed_parent(server: Server) -> None:
    shop, bank = Shop(server), Shop(server)
    parent = shop.begin(child("pay", bank))
    payment = bank.resume(ERROR)["run"]
    shop.do(DONE)
    assert "1 skipped: an ancestor has completed" in retry_by_filter(server, bank.name)
    advance(server, 2 * DAY_MS)
    until(lambda: server.request("GET", f"/v1/runs/{parent}").status == 404, "the parent to be deleted")
    assert rejection(retry(server, payment, skip_replaced=True)) == "parent_completed"
    assert retry(server, payment).json["status"] == "queued"


def a_retry_keeps_a_future_start(server: Server) -> None:
    run = server.submit("renew", start_at="2099-03-04T05:06:00Z")
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    assert server.ff("retry", run, "--force").returncode == 0
    assert statuses(server, run) == ["scheduled"]
    assert server.ff("edit", run, "--now").returncode == 0
    assert statuses(server, run) == ["queued"]


def a_past_deadline_date_needs_force(server: Server) -> None:
    deadline = server.operation("server_time_ms")["now_ms"] + DAY_MS
    run = server.operation("submit", execution_kind="offer", deadline_at=deadline)["Created"]["execution_id"]
    run = run.removeprefix("{fp:").replace("}:", ".")
    advance(server, DAY_MS)
    until(lambda: statuses(server, run) == ["timed_out"], "the deadline to end the run")
    assert "1 skipped: their deadlines are dates" in retry_by_filter(server, "offer", "--force")
    assert rejection(retry(server, run)) == rejection(retry(server, run, fresh=True)) == "deadline_passed"
    assert retry(server, run, force=True).status == 200
    advance(server, DAY_MS)
    assert statuses(server, run) == ["queued"]


def a_cancelled_key_rejects_a_different_input(server: Server) -> None:
    def submit(value: str, **options: str) -> Response:
        return server.request("POST", "/v1/runs", {"task": "sync", "key": "row-1", "input": value, **options})

    run = submit("wrong").json["id"]
    assert submit("corrected").json["id"] == run
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    assert submit("wrong").json["id"] == run
    rejected = submit("corrected")
    assert (rejected.problem, rejected.json["context"]["run_id"]) == ((409, "duplicate_run", "key"), run), rejected
    assert "pass --on-conflict replace" in server.ff("submit", "sync", "--key=row-1", "--payload=1").stderr
    assert submit("corrected", on_conflict="replace").json["status"] == "queued"


CASES = [
    a_completed_run_needs_a_rerun,
    a_completed_handler_with_an_incomplete_undo_can_be_retried,
    mcp_rejects_a_completed_run,
    the_low_level_routes_keep_their_meaning,
    every_cancellation_dismisses_its_run,
    a_bulk_retry_skips_an_expired_run,
    a_bulk_retry_skips_the_child_of_a_completed_parent,
    a_retry_keeps_a_future_start,
    a_past_deadline_date_needs_force,
    a_cancelled_key_rejects_a_different_input,
]

if __name__ == "__main__":
    with serving("memory:", FF_DEV_MODE="1", FF_TEST_CLOCK="1") as started:
        run_cases(started, CASES)
