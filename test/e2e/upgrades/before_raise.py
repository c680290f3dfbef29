"""`ff schema upgrade`, subjects and the Python SDK's debounce while version 0.2.0 still serves a store."""

import json
import os
import pathlib
import subprocess
import sys

sys.path.insert(0, os.path.join(os.environ["SOURCE_DIR"], "sdk", "python"))

from flowfabric import App, FlowFabricError
from servers import Postgres, Valkey, dev_server, ff, ff_output, program, run_cases, running, serving, until

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "fbc84f8a"], text=True).strip(), "build/release")


def post(server, path, **body):
    return server.ask("POST", f"/v1/{path}", json.dumps(body))


def register(server, **options):
    tasks = [{"name": "mail", **options}]
    return post(server, "worker/register", worker="w", protocol=1, lease_ms=3_600_000, tasks=tasks)[1]


def must_register(server):
    return post(server, "worker/heartbeat", worker="w", leases=[])[1].get("register")


def check_debounce(old):
    """The SDK sends a rejected batch again without `task_defaults`, in order and without duplicates."""
    app = App(f"http://127.0.0.1:{old.port}")
    index = app.task(name="index")(lambda _task, text: text)
    debounced = index.options(key="doc", debounce="1h")
    runs = index.submit_many([index.call("a"), debounced.call("b"), index.call("c"), debounced.call("d")])
    assert [old.ask("GET", f"/v1/runs/{run.id}")[1]["input"]["text"] for run in runs] == list("adcd")
    assert len(list(app.runs())) == 3
    replacing = index.options(key="doc", on_conflict="replace")
    last = index.submit_many([debounced.call("draft"), replacing.call("final")])[1]
    assert old.ask("GET", f"/v1/runs/{last.id}")[1]["input"]["text"] == "final"


def error_of_subject_option(server):
    task = App(f"http://127.0.0.1:{server.port}").task(name="greet")(lambda _task: None)
    try:
        task.options(subject="bob").submit()
    except FlowFabricError as error:
        return error.code
    return None


def check_expiry_is_rejected(url, server):
    """An older engine would ignore the expiry."""
    assert post(server, "runs", task="mail", expires="1h")[1]["code"] == "schema_upgrade_required"
    if url.startswith("postgres"):
        sql = """SELECT flowfabric.submit('mail', policy => '{"start_within_ms": 1000}')"""
        psql = subprocess.run([program("psql"), "-c", sql, url], capture_output=True, text=True, check=False)
        assert "ff schema upgrade" in psql.stderr, psql


def check_rollout(url, work):
    with running(dev_server(url, work / "previous.log", PREVIOUS)) as old:
        upgrade = ff("--url", url, "schema", "upgrade", "-o", "json")
        assert upgrade.returncode == 0, upgrade
        assert "run `ff schema upgrade` again" in upgrade.stderr
        assert json.loads(upgrade.stdout)["config"]["schema_raised"] == "no"
        check_debounce(old)
        assert error_of_subject_option(old) is None
        with serving(url, work) as new:
            until(lambda: "the store still has format 7" in new.output())
            assert ff("--url", url, "schema", "upgrade").returncode == 5
            check_expiry_is_rejected(url, new)
            check_compensation(new)
            check_subjects(url, new)


def check_compensation(server):
    run = post(server, "runs", task="order")[1]["id"]
    claimed = post(server, "worker/claim", worker="w", lease_ms=3_600_000, queues=["order"], tasks=["order"])[1]
    lease = claimed["runs"][0]["lease"]
    commands = [{"type": "start_step", "name": "refund", "undoes": ["charge"]}, {"type": "finish"}]
    applied = post(server, "worker/commands", worker="w", commands=[{**one, "lease": lease} for one in commands])[1]
    assert applied["results"][0]["error"]["code"] == "schema_upgrade_required"
    assert post(server, f"runs/{run}/retry", force=True)[1]["code"] == "schema_upgrade_required"


def check_subjects(url, server):
    assert post(server, "runs", task="mail", subject="a\nb")[0] == 400
    assert post(server, "runs", task="mail", subject="ann")[0] == 409
    assert error_of_subject_option(server) == "schema_upgrade_required"
    status, run = post(server, "runs", task="mail", tags={"ff.subject": "ann"})
    assert status == 200, run
    assert not register(server).get("features")
    assert not must_register(server)

    ff_output("--url", url, "schema", "upgrade", "--force")
    until(lambda: must_register(server))
    assert "events" in register(server, cancel_on=["left"])["features"]
    assert not must_register(server)
    server.call("publish_event", name="left", subject="ann")
    until(lambda: server.ask("GET", f"/v1/runs/{run['id']}")[1]["status"] == "cancelled")


def on_postgres(work):
    with running(postgres := Postgres(work)):
        check_rollout(postgres.url, work)


def on_valkey(work):
    with running(valkey := Valkey(work)):
        check_rollout(valkey.url, work)


run_cases([on_postgres, on_valkey])
