"""Checks that PostgreSQL levels off under a steady load, and that finished runs don't slow it down.

Each run has a key, two tags and three steps. The first part executes runs at a fixed rate with a short retention. The
second part alternates between two stores, one of which has ten times as many finished runs.
"""

import argparse
import contextlib
import statistics
import sys
import time
import uuid
from collections.abc import Iterator
from urllib.parse import urlsplit

import result_file
from distance.client import Worker
from figures import BLOCKS
from peers import report, servers

PAYLOAD = "x" * 100
BATCH = 10
FILL_BATCH = 500
ROWS = 15
DAY_MS = 86_400_000
SIZES = """SELECT (SELECT count(*) FROM flowfabric.execution), sum(pg_table_size(relid)), sum(pg_indexes_size(relid))
    FROM pg_stat_user_tables"""


class Deployment:
    def __init__(self, database_url: str, worker: Worker, retention_ms: int) -> None:
        self.database_url, self._worker = database_url, worker
        self._policy = {"dedup_window_ms": retention_ms}

    def execute(self, count: int) -> float:
        """Submits and completes the runs, and returns the milliseconds that their claim took."""
        run = {"task": "job", "definition": "1", "input": PAYLOAD, "policy": self._policy}
        keys = [uuid.uuid4().hex for _ in range(count)]
        runs = [run | {"key": key, "tags": {"customer": key[:2], "region": "eu-west"}} for key in keys]
        submitted = self._worker.request("/v1/runs/batch", {"runs": runs})
        began = time.perf_counter()
        leases = self._worker.claim(count)
        claim_ms = (time.perf_counter() - began) * 1000
        if len(leases) != count:
            raise RuntimeError(f"claimed {len(leases)} of {count} runs, of which the first is {submitted['runs'][0]}")
        for name in "reserve", "charge", "ship":
            self._worker.send("save_step", leases, name=name, value=PAYLOAD)
        self._worker.send("finish", leases, value=1)
        return claim_ms


@contextlib.contextmanager
def deploy(retention_ms: int) -> Iterator[Deployment]:
    settings = dict.fromkeys(("FF_RETENTION_MS", "FF_OUTBOX_RETENTION_MS"), str(retention_ms))
    with (
        servers.scratch_folder() as folder,
        servers.postgres(folder) as database,
        servers.flowfabric_server(folder, database.url, **settings) as server,
    ):
        port = urlsplit(server.url).port or 0
        yield Deployment(database.url, Worker(port), retention_ms)


def run_steady_load(minutes: float, rate: float, retention_s: float) -> Iterator[report.Row]:
    batches = max(2, round(minutes * 60 * rate / BATCH / ROWS))
    with deploy(round(retention_s * 1000)) as deployment:
        began = due = time.monotonic()
        for _ in range(ROWS):
            claims = []
            for _ in range(batches):
                claims.append(deployment.execute(BATCH))
                due += BATCH / rate
                time.sleep(max(0, due - time.monotonic()))
            runs, tables, indexes = map(int, servers.sql(deployment.database_url, SIZES).split("|"))
            cuts = statistics.quantiles(claims, n=100, method="inclusive")
            sizes = {"runs": runs, "tables": tables / 1e6, "indexes": indexes / 1e6}
            row = {"minute": (time.monotonic() - began) / 60, **sizes, "p50": cuts[49], "p99": cuts[98]}
            print({name: round(value, 1) for name, value in row.items()}, file=sys.stderr)
            yield row


def compare_sizes(finished: int) -> str:
    """The timed runs make the smaller store 20% larger."""
    with deploy(DAY_MS) as small, deploy(DAY_MS) as large:
        for first in range(0, finished, FILL_BATCH):
            for deployment in [small] + 10 * [large]:
                deployment.execute(min(FILL_BATCH, finished - first))
        for deployment in small, large:
            servers.sql(deployment.database_url, "VACUUM ANALYZE")
            servers.sql(deployment.database_url, "CHECKPOINT")
        ratios = []
        for pair in range(max(2, finished // 5 // BATCH)):
            seconds = {}
            for deployment in (small, large) if pair % 2 else (large, small):
                began = time.perf_counter()
                deployment.execute(BATCH)
                seconds[deployment] = time.perf_counter() - began
            ratios.append(seconds[large] / seconds[small])
    ratio = statistics.median(ratios)
    return f"With {10 * finished:,} finished runs instead of {finished:,}, a run takes {ratio:.2f} times as long."


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench retention", description=__doc__)
    parser.add_argument("--minutes", type=float, default=30, help="duration of the steady load (default: 30)")
    parser.add_argument("--rate", type=float, default=100, help="runs a second (default: 100)")
    parser.add_argument("--retention", type=float, default=60, help="seconds (default: 60)")
    parser.add_argument("--finished", type=int, default=10_000, help="runs in the smaller store (default: 10000)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    for name in "minutes", "rate", "retention", "finished":
        if not getattr(options, name) > 0:
            parser.error(f"--{name} must be greater than 0, got {getattr(options, name)}")
    rows = list(run_steady_load(options.minutes, options.rate, options.retention))
    print(f"{report.describe_machine()}.\n\n{BLOCKS['retention'](rows)}", flush=True)
    print(comparison := compare_sizes(options.finished))
    if options.record:
        result_file.record("retention", rows, note=comparison)


if __name__ == "__main__":
    main()
