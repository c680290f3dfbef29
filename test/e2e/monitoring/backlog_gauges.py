"""One sweep counts a backlog without loading it, for the gauges, the counts and the overview (M-20, M-21, OM-4)."""

import contextlib
import json
import pathlib
import re
import sqlite3
import urllib.request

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


def get(server: FfServer, path: str) -> str:
    with urllib.request.urlopen(f"http://127.0.0.1:{server.port}/{path}", timeout=120) as response:
        return response.read().decode()


def counts(server: FfServer, query: str) -> dict[str, int]:
    """Only complete counts."""
    found = json.loads(get(server, f"v1/counts?{query}"))
    return {} if found["more"] else found["counts"]


def oldest_wait(server: FfServer, task: str) -> float:
    found = re.search(rf'^ff_work_oldest_waiting_seconds{{.*kind="{task}".*}} (\S+)', get(server, "metrics"), re.M)
    return float(found[1]) if found else 0


def work_gauge(namespace: str, task: str, lane: str, state: str = "waiting") -> str:
    return f'ff_work_executions{{namespace="{namespace}",kind="{task}",lane="{lane}",state="{state}"}}'


def submit(server: FfServer, count: int, **run: object) -> None:
    for first in range(0, count, 1000):
        post(server, "runs/batch", runs=[run] * min(1000, count - first))


def check_places(server: FfServer) -> None:
    """Runs behind a limit, behind a pause, and of an unregistered task."""
    tasks = [{"name": name, "lane_id": name} for name in ("charge", "export")]
    server.call("register_tasks", worker_instance_id="x", liveness_ttl_ms=3_600_000, tasks=tasks)
    server.call("set_limit", limit="bank", running=1)
    submit(server, 1201, task="charge", queue="charge", limits=["bank"])
    worker = {"worker_id": "x", "worker_instance_id": "x", "lease_ttl_ms": 3_600_000}
    server.call("claim_task", lane_ids=["charge"], max_wait_ms=30_000, **worker)
    submit(server, 1100, task="stranger")
    submit(server, 1300, task="export")
    expected = {"task=charge": {"throttled": 1200, "running": 1}, "task=stranger": {"queued": 1100}}
    until(lambda: all(counts(server, query) == value for query, value in expected.items()))
    until(lambda: counts(server, "queue=export") == {"queued": 1300})
    assert counts(server, "task=stranger&parent=none") == {}, "the index can't answer this filter"
    gauges = {
        work_gauge("", "charge", "charge", "rate_limited"): 1200,
        work_gauge("", "stranger", "default"): 1100,
        'ff_queue_runs{queue="charge",state="rate_limited"}': 1200,
    }
    until(lambda: has_metrics(server, gauges) and oldest_wait(server, "export") > 0)

    post(server, "tasks/export/pause")
    assert counts(server, "queue=export").keys() <= {"paused"}, "a pause shows at once"
    until(lambda: counts(server, "queue=export") == {"paused": 1300} and oldest_wait(server, "export") == 0)
    assert has_metrics(
        server, {work_gauge("", "export", "default"): 1300, 'ff_queue_paused_runs{queue="export"}': 1300}
    )

    def stuck() -> dict[str, int]:
        return {group.get("task"): group["count"] for group in server.call("count_stuck_runs")["groups"]}

    until(lambda: stuck().get("stranger") == 1100)
    assert "export" not in stuck()
    queues = json.loads(get(server, "v1/overview"))["backlog"]["queues"]
    assert {"queue": "export", "counts": {"paused": 1300}} in queues, queues


def check_parked(server: FfServer) -> None:
    """A low-level claim parks paused runs, as older releases do, if their lane has too many lines to skip them."""
    server.call("register_tasks", worker_instance_id="y", liveness_ttl_ms=3_600_000, tasks=[{"name": "mail"}])
    submit(server, 1100, task="mail", queue="outbox")
    policy = {"routing_requirements": {"required_capabilities": ["gpu"]}}
    others = [  # the keys give each shard more than 256 lines
        {"execution_kind": f"kind{n}", "lane_id": "outbox", "policy": policy, "idempotency_key": str(n)}
        for n in range(700)
    ]
    server.call("create_executions", items=others)
    post(server, "tasks/mail/pause")
    worker = {"worker_id": "y", "worker_instance_id": "y", "lease_ttl_ms": 3_600_000}

    def has_parked_all() -> bool:
        server.call("claim_task", lane_ids=["outbox"], **worker)
        return has_metrics(server, {waiting("outbox"): len(others)})

    until(has_parked_all)
    until(lambda: counts(server, "task=mail") == {"paused": 1100})
    until(lambda: has_metrics(server, {'ff_executions{lane="outbox",state="waiting"}': 1100 + len(others)}))


def check_namespaces(server: FfServer) -> None:
    """The index has no namespace, and these two share a line."""
    for namespace in ("a", "b", "a"):
        item = {"namespace": namespace, "execution_kind": "sync", "lane_id": "tenants"}
        server.call("create_executions", items=[item] * 400)
    gauges = {
        work_gauge("a", "sync", "tenants"): 800,
        work_gauge("b", "sync", "tenants"): 400,
        waiting("tenants"): 1200,
    }
    until(lambda: has_metrics(server, gauges))


def check_oldest_wait(server: FfServer) -> None:
    """The oldest run is at the end of its line."""

    def group() -> dict[str, int]:
        groups = server.call("count_runs", filter={"execution_kind": "late", "status": "queued"})["groups"]
        return groups[0]

    submit(server, 1, task="late", queue="late")
    oldest_at = group()["oldest_at"]
    until(lambda: server.call("server_time_ms")["now_ms"] > oldest_at)
    submit(server, 1100, task="late", queue="late", priority=5)
    until(lambda: group()["count"] == 1101 and not group().get("more"))
    assert group()["oldest_at"] == oldest_at


def check_one_count(server: FfServer) -> None:
    check_places(server)
    check_namespaces(server)
    check_oldest_wait(server)
    check_parked(server)  # last, because its tasks use up the labels of ff_work_executions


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
        assert calls('"lane_id" DESC') == 0
        until(lambda: has_metrics(server, expected))
        assert calls('"lane_id" DESC') > 0
        assert calls('"lane_id" DESC.*UNION') == 0, "the count loaded a second page of runs"
        assert calls("OFFSET") > 0
        check_one_count(server)


def case_sqlite(work: pathlib.Path) -> None:
    """Only the index can count the run that this corrupts."""
    with serving(f"sqlite:{work}/runs.db", work) as server:
        expected = submit_backlog(server)
        until(lambda: has_metrics(server, expected))
    with contextlib.closing(sqlite3.connect(work / "runs.db")) as file, file:
        file.execute("UPDATE execution SET cold = '{' WHERE row = 4000")
    with serving(f"sqlite:{work}/runs.db", work) as server:
        until(lambda: has_metrics(server, expected))
        until(lambda: counts(server, "queue=video") == {"queued": BATCHES * 1000 + 2})
    with serving(f"sqlite:{work}/other.db", work) as server:
        check_one_count(server)


def case_valkey(work: pathlib.Path) -> None:
    with running(Valkey(work)) as valkey, serving(valkey.url, work) as server:
        check_one_count(server)
        assert b"zlexcount" in valkey.call("INFO", "commandstats")


def case_shards(work: pathlib.Path) -> None:
    with running(Valkey(work)) as valkey, serving(f"{valkey.url}?shards=2", work) as server:
        register(server, idle_tasks=0)
        post(server, "runs/batch", runs=[{"task": "encode", "key": str(n)} for n in range(3 * PAGE)])
        until(lambda: has_metrics(server, {waiting("video"): 3 * PAGE}))
        assert b"zlexcount" in valkey.call("INFO", "commandstats")
        check_one_count(server)


if __name__ == "__main__":
    run_cases([case_sqlite, case_postgres, case_valkey, case_shards])
