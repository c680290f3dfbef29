"""A migration respects the cancellations of 0.3.0, and a server of 0.3.0 that starts during the index build.

usage: mid_upgrade.py [CASE...]
"""

import json
import os
import pathlib
import subprocess
from typing import Any

from released.stored_format import SHARED_FORMAT, oldest_format
from servers import FfServer, Postgres, Valkey, dev_server, ff, ff_output, program, run_cases, running, serving, until

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
OLD = pathlib.Path(subprocess.check_output([TOOL, "de5a5557"], text=True).strip(), "build/release")


def post(server: FfServer, path: str, **body: Any) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


def claim(server: FfServer) -> Any:
    return post(server, "worker/claim", worker="w", lease_ms=3_600_000, queues=["chat"])["runs"][0]


def send(server: FfServer, text: str) -> None:
    post(server, "runs", task="chat", queue="chat", key="ann", signal={"name": "message", "value": text})


def apply(server: FfServer, run: Any, **command: Any) -> Any:
    (result,) = post(server, "worker/commands", worker="w", commands=[{"lease": run["lease"], **command}])["results"]
    assert "error" not in result, result
    return result


def cancelled_signals(work: pathlib.Path) -> None:
    url = f"sqlite:{work}/store.db"
    with running(dev_server(url, work / "old.log", OLD)) as old:
        send(old, "earlier")
        run = claim(old)
        post(old, f"runs/{run['run']}/cancel", ask=True)
    with serving(url, work) as server:
        send(server, "later")
        apply(server, run, type="deliver_cancel", after=0, open=[{"name": "reply", "ordinal": 1}])
        apply(server, run, type="save_step", name="close", started_after=1, cleanup=True)
        apply(server, run, type="finish", cancelled="cancelled")
        step = apply(server, claim(server), type="take_signals", name="read", signal="message")["step"]
        assert step["value"] == ["later"], step


def rollback_during_build(work: pathlib.Path) -> None:
    with running(Postgres(work)) as postgres, running(dev_server(postgres.url, work / "old.log", OLD)) as old:
        command = [os.environ["FF"], "--url", postgres.url, "schema"]

        def stop_old_server() -> None:
            old.stop()
            until(lambda: not postgres.sql("SELECT 1 FROM pg_stat_activity WHERE application_name = 'flowfabric'"))

        stop_old_server()
        with subprocess.Popen([program("psql"), "-XAtq", postgres.url], stdin=subprocess.PIPE, text=True) as psql:
            print("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1;", file=psql.stdin, flush=True)
            until(lambda: postgres.sql("SELECT 1 FROM pg_stat_activity WHERE query = 'SELECT 1;'"))
            upgrade = subprocess.Popen(command)
            until(lambda: postgres.sql("SELECT 1 FROM pg_stat_progress_create_index"))
            old.start()
        assert upgrade.wait(120) == 5
        assert oldest_format(postgres.url) == 8
        send(old, "still accepted")

        stop_old_server()
        postgres.sql("SET search_path = flowfabric; DROP INDEX IF EXISTS execution_line, step_questions, queue_by_lane")
        upgrades = [subprocess.Popen(command) for _ in range(3)]
        assert [upgrade.wait(120) for upgrade in upgrades] == [0, 0, 0]
        assert oldest_format(postgres.url) == SHARED_FORMAT


def import_before_upgrade(work: pathlib.Path) -> None:
    source, file = f"sqlite:{work}/source.db", f"{work}/run.jsonl"
    with serving(source, work) as server:
        send(server, "hello")
        for generation in range(8):  # the eighth one requeues the run
            options = {"lease_ms": 3_600_000, "queues": ["chat"], "request_id": str(generation)}
            (run,) = post(server, "worker/claim", worker="w", **options)["runs"]
            apply(server, run, type="continue_as_new")
    ff_output("--url", source, "export", run["run"], file)
    with running(Valkey(work)) as valkey:
        with running(dev_server(valkey.url, work / "old.log", OLD)) as old:
            send(old, "hello")
        until(lambda: ff("--url", valkey.url, "import", file).returncode == 0)
        assert oldest_format(valkey.url) == SHARED_FORMAT  # version 0.3.0 would misread the requeued run


run_cases([cancelled_signals, rollback_during_build, import_before_upgrade])
