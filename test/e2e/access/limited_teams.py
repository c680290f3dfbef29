"""A limited token is enough for a team's own work, and has no indirect way to another team's."""

from __future__ import annotations

import os
import subprocess
import uuid
from typing import Any

from e2e.support.access_world import entry, environment_of, ff_as, serving_with
from e2e.support.http_api import ALL_SCOPES, Response, Server, run_cases
from servers import until

TOKENS = [
    entry("billing", tasks=["billing.*", "invoice"], events=["billing.*"]),
    entry("shell", tasks=["shell"]),
]
LEASE_MS = 600_000


def post(server: Server, path: str, /, **body: Any) -> Response:
    return server.request("POST", f"/v1/{path}", body, "billing")


def expect_forbidden(response: Response) -> None:
    assert '"code":"forbidden"' in response.text, response.text


def register(server: Server, *tasks: dict[str, Any], token: str = "billing", **fields: Any) -> Response:
    body = {"worker": str(uuid.uuid4()), "protocol": 1, "lease_ms": LEASE_MS, "tasks": tasks, **fields}
    return server.request("POST", "/v1/worker/register", body, token)


def claim(server: Server, task: str, queue: str = "default") -> str:
    def try_claim() -> Any:
        fields = {"request_id": str(uuid.uuid4()), "lease_ms": LEASE_MS, "queues": [queue], "tasks": [task]}
        return post(server, "worker/claim", worker="w", **fields).json["runs"]

    return str(until(try_claim)[0]["lease"])


def command(server: Server, lease: str, kind: str, **fields: Any) -> Response:
    return post(server, "worker/commands", worker="w", commands=[{"type": kind, "lease": lease, **fields}])


def duplicate_key_does_not_return_another_teams_run(server: Server) -> None:
    for number in range(8):
        fields = {"lane_id": "shared", "idempotency_key": f"order-{number}"}
        server.operation("submit", execution_kind="mail.send", **fields)
        assert "Created" in post(server, "ops/submit", execution_kind="billing.keyed", **fields).json
        fields["idempotency_key"] += "-of-queue"
        server.operation("create_executions", items=[{"execution_kind": "mail.send", **fields}])
        items = [{"execution_kind": "billing.keyed", **fields}]
        assert "forbidden" in post(server, "ops/create_executions", items=items).text


def children_and_event_waits_stay_within_the_limits(server: Server) -> None:
    server.submit("billing.parent")
    lease = claim(server, "billing.parent")
    expect_forbidden(command(server, lease, "start_child", name="child", task="mail.send"))
    expect_forbidden(command(server, lease, "wait", name="event", event="mail.sent"))
    assert "waiting" in command(server, lease, "start_child", name="child", task="billing.child").text
    assert "waiting" in command(server, lease, "wait", name="event", event="billing.paid").text


def subscriptions_stay_within_the_limits(server: Server) -> None:
    for field in ("on", "cancel_on"):
        expect_forbidden(register(server, {"name": "billing.listen", field: ["mail.sent"]}))
        assert register(server, {"name": "billing.listen", field: ["billing.due"]}).status == 200


def doctor_names_events_that_a_token_reads_through_its_runs(server: Server) -> None:
    register(server, {"name": "billing.welcome", "on": ["user.created", "billing.opened"]}, token=ALL_SCOPES)
    server.submit("billing.waiting")
    lease = claim(server, "billing.waiting", "billing.waiting")
    wait = {"type": "wait", "lease": lease, "name": "event", "event": "user.deleted"}
    server.request("POST", "/v1/worker/commands", {"worker": "w", "commands": [wait]})
    printed = ff_as(server, "admin", "doctor").stdout
    assert '"user.created" but can read it through task "billing.welcome"' in printed, printed
    assert '"user.deleted" but can read it through task "billing.waiting"' in printed, printed
    assert "billing.opened" not in printed


def failure_handler_belongs_to_its_task(server: Server) -> None:
    expect_forbidden(register(server, {"name": "mail.send.after_failure"}))
    tasks = {"name": "invoice", "after_failure": True}, {"name": "invoice.after_failure", "queue": "invoice"}
    assert register(server, *tasks).status == 200
    run = server.submit("invoice")
    claim(server, "invoice", "invoice")
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    claim(server, "invoice.after_failure", "invoice")


def names_of_another_team_cannot_be_taken_over(server: Server) -> None:
    assert register(server, {"name": "mail.digest"}, token="work", worker="mailer", app="mail").status == 200
    expect_forbidden(register(server, {"name": "billing.sync"}, worker="mailer"))
    expect_forbidden(register(server, {"name": "billing.sync"}, app="mail"))
    schedule = {"name": "digest", "cron": "0 0 29 2 *"}
    server.ok("POST", "/v1/schedule", {"task": "mail.digest", **schedule})
    expect_forbidden(post(server, "schedule", task="billing.sync", **schedule))


def shared_limit_can_be_used_but_not_changed(server: Server) -> None:
    task = {"name": "billing.limited", "limits": ["smtp"]}
    for running in (2, 9876):
        assert register(server, task, limits=[{"name": "smtp", "running": running}]).status == 200
    assert 9876 not in server.operation("list_limits")["limits"][0].values()
    assert post(server, "runs", task="billing.limited").status == 200
    claim(server, "billing.limited", "billing.limited")


def flows_and_budgets_cannot_be_joined(server: Server) -> None:
    run = {"execution_kind": "billing.join", "lane_id": "billing"}
    expect_forbidden(post(server, "ops/submit", flow_id=str(uuid.uuid4()), **run))
    expect_forbidden(post(server, "ops/submit", policy={"budget_ids": [str(uuid.uuid4())]}, **run))


def lists_and_claims_pass_another_teams_backlog(server: Server) -> None:
    own = []
    for _ in range(3):
        server.ok("POST", "/v1/runs/batch", {"runs": [{"task": "mail.bulk", "queue": "busy"}] * 150})
        own.append(server.submit("billing.rare", queue="busy"))
    listed, page = [], {"next_cursor": None}
    while "next_cursor" in page:
        page = post(server, "ops/query_executions", lane_id="busy", limit=1, cursor=page["next_cursor"]).json
        listed += [run["execution_kind"] for run in page["executions"]]
    assert listed == ["billing.rare"] * len(own)
    worker = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": LEASE_MS}
    for _ in own:
        assert "billing.rare" in post(server, "ops/claim_task", lane_ids=["busy"], **worker).text
    assert "mail.bulk" not in post(server, "ops/claim_task", lane_ids=["busy"], **worker).text


def everyday_commands_work(server: Server) -> None:
    def ff(line: str) -> str:
        result = ff_as(server, "shell", *line.split())
        assert result.returncode == 0, (line, result.stderr)
        assert "mail." not in result.stdout, line
        assert "unlimited" not in result.stderr, (line, result.stderr)
        return result.stdout.strip()

    run = ff("submit shell -p ada")
    for verb in ("why", "hold", "release-hold"):
        ff(f"{verb} {run}")
    worker = [os.environ["FF"], "work", "shell", "--", "tr", "a-z", "A-Z"]
    with subprocess.Popen(worker, env=environment_of(server, "shell")) as process:
        try:
            ff(f"wait {run}")
        finally:
            process.terminate()
    assert ff(f"result {run}") == "ADA"
    for verb in ("get", "logs", "input", "state", "steps", "attempts", "events", "tags", "rerun", "cancel"):
        ff(f"{verb} {run}")
    for line in ("list", "search shell", "stats", "tasks", "workers", "queues", "suspended", "published", "top --once"):
        ff(line)


def approval_commands_work(server: Server) -> None:
    run = server.submit("billing.ask", queue="asks", key="refund-7")
    lease = claim(server, "billing.ask", "asks")
    command(server, lease, "wait", name="refund", signal="refund", question="Refund it?")
    command(server, lease, "suspend")
    assert "Refund it?" in ff_as(server, "billing", "suspended").stdout
    assert "Refund it?" not in ff_as(server, "shell", "suspended").stdout
    assert ff_as(server, "shell", "approve", run).returncode != 0
    approved = ff_as(server, "billing", "approve", "refund-7")
    assert approved.returncode == 0, approved.stderr


if __name__ == "__main__":
    for store_url in ("sqlite:test.db", "memory:teams?shards=3"):
        with serving_with({"tokens": TOKENS}, store_url) as running_server:
            run_cases(
                running_server,
                [
                    duplicate_key_does_not_return_another_teams_run,
                    children_and_event_waits_stay_within_the_limits,
                    subscriptions_stay_within_the_limits,
                    doctor_names_events_that_a_token_reads_through_its_runs,
                    failure_handler_belongs_to_its_task,
                    names_of_another_team_cannot_be_taken_over,
                    shared_limit_can_be_used_but_not_changed,
                    flows_and_budgets_cannot_be_joined,
                    lists_and_claims_pass_another_teams_backlog,
                    everyday_commands_work,
                    approval_commands_work,
                ],
            )
