"""Step idempotency keys, snoozed runs and SQL keys in a store that this version shares with 0.5.0.

usage: jobs_in_upgrade.py [CASE...]
"""

import hashlib
import json
import os
import pathlib
import subprocess
from typing import Any

from servers import FfServer, Postgres, dev_server, run_cases, running, serving, until

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
OLD = pathlib.Path(subprocess.check_output([TOOL, "a407178e"], text=True).strip(), "build/release")


def post(server: FfServer, path: str, **body: Any) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


def claim(server: FfServer, queue: str) -> Any:
    return post(server, "worker/claim", worker="w", lease_ms=3_600_000, wait_ms=30_000, queues=[queue])["runs"][0]


def apply(server: FfServer, run: Any, **command: Any) -> None:
    (result,) = post(server, "worker/commands", worker="w", commands=[{"lease": run["lease"], **command}])["results"]
    assert "error" not in result, result


def submit(postgres: Postgres, name: str, **policy: Any) -> str:
    """The name is that of the task, the queue and the key."""
    arguments = f"lane => '{name}', key => '{name}', policy => '{json.dumps(policy)}'"
    reply = postgres.sql(f"SELECT flowfabric.submit('{name}', {arguments})")
    until(lambda: postgres.sql("SELECT count(*) FROM flowfabric.submission") == "0")
    return reply


def key_of_shell_step(ff: str | pathlib.Path, server: FfServer, queue: str, file: pathlib.Path) -> str:
    """Unlike an SDK, this worker derives the key from the run's ID and generation."""
    step = [ff, "step", "pay", "--", "sh", "-c", f'printf %s "$FF_STEP_KEY" >{file}']
    with subprocess.Popen([ff, "--url", server.origin, "work", queue, "--", *step]) as worker:
        try:
            until(lambda: file.exists() and file.read_text())
        finally:
            worker.terminate()
    return file.read_text()


def keys_and_snoozes(work: pathlib.Path) -> None:
    with running(Postgres(work)) as postgres, running(dev_server(postgres.url, work / "old.log", OLD)) as old:
        old.call("set_limit", limit="one", running=2)
        submit(postgres, "earlier", limits=["one"])
        old.stop()
        with serving(postgres.url, work) as new:
            submit(postgres, "later", limits=["one"])
            old.start()
            for queue, ff in (("earlier", os.environ["FF"]), ("later", OLD / "ff")):
                first = claim(new, queue)
                apply(new, first, type="snooze", delay_ms=3_600_000)
                assert old.ask("GET", f"/v1/runs/{first['run']}")[1]["status"] == "sleeping"
                post(new, f"runs/{first['run']}/retry-now", end_delay=True)
                second, prefix = claim(old, queue), first["idempotency_prefix"]
                assert second["idempotency_prefix"] == prefix
                assert prefix.endswith("\n0\n") == (queue == "earlier")
                apply(old, second, type="release")
                expected = hashlib.sha256(f"{prefix}pay\n".encode()).hexdigest()[:32]
                assert key_of_shell_step(ff, old, queue, work / queue) == expected


def unique_until(work: pathlib.Path) -> None:
    """The old function rejects what an SDK sends, and an old engine drops no run whose key is free."""
    policy = {"submit_options": {"unique_until": "finished"}, "dedup_window_ms": "unique_until", "reply": "json"}
    with running(Postgres(work)) as postgres, running(dev_server(postgres.url, work / "old.log", OLD)) as old:
        assert json.loads(submit(postgres, "sync", **policy))["error"].startswith("dedup_window_ms: ")
        with serving(postgres.url, work):
            submit(postgres, "sync", **policy)
        for _ in range(3):
            apply(old, claim(old, "sync"), type="finish")
            submit(postgres, "sync", **policy)


run_cases([keys_and_snoozes, unique_until])
