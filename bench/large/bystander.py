"""Measures the latency of a queue that has nothing to do with the backlog, and imitates an open console."""

import contextlib
import http.client
import itertools
import queue
import socket
import statistics
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor

from distance.client import LEASE_MS, Client, Worker

TASK = "bystander"
WORKERS = 8
JOB_INTERVAL_S = 0.05
CONSOLE_INTERVAL_S = 3
POLLS_PER_SCRAPE = 5


@contextlib.contextmanager
def in_background(work: Callable[[threading.Event], None]) -> Iterator[None]:
    """Sets the event when the block ends, and raises the error of `work`."""
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(work, stop)
        try:
            yield
        finally:
            stop.set()
        running.result()


class Bystander(Worker):
    """Submits, claims and finishes one job at a time. Its claims also ask for `other_tasks`."""

    def __init__(self, port: int, other_tasks: Sequence[str] = ()) -> None:
        super().__init__(port, TASK)
        self._tasks = [TASK, *other_tasks]
        self._call("register", protocol=1, lease_ms=LEASE_MS, tasks=[{"name": name} for name in self._tasks])

    def run_job(self) -> None:
        self.request("/v1/runs", {"task": TASK, "queue": TASK})
        wanted = {"queues": self._tasks, "tasks": self._tasks, "max": 1, "wait_ms": 1000, "lease_ms": LEASE_MS}
        while not (runs := self._call("claim", request_id=str(uuid.uuid4()), **wanted).get("runs")):
            pass
        if runs[0]["task"] != TASK:
            raise RuntimeError(f"a run of the paused task was claimed: {runs[0]}")
        self.send("finish", [runs[0]["lease"]])


def measure_latencies(port: int, action: Callable[[], object], other_tasks: Sequence[str] = ()) -> list[float]:
    """Returns the latency in ms of each job that was due during the action.

    Jobs arrive at a fixed rate. A latency counts from the arrival, so a stall counts against every job that it delays.
    """
    idle: queue.SimpleQueue[Bystander] = queue.SimpleQueue()
    jobs: list[Future[float]] = []

    def run_job(due: float) -> float:
        worker = idle.get()
        try:
            worker.run_job()
        finally:
            idle.put(worker)
        return (time.monotonic() - due) * 1000

    def start_jobs(stop: threading.Event) -> None:
        due = time.monotonic()
        while len(jobs) < 2 or not stop.is_set():
            time.sleep(max(0, due - time.monotonic()))
            jobs.append(pool.submit(run_job, due))
            due += JOB_INTERVAL_S

    with contextlib.ExitStack() as stack:
        for _ in range(WORKERS):
            idle.put(stack.enter_context(contextlib.closing(Bystander(port, other_tasks))))
        with ThreadPoolExecutor(WORKERS) as pool, in_background(start_jobs):
            action()
    return [job.result() for job in jobs]


def p95(latencies: list[float]) -> float:
    return statistics.quantiles(latencies, n=20, method="inclusive")[-1]


@contextlib.contextmanager
def open_console(port: int, name: str) -> Iterator[None]:
    """Scrapes the metrics, and sends the requests of two tabs: the overview, and the runs in the queue `name`."""
    paths = "stats?period=1h", "runs?parent=none&limit=10", f"runs?queue={name}&limit=50", f"counts?queue={name}"

    def poll(stop: threading.Event) -> None:
        with contextlib.closing(Client(port)) as client:
            for number in itertools.count():
                for path in paths:
                    client.request(f"/v1/{path}")
                if number % POLLS_PER_SCRAPE == 0:
                    client.request("/metrics")
                if stop.wait(CONSOLE_INTERVAL_S):
                    return

    def follow_changes(stop: threading.Event) -> None:
        with contextlib.suppress(http.client.IncompleteRead):
            while changes.readline():
                pass

    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("GET", "/v1/changes?failed=false")
        stream, changes = connection.sock, connection.getresponse()
        if changes.status != 200:
            raise RuntimeError(f"/v1/changes returned status {changes.status}")
        with in_background(poll), in_background(follow_changes):
            try:
                yield
            finally:
                stream.shutdown(socket.SHUT_RDWR)
