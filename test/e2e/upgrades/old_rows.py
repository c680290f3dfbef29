"""Rows that earlier releases wrote in another form, or without a later field, keep their meaning after a migration."""

import contextlib
import hashlib
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from servers import FfServer, Postgres, Valkey, dev_server, run_cases, running, serving, until

TOOL = Path(os.environ["SOURCE_DIR"], "tool/previous-release")
VERSION_0_2, VERSION_0_3, VERSION_0_4, VERSION_0_5 = "fbc84f8a", "de5a5557", "7a71456e", "a407178e"
VERSION_0_6 = "24dc9d22"
HOUR_MS = 3_600_000


def build_of(release: str) -> Path:
    return Path(subprocess.check_output([TOOL, release], text=True).strip(), "build/release")


def serving_release(release: str, url: str, work: Path) -> contextlib.AbstractContextManager[FfServer]:
    return running(dev_server(url, work / f"{release}.log", build_of(release)))


def run_ff_of(release: str, *args: str) -> None:
    build = build_of(release)
    subprocess.run([build / "ff", "-q", *args], env=os.environ | {"FF_MODULE_DIR": str(build)}, check=True)


def post(server: FfServer, path: str, **body: Any) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


def claim_and_apply(server: FfServer, queue: str, **command: Any) -> Any:
    (run,) = post(server, "worker/claim", worker="w", lease_ms=HOUR_MS, wait_ms=30_000, queues=[queue])["runs"]
    (result,) = post(server, "worker/commands", worker="w", commands=[{"lease": run["lease"], **command}])["results"]
    assert "error" not in result, result
    return run


def key_of_shell_step(server: FfServer, queue: str, file: Path) -> str:
    """Unlike an SDK, this worker derives the key from the run's ID and generation."""
    ff = os.environ["FF"]
    step = [ff, "step", "pay", "--", "sh", "-c", f'printf %s "$FF_STEP_KEY" >{file}']
    with subprocess.Popen([ff, "--url", server.origin, "work", queue, "--", *step]) as worker:
        try:
            return until(lambda: file.exists() and file.read_text())
        finally:
            worker.terminate()


def step_keys_of_an_sql_submission(work: Path) -> None:
    with running(Postgres(work)) as postgres:
        with serving_release(VERSION_0_5, postgres.url, work) as old:
            old.call("set_limit", limit="one", running=2)
            postgres.sql("""SELECT flowfabric.submit('pay', lane => 'q', key => 'k', policy => '{"limits":["one"]}')""")
            prefix = claim_and_apply(old, "q", type="release")["idempotency_prefix"]
        with serving(postgres.url, work) as server:
            assert claim_and_apply(server, "q", type="release")["idempotency_prefix"] == prefix
            expected = hashlib.sha256(f"{prefix}pay\n".encode()).hexdigest()[:32]
            assert key_of_shell_step(server, "q", work / "key") == expected


def replaced_run_without_a_dismissal(work: Path) -> None:
    with running(Valkey(work)) as valkey:
        with serving_release(VERSION_0_4, valkey.url, work) as old:
            replaced, run = (post(old, "runs", task="index", key="k", on_conflict="replace")["id"] for _ in range(2))
            post(old, f"runs/{run}/cancel")
        with serving(valkey.url, work) as server:
            assert post(server, f"runs/{replaced}/retry", skip_replaced=True, dry_run=True)["reason"] == "superseded"
            assert post(server, f"runs/{run}/dismiss")["dismissed"] == "manual"


def subject_in_a_tag(work: Path) -> None:
    """Version 0.6.0 accepted only the tag while the store had the format of 0.2.0."""
    with running(Valkey(work)) as valkey:
        run_ff_of(VERSION_0_2, "--url", valkey.url, "schema")
        with serving_release(VERSION_0_6, valkey.url, work) as old:
            run = post(old, "runs", task="mail", tags={"ff.subject": "ann"})["id"]
        with serving(valkey.url, work) as server:
            tasks = [{"name": "mail", "cancel_on": ["left"]}]
            post(server, "worker/register", worker="w", protocol=1, lease_ms=HOUR_MS, tasks=tasks)
            server.call("publish_event", name="left", subject="ann")
            until(lambda: server.ask("GET", f"/v1/runs/{run}")[1]["status"] == "cancelled")


def keys_that_were_moved_to_shards(work: Path) -> None:
    """The keys of a queue end up in another shard than their runs, with a hash of the task in an older field."""
    keys = [f"order-{number}" for number in range(12)]
    with running(Valkey(work)) as valkey:
        source, sharded = f"sqlite:{work}/source.db", f"{valkey.url}?shards=3"
        with serving_release(VERSION_0_3, source, work) as old:
            runs = [old.call("submit", lane_id="q", execution_kind="mail", idempotency_key=key) for key in keys]
        run_ff_of(VERSION_0_3, "move", "--yes", source, sharded)
        with serving(sharded, work) as server:
            for key, run in zip(keys, runs, strict=True):
                assert post(server, "runs", task="other", queue="q", key=key)["created"], key
                assert post(server, "runs", task="mail", queue="q", key=key)["id"][-36:] == run["execution_id"][-36:]


run_cases(
    [step_keys_of_an_sql_submission, replaced_run_without_a_dismissal, subject_in_a_tag, keys_that_were_moved_to_shards]
)
