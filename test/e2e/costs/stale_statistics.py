"""PostgreSQL looks runs up by key, even with a plan that it made while their table was empty."""

import pathlib

from e2e.runs.published_events import post
from servers import Postgres, run_cases, running, serving

RUNS = 1000
LOOKUP_PAGES = "SELECT max(shared_blks_hit / calls) FROM pg_stat_statements WHERE query ~ 'ord. JOIN'"


def lookups_after_a_burst(work: pathlib.Path) -> None:
    def submit_twice(key: str) -> None:
        """The duplicate loads the key and its run."""
        for _ in range(2):
            post(server, "runs", task="job", key=key)

    with (
        running(Postgres(work, "--shared_preload_libraries=pg_stat_statements", "--autovacuum=off")) as postgres,
        serving(postgres.url, work) as server,
    ):
        postgres.sql("CREATE EXTENSION pg_stat_statements; ANALYZE flowfabric.execution, flowfabric.kind_key")
        submit_twice("before")
        post(server, "runs/batch", runs=[{"task": "job", "key": str(n)} for n in range(RUNS)])
        postgres.sql("SELECT pg_stat_statements_reset()")
        submit_twice("after")
        pages = int(postgres.sql(LOOKUP_PAGES))
        assert pages < RUNS / 10, pages


if __name__ == "__main__":
    run_cases([lookups_after_a_burst])
