"""Packed history entries on PostgreSQL read like ordinary rows, and packed steps stay readable across releases."""

import json
import os
import pathlib
import subprocess
import uuid
from typing import Any

from servers import FfServer, Postgres, Valkey, dev_server, ff_output, run_cases, running, serving

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
VERSION_0_4 = pathlib.Path(subprocess.check_output([TOOL, "7a71456e"], text=True).strip(), "build/release")
VERSION_0_6 = pathlib.Path(subprocess.check_output([TOOL, "24dc9d22"], text=True).strip(), "build/release")
BATCH = 20


def post(server: FfServer, path: str, **body: Any) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert (status, '"error"' in json.dumps(response)) == (200, False), response
    return response


def claim(server: FfServer, count: int) -> list[Any]:
    wanted = {"queues": ["job"], "max": count, "lease_ms": 3_600_000}
    runs = post(server, "worker/claim", worker="w", request_id=uuid.uuid4().hex, **wanted)["runs"]
    assert len(runs) == count
    return runs


def send(server: FfServer, runs: list[Any], command: str, **fields: Any) -> None:
    commands = [{"type": command, "lease": run["lease"], **fields} for run in runs]
    post(server, "worker/commands", worker="w", commands=commands)


def run_batch(server: FfServer, customers: list[str]) -> list[str]:
    post(server, "runs/batch", runs=[{"task": "job", "queue": "job", "tags": {"of": name}} for name in customers])
    runs = claim(server, len(customers))
    send(server, runs, "finish", value=1)
    return [run["run"] for run in runs]


def read_history(server: FfServer, run_ids: list[str]) -> list[Any]:
    """The pages of the subscriptions end inside packs."""
    results = [server.call("list_events", execution_id=run_id) for run_id in run_ids]
    for feed in "subscribe_completion", "subscribe_lease_history":
        page = server.call(feed, from_start=True, limit=7)
        while page["events"]:
            results.append(page["events"])
            page = server.call(feed, cursor=page["next_cursor"], limit=7)
    assert len(results) > len(run_ids)
    return results


def count_packs(postgres: Postgres, schema: str = "flowfabric") -> int:
    return int(postgres.sql(f"SELECT count(*) FROM {schema}.event_pack"))


def write_history_across_migration(postgres: Postgres, work: pathlib.Path) -> list[str]:
    with running(old := dev_server(postgres.url, work / "previous.log", VERSION_0_4)):
        postgres.sql("CREATE VIEW flowfabric.own AS SELECT * FROM flowfabric.v_event")
        run_ids = run_batch(old, ["early"] * BATCH)
    with serving(f"{postgres.url}?compact=0", work) as server:
        run_batch(server, ["ordinary"] * BATCH)
    assert count_packs(postgres) == 0
    with serving(postgres.url, work) as server:
        run_ids += run_batch(server, ["ann-private"] * 8)
        postgres.sql("ALTER SEQUENCE flowfabric.event_id INCREMENT 2")  # as with concurrent writers
        run_ids += run_batch(server, ["ann-private", "bob"] * (BATCH // 2))
    return run_ids


def packs_equal_rows(work: pathlib.Path) -> None:
    """A restore writes ordinary rows with the same IDs."""

    def assert_same_history() -> None:
        assert read_history(packed, run_ids) == read_history(unpacked, run_ids)
        query = f"SELECT * FROM {{}} WHERE event_id <= {horizon} ORDER BY event_id"
        assert postgres.sql(query.format("flowfabric.own")) == postgres.sql(query.format("copy.v_event"))

    with running(postgres := Postgres(work)):
        run_ids = write_history_across_migration(postgres, work)
        horizon = postgres.sql("SELECT flowfabric.event_horizon()")
        assert horizon == postgres.sql("SELECT max(event_id) FROM flowfabric.v_event")
        copy_url = f"{postgres.url}?schema=copy"
        ff_output("--url", postgres.url, "backup", "--portable", f"{work}/backup")
        ff_output("--url", copy_url, "restore", f"{work}/backup")
        pack_count = count_packs(postgres)
        assert pack_count > count_packs(postgres, "copy") == 0

        file_url = f"sqlite:{work}/imported.db"
        ff_output("--url", postgres.url, "export", run_ids[-1], f"{work}/export")
        ff_output("--url", file_url, "import", f"{work}/export")
        imported = ff_output("--url", file_url, "call", "list_events", f"execution_id={run_ids[-1]}")
        assert ("acquired" in imported, "success" in imported) == (True, True), imported

        with serving(postgres.url, work) as packed, running(unpacked := dev_server(copy_url, work / "copy.log")):
            assert_same_history()
            stored = "SELECT * FROM flowfabric.event_pack"
            secrets = "ann-private", run_ids[BATCH][-36:]
            assert all(secret in postgres.sql(stored) for secret in secrets)
            for server in packed, unpacked:
                ff_output("--url", server.origin, "erase", "--tag", "of=ann-private", "--yes")
            assert_same_history()
            assert not any(secret in postgres.sql(stored) for secret in secrets)
            assert 0 < count_packs(postgres) < pack_count


def valkey_steps_survive_the_migration(work: pathlib.Path) -> None:
    """The input is large enough for each step to patch the run's row."""

    def save_steps(server: FfServer, *names: str) -> None:
        for name in names:
            send(server, runs, "save_step", name=name, value=[name])

    with running(valkey := Valkey(work)):
        with running(old := dev_server(valkey.url, work / "previous.log", VERSION_0_4)):
            post(old, "runs", task="job", queue="job", input="x" * 200)
            runs = claim(old, 1)
            save_steps(old, "a", "b")
        with serving(valkey.url, work) as server:
            save_steps(server, "c", "d", "e")
            steps = server.call("list_steps", execution_id=runs[0]["run"])["steps"]
            assert sorted(step["name"] for step in steps) == list("abcde")


def aligned_steps_read_as_before(work: pathlib.Path) -> None:
    """Without the alignment, each step would also log the earlier ones."""
    with (
        running(postgres := Postgres(work)),
        running(old := dev_server(postgres.url, work / "previous.log", VERSION_0_6)),
        serving(postgres.url, work) as server,
    ):
        post(server, "runs", task="job", queue="job")
        runs = claim(server, 1)
        for size in range(1, 7):
            send(server, runs, "save_step", name=f"step-{size}", value="x" * size)
            assert postgres.sql("SELECT pg_column_size(packed_steps) % 8 FROM flowfabric.execution") == "0"
            assert postgres.sql("SELECT left(packed_steps, 1) FROM flowfabric.v_execution") == "["
            assert postgres.sql("SELECT count(*) FROM flowfabric.v_step") == str(size)
            assert len(old.call("list_steps", execution_id=runs[0]["run"])["steps"]) == size


run_cases([packs_equal_rows, aligned_steps_read_as_before, valkey_steps_survive_the_migration])
