"""Lists, bulk commands and ff_queue_runs find a run without a queue under its task's queue (M-20).

usage: task_queues.py [CASE...]
"""

from __future__ import annotations

import contextlib
import http.client
import json
from typing import TYPE_CHECKING

from e2e.runs.published_events import post
from servers import FfServer, Postgres, Valkey, ff, ff_output, run_cases, running, serving, until

if TYPE_CHECKING:
    import pathlib


def register(server: FfServer, idle_tasks: int) -> None:
    """Registers a task of the queue `video`, and tasks whose queues sort before it."""
    tasks = [{"name": f"idle{n}", "lane_id": f"idle{n}"} for n in range(idle_tasks)]
    tasks.append({"name": "encode", "lane_id": "video"})
    server.call("register_tasks", worker_instance_id="w", liveness_ttl_ms=3_600_000, tasks=tasks)


def has_metrics(server: FfServer, expected: dict[str, int]) -> bool:
    """Whether one scrape has all of these values."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=120)) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    return all(f"{series} {value}" in lines for series, value in expected.items())


def check_gauge(url: str, work: pathlib.Path) -> None:
    """The ready runs span several pages, priorities and stored queues."""
    with serving(url, work) as server:
        post(server, "runs/batch", runs=[{"task": "idle0"}])  # before its queue is known
        register(server, idle_tasks=101)
        until(lambda: has_metrics(server, {"ff_workers_alive": 1}))
        server.call("set_limit", limit="gpu", running=1)
        limited = {"task": "encode", "queue": "video", "limits": ["gpu"]}
        post(server, "runs/batch", runs=[limited] * 3)
        worker = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 3_600_000}
        server.call("claim_task", lane_ids=["video"], max_wait_ms=30_000, **worker)
        runs = [{"task": "encode", "priority": n % 3} for n in range(270)]
        runs += [{"task": "encode", "queue": "video"}, {"task": "encode", "delay": "3d"}]
        post(server, "runs/batch", runs=runs)
        expected = {
            'ff_queue_runs{queue="video",state="waiting"}': 271,
            'ff_queue_runs{queue="video",state="rate_limited"}': 2,
            'ff_queue_runs{queue="video",state="active"}': 1,
            'ff_queue_runs{queue="idle0",state="waiting"}': 1,
            'ff_queue_runs{queue="default",state="waiting"}': 0,
            'ff_wait_to_claim_seconds_count{lane="video"}': 1,
            'ff_queue_paused_runs{queue="video"}': 0,
        }
        until(lambda: has_metrics(server, expected))
        ff_output("--url", server.origin, "queues", "pause", "video")
        until(lambda: has_metrics(server, {**expected, 'ff_queue_paused_runs{queue="video"}': 271}))


def case_sqlite(work: pathlib.Path) -> None:
    """The gauge on a file."""
    check_gauge(f"sqlite:{work}/runs.db", work)


def case_postgres(work: pathlib.Path) -> None:
    """The gauge on PostgreSQL."""
    with running(Postgres(work)) as postgres:
        check_gauge(postgres.url, work)


def case_shards(work: pathlib.Path) -> None:
    """The gauge on a sharded Valkey store."""
    with running(Valkey(work)) as valkey:
        check_gauge(f"{valkey.url}?shards=2", work)


def case_commands(work: pathlib.Path) -> None:
    """A run without a queue belongs to its task's queue in tables, in JSON and in commands that change runs."""
    with serving(f"sqlite:{work}/runs.db", work) as server:
        url = ("--url", server.origin)

        def count_queued(queue: str) -> int:
            return ff(*url, "list", "--queue", queue).stdout.count(" queued ")

        register(server, idle_tasks=1)
        post(server, "runs/batch", runs=[{"task": "encode"}, {"task": "encode", "queue": "video"}, {"task": "idle0"}])
        queues = "video", "default", "idle0"
        assert [*map(count_queued, queues)] == [2, 0, 1]
        listing = (*url, "list", "--queue", "video", "--json")
        assert len(json.loads(ff(*listing).stdout)) == len(json.loads(ff(*listing, "--include-task-queue").stdout)) == 2
        assert "would be offered" in ff(*url, "claim-test", "--queue", "video").stdout
        post(server, "runs", task="unregistered")
        ff(*url, "cancel", "--queue", "default", "--yes")
        assert [*map(count_queued, queues)] == [2, 0, 1]
        assert " cancelled " in ff(*url, "list", "--task", "unregistered").stdout
        ff(*url, "cancel", "--queue", "video", "--yes")
        assert [*map(count_queued, queues)] == [0, 0, 1]


if __name__ == "__main__":
    run_cases([case_sqlite, case_postgres, case_shards, case_commands])
