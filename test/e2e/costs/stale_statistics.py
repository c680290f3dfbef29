"""PostgreSQL finds rows by key, even with plans that it made while their tables were empty."""

import pathlib

from e2e.runs.published_events import post
from servers import FfServer, Postgres, run_cases, running, serving

RUNS = 1000
TABLES = "execution", "execution_fixed", "kind_key", "tag_row"
PAGES_MAX = 40
COSTLY_LOOKUPS = f"""SELECT shared_blks_hit / calls, query FROM pg_stat_statements
    WHERE query ~ 'unnest' AND query !~ 'INSERT|^SELECT ARRAY' AND shared_blks_hit / calls > {PAGES_MAX}"""


def create_and_erase(server: FfServer, key: str) -> None:
    """Checks that the key is new, and then loads, updates and deletes its rows."""
    for _ in range(2):
        run = post(server, "runs", task="job", key=key, tags={"of": key})
    replacement = post(server, "runs", task="job", key=key, on_conflict="replace")
    post(server, f"runs/{replacement['id']}/cancel")
    for run_id in run["id"], replacement["id"]:
        assert server.ask("DELETE", f"/v1/runs/{run_id}") == (200, {"erased": 1})


def lookups_after_a_burst(work: pathlib.Path) -> None:
    with (
        running(Postgres(work, "--shared_preload_libraries=pg_stat_statements", "--autovacuum=off")) as postgres,
        serving(f"{postgres.url}?writers=1", work) as server,
    ):
        create_and_erase(server, "first")  # leaves each table with a page, but no rows
        postgres.sql(f"CREATE EXTENSION pg_stat_statements; SET search_path = flowfabric; ANALYZE {','.join(TABLES)}")
        create_and_erase(server, "before")
        # Long keys make the indexes too large to scan unnoticed.
        post(
            server, "runs/batch", runs=[{"task": "job", "key": f"{n:0250}", "tags": {"of": "all"}} for n in range(RUNS)]
        )
        postgres.sql("SELECT pg_stat_statements_reset()")
        create_and_erase(server, "after")
        costly = postgres.sql(COSTLY_LOOKUPS)
        assert not costly, costly
        assert postgres.sql("SELECT count(*) FROM flowfabric.execution_fixed") == str(RUNS)


if __name__ == "__main__":
    run_cases([lookups_after_a_burst])
