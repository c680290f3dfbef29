"""ff_queue_runs counts a backlog without loading it, and only a scrape starts that count (M-20)."""

import contextlib
import pathlib
import sqlite3

from e2e.runs.published_events import post
from e2e.workers.task_queues import has_metrics, register
from servers import FfServer, Postgres, Valkey, run_cases, running, serving, until

BATCHES, PAGE = 9, 256  # the SQL stores count 8,192 runs at a time


def waiting(queue: str) -> str:
    return f'ff_queue_runs{{queue="{queue}",state="waiting"}}'


def submit_backlog(server: FfServer) -> dict[str, int]:
    """The long line is divided inside its higher priority."""
    register(server, idle_tasks=1)
    for _ in range(BATCHES):
        post(server, "runs/batch", runs=[{"task": "encode", "priority": min(n, 1)} for n in range(1000)])
    post(server, "runs/batch", runs=[{"task": "encode", "queue": "video"}, {"task": "idle0"}] * 2)
    server.call("submit", lane_id="video 2")
    return {waiting("video"): BATCHES * 1000 + 2, waiting("idle0"): 2, waiting("video 2"): 1}


def case_postgres(work: pathlib.Path) -> None:
    with (
        running(Postgres(work, "--shared_preload_libraries=pg_stat_statements")) as postgres,
        serving(postgres.url, work) as server,
    ):

        def calls(pattern: str) -> int:
            return int(postgres.sql(f"SELECT sum(calls) FROM pg_stat_statements WHERE query ~ '{pattern}'") or 0)

        postgres.sql("CREATE EXTENSION pg_stat_statements")
        expected = submit_backlog(server)
        server.call("engine_stats", skip_gauges=True)
        assert server.ask("GET", "/v1/overview")[0] == 200
        assert calls('"lane_id" DESC') == 0
        until(lambda: has_metrics(server, expected))
        assert calls('"lane_id" DESC') > 0
        assert calls('"lane_id" DESC.*UNION') == 0, "the count loaded a second page of runs"


def case_sqlite(work: pathlib.Path) -> None:
    """Only the index can count the run that this corrupts."""
    with serving(f"sqlite:{work}/runs.db", work) as server:
        expected = submit_backlog(server)
        until(lambda: has_metrics(server, expected))
    with contextlib.closing(sqlite3.connect(work / "runs.db")) as file, file:
        file.execute("UPDATE execution SET cold = '{' WHERE row = 4000")
    with serving(f"sqlite:{work}/runs.db", work) as server:
        until(lambda: has_metrics(server, expected))


def case_shards(work: pathlib.Path) -> None:
    with running(Valkey(work)) as valkey, serving(f"{valkey.url}?shards=2", work) as server:
        register(server, idle_tasks=0)
        post(server, "runs/batch", runs=[{"task": "encode", "key": str(n)} for n in range(2 * PAGE)])
        until(lambda: has_metrics(server, {waiting("video"): 2 * PAGE}))
        assert b"zlexcount" in valkey.call("INFO", "commandstats")
        # The index doesn't have the queue of this run, so the count loads the runs.
        post(server, "runs/batch", runs=[{"task": "unregistered"}])
        until(lambda: has_metrics(server, {waiting("video"): 2 * PAGE, waiting("default"): 1}))


if __name__ == "__main__":
    run_cases([case_sqlite, case_postgres, case_shards])
