"""Kills a migration after one of its requests to the database, for a sample of the requests or for each of them.

usage: kills.py postgres|valkey|sharded [--every-request RELEASE]

After each kill, 0.6.0 must still work on the store. The next `ff schema` must then finish the migration, with the same
schema as an uninterrupted one and with every queued run claimable once. Most requests change nothing, so
--every-request checks each distinct state of the store once. It starts from the store that RELEASE recorded, and
for 0.6.0 from an unraised one.
"""

import os
import signal
import subprocess
import sys
import uuid
from typing import Any

from released.migration.killing_proxy import run_through_proxy
from released.migration.store import CURRENT, VERSION_0_6, Store, build_of, post, started_store, unraised_recording
from released.stored_format import SHARED_FORMAT, valkey_schemas
from servers import Valkey, running

SAMPLE_SIZE = 6
QUEUES = {"images": 6, "imports": 1}  # the number of queued runs in each recording


def migrate(store: Store, last_request: int = 0) -> int:
    """Returns the number of requests."""

    def start(port: int) -> subprocess.Popen[bytes]:
        url = store.url.replace(f":{store.database.port}", f":{port}")
        command = [os.environ["FF"], "--url", url, "schema"]
        with (store.work / "migration.log").open("a") as log:
            started.append(subprocess.Popen(command, env=store.environment, stdout=log, stderr=log))
        return started[0]

    started: list[subprocess.Popen[bytes]] = []
    requests = run_through_proxy(start, store.database.port, last_request)
    # The request that closes a connection has no response, so the program can exit before the kill.
    assert started[0].returncode in (0, -signal.SIGKILL if requests == last_request else 0), started[0]
    return requests


def parts_of_valkey_schema(schema: str) -> list[str]:
    """The numbers of the fields depend on which release added them."""
    parts = []
    for words in map(str.split, schema.splitlines()):
        has_fields = words[:1] in (["kind"], ["overflow"])
        parts += [f"{words[1]}.{field}" for field in words[2:]] if has_fields else [" ".join(words)]
    return sorted(parts)


def definitions(store: Store) -> list[Any]:
    if isinstance(store.database, Valkey):
        leftovers = [store.database.call("KEYS", pattern) for pattern in ("*/progress", "*/execution_offered")]
        return [part for schema in valkey_schemas(store.url) for part in parts_of_valkey_schema(schema)] + leftovers
    # The text of a view and the order of columns depend on which release added them.
    lines = [line.rstrip(",") for line in store.dump("--schema-only", "--exclude-table=flowfabric.v_*")]
    columns = "SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_name ~ '^v_'"
    return sorted(lines + store.database.sql(columns, store.url).splitlines())


def claim_all(store: Store) -> dict[str, list[str]]:
    """Returns the runs that each queue had. A claim reads one shard, so this claims until nothing is left."""
    claimed: dict[str, list[str]] = {queue: [] for queue in QUEUES}
    with running(store.server(CURRENT)) as server:
        for queue, runs in claimed.items():
            claim = {"worker": "w", "lease_ms": 3_600_000, "queues": [queue], "max": 100}
            while batch := post(server, "worker/claim", request_id=uuid.uuid4().hex, **claim).get("runs"):
                runs += [run["run"][-36:] for run in batch]
    return {queue: sorted(runs) for queue, runs in claimed.items()}


def submit_with_last_release(store: Store) -> str:
    return store.ff_output("-q", "submit", "mail", "--lane", "imports", build=build_of(VERSION_0_6)).strip()


def sweep(store: Store, kills_at_every_request: bool) -> None:
    store.save()
    total = migrate(store)
    assert store.oldest_format() == SHARED_FORMAT
    expected_runs = claim_all(store)
    submit_with_last_release(store)  # which adds its own row types to PostgreSQL
    expected_definitions = definitions(store)
    assert all(len(expected_runs[queue]) >= count for queue, count in QUEUES.items()), expected_runs

    stride = 1 if kills_at_every_request else max(total // SAMPLE_SIZE, 1)
    points = range(1 + stride // 2, total, stride)
    unfinished = 0
    states: set[int] = set()
    for last_request in points:
        store.reset()
        migrate(store, last_request)
        if kills_at_every_request:
            store.wait_until_unused()
            if (state := hash(tuple(store.dump()))) in states:
                continue
            states.add(state)
        unfinished += store.oldest_format() < SHARED_FORMAT
        try:
            run = submit_with_last_release(store)
            store.ff_output("schema")
            assert store.oldest_format() == SHARED_FORMAT
            found = definitions(store)
            assert found == expected_definitions, set(map(str, found)) ^ set(map(str, expected_definitions))
            runs = claim_all(store)
            assert runs == expected_runs | {"imports": sorted([*expected_runs["imports"], run[-36:]])}, runs
        except Exception as error:
            raise AssertionError(f"after a kill at request {last_request} of {total}") from error
    assert unfinished, "every kill came after the migration"
    print(f"killed at {len(points)} of {total} requests, and resumed {unfinished} unfinished migrations")


def main() -> None:
    kind, *options = sys.argv[1:]
    kills_at_every_request = options[:1] == ["--every-request"]
    release = options[1] if kills_at_every_request else VERSION_0_6
    unraised = unraised_recording(kind, 8 if kind == "sharded" else 7)
    with started_store(kind, unraised if release == VERSION_0_6 else f"{release}/{kind}") as store:
        sweep(store, kills_at_every_request)


if __name__ == "__main__":
    main()
