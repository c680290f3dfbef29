"""Measures what one run costs in bytes and round trips, or with --cpu in CPU time, through the Python SDK.

A plain run has a 100-byte input and a small result. A typical run also has a key, two tags, a trace context and three
steps that return 100 bytes each. Stored bytes are the growth of the live data after compaction. Log bytes are measured
with 64 runs in flight. Round trips are those of a run that is alone, from its submission until it has finished.
CPU time is measured under a steady load, while retention deletes one run and its history entries for each new run.
"""

import argparse
import asyncio
import contextlib
import dataclasses
import itertools
import multiprocessing
import re
import socket
import sqlite3
import statistics
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest import mock
from urllib.parse import urlsplit

import result_file
from figures import BLOCKS, RUN_COSTS
from flowfabric import App, AsyncTask, FlowFabricError, Run, RunNotFound
from peers import report, servers

STEPS = ("reserve", "charge", "ship")
PAYLOAD = "x" * 100
SHAPES = ("typical", "plain", "no history")
# The stored bytes and round trips of a typical run that --check allows, plus TOLERANCE. Lower them after a saving.
BUDGETS = {"SQLite": (2780, 0), "PostgreSQL": (3540, 10), "Valkey": (4650, 11)}
SERVERS: dict[str, servers.Server] = {"PostgreSQL": servers.postgres, "Valkey": servers.valkey}
TOLERANCE = 0.1
CHECKED_RUNS = 384
IN_FLIGHT = 64
SAMPLES = 15
QUIET_S = 0.06
RETENTION_MS = 10_000
MEASURED_S = 60  # history entries are deleted once a minute, and autovacuum runs as often
NUMBERS = itertools.count()
USED_TABLES = "SELECT string_agg(relid::regclass::text, ',') FROM pg_stat_user_tables WHERE pg_relation_size(relid) > 0"


def relay_connections(listener: socket.socket, port: int, round_trips: Any) -> None:
    """Counts a round trip whenever the database responds after the client has sent something."""

    def forward(source: socket.socket, target: socket.socket, asked: threading.Event, is_request: bool) -> None:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                if is_request:
                    asked.set()
                elif asked.is_set():
                    asked.clear()
                    with round_trips.get_lock():
                        round_trips.value += 1
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    while True:
        client, _ = listener.accept()
        database, asked = socket.create_connection(("127.0.0.1", port)), threading.Event()
        threading.Thread(target=forward, args=(client, database, asked, True)).start()
        threading.Thread(target=forward, args=(database, client, asked, False)).start()


@contextlib.contextmanager
def counting_relay(url: str) -> Iterator[tuple[str, Callable[[], int]]]:
    """Yields a URL that reaches the same database, and a function that returns the round trips so far."""
    spawn, port = multiprocessing.get_context("spawn"), urlsplit(url).port
    round_trips = spawn.Value("q", 0)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        relay = spawn.Process(target=relay_connections, args=(listener, port, round_trips))
        relay.start()
        try:
            yield url.replace(f":{port}", f":{listener.getsockname()[1]}"), lambda: round_trips.value
        finally:
            relay.kill()
            relay.join()


async def echo(value: str) -> str:
    return value


class Workload:
    def __init__(self, url: str, shape: str) -> None:
        self.app, self._shape = App(url), shape
        self._on_return: Callable[[], None] = lambda: None

        @self.app.task(history=shape != "no history")
        async def order(task: AsyncTask, number: int, payload: str) -> int:
            for name in STEPS if shape == "typical" else ():
                await task.step(name, echo, payload)
            self._on_return()
            return number

        self._order = order

    async def execute(self, runs: int, in_flight: int = IN_FLIGHT) -> None:
        slots = asyncio.Semaphore(in_flight)

        async def execute_one() -> None:
            async with slots:
                await self.verify(*await self._submit())

        await asyncio.gather(*(execute_one() for _ in range(runs)))

    async def execute_unverified(self, runs: int, in_flight: int) -> Run[int]:
        """Returns the last run. Verifies only its result, so that reading results doesn't count as a cost of runs."""
        slots = asyncio.Semaphore(in_flight)
        self._on_return = slots.release

        async def submit_one() -> tuple[Run[int], int]:
            await slots.acquire()
            return await self._submit()

        submitted = await asyncio.gather(*(submit_one() for _ in range(runs)))
        for _ in range(in_flight):  # waits until every handler has returned
            await slots.acquire()
        await self.verify(*submitted[-1])
        return submitted[-1][0]

    async def count_round_trips(self, total: Callable[[], int]) -> int:
        returned = asyncio.Event()
        self._on_return = returned.set
        before, after = total(), -1
        submitted = await self._submit()
        await returned.wait()
        while after != (after := total()):
            await asyncio.sleep(QUIET_S)
        await self.verify(*submitted)
        return after - before

    async def _submit(self) -> tuple[Run[int], int]:
        number = next(NUMBERS)
        if self._shape == "typical":
            tags = {"customer": f"c{number % 100}", "region": "eu-west"}
            call = self._order.options(key=f"order-{number}", tags=tags).call(number, PAYLOAD)
            call = dataclasses.replace(call, trace=f"00-{uuid.uuid4().hex}-{1:016x}-01")
        else:
            call = self._order.call(number, PAYLOAD)
        return (await self._order.asubmit_many([call]))[0], number

    async def verify(self, run: Run[int], number: int) -> None:
        try:
            result: object = await run.aresult()
        except FlowFabricError as error:
            result = error.code
        if result != ("result_discarded" if self._shape == "no history" else number):
            raise RuntimeError(f"run {number} has the wrong result {result!r}")


def valkey_info(url: str) -> dict[str, int]:
    with socket.create_connection(("127.0.0.1", urlsplit(url).port or 0)) as connection:
        # The slow log and the latency histograms would add memory that depends on timing.
        connection.sendall(b"CONFIG SET slowlog-max-len 0 latency-tracking no\r\nINFO\r\nQUIT\r\n")
        return {name: int(value) for name, value in re.findall(r"(\w+):(\d+)", connection.makefile().read())}


def stored_bytes(store: str, url: str, folder: Path) -> int:
    if store == "PostgreSQL":
        servers.sql(url, f"VACUUM FULL {servers.sql(url, USED_TABLES)}")
        return int(servers.sql(url, "SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables"))
    if store == "Valkey":
        info = valkey_info(url)
        return info["used_memory"] - info["mem_clients_normal"] - info["mem_aof_buffer"]
    copy = folder / f"{uuid.uuid4()}.db"
    subprocess.run([servers.FF, "--url", url, "schema"], check=True, capture_output=True)  # replays the redo log
    with contextlib.closing(sqlite3.connect(url.removeprefix("sqlite:"))) as database:
        database.execute("VACUUM INTO ?", (str(copy),))
    return copy.stat().st_size


def log_bytes(store: str, url: str) -> int:
    """SQLite reuses its logs, so it has no figure."""
    if store == "PostgreSQL":
        return int(servers.sql(url, "SELECT pg_current_wal_insert_lsn() - '0/0'"))
    return valkey_info(url)["aof_current_size"] if store == "Valkey" else 0


@contextlib.contextmanager
def working(folder: Path, store_url: str, shape: str, in_flight: int = IN_FLIGHT) -> Iterator[Workload]:
    """A long lease keeps renewals out of the figures on a slow machine. The host's name is stored in several rows."""
    with servers.flowfabric_server(folder, store_url) as server, mock.patch("socket.gethostname", lambda: "vm"):
        workload = Workload(server.url, shape)
        worker = workload.app.worker(concurrency=in_flight + 100, lease="1h", loop=asyncio.get_running_loop())
        with contextlib.closing(workload.app.client), worker:
            yield workload


async def measure(store: str, url: str, folder: Path, shape: str, runs: int) -> report.Row:
    """The server is stopped while the store is measured, because its connections use memory in Valkey."""
    with working(folder, url, shape) as workload:
        await workload.execute(IN_FLIGHT)
    stored, log = stored_bytes(store, url, folder), log_bytes(store, url)
    with working(folder, url, shape) as workload:
        await workload.execute(runs)
    log = log_bytes(store, url) - log
    row = {"store": store, "run": shape, "stored": (stored_bytes(store, url, folder) - stored) // runs}
    if store == "SQLite":
        return row
    with counting_relay(url) as (relayed, total), working(folder, relayed, shape) as workload:
        trips = [await workload.count_round_trips(total) for _ in range(SAMPLES)]
    return row | {"log": log // runs, "trips": statistics.median_low(trips), "fewest_trips": min(trips)}


def measure_store(store: str, runs: int, shapes: tuple[str, ...]) -> Iterator[report.Row]:
    serve = SERVERS.get(store)
    for shape in shapes:
        with servers.scratch_folder() as folder, serve(folder) if serve else contextlib.nullcontext() as database:
            url = database.url if database else f"sqlite:{folder}/store.db"
            yield asyncio.run(measure(store, url, folder, shape, runs))


async def is_stored(run: Run[int]) -> bool:
    try:
        await run.astatus()
    except RunNotFound:
        return False
    return True


async def measure_cpu(store: str, seconds: float, in_flight: int) -> report.Row:
    """Uses the default lease, because renewals are part of the cost."""
    retention = dict.fromkeys(("FF_RETENTION_MS", "FF_OUTBOX_RETENTION_MS"), str(RETENTION_MS))
    runs, batch = 0, 100 if in_flight == 1 else 20 * in_flight
    with (
        servers.scratch_folder() as folder,
        SERVERS[store](folder) as database,
        servers.flowfabric_server(folder, database.url, **retention) as server,
    ):

        def cpu_seconds() -> dict[str, float]:
            return {
                "python_cpu": time.process_time(),
                "database_cpu": servers.cpu_seconds(*database.pids),
                "server_cpu": servers.cpu_seconds(*server.pids),
            }

        workload = Workload(server.url, "typical")
        with workload.app.worker(concurrency=in_flight + 100, loop=asyncio.get_running_loop()):
            oldest = await workload.execute_unverified(1, in_flight)
            while await is_stored(oldest):
                await workload.execute_unverified(batch, in_flight)
            before, deadline = cpu_seconds(), time.monotonic() + seconds
            while not runs or time.monotonic() < deadline:
                await workload.execute_unverified(batch, in_flight)
                runs += batch
            after = cpu_seconds()
    costs = {name: (after[name] - before[name]) * 1e6 / runs for name in RUN_COSTS}
    return {"store": store, "in_flight": in_flight, **costs}


def report_cpu(scale: float) -> report.Rows:
    rows = [
        asyncio.run(measure_cpu(store, MEASURED_S * scale, in_flight))
        for store in SERVERS
        for in_flight in (1, IN_FLIGHT)
    ]
    print(f"{report.describe_machine()}.\n\n### Measured cost of one run\n\n{BLOCKS['capacity.cost'](rows)}")
    print(f"### Estimated hardware\n\n{BLOCKS['capacity.estimate'](rows)}")
    return rows


def find_excesses(row: report.Row) -> Iterator[str]:
    """Background work adds round trips to a slow run, so the check uses the sample that has the fewest."""
    for figure, budget in zip(("stored", "fewest_trips"), BUDGETS[row["store"]], strict=True):
        if figure in row and not 0 < row[figure] <= budget * (1 + TOLERANCE):
            yield f"{row['store']}, {row['run']}: {figure} is {row[figure]}, but BUDGETS in {__file__} has {budget}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench footprint", description=__doc__)
    parser.add_argument("--store", choices=[store.lower() for store in BUDGETS], help="default: all")
    size = parser.add_mutually_exclusive_group()
    size.add_argument("--runs", type=int, default=1600, help="runs for each row (default: 1600)")
    size.add_argument("--check", action="store_true", help="use few runs, and fail if a budget is exceeded by 10%%")
    size.add_argument("--cpu", action="store_true", help="measure CPU time, as `./dev bench capacity` does")
    parser.add_argument("--scale", type=float, default=1, help="with --cpu, multiplies the duration (default: 1)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    if options.runs < 1:
        parser.error(f"--runs must be greater than 0, got {options.runs}")
    if options.record and (options.store or options.check):
        parser.error("--record replaces the whole published table, so omit --store and --check")
    if options.cpu and options.store:
        parser.error("--cpu always measures PostgreSQL and Valkey, so omit --store")
    if options.scale != 1 and not options.cpu:
        parser.error("--scale needs --cpu; use --runs instead")
    if options.cpu:
        rows = report_cpu(options.scale)
        if options.record:
            result_file.record("capacity", rows, program=parser.prog)
        return
    runs, shapes = (CHECKED_RUNS, SHAPES[:1]) if options.check else (options.runs, SHAPES)
    stores = [store for store in BUDGETS if options.store in (None, store.lower())]
    rows = [row for store in stores for row in measure_store(store, runs, shapes)]
    print(BLOCKS["footprint"](rows))
    if options.record:
        result_file.record("footprint", rows)
    if options.check:
        sys.exit("\n".join(excess for row in rows for excess in find_excesses(row)) or None)


if __name__ == "__main__":
    main()
