"""Packed steps, shared policies and short keys: SQL views, exports, and stores that version 0.2.0 wrote."""

import contextlib
import itertools
import json
import os
import pathlib
import sqlite3
import subprocess

from servers import Postgres, Valkey, dev_server, ff, ff_output, run_cases, running, serving

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "fbc84f8a"], text=True).strip(), "build/release")
VALUES = {"reserve": {"text": 'a "quoted" \\ é\n\0'}, "charge 'é'": 42}
POLICY = {"retry_policy": {"max_retries": 1, "backoff": {"type": "fixed", "delay_ms": 0}}}
TAGS = {"Zone": "", "a": 'a "quoted" \\ é', "customer": "c1", "region": "eu", "team": "ops", "tier": "1"}
HOUR_MS = 3_600_000
numbers = itertools.count()


def previous_ff(*args):
    environment = dict(os.environ, FF_MODULE_DIR=str(PREVIOUS))
    return subprocess.run([PREVIOUS / "ff", *args], env=environment, capture_output=True, text=True, check=False)


def serving_previous(url, work):
    return running(dev_server(url, work / "previous.log", PREVIOUS))


def post(server, path, **body):
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status == 200, response
    return response


def claim(server, task):
    wanted = {"queues": [task], "request_id": f"c{next(numbers)}", "lease_ms": HOUR_MS, "wait_ms": 30_000}
    return post(server, "worker/claim", worker="w", **wanted)["runs"][0]


def command(server, run, kind, **fields):
    commands = [{"type": kind, "lease": run["lease"], **fields}]
    [result] = post(server, "worker/commands", worker="w", commands=commands)["results"]
    assert "error" not in result, result
    return result


def start(server, task):
    """Leaves a queued run that has saved VALUES."""
    run_id = post(server, "runs", task=task, queue=task, key=task, definition="v1", policy=POLICY, tags=TAGS)["id"]
    run = claim(server, task)
    for name, value in VALUES.items():
        command(server, run, "save_step", name=name, key="1", value=value, took_ms=5)
    command(server, run, "release")
    return run_id


def check_events(server, run_id):
    events = server.call("list_events", execution_id=run_id)["events"]
    assert [(event["tag_key"], event["tag_value"]) for event in events if event.get("tag_key")] == list(TAGS.items())
    assert {event["worker_instance_id"] for event in events if event.get("worker_id")} == {"w"}
    return [event["event_id"] for event in events]


def resume(server, task):
    """Checks the run's policy and steps, and adds a step that is too large to be packed."""
    assert command(server, claim(server, task), "finish", error={"type": "Busy"})["state"] != "failed"
    run = claim(server, task)
    assert (run["key"], {step["name"]: step["value"] for step in run["history"]["steps"]}) == (task, VALUES)
    assert command(server, run, "save_step", name="large", value="x" * 1024)["step"]["seq"] == 3
    command(server, run, "finish")
    check_events(server, run["run"])


def discards_result(server):
    post(server, "worker/register", worker="w", protocol=1, lease_ms=HOUR_MS, tasks=[{"name": "m", "no_history": True}])
    run_id = post(server, "runs", task="m", queue="m")["id"]
    command(server, claim(server, "m"), "finish", value=1)
    return "result" not in server.ask("GET", f"/v1/runs/{run_id}")[1]


def check_views(url, work, query):
    """The view of the steps is the same before and after they become rows."""
    steps = "SELECT * FROM v_step WHERE name <> 'large' ORDER BY execution_id, name"
    count_packed = "SELECT (SELECT count(*) FROM v_step) - count(*) FROM step"
    with serving(url, work) as server:
        run_id = start(server, "viewed")
        event_ids = check_events(server, run_id)
    tags = f"SELECT event_id, tag_key, tag_value FROM v_event WHERE event_id >= {event_ids[0]} AND tag_key <> ''"
    expected = [f"{number}|{key}|{TAGS[key]}" for number, key in zip(event_ids, TAGS, strict=False)]
    assert query(f"{tags} ORDER BY event_id").splitlines() == expected
    for view in "v_event", "v_execution":
        assert query(f"SELECT DISTINCT worker_instance_id FROM {view} WHERE worker_id = 'w'") == "w"
    packed = query(steps)
    assert query(count_packed) == "2"
    fields = "SELECT DISTINCT definition, CAST(step_count AS integer) > 1 AND idempotency_key = execution_kind"
    assert query(f"{fields} FROM v_execution WHERE execution_kind <> 'm'") in ("v1|1", "v1|t")
    with serving(url, work) as server:
        resume(server, "viewed")
    assert (query(count_packed), query(steps)) == ("0", packed)


def check_ordinary_rows(url, work, query):
    """With compact=0, the tables have the same data as the views, and the engine still reads compact rows."""
    assert "0 or 1" in ff("--url", f"{url}?compact=no", "schema").stderr
    with serving(f"{url}?compact=0", work) as server:
        start(server, "ordinary")
        server.call("set_limit", limit="tenant:*", running=1)
        for key in "ab":
            post(server, "runs", task="limited", queue="limited", limits=[f"tenant:{key}"])
            claim(server, "limited")
    assert json.loads(query("SELECT json FROM policy")) == POLICY
    for table in "step", "event":
        assert query(f"SELECT count(*) FROM {table}") == query(f"SELECT count(*) FROM v_{table}") != "0", table
    assert json.loads(query("SELECT cold FROM execution WHERE lane_id = 'ordinary'"))["idempotency_key"] == "ordinary"
    assert query("SELECT DISTINCT worker_instance_id FROM event WHERE worker_id = 'w'") == "w"
    assert query("SELECT running FROM named_limit WHERE name = 'tenant'") == "2"
    check_mixed_forms(url, work)


def check_mixed_forms(url, work):
    with serving(url, work) as server:
        resume(server, "ordinary")
        start(server, "packed")
    with serving(f"{url}?compact=0", work) as server:
        resume(server, "packed")


def query_file(path, sql):
    with contextlib.closing(sqlite3.connect(path)) as database, database:
        return "\n".join("|".join(map(str, row)) for row in database.execute(sql))


def ordinary_rows(work):
    check_ordinary_rows(f"sqlite:{work}/store.db", work, lambda sql: query_file(work / "store.db", sql))
    with running(postgres := Postgres(work)):
        check_ordinary_rows(postgres.url, work, lambda sql: postgres.sql(f"SET search_path = flowfabric; {sql}"))
    with running(valkey := Valkey(work)):
        with serving(f"{valkey.url}?compact=0&shards=2", work) as server:
            start(server, "ordinary")
        check_mixed_forms(valkey.url, work)


def assert_too_new(done):
    assert done.returncode != 0
    assert "schema_too_new" in done.stderr, done.stderr


def sqlite_files_backups_and_exports(work):
    def query(sql):
        return query_file(work / "store.db", sql)

    url = f"sqlite:{work}/store.db"
    with serving_previous(url, work) as old:
        start(old, "old")
    assert "old" in ff_output("--url", url, "list")
    assert previous_ff("--url", url, "list").returncode == 0, "reading has upgraded the file"
    ff_output("--url", url, "compact")
    check_views(url, work, query)
    with serving(url, work) as server:
        resume(server, "old")
        run_id = start(server, "new")
    for arguments in ["list"], ["submit", "job"], ["schema", "upgrade"], ["backup", "--portable", f"{work}/none"]:
        assert_too_new(previous_ff("--url", url, *arguments))
    for name, options in ("pages", []), ("portable", ["--portable"]):
        ff_output("--url", url, "backup", *options, f"{work}/{name}")
        assert_too_new(previous_ff("--url", f"sqlite:{work}/old-{name}.db", "restore", f"{work}/{name}"))
        ff_output("--url", f"sqlite:{work}/{name}.db", "restore", f"{work}/{name}")
        with serving(f"sqlite:{work}/{name}.db", work) as server:
            resume(server, "new")

    # An export has the ordinary form.
    ff_output("--url", url, "export", run_id, f"{work}/export")
    kinds = [json.loads(line).get("kind") for line in (work / "export").read_text().splitlines()]
    assert (kinds.count("step"), kinds.count("policy")) == (len(VALUES), 1), kinds
    ff_output("--url", f"sqlite:{work}/imported.db", "import", f"{work}/export")
    with serving(f"sqlite:{work}/imported.db", work) as server:
        resume(server, "new")

    # A step that can't be read is an error. Treating it as absent would repeat it.
    query("UPDATE execution SET packed_steps = json_remove(packed_steps, '$[0]')")
    with serving(url, work) as server:
        assert not post(server, "worker/claim", worker="w", queues=["new"], request_id="bad", lease_ms=1000)["runs"]
        assert "packed_steps" in ff("--url", f"http://127.0.0.1:{server.port}", "steps", run_id).stderr
        assert discards_result(server)


def continue_runs_of_previous_release(url, work):
    with serving_previous(url, work) as old:
        start(old, "finished")
        resume(old, "finished")
        start(old, "old")
    with serving(url, work) as server:
        resume(server, "old")
        start(server, "raised")
        resume(server, "raised")
        assert discards_result(server)
    assert_too_new(previous_ff("--url", url, "list"))


def postgres_upgrade(work):
    def query(sql):
        return postgres.sql(f"SET search_path = flowfabric; {sql}")

    with running(postgres := Postgres(work)):
        assert previous_ff("--url", postgres.url, "schema").returncode == 0
        query("CREATE VIEW own AS SELECT name, s.result, json, step_count FROM v_step s, v_policy, v_execution")
        query("CREATE VIEW own_events AS SELECT * FROM v_event")
        query("CREATE ROLE engine; GRANT USAGE ON ALL SEQUENCES IN SCHEMA flowfabric TO engine")
        continue_runs_of_previous_release(postgres.url, work)
        assert query("SELECT has_sequence_privilege('engine', 'queue_version', 'USAGE')") == "t"
        check_views(postgres.url, work, query)
        assert query("SELECT count(*), count(DISTINCT json), (SELECT count(*) FROM policy) FROM v_policy") == "4|1|2"
        assert query("SELECT count(DISTINCT name) FROM own") == "3"
        assert query("SELECT (SELECT count(*) FROM own_events) - count(*) FROM event") == "8"
        follow = "SELECT * FROM v_event WHERE event_id > 5 AND event_id <= 9 ORDER BY event_id LIMIT 1"
        plan = query(f"SET enable_seqscan = off; EXPLAIN {follow}")
        assert ("Merge Append" in plan, plan.count("Index Cond")) == (True, 12), plan
        # IDs that aren't consecutive, as with concurrent writers, need a row each.
        query("ALTER SEQUENCE event_id INCREMENT 2")
        with serving(postgres.url, work) as server:
            first, second, *_ = check_events(server, start(server, "spaced"))
        assert second == first + 2


def valkey_upgrade(work):
    with running(valkey := Valkey(work)):
        continue_runs_of_previous_release(valkey.url, work)


run_cases([sqlite_files_backups_and_exports, postgres_upgrade, valkey_upgrade, ordinary_rows])
