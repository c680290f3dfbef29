"""The outcome counters cover every engine on a store, and the packaged alerts fire for workers with embedded engines.

usage: store_counters.py [CASE...]
"""

import contextlib
import json
import os
import re
import signal
import socket
import struct
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from e2e.storage.shard_failures import cluster
from e2e.support.alert_recording import Recording, Scrape, await_increase, scrape, total
from servers import FfServer, Postgres, Valkey, running, temporary_folder, until

DAY_MS = 86_400_000
SETTINGS = {"FF_DEV_MODE": "1", "FF_DEDUP_SWEEP_INTERVAL_S": "1", "FF_SHUTDOWN_GRACE_MS": "3000"}
COUNTERS = r"ff_(work_outcome|work_worker_lost|work_expired|attempt_outcome|step_outcome)_total"
WORKER = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 3_600_000}
APP = """
import os, pathlib, time
from flowfabric import App

app = App(os.environ["FF_STORE_URL"])

@app.task(retries=1, backoff=["10ms"])
def fails(task) -> None:
    raise ConnectionError("the provider is down")

@app.task
def crashes(task) -> None:
    if task.attempt == 0:
        pathlib.Path("running").touch()
        time.sleep(3600)

with app.worker(lease="2s"):
    input()
"""
# What one incident adds before and after the engine is killed.
FAILURES = {
    'ff_work_outcome_total.*"fails".*"error"': 1,
    'ff_work_outcome_total.*"fails".*"retry"': 1,
    'ff_work_expired_total.*"unserved"': 1,
}
CRASH = {'ff_work_worker_lost_total.*"crashes"': 1, 'ff_work_outcome_total.*"crashes".*"ok"': 1}


def read_counters(server: FfServer) -> Scrape:
    return {series: value for series, value in scrape(server).items() if re.match(COUNTERS, series)}


def await_count(servers: list[FfServer], pattern: str, count: float) -> None:
    until(lambda: all(total(read_counters(server), pattern) == count for server in servers), pattern)


def submit(server: FfServer, task: str, **options: str) -> None:
    assert server.ask("POST", "/v1/runs", json.dumps({"task": task, **options}))[0] < 300


class EmbeddedWorker:
    """A worker that opens the database itself. Prometheus doesn't scrape its engine."""

    def __init__(self, url: str, work: Path) -> None:
        settings = {"FF_DEV_MODE": "1", "FF_STORE_URL": url, "FLOWFABRIC_SERVER": os.environ["FFSERVER"]}
        self.environment = {**os.environ, **settings, "TMPDIR": str(work)}
        self.work = work
        self.start()

    def start(self) -> None:
        with (self.work / "worker.log").open("a") as log:
            command = [sys.executable, "-c", APP]
            self.process = subprocess.Popen(
                command, cwd=self.work, env=self.environment, stdin=subprocess.PIPE, stderr=log
            )

    def kill_with_engine(self) -> None:
        command = [os.environ["FFSERVER"], "--join"]
        joined = subprocess.check_output(command, env=self.environment, stdin=subprocess.DEVNULL)
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(json.loads(joined)["socket"])
            engine, _, _ = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        self.process.send_signal(signal.SIGSTOP)  # so that it can't replace the engine
        os.kill(engine, signal.SIGKILL)
        self.stop()

    def stop(self) -> None:
        self.process.kill()
        self.process.communicate()


def check_alerts(url: str, work: Path) -> None:
    recording = Recording(scrape_interval_s=60)
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(running(FfServer(url, work / f"{name}.log", SETTINGS))) for name in "ab"]
        recording.targets = dict(zip("ab", servers, strict=True))
        worker = EmbeddedWorker(url, work)
        stack.callback(worker.stop)
        until(lambda: "crashes" in str(servers[0].call("list_tasks")), "the worker's tasks")

        def cause_incident() -> None:
            before = read_counters(servers[0])
            submit(servers[0], "fails")
            submit(servers[1], "unserved", expires="100ms")
            submit(servers[0], "crashes")
            until((work / "running").exists, "the run that loses its worker")
            (work / "running").unlink()
            for pattern, count in FAILURES.items():  # a killed engine loses the counts that it hasn't stored
                await_count(servers, pattern, total(before, pattern) + count)
            worker.kill_with_engine()
            worker.start()
            for pattern, count in CRASH.items():
                await_count(servers, pattern, total(before, pattern) + count)
            until(lambda: read_counters(servers[0]) == read_counters(servers[1]), "the same counters")

        recording.phase(2)
        recording.phase(33, cause_incident, "WorkFails WorkRetries WorkExpires WorkersCrash")
        before_restart = read_counters(servers[0])
        servers[0].kill()
        servers[0].start()
        until(lambda: read_counters(servers[0]) == before_restart, "the counters of a new process")
    recording.evaluate(work)


def postgres(work: Path) -> None:
    with running(Postgres(work)) as database:
        check_alerts(database.url, work)


def valkey(work: Path) -> None:
    with running(Valkey(work)) as database:
        check_alerts(database.url, work)


def shards(work: Path) -> None:
    with cluster(work, 2) as (_, url):
        check_alerts(f"{url}&shards=2", work)


def fail_runs(server: FfServer, tasks: list[str]) -> None:
    for task in tasks:
        server.call("submit", execution_kind=task, lane_id="mail")
        claimed = server.call("claim_task", lane_ids=["mail"], max_wait_ms=30_000, **WORKER)
        server.call("fail", handle=claimed["task"]["handle"], reason="the mail server is down")
    server.call("read_stats")  # stores the counts


def serve(url: str, work: Path, **settings: str) -> contextlib.AbstractContextManager[FfServer]:
    return running(FfServer(url, work / "server.log", SETTINGS | settings))


def sqlite_restart(work: Path) -> None:
    for count in 1, 2:
        with serve(f"sqlite:{work}/shop.db", work) as server:
            fail_runs(server, ["mail"])
            assert total(read_counters(server), "ff_work_outcome_total") == count
            server.kill()


def unreachable_shard(work: Path) -> None:
    """The sum of the other shards would look like a reset."""
    with cluster(work, 2) as (nodes, url), serve(f"{url}&shards=2", work) as server:
        fail_runs(server, ["mail"] * 40)
        await_count([server], "ff_work_outcome_total", 40)
        nodes[1].stop()
        until(lambda: total(scrape(server), "ff_shard_unhealthy"), "an unhealthy shard")
        for _ in range(3):
            await_increase(server, "ff_store_errors_total")
            assert total(read_counters(server), "ff_work_outcome_total") == 40
        nodes[1].start()


def expired_runs_and_statistics(work: Path) -> None:
    with serve("memory:", work, FF_TEST_CLOCK="1") as server:
        fail_runs(server, ["mail"])
        server.call("advance_clock", by_ms=40 * DAY_MS, wait_ms=0)
        fail_runs(server, ["mail"])
        assert len(server.ask("GET", "/v1/runs")[1]["runs"]) == 1
        assert server.ask("GET", "/v1/stats?period=30d")[1]["total"]["failed"] == 1
        assert total(read_counters(server), "ff_work_outcome_total") == 2


def too_many_tasks(work: Path) -> None:
    """The store has rows for 1,000 names, and the queue needs one."""
    with serve("memory:", work) as server:
        fail_runs(server, ["mail"])
        fail_runs(server, [f"task-{number}" for number in range(1010)] + ["mail"])
        counters = read_counters(server)
        assert total(counters, 'ff_work_outcome_total.*kind="mail"') == 2
        assert total(counters, 'ff_work_outcome_total.*kind="task-') == 998
        assert total(counters, 'ff_work_outcome_total.*kind="other"') == 12
        assert total(counters, 'ff_attempt_outcome_total.*lane="mail"') == 1012


CASES = [postgres, valkey, shards, sqlite_restart, unreachable_shard, expired_runs_and_statistics, too_many_tasks]


def run_case(case: Callable[[Path], None]) -> None:
    with temporary_folder() as work:
        case(work)
    print(f"ok {case.__name__}", flush=True)


def main() -> None:
    chosen = [case for case in CASES if case.__name__ in sys.argv[1:] or not sys.argv[1:]]
    assert chosen
    with ThreadPoolExecutor(3) as pool:  # the cases mostly wait
        list(pool.map(run_case, chosen))


if __name__ == "__main__":
    main()
