"""A valid call for each operation, route and MCP tool that limited tokens may use (see limited_tokens.py).

A string that starts with `$` stands for that value of the test's target, which is a new run of another team.
"""

from __future__ import annotations

import dataclasses
from typing import Any

HOUR_MS = 3_600_000


@dataclasses.dataclass(frozen=True)
class Sample:
    arguments: dict[str, Any]
    state: str = "running"  # of the target's run
    reveals: str | None = None  # for calls that filter: a pattern that only the owner's response may match
    is_public: bool = False  # the response has no data of any team
    owner: str = "owner"  # the token that the call must succeed with


def of_run(run_state: str = "running", /, **arguments: Any) -> Sample:
    return Sample({"execution_id": "$run", **arguments}, run_state)


def of_lease(**arguments: Any) -> Sample:
    return Sample({"handle": "$handle", **arguments})


def listing(reveals: str = "secret", run_state: str = "running", /, **arguments: Any) -> Sample:
    return Sample(arguments, run_state, reveals)


def each(names: str, sample: Sample) -> dict[str, Sample]:
    return dict.fromkeys(names.split(), sample)


PUBLIC = Sample({}, is_public=True)
WORKER = {"worker_id": "$task", "worker_instance_id": "$task"}
CLAIM = {**WORKER, "lease_ttl_ms": HOUR_MS}
NEW_RUN = {"execution_kind": "$task", "lane_id": "$task"}
LEASES = Sample({"items": [{"handle": "$handle"}]})
SIGNAL = {
    "execution_id": "$run",
    "waitpoint_id": "$uuid",
    "waitpoint_token": "$token",
    "signal_id": "$uuid",
    "signal_name": "go",
}
SUSPENSION = {
    "suspension_id": "$uuid",
    "reason_code": "WaitingForApproval",
    "waitpoints": [{"waitpoint_id": "$uuid", "waitpoint_key": "k"}],
    "resume_condition": {"Single": {"waitpoint_key": "k", "matcher": "Wildcard"}},
}

OPERATIONS = {
    **each("capabilities ping server_time_ms", PUBLIC),
    **each(
        """create_run_token describe_execution describe_run get_execution_namespace get_execution_tags
        list_attempts list_events list_pending_waitpoints list_steps read_current_attempt_index
        read_execution_context read_execution_info read_execution_state read_history read_run_history read_run_stream
        read_total_attempt_count read_values resolve_execution_flow_id revoke_lease auto_reclaim why""",
        of_run(),
    ),
    "cancel_execution": of_run("queued"),
    **each("get_execution_result preview_retry replay_execution wait_execution", of_run("completed")),
    "read_summary": of_run("logging", attempt_index=0),
    "read_stream": of_run("logging", attempt_index=0, count_limit=10, to="end", **{"from": "start"}),
    "tail_stream": of_run("logging", after="0-0", attempt_index=0, count_limit=10),
    **each("list_step_attempts read_step send_request send_signal signal_run", of_run("asking", name="ship")),
    "answer_approval": of_run("asking"),
    "read_reply": of_run("requested", name="ship", idempotency_key="k"),
    "read_exec_core_fields": of_run(partition="$partition", names=["lane_id"]),
    "get_execution_tag": of_run(key="a.b"),
    "set_execution_tag": of_run(key="a.b", value="new"),
    "set_execution_tags": of_run(tags={"a.b": "new"}),
    "change_priority": of_run("queued", new_priority=7),
    "place_hold": of_run("queued"),
    "release_hold": of_run("held"),
    "pause_run": of_run("queued"),
    "unpause_run": of_run("held"),
    "edit_run": of_run("queued", delay_ms=60_000),
    "dismiss_run": of_run("failed"),
    "retry_now": of_run("retrying"),
    "resume_execution": of_run("suspended", trigger_type="operator"),
    "deliver_signal": Sample(SIGNAL, "suspended"),
    "deliver_signals": Sample({"items": [SIGNAL]}, "suspended"),
    "deliver_approval_signal": of_run(
        "suspended", lane_id="$task", waitpoint_id="$uuid", signal_name="approved", idempotency_suffix="a"
    ),
    "read_waitpoint_token": listing("$token", "suspended", execution_id="$run", waitpoint_id="$uuid"),
    **each("await_children begin_again cancel complete fail observe_signals renew wait_children", of_lease()),
    **each("save_step fail_step", of_lease(name="step")),
    "await_step": of_lease(name="step", wait_ms=HOUR_MS),
    "append_frame": of_lease(bytes="e30="),
    "append_frames": of_lease(frames=[{"bytes": "e30="}]),
    "create_waitpoint": of_lease(waitpoint_key="k", expires_in_ms=HOUR_MS),
    "delay": of_lease(delay_until=2**42),
    "emit_events": of_lease(values=["1"]),
    "progress": of_lease(percent=5),
    "suspend": of_lease(**SUSPENSION),
    "start_child": of_lease(name="child", **NEW_RUN),
    "complete_and_claim": of_lease(lane_ids=["$task"], **CLAIM),
    **each("complete_many fail_many renew_many", LEASES),
    "apply_commands": Sample({"commands": [{"type": "finish", "handle": "$handle"}]}),
    "watch_runs": listing("secret", "cancelling", runs=[{"handle": "$handle"}]),
    "claim": listing("handle", "queued", lane_id="$task", **CLAIM),
    "claim_task": listing("$id", "queued", lane_ids=["$task"], **CLAIM),
    "claim_tasks": listing("$id", "queued", lane_ids=["$task"], max=5, **CLAIM),
    "submit": Sample(NEW_RUN),
    **each("submit_many create_executions", Sample({"items": [NEW_RUN]})),
    "create_execution": Sample({"execution_id": "$new_run", **NEW_RUN}),
    **each("delete_schedule get_schedule pause_schedule resume_schedule run_schedule", Sample({"name": "$task"})),
    "edit_schedule": Sample({"name": "$task", "overlap": "allow"}),
    "backfill_schedule": Sample({"name": "$task", "from": 1000, "until": 2000}),
    "put_schedule": Sample({"name": "$task", "expression": "0 1 29 2 *", **NEW_RUN}),
    **each("heartbeat_worker mark_worker_dead renew_worker", Sample({"worker_instance_id": "$task"})),
    "retire_worker": Sample({"worker_instance_id": "$task", "crashed": True}),
    "register_worker": Sample({**WORKER, "lanes": ["$task"], "liveness_ttl_ms": HOUR_MS}),
    "register_tasks": Sample({"worker_instance_id": "$uuid", "liveness_ttl_ms": HOUR_MS, "tasks": [{"name": "$task"}]}),
    "register_lane": Sample({"lane_id": "$task", "required_capabilities": "gpu"}, owner="admin"),
    "set_task_state": Sample({"name": "$task", "state": "paused"}),
    "set_lane_state": Sample({"lane_id": "$task", "state": "paused"}, owner="queue-owner"),
    "describe_lane": listing("registered_at", lane_id="$task"),
    "publish_event": Sample({"name": "$task"}),
    "describe_published_event": Sample({"event": "$event"}, "published"),
    "list_published_events": listing("secret", "published"),
    **each("list_lanes list_schedules list_tasks list_workers", listing(limit=5)),
    "query_executions": listing(execution_kind="$task"),
    "count_stuck_runs": listing("secret", "unserved"),
    **each("count_runs read_stats", listing()),
    **each("list_approvals list_waits", listing("secret", "asking")),
    "search": listing("secret", words="secret"),
    "find_executions": listing("$id", idempotency_key="$task"),
    "resolve_run": Sample({"run": "$task"}),
    "check_input": Sample({"execution_kind": "$task"}, is_public=True),
    "read_open_histories": listing(execution_ids=["$run"]),
    **each(
        "subscribe_completion subscribe_instance_tags subscribe_lease_history",
        listing("$id", "completed", cursor="$cursor"),
    ),
    "subscribe_signal_delivery": listing("$id", "signaled", cursor="$cursor"),
}

# The routes that are not in the table of named routes. Their paths get the target's run, task and event.
ROUTES = {
    **{f"GET {path}": PUBLIC for path in ("/healthz", "/readyz", "/v1/openapi.json", "/v1/token", "/v1/whoami")},
    **{f"GET /v1/{path}": listing() for path in ("runs", "histories", "tasks", "overview", "changes")},
    **{f"GET /v1/runs/{{run}}{path}": Sample({}) for path in ("", "/steps", "/history", "/values", "/values/{name}")},
    "GET /metrics": Sample({}, owner="read"),
    "GET /v1/counts": listing('"count":[1-9]|"running":[1-9]'),
    "GET /v1/approvals": listing("secret", "asking"),
    "GET /v1/runs/{run}/stream": Sample({}, "completed"),
    "GET /v1/runs/{run}/attempts": Sample({"step": "ship"}, "asking"),
    "POST /v1/runs": Sample({"task": "$task"}),
    "POST /v1/runs/batch": Sample({"runs": [{"task": "$task"}]}),
    "POST /v1/runs/{run}/signals/{name}": Sample({}),
    "POST /v1/runs/{run}/requests/{name}": Sample({"?": "wait=1ms"}),
    "POST /v1/runs/{run}/approve": Sample({}, "asking"),
    "POST /v1/runs/{run}/pause": Sample({}, "queued"),
    "POST /v1/runs/{run}/unpause": Sample({}, "held"),
    "POST /v1/runs/{run}/edit": Sample({"input": 1}, "queued"),
    "POST /v1/runs/{run}/cancel": Sample({}),
    "POST /v1/runs/{run}/token": Sample({}),
    "POST /v1/runs/{run}/dismiss": Sample({}, "failed"),
    "POST /v1/runs/{run}/retry": Sample({}, "failed"),
    "POST /v1/runs/{run}/replay": Sample({"rerun": True}, "completed"),
    "POST /v1/runs/{run}/retry-now": Sample({}, "retrying"),
    "POST /v1/schedule": Sample({"name": "$uuid", "cron": "0 1 29 2 *", "task": "$task"}),
    "POST /v1/unschedule": Sample({"name": "$task"}),
    "GET /v1/tasks/{task}": Sample({}),
    "POST /v1/tasks/{task}/pause": Sample({}),
    "POST /v1/tasks/{task}/resume": Sample({}),
    "POST /v1/publish": Sample({"name": "$task"}),
    "GET /v1/published": listing("secret", "published"),
    "GET /v1/published/{event}": Sample({}, "published"),
    "POST /v1/worker/register": Sample(
        {"worker": "$uuid", "protocol": 1, "lease_ms": HOUR_MS, "tasks": [{"name": "$task"}]}
    ),
    "POST /v1/worker/claim": Sample(
        {"worker": "w", "request_id": "$uuid", "lease_ms": HOUR_MS, "queues": ["$task"], "tasks": ["$task"]}, "queued"
    ),
    "POST /v1/worker/commands": Sample({"worker": "w", "commands": [{"type": "finish", "lease": "$lease"}]}, "leased"),
    "POST /v1/worker/steps": Sample({"lease": "$lease"}, "leased"),
    "POST /v1/worker/events": listing(r'"events":\[\]', "leased", worker="w", runs=[{"lease": "$lease"}]),
    "POST /v1/worker/heartbeat": listing(r'"lost":\[\]', "leased", worker="w", leases=["$lease"]),
    "POST /v1/worker/leave": Sample({"worker": "$task"}),
}

# Such routes whose operations have the rule DENY.
DENIED_ROUTES = {"DELETE /v1/runs/{run}": "erase_run", "GET /v1/audit": "list_audit_entries"}

TOOLS = {
    **each("list_tasks search_runs get_statistics", listing()),
    **each("describe_run list_steps read_logs cancel_run", Sample({"run": "$run"})),
    "preview_retry": Sample({"run": "$run"}, "failed"),
    "retry_run": Sample({"run": "$run", "finished_at": 2**50}, "failed"),
    "signal_run": Sample({"run": "$run", "name": "ship"}, "asking"),
    "approve_run": Sample({"run": "$run", "asked_at": "$asked_at"}, "asking"),
    "start_run": Sample({"task": "$task"}),
}
