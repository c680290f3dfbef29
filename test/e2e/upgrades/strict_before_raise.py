"""Strict mode and other features of format 10 wait until version 0.4.0 has stopped serving a store."""

import json
import os
import pathlib
import subprocess
from typing import Any

from servers import FfServer, Valkey, dev_server, ff_output, run_cases, running, serving, until

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "7a71456e"], text=True).strip(), "build/release")


def post(server: FfServer, path: str, **body: Any) -> Any:
    return server.ask("POST", f"/v1/{path}", json.dumps(body))[1]


def register(server: FfServer, strict: int, **options: Any) -> Any:
    tasks = [{"name": "order", "strict": strict, **options}]
    return post(server, "worker/register", worker="w", protocol=1, lease_ms=3_600_000, tasks=tasks)


def on_valkey(work: pathlib.Path) -> None:
    submission = {"task": "order", "key": "7", "unique_until": "resolved"}
    calendars = [{"cron": "0 0 L * *"}, {"cron": "0 0 * * 5#2"}]
    calendars += [{"cron": "@daily", bound: "2099-01-01T00:00:00Z"} for bound in ("start_at", "end_at")]
    with running(Valkey(work)) as store, running(dev_server(store.url, work / "previous.log", PREVIOUS)):
        ff_output("--url", store.url, "schema", "upgrade")
        with serving(store.url, work) as server:
            assert register(server, 1)["code"] == "schema_upgrade_required"
            for option, value in (("expires_ms", 1), ("failure_retention_ms", 1), ("inherit_tags", ["tenant"])):
                assert register(server, 0, **{option: value})["code"] == "schema_upgrade_required"
            assert post(server, "runs", **submission)["code"] == "schema_upgrade_required"
            for calendar in calendars:
                assert post(server, "schedule", name="s", task="t", **calendar)["code"] == "schema_upgrade_required"
            tasks = [{"name": "bill", "schedules": calendars[:1]}]
            declared = post(server, "worker/register", worker="c", protocol=1, lease_ms=1000, tasks=tasks)
            assert declared["code"] == "schema_upgrade_required"
            assert "child_reopening" not in register(server, 0)["features"]
            ff_output("--url", store.url, "schema", "upgrade", "--force")
            until(lambda: "child_reopening" in register(server, 1).get("features", ()))
            assert post(server, "runs", **submission)["created"]
            assert all(post(server, "schedule", name="s", task="t", **calendar)["next_at"] for calendar in calendars)


run_cases([on_valkey])
