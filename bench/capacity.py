"""Measures what a typical run costs PostgreSQL and Valkey, for doc/guides/capacity.md.

A typical run has a key, two tags, a trace context and three steps. A Python program submits each run with its own call
and executes it, through ff-server. A relay between ff-server and the database counts the round trips.
"""

import argparse
import asyncio
import contextlib
import dataclasses
import multiprocessing
import re
import socket
import subprocess
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import urlsplit

import result_file
from figures import BLOCKS, RUN_COSTS
from flowfabric import App, AsyncTask
from peers import report, servers
from servers import program

STEPS = ("reserve", "charge", "ship")
PAYLOAD = "x" * 100
Usage = dict[str, float]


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


def postgres_bytes(url: str) -> Usage:
    query = "SELECT pg_current_wal_lsn() - '0/0', pg_database_size(current_database())"
    command = [program("psql"), "-XAt", url, "-c", query]
    log, stored = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.split("|")
    return {"log": float(log), "stored": float(stored)}


def valkey_bytes(url: str) -> Usage:
    with socket.create_connection(("127.0.0.1", urlsplit(url).port or 0)) as connection:
        connection.sendall(b"INFO\r\nQUIT\r\n")
        info = dict(re.findall(r"(\w+):(\d+)", connection.makefile().read()))
    return {"log": float(info["aof_current_size"]), "stored": float(info["used_memory"])}


async def echo(value: str) -> str:
    return value


async def cost_per_run(url: str, runs: int, in_flight: int, usage: Callable[[], Usage]) -> Usage:
    app, slots = App(url), asyncio.Semaphore(in_flight)

    @app.task()
    async def order(task: AsyncTask, number: int, payload: str) -> int:
        for name in STEPS:
            await task.step(name, echo, payload)
        slots.release()
        return number

    async def submit(number: int) -> Any:
        tags = {"customer": f"c{number % 100}", "region": "eu-west"}
        call = order.options(key=f"order-{number}", tags=tags).call(number, PAYLOAD)
        await slots.acquire()
        [run] = await order.asubmit_many([dataclasses.replace(call, trace=f"00-{uuid.uuid4().hex}-{1:016x}-01")])
        return run

    async def execute(numbers: range) -> list[Any]:
        submitted = await asyncio.gather(*map(submit, numbers))
        await asyncio.gather(*(run.aresult() for run in submitted[-in_flight:]))
        return submitted

    with app.worker(concurrency=in_flight + 100, loop=asyncio.get_running_loop()):
        await execute(range(-max(2, runs // 10), 0))  # warms up
        before = usage()
        submitted = await execute(range(runs))
        after = usage()
        if [await run.aresult() for run in submitted] != list(range(runs)):
            raise RuntimeError("a run has a wrong result")
    return {name: (after[name] - before[name]) / runs for name in RUN_COSTS}


def measure(serve: servers.Server, read_bytes: Callable[[str], Usage], runs: int, in_flight: int) -> Usage:
    with (
        servers.scratch_folder() as folder,
        serve(folder) as database,
        counting_relay(database.url) as (url, round_trips),
        servers.flowfabric_server(folder, url) as server,
    ):

        def usage() -> Usage:
            return {
                "python_cpu": time.process_time() * 1e6,
                "database_cpu": servers.cpu_seconds(*database.pids) * 1e6,
                "server_cpu": servers.cpu_seconds(*server.pids) * 1e6,
                "round_trips": round_trips(),
                **read_bytes(database.url),
            }

        return asyncio.run(cost_per_run(server.url, runs, in_flight, usage))


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench capacity", description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of runs (default: 1)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    rows: report.Rows = []
    for name, serve, read_bytes in (
        ("PostgreSQL", servers.postgres, postgres_bytes),
        ("Valkey", servers.valkey, valkey_bytes),
    ):
        for in_flight, runs in (1, 300), (64, 3000):
            cost = measure(serve, read_bytes, max(10, round(runs * options.scale)), in_flight)
            rows.append({"store": name, "in_flight": in_flight, **cost})
    print(f"{report.describe_machine()}.\n\n### Measured cost of one run\n\n{BLOCKS['capacity.cost'](rows)}")
    print(f"### Estimated hardware\n\n{BLOCKS['capacity.estimate'](rows)}")
    if options.record:
        result_file.record("capacity", rows)


if __name__ == "__main__":
    main()
