"""Measures what SQLite's `secure_delete` costs, which is the only work for erasure that every run pays for.

The server has no setting that turns it off, because erasure depends on it. So the baseline is a copy of the server in
which that one statement is changed. Each job is also deleted, because deleting is what `secure_delete` slows down.
"""

import os
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from distance.client import Client, Worker
from pairs import measure_cost
from peers.report import Row
from peers.servers import FF_SERVER, scratch_folder
from servers import FfServer, running

CLIENTS = 4
VALUE = "x" * 1000
ENABLED, DISABLED = b"PRAGMA secure_delete=ON;", b"PRAGMA secure_delete=NO;"


def copy_server(folder: Path, is_enabled: bool) -> Path:
    program, copy = FF_SERVER.read_bytes(), folder / FF_SERVER.name
    if ENABLED not in program:
        raise RuntimeError(f"{FF_SERVER} does not contain {ENABLED!r}; update {__file__}")
    copy.write_bytes(program if is_enabled else program.replace(ENABLED, DISABLED))
    copy.chmod(0o755)
    os.sync()  # otherwise writing the copy would slow down the server's first commits
    return copy


def run_jobs(port: int, task: str, batches: int, batch: int) -> None:
    worker = Worker(port, task)
    for _ in range(batches):
        remaining = len(worker.submit_many(batch))
        while remaining:
            leases = worker.claim(remaining)
            worker.send("save_step", leases, name="charge", value=VALUE)
            worker.send("finish", leases)
            remaining -= len(leases)


def delete_jobs(port: int, jobs: int) -> None:
    client = Client(port)
    while jobs > 0:
        jobs -= client.request("/v1/ops/trim_retention", {"retention_ms": 1, "batch_size": 1000})["count"]
    client.close()


def measure(is_enabled: bool, runs: int, batch: int) -> float:
    """Returns the jobs per second.

    The time includes the server's shutdown, which writes the remaining changes from the redo log to the tables.
    """
    batches = max(1, runs // CLIENTS // batch)
    jobs = CLIENTS * batches * batch
    with scratch_folder() as folder, ProcessPoolExecutor(CLIENTS) as pool:
        # By default, the server idles for a second before it stops, which would dilute the cost.
        settings, program = {"FF_SHUTDOWN_GRACE_MS": "300"}, copy_server(folder, is_enabled)
        with running(FfServer("sqlite:jobs.db", folder / "log", settings, program=program, folder=folder)) as server:
            began = time.perf_counter()
            for client in [pool.submit(run_jobs, server.port, f"job{n}", batches, batch) for n in range(CLIENTS)]:
                client.result()
            delete_jobs(server.port, jobs)
            server.process.terminate()
            status = server.process.wait()  # with a timeout, it would poll
            log = server.output()[-2000:]
            if status or "stopped" not in log:
                raise RuntimeError(f"the server did not finish its shutdown:\n{log}")
            return jobs / (time.perf_counter() - began)


def measure_erasure_cost(runs: int, rounds: int) -> Iterator[Row]:
    def measure_both(is_enabled: bool) -> dict[str, float]:
        return {"Single calls": measure(is_enabled, runs // 4, 1), "Bulk calls": measure(is_enabled, runs * 2, 100)}

    return measure_cost("Support for erasure", measure_both, rounds)
