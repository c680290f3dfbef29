"""Measures what single jobs cost PostgreSQL in a store that is in use, for `./dev bench peers --in-use`.

A driver whose plan has `in_use` prints "{}" when its schema exists. It then reads lines that have a command and a
number, and prints a JSON object after each. It fails unless every job reaches its handler.

    backlog N   submits N jobs in bulk, and drains them with the settings for the highest throughput
    listen      starts a worker with the settings for the lowest latency
    steady N    submits N jobs, one every `interval_ms`, and reports the time from each submit to its handler

If PEER_RETENTION_S is not 0, the engine deletes its finished jobs after that many seconds.
"""

import contextlib
import json
import select
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass

from servers import program

from .engines import Engine
from .measure import Figures, running_driver
from .servers import Store, cpu_seconds, scratch_folder, sql

JOBS_PER_SECOND = 10
MEASURED_JOBS = 600  # a minute, which includes each engine's periodic work and autovacuum
WARM_UP_JOBS = 50
BACKLOG = 50_000
RETENTION_S = 5
JOB_TABLES = {
    "bullmq": "bullmq.job",
    "flowfabric": "flowfabric.execution",
    "graphile-worker": "graphile_worker._private_jobs",
    "pg-boss": "pgboss.job",
    "pgqueuer": "pgqueuer",
    "river": "river_job",
}


@dataclass
class Driver:
    process: subprocess.Popen[str]
    deadline: float
    submitted: int = 0

    def read_response(self) -> Figures:
        assert self.process.stdout
        if not select.select([self.process.stdout], [], [], max(0, self.deadline - time.monotonic()))[0]:
            raise RuntimeError("the driver did not finish in time; raise --timeout")
        if not (line := self.process.stdout.readline()):
            raise RuntimeError(f"the driver exited with status {self.process.wait()}")
        figures: Figures = json.loads(line)
        return figures

    def perform(self, command: str, jobs: int = 0) -> Figures:
        print(command, jobs, file=self.process.stdin, flush=True)
        self.submitted += jobs
        return self.read_response()


@contextlib.contextmanager
def held_snapshot(url: str) -> Iterator[None]:
    """Holds a snapshot as pg_dump does, without reading any table."""
    pipe = subprocess.PIPE
    with subprocess.Popen([program("psql"), "-XAtq", url], stdin=pipe, stdout=pipe, text=True) as session:

        def check(statements: str) -> None:
            print(statements, file=session.stdin, flush=True)
            if not session.stdout or session.stdout.readline() != "repeatable read\n":
                raise RuntimeError("the session does not hold a snapshot")

        check("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT current_setting('transaction_isolation');")
        yield
        check("SHOW transaction_isolation;")


def measure_steady_load(engine: Engine, driver: Driver, store: Store, scale: float) -> Figures:
    def count_deleted() -> int:
        return driver.submitted - int(sql(store.url, f"SELECT count(*) FROM {JOB_TABLES[engine.adapter]}"))

    jobs, warm_up = (max(2, round(count * scale)) for count in (MEASURED_JOBS, WARM_UP_JOBS))
    driver.perform("listen")
    driver.perform("steady", warm_up)
    while engine.variant == "expiring" and not count_deleted():
        driver.perform("steady", warm_up)
    deleted, cpu = count_deleted(), cpu_seconds(*store.pids)
    figures = driver.perform("steady", jobs)
    figures["database_cpu"] = (cpu_seconds(*store.pids) - cpu) * 1000 / jobs
    return figures | {"deleted_per_job": (count_deleted() - deleted) / jobs}


def measure_in_use(engine: Engine, scale: float, timeout_s: float) -> Figures:
    """`engine.variant` is a key of SITUATIONS. Raises RuntimeError if the driver fails or exceeds the timeout."""
    backlog = max(2, round(BACKLOG * scale))
    plan = {"adapter": engine.adapter, "in_use": True, "bulk": backlog, "interval_ms": 1000 / JOBS_PER_SECOND}
    environment = {"PEER_RETENTION_S": "0"}
    if engine.variant == "expiring":
        environment = dict.fromkeys(("FF_RETENTION_MS", "FF_OUTBOX_RETENTION_MS"), str(RETENTION_S * 1000))
        environment["PEER_RETENTION_S"] = str(RETENTION_S)
    with scratch_folder() as folder, engine.serve(folder) as store, contextlib.ExitStack() as stack:
        process = stack.enter_context(running_driver(engine, folder, store, plan, environment))
        driver = Driver(process, time.monotonic() + timeout_s)
        driver.read_response()
        if engine.variant == "snapshot":
            stack.enter_context(held_snapshot(store.url))
            driver.perform("backlog", backlog)
            sql(store.url, "VACUUM ANALYZE")  # otherwise the plans would depend on when autovacuum last ran
        return measure_steady_load(engine, driver, store, scale)
