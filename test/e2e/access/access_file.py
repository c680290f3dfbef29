"""Validation and reloading of the access file, and users who sign in through a proxy."""

from __future__ import annotations

import copy
import json
import os
import random
import select
import subprocess
from typing import Any

from e2e.support.access_world import digest, entry, ff_as, replace_policy, serving_with
from e2e.support.http_api import EventReader, Response, Server, receive, run_cases

ORIGIN = "https://runs.example"
POLICY: dict[str, Any] = {
    "tokens": [entry("billing", tasks=["billing.*"]), entry("mail", queues=["mail"]), entry("everything")],
    "proxy": {
        "secret_hashes": [digest("proxy secret")],
        "origin": ORIGIN,
        "user_header": "X-User",
        "groups_header": "X-Groups",
        "groups": [
            {"name": "staff", "scopes": "viewer"},
            {"name": "finance", "scopes": "operator", "tasks": ["billing.*"]},
            {"name": "support", "scopes": "viewer", "tasks": ["mail.*"]},
        ],
    },
}
WRONG_TYPES: list[Any] = [None, True, 7, {}, "", [[]], [None], [""], "a\0b"]
BAD_PATTERNS = ["billing.*", ["*.send"], ["a**"], ["x" * 5000], ["a"] * 1001]
BAD_VALUES: dict[str, list[Any]] = {
    "name": ["a,b", " a", "x" * 5000],
    "hashes": [digest("a"), ["fft_pasted"], [digest("a")[1:]], ["g" * 64], [digest("a")] * 2, [digest("proxy secret")]],
    "scopes": ["root", "read+", "read,work", ["read"]],
    "task": [["misspelled"]],
    **dict.fromkeys(("tasks", "queues", "events"), BAD_PATTERNS),
}


def check_config(server: Server, text: str) -> subprocess.CompletedProcess[str]:
    path = server.folder / "checked.json"
    path.write_text(text)
    command = [os.environ["FFSERVER"], "--check-config", "--store-url", "sqlite:unused.db"]
    env = dict(os.environ, FF_ACCESS_FILE=str(path))
    return subprocess.run(command, env=env, cwd=server.folder, capture_output=True, text=True, check=False)


def config_error(server: Server, text: str) -> str:
    result = check_config(server, text)
    assert result.returncode > 0, text
    assert "fft_pasted" not in result.stderr
    return result.stderr


def whoami(server: Server, token: str | None) -> Response:
    return server.request("GET", "/v1/whoami", token=token)


def user_headers(groups: str, **changes: str) -> dict[str, str]:
    headers = {"X_FlowFabric_Proxy_Secret": "proxy secret", "X_User": "ann", "X_Groups": groups, "Origin": ORIGIN}
    return {name: value for name, value in (headers | changes).items() if value}


def as_user(server: Server, groups: str, route: str, **changes: str) -> Response:
    method, path = route.split()
    return server.request(method, path, None if method == "GET" else {}, None, **user_headers(groups, **changes))


def any_bad_field_is_rejected_and_its_entry_is_named(server: Server) -> None:
    assert check_config(server, json.dumps(POLICY)).returncode == 0
    choices = random.Random(1)
    for field, values in BAD_VALUES.items():
        for value in values + WRONG_TYPES:
            policy, index = copy.deepcopy(POLICY), choices.randrange(3)
            lists = {"tokens": policy["tokens"], "proxy.groups": policy["proxy"]["groups"]}
            place = "tokens" if field == "hashes" else choices.choice(list(lists))
            lists[place][index][field] = value
            assert f"{place}[{index}]" in config_error(server, json.dumps(policy)), (field, value)


def incomplete_files_are_rejected(server: Server) -> None:
    text = json.dumps(POLICY, indent=1)
    for length in range(0, len(text), 97):
        assert "invalid JSON" in config_error(server, text[:length])
    for missing in POLICY["proxy"]:
        proxy = {name: value for name, value in POLICY["proxy"].items() if name != missing}
        assert f"{missing} is required" in config_error(server, json.dumps({"proxy": proxy}))
    assert "is repeated" in config_error(server, text.replace('"tasks"', '"tasks": ["*"], "tasks"'))


def whoami_describes_the_caller(server: Server) -> None:
    assert whoami(server, "billing").json["actor"] == "token:billing"
    assert [whoami(server, token).json["limited"] for token in ("billing", "everything")] == [True, False]
    assert whoami(server, "read").json["actor"] == f"token:{digest('read')[:8]}"
    user = as_user(server, "other, staff", "GET /v1/whoami").json
    assert user == {"actor": "user:ann", "groups": ["other", "staff"], "limited": False, "scopes": ["read"]}
    assert as_user(server, "staff", "GET /v1/whoami", Authorization="Bearer mail").json["actor"] == "token:mail"


def identity_headers_need_the_secret_of_the_proxy(server: Server) -> None:
    for secret in ("", "wrong", "everything", digest("proxy secret")):
        assert as_user(server, "staff", "GET /v1/runs", X_FlowFabric_Proxy_Secret=secret).status == 401
    repeated = {"x_user": "b"}, {"x_groups": "a"}
    for changes in ({"X_User": ""}, {"X_User": "a,b"}, *repeated, {"Authorization": "Bearer wrong"}):
        assert as_user(server, "staff", "GET /v1/runs", **changes).status == 401, changes
    assert whoami(server, "proxy secret").status == 401
    assert as_user(server, "guests", "GET /v1/runs").status == 403


def changes_by_users_need_the_origin(server: Server) -> None:
    cancel = f"POST /v1/runs/{server.submit('billing.charge')}/cancel"
    for origin in ("", "null", f"{ORIGIN}.other.example"):
        denied = as_user(server, "finance", cancel, Origin=origin)
        assert (denied.status, denied.json["code"]) == (403, "forbidden")
        assert denied.json["error"].endswith(f"expected {ORIGIN}, got {origin or 'none'}"), denied.text
    for groups in ("staff", "guests"):
        denied = as_user(server, groups, cancel)
        assert (denied.status, denied.json["code"]) == (403, "forbidden")
    assert as_user(server, "finance", cancel).status == 200


def denial_names_the_least_scope(server: Server) -> None:
    run = server.submit("billing.charge")
    denied = server.request("POST", f"/v1/runs/{run}/retry", {}, "read")
    assert (denied.status, denied.json) == (403, {"error": "this token lacks the scope operate"})
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    printed = ff_as(server, "read", "retry", run).stderr
    assert "lacks the scope operate" in printed, printed
    assert "FF_API_TOKEN" not in printed, printed
    assert "FF_API_TOKEN" in ff_as(server, "unknown", "retry", run).stderr


def metrics_need_an_unlimited_token_that_can_read(server: Server) -> None:
    tokens = None, "work", "billing", "read"
    assert [server.request("GET", "/metrics", token=token).status for token in tokens] == [401, 403, 403, 200]


def scopes_of_one_group_do_not_apply_to_the_tasks_of_another(server: Server) -> None:
    run = server.submit("mail.send")
    assert as_user(server, "finance", f"GET /v1/runs/{run}").status == 404
    for groups in ("finance,staff", "support,finance"):
        assert as_user(server, groups, f"POST /v1/runs/{run}/cancel").status == 404
        assert as_user(server, groups, f"GET /v1/runs/{run}").json["status"] == "queued"


def token_of_the_new_queue_claims_the_runs_of_a_moved_task(server: Server) -> None:
    def register(queue: str, token: str) -> int:
        body = {"worker_instance_id": "m", "liveness_ttl_ms": 600_000, "tasks": [{"name": "moved", "lane_id": queue}]}
        return server.request("POST", "/v1/ops/register_tasks", body, token).status

    assert register("earlier", "everything") == 200
    run = server.submit("moved")
    assert (register("mail", "mail"), register("mail", "everything")) == (403, 200)
    claim = {"worker": "mailer", "request_id": "1", "lease_ms": 600_000, "queues": ["mail"]}
    assert len(server.request("POST", "/v1/worker/claim", claim, "mail").json["runs"]) == 1
    assert server.request("GET", f"/v1/runs/{run}", None, "mail").status == 200


def handler_of_a_moved_task_reads_its_failed_run(server: Server) -> None:
    def register(queue: str) -> None:
        tasks = [{"name": name, "lane_id": queue} for name in ("saga", "saga.after_failure")]
        options = [{"after_failure": True}, {}]
        body = {"worker_instance_id": "s", "liveness_ttl_ms": 600_000, "tasks": tasks, "options": options}
        assert server.request("POST", "/v1/ops/register_tasks", body, "everything").status == 200

    register("earlier")
    run = server.submit("saga")
    register("mail")
    assert server.request("POST", f"/v1/runs/{run}/cancel", {}, "everything").status == 200
    claim = {"worker": "mailer", "request_id": "2", "lease_ms": 600_000, "queues": ["mail"]}
    [handler] = server.request("POST", "/v1/worker/claim", claim, "mail").json["runs"]
    read = {"lease": handler["lease"], "failed_run": True}
    assert server.request("POST", "/v1/worker/steps", read, "mail").status == 200
    assert server.request("GET", f"/v1/runs/{run}", None, "mail").status == 404


def doctor_reports_a_bad_reload_until_the_file_is_fixed(server: Server) -> None:
    invalid = {"tokens": [entry("new", scopes="root")]}
    for policy, status, exit_code in ((invalid, "fail", 1), (None, "fail", 1), (POLICY, "ok", 0)):
        replace_policy(server, policy)
        done = ff_as(server, "read", "doctor", "-o", "json")
        statuses = {check["name"]: check["status"] for check in json.loads(done.stdout)}
        assert (statuses.get("access"), done.returncode) == (status, exit_code), done


def bad_reload_keeps_only_the_hashes_that_remain(server: Server) -> None:
    def statuses() -> list[int]:
        return [whoami(server, token).status for token in ("billing", "mail", "new", "read")]

    stream = server.send("GET", "/v1/changes", None, "mail").getresponse()
    remaining = entry("billing", hashes=[digest("billing").upper()])
    assert "tokens[0]" in replace_policy(server, {"tokens": [entry("new", scopes="root"), remaining]})
    assert statuses() == [200, 401, 401, 200]
    assert whoami(server, "billing").json["limited"]
    assert as_user(server, "staff", "GET /v1/runs").status == 401
    stream.read()
    replace_policy(server, None)
    assert statuses() == [401, 401, 401, 200]
    replace_policy(server, POLICY)
    assert statuses() == [200, 200, 401, 200]


def a_token_that_is_commented_out_stops_working(server: Server) -> None:
    billing, mail, everything = (json.dumps(token) for token in POLICY["tokens"])
    proxy = json.dumps(POLICY["proxy"])  # the slashes of its origin start no comment
    marked_hash = mail.replace(digest("mail"), "#" + digest("mail"))
    for disabled in f"// {mail},", f"# {mail},", f"/*\n{mail},\n*/", f"{marked_hash},":
        text = f'{{"proxy": {proxy}, "tokens": [{billing},\n  {disabled}\n{everything}]}}'
        assert "failed" in replace_policy(server, text)
        statuses = [whoami(server, token).status for token in ("billing", "mail", "everything")]
        assert statuses == [200, 401, 200], disabled
    replace_policy(server, POLICY)


def rotation_keeps_leases(server: Server) -> None:
    created = json.loads(ff_as(server, "", "access", "new", "billing", "--task", "billing.*", "-o", "json").stdout)
    token, new_entry = created["token"], created["entry"]
    server.submit("billing.refund")
    claim = {"worker": "w", "request_id": "1", "lease_ms": 600_000, "queues": ["default"], "tasks": ["billing.refund"]}
    lease = server.request("POST", "/v1/worker/claim", claim, "billing").json["runs"][0]["lease"]
    replace_policy(server, {"tokens": [new_entry | {"hashes": [digest("billing"), *new_entry["hashes"]]}]})
    assert whoami(server, "billing").json == whoami(server, token).json
    replace_policy(server, {"tokens": [new_entry]})
    heartbeat = {"worker": "w", "leases": [lease]}
    assert server.request("POST", "/v1/worker/heartbeat", heartbeat, "billing").status == 401
    assert server.request("POST", "/v1/worker/heartbeat", heartbeat, token).json["lost"] == []


def removal_ends_streams_and_long_polls(server: Server) -> None:
    replace_policy(server, POLICY)
    run = server.submit("billing.slow", queue="mail")
    claim = {"worker": "w", "request_id": "2", "lease_ms": 9000, "queues": ["idle"], "tasks": ["billing.idle"]}
    polls = [
        server.send("GET", f"/v1/runs/{run}?wait=60s", None, "billing"),
        server.send("POST", "/v1/worker/claim", claim | {"wait_ms": 30_000}, "billing"),
        server.send("GET", f"/v1/runs/{run}?wait=60s", None, None, **user_headers("staff")),
    ]
    paths = [f"/v1/runs/{run}/stream", "/v1/changes", "/v1/events/completions"]
    streams = [server.send("GET", path, None, token).getresponse() for path in paths for token in ("billing", "mail")]
    assert {stream.status for stream in streams} == {200}
    kept = EventReader(server, paths[0], "everything")
    assert not select.select([poll.sock for poll in polls], [], [], 0)[0]

    replace_policy(server, {"tokens": [entry("mail", queues=["narrowed"]), entry("everything")]})
    assert [receive(poll).status for poll in polls] == [401] * len(polls)
    for stream in streams:
        stream.read()
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    assert "cancelled" in str(kept.rest())


if __name__ == "__main__":
    with serving_with(POLICY) as running:
        run_cases(
            running,
            [
                any_bad_field_is_rejected_and_its_entry_is_named,
                incomplete_files_are_rejected,
                whoami_describes_the_caller,
                identity_headers_need_the_secret_of_the_proxy,
                changes_by_users_need_the_origin,
                denial_names_the_least_scope,
                metrics_need_an_unlimited_token_that_can_read,
                scopes_of_one_group_do_not_apply_to_the_tasks_of_another,
                token_of_the_new_queue_claims_the_runs_of_a_moved_task,
                handler_of_a_moved_task_reads_its_failed_run,
                doctor_reports_a_bad_reload_until_the_file_is_fixed,
                bad_reload_keeps_only_the_hashes_that_remain,
                a_token_that_is_commented_out_stops_working,
                rotation_keeps_leases,
                removal_ends_streams_and_long_polls,
            ],
        )
