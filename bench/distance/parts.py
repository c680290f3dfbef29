"""The measurements. Each one creates new stores in the database, and warms them up without a delay."""

import contextlib
import functools
import random
import socket
import statistics
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from peers import servers

from .client import Client, RequestFailed, Worker
from .proxy import Proxy

Figures = dict[str, Any]
URLS = {
    "postgres": "postgres://app@127.0.0.1:{port}/postgres?sslmode=disable&gssencmode=disable&schema={name}",
    "valkey": "valkey://127.0.0.1:{port}?prefix={name}",
}
ENGINE_COUNTS = (1, 4, 12)
CLIENTS = 96
PAIRS = 3
LOCK_SAMPLES = 60
WAITER_COUNTS = (500, 5000)
WAITS = {"stream_readers": "/stream", "result_waiters": "?wait=1h"}
SUBMIT_INTERVAL_S = 0.07
IDLE_WORKER = """
import pathlib, signal, sys
from flowfabric import App
app = App(sys.argv[1])
task = app.task(name="job")(lambda task: None)
with app.worker():
    task.run()
    pathlib.Path("idle").touch()
    signal.pause()
"""


@dataclass(frozen=True)
class Setup:
    store: str
    port: int
    folder: Path
    scale: float

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.scale))

    @contextlib.contextmanager
    def new_store(self) -> Iterator[tuple[Proxy, str]]:
        with contextlib.closing(Proxy(self.port, self.store)) as proxy:
            yield proxy, URLS[self.store].format(port=proxy.port, name=f"s{uuid.uuid4().hex[:8]}")

    @contextlib.contextmanager
    def engines(self, count: int) -> Iterator[tuple[Proxy, list[int]]]:
        """Yields the proxy of a new store and the ports of its servers."""
        with self.new_store() as (proxy, url), contextlib.ExitStack() as running:
            started = [running.enter_context(servers.flowfabric_server(self.folder, url)) for _ in range(count)]
            yield proxy, [int(server.url.rpartition(":")[2]) for server in started]


def time_calls(worker: Worker, proxy: Proxy, delay_ms: float) -> dict[str, float]:
    """Takes one run through every call. The signal resumes the run from a suspension."""
    elapsed_ms = {}

    @contextlib.contextmanager
    def timing(name: str) -> Iterator[None]:
        time.sleep(random.random() * delay_ms / 1000)
        started = time.monotonic()
        yield
        elapsed_ms[name] = (time.monotonic() - started) * 1000

    proxy.set_delay(delay_ms)
    with timing("submit"):
        run_id = worker.submit()
    with timing("claim"):
        leases = worker.claim(wait_ms=30_000)
    with timing("step"):
        worker.send("save_step", leases, name="reserve", value=True)
    worker.send("wait", leases, name="payment", signal="payment")
    worker.send("suspend", leases, after=1)
    with timing("signal"):
        worker.request(f"/v1/runs/{run_id}/signals/payment", True)
    leases = worker.claim(wait_ms=30_000)
    with timing("complete"):
        worker.send("finish", leases, value=True)
    return elapsed_ms


def round_trips(setup: Setup, delay_ms: float) -> Figures:
    """Counts the round trips that fit into a call's lowest latency, which excludes waiting for background work."""
    figures = {}
    for name, tenant in ("plain", ""), ("limited", "acme"):
        with setup.engines(1) as (proxy, [port]):
            worker = Worker(port, tenant=tenant)
            for _ in range(setup.scaled(5)):
                time_calls(worker, proxy, 0)
            samples = [time_calls(worker, proxy, delay_ms) for _ in range(setup.scaled(8))]
        figures[name] = {call: int(min(sample[call] for sample in samples) // delay_ms) for call in samples[0]}
    return figures


def execute_runs(worker: Worker, count_call: Callable[[], None], stopped: threading.Event) -> int:
    """Makes four calls for each run, until its server is stopped. Returns the number of errors."""
    errors = 0
    while not stopped.is_set():
        try:
            worker.submit()
            count_call()
            leases = worker.claim()
            while not leases:
                leases = worker.claim()
            count_call()
            worker.send("save_step", leases, name="reserve", value=True)
            count_call()
            worker.send("finish", leases, value=True)
            count_call()
        except RequestFailed:
            errors += not stopped.wait(0.05)
    return errors


def read_cpu_ticks() -> tuple[int, int]:
    """Returns the machine's idle and total CPU time."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def sample_load(setup: Setup, seconds: float) -> Figures:
    """Returns how busy the cores were, and on PostgreSQL the average number of sessions that waited for a lock."""
    figures, (idle_before, total_before) = {}, read_cpu_ticks()
    if setup.store == "postgres":
        sample = f"SELECT count(*) FROM pg_locks WHERE NOT granted; SELECT pg_sleep({seconds / LOCK_SAMPLES:f});"
        counts = servers.sql(f"postgres://app@127.0.0.1:{setup.port}/postgres", sample * LOCK_SAMPLES)
        figures["lock_waiters"] = round(statistics.fmean(map(int, counts.split())), 2)
    else:
        time.sleep(seconds)
    idle_after, total_after = read_cpu_ticks()
    return {"busy": round(1 - (idle_after - idle_before) / max(1, total_after - total_before), 2), **figures}


def measure_rate(setup: Setup, delay_ms: float, engine_count: int, is_limited: bool) -> Figures:
    """Counts calls instead of finished runs, because the clients share batches and so finish their runs in bursts."""
    calls: list[float] = []
    stopped, count, seconds = threading.Event(), setup.scaled(CLIENTS), 6 * setup.scale
    with ThreadPoolExecutor(count) as pool, setup.engines(engine_count) as (proxy, ports):
        try:
            workers = [Worker(ports[n % engine_count], tenant=str(n) if is_limited else "") for n in range(count)]
            clients = [pool.submit(execute_runs, w, lambda: calls.append(time.monotonic()), stopped) for w in workers]
            time.sleep(seconds / 6)
            proxy.set_delay(delay_ms)
            time.sleep(seconds / 4)
            started = time.monotonic()
            load = sample_load(setup, seconds)
            connections = proxy.count_connections()
        finally:
            stopped.set()
    rate = sum(started <= at < started + seconds for at in calls) / 4 / seconds
    errors = sum(one.result() for one in clients)
    return {"runs_per_s": round(rate, 1), "connections": connections, "errors": errors, **load}


def throughput(setup: Setup, delay_ms: float) -> Figures:
    figures: Figures = {"clients": setup.scaled(CLIENTS)}
    counts = sorted(set(map(setup.scaled, ENGINE_COUNTS)))
    for name in "plain", "limited":
        figures[name] = {str(count): measure_rate(setup, delay_ms, count, name == "limited") for count in counts}
    return figures


def scaling(setup: Setup, delay_ms: float) -> Figures:
    """Compares many engines with one in alternating pairs. The tripled delay leaves the cores some idle time."""
    sides = [("one", 1), ("many", setup.scaled(max(ENGINE_COUNTS)))]
    orders = [sides[::-1] if number % 2 else sides for number in range(setup.scaled(PAIRS))]
    pairs = {
        f"{delay:g}": [{side: measure_rate(setup, delay, count, True) for side, count in order} for order in orders]
        for delay in (delay_ms, 3 * delay_ms)
    }
    return {"engines": sides[1][1], "pairs": pairs}


def idle(setup: Setup, delay_ms: float) -> Figures:
    """Measures the embedded engine of a Python worker that is waiting for runs."""
    environment = {"PYTHONPATH": str(servers.ROOT / "sdk/python"), "FLOWFABRIC_SERVER": str(servers.FF_SERVER)}
    with setup.new_store() as (proxy, url):
        command = [sys.executable, "-B", "-c", IDLE_WORKER, url]
        with servers.serving(command, setup.folder, (setup.folder / "idle").exists, **environment):
            proxy.set_delay(delay_ms)
            time.sleep(2 * setup.scale)
            rate = proxy.measure_statement_rate(10 * setup.scale)
            return {"statements_per_s": round(rate, 1), "connections": proxy.count_connections()}


def measure_submit_ms(port: int, count: int) -> float:
    """Returns the mean of the fastest 90%. Submits start on a schedule, so a stall affects every submit during it."""

    def time_submit(number: int) -> float:
        time.sleep(number * SUBMIT_INTERVAL_S)
        with contextlib.closing(Client(port)) as client:
            started = time.monotonic()
            client.request("/v1/runs", {"task": "job"})
            return (time.monotonic() - started) * 1000

    with ThreadPoolExecutor(count) as pool:
        latencies = sorted(pool.map(time_submit, range(count)))
    return round(statistics.fmean(latencies[: round(count * 0.9)]), 1)


def start_quiet_runs(port: int, count: int) -> list[str]:
    """The runs emit one event and then stay running."""
    worker = Worker(port, "quiet")
    run_ids: list[str] = []
    while len(run_ids) < count:
        run_ids += worker.submit_many(min(500, count - len(run_ids)))
        while leases := worker.claim(250, wait_ms=0):
            worker.send("emit", leases, position=0, values=["started"])
    return run_ids


def is_waiting(connection: socket.socket) -> bool:
    """Whether the connection is open, and has received nothing or only part of a stream."""
    try:
        data = connection.recv(1 << 16, socket.MSG_DONTWAIT)
    except BlockingIOError:
        return True
    return b"text/event-stream" in data and b"\nevent:" not in data and is_waiting(connection)


def measure_with_waiters(setup: Setup, proxy: Proxy, port: int, delay_ms: float, paths: list[str]) -> Figures:
    proxy.set_delay(0)
    with contextlib.ExitStack() as opened:
        connections = []
        for path in paths:
            connections.append(opened.enter_context(socket.create_connection(("127.0.0.1", port))))
            connections[-1].sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
        for _ in range(setup.scaled(20)):  # until the server has done each client's first reads
            if proxy.measure_statement_rate(0.5) < 100:
                break
        proxy.set_delay(delay_ms)
        submit_ms = measure_submit_ms(port, setup.scaled(40))
        rate = proxy.measure_statement_rate(2 * setup.scale)
        if (connected := sum(map(is_waiting, connections))) < len(paths):
            raise RuntimeError(f"only {connected} of {len(paths)} clients were still waiting after the measurement")
    return {"submit_ms": submit_ms, "statements_per_s": round(rate, 1)}


def waiting(setup: Setup, delay_ms: float) -> Figures:
    """Each client waits for a different run."""
    counts = [setup.scaled(count) for count in WAITER_COUNTS]
    with setup.engines(1) as (proxy, [port]):
        run_ids = start_quiet_runs(port, max(counts))
        Worker(port).submit()
        measure_submit_ms(port, setup.scaled(40))  # a cold baseline would make the ratios look better
        measure = functools.partial(measure_with_waiters, setup, proxy, port, delay_ms)
        figures: Figures = {"none": measure([]), **{name: {} for name in WAITS}}
        for count in counts:
            for name, suffix in WAITS.items():
                figures[name][str(count)] = measure([f"/v1/runs/{run_id}{suffix}" for run_id in run_ids[:count]])
    return figures
