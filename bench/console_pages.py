#!/usr/bin/env python3
"""Times the requests behind every page of the console on a large store, and fails if a median reaches 100 ms.

usage: console_pages.py FF_SERVER [--runs 1000000] [--backlog 50000] [--store URL] [--record]

It fills an empty store through the worker protocol. Of the runs, 2% fail, 1% each sleep, back off or await an approval,
the newest stay queued as the backlog, and the rest complete. One parent has 1,000 children. The default store is a
temporary SQLite file. A store that an earlier call has filled is used as it is. Like the console, a list continues past
empty pages. The `cpu` column is the server's mean CPU time for a request, which depends less on other load.
Statistics cover only the time that filling took. A full period has 60 (1h), 24 (24h) or 28 (7d) rows for each task.
The output ends with the table for doc/internals/benchmarks.md.
"""

from __future__ import annotations

import argparse
import http.client
import itertools
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Any

import result_file
from figures import BLOCKS
from servers import FfServer, running

LIMIT_MS, REPEATS, DAY_MS = 100, 5, 86_400_000
OVERVIEW = "overview?failed=false"
TASKS = [f"task{number}" for number in range(10)]
FAILURE = {"type": "KeyError", "message": "KeyError: 'email'\n" + '  File "shop.py", line 7, in order\n' * 10}
Command = dict[str, Any]
Request = tuple[str, Any]  # a path below /v1, and the body of a POST


class Client:
    def __init__(self, port: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=600)
        self.claims = itertools.count()

    def fetch(self, path: str, body: Any = None) -> bytes:
        text = None if body is None else json.dumps(body)
        self.connection.request("POST" if text else "GET", f"/v1/{path}", text, {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        data = response.read()
        assert response.status == 200, (path, data[:500])
        return data

    def call(self, path: str, body: Any = None) -> Any:
        return json.loads(self.fetch(path, body))

    def claim(self, tasks: list[str]) -> list[str]:
        fields = {"worker": "bench", "request_id": str(next(self.claims)), "max": 1000, "lease_ms": DAY_MS}
        return [run["lease"] for run in self.call("worker/claim", {**fields, "queues": tasks, "tasks": tasks})["runs"]]

    def apply(self, commands: list[Command]) -> None:
        for start in range(0, len(commands), 1000):
            results = self.call("worker/commands", {"worker": "bench", "commands": commands[start : start + 1000]})
            assert not any("error" in result for result in results["results"]), results


def outcome(number: int) -> list[Command]:
    waits: dict[int, Command] = {
        2: {"type": "wait", "name": "nap", "duration_ms": DAY_MS},
        3: {"type": "wait", "name": "ship", "signal": "ship", "question": "Ship it?"},
        4: {"type": "fail_step", "name": "call", "error": FAILURE, "retries": 5, "retry_after_ms": DAY_MS},
    }
    if number % 100 in waits:
        return [waits[number % 100], {"type": "suspend"}]
    return [{"type": "finish", "error": FAILURE} if number % 100 < 2 else {"type": "finish", "value": number}]


def fill_family(client: Client) -> None:
    client.call("runs", {"task": "payroll", "key": "payroll-1"})
    [lease] = client.claim(["payroll"])
    start = {"type": "start_child", "lease": lease, "name": "payout", "task": "payout", "started_after": 0}
    client.apply([{**start, "key": str(number)} for number in range(1000)])
    children = client.claim(["payout"])
    client.apply([{"type": "finish", "lease": child} for child in children[50:]])
    client.apply([{"type": "finish", "lease": child, "error": FAILURE} for child in [*children[:50], lease]])


def fill(client: Client, count: int, backlog: int) -> None:
    tasks = [{"name": name} for name in [*TASKS, "payroll", "payout"]]
    client.call("worker/register", {"protocol": 1, "worker": "bench", "lease_ms": DAY_MS, "tasks": tasks})
    fill_family(client)
    for start in range(0, count, 1000):
        numbers = range(start, min(start + 1000, count))
        runs = [{"task": TASKS[n % 10], "key": f"order-{n}", "tags": {"shop": str(n % 97)}} for n in numbers]
        client.call("runs/batch", {"runs": runs})
        if start < count - backlog:
            leases = enumerate(client.claim(TASKS))
            client.apply([{**command, "lease": lease} for n, lease in leases for command in outcome(n)])
        if numbers.stop % 100_000 == 0:
            print(f"{numbers.stop:,} runs", file=sys.stderr)


def requests(client: Client) -> dict[str, list[Request]]:
    """Returns the requests for each row of the table in doc/internals/benchmarks.md."""
    parent, hour_ago = client.call("runs/payroll-1")["id"], int(time.time() * 1000) - 3_600_000
    filters = ["parent=none", "task=task3", "queue=task3", "tag=shop=5", "error_type=KeyError", f"parent={parent}"]
    words = ["q=order-1007", "q=order-100", "q=KeyError", f"q={parent[:-12]}"]
    statuses = ["queued", "running", "retrying", "throttled", "paused", "awaiting_approval", "failed"]
    incident = f"status=failed&task=task0&error_type=KeyError&finished_from={hour_ago}"
    run = ["", "/steps?results=false", "/attempts?step=payout&key=7"]
    lists = ["lanes", "limits", "workers", "schedules", "flows", "budgets", "quota_policies"]
    paths = {
        "Overview": [OVERVIEW],
        "Statistics and tasks": ["stats?period=1h", "stats?period=24h", "stats?period=7d", "tasks"],
        "Runs, filtered": [f"runs?{one}" for one in [*filters, incident, "order=oldest"]],
        "Runs by status": [f"runs?parent=none&status={status}" for status in statuses],
        "Completed runs behind the backlog": [f"runs?{one}&status=completed" for one in filters[:2]],
        "Runs, 1,000 for sorting": ["runs?parent=none&limit=1000"],
        "Counts of the status tabs": [f"counts?{one}" for one in filters],
        "Search": [f"{route}?{one}" for one in words for route in ("runs", "counts")],
        "A run with 1,000 children": [f"runs/{parent}{part}" for part in run],
        "Approvals": ["approvals", "approvals?state=answered"],
    }
    pages: dict[str, list[Request]] = {page: [(path, None) for path in some] for page, some in paths.items()}
    waiting = [{"public_state": "waiting", "newest_first": newest} for newest in (True, False)]
    pages["Runs by status"] += [("ops/query_executions", query) for query in waiting]
    pages["A run with 1,000 children"] += [(f"ops/list_{x}", {"execution_id": parent}) for x in ("attempts", "events")]
    pages["Approvals"] += [("ops/list_waits", {"questions": True, "limit": 100})]
    pages["Retry preview for that run"] = [(f"runs/{parent}/retry", {"dry_run": True})]
    pages["Other pages"] = [(f"ops/list_{name}", {}) for name in lists]
    pages["Other pages"] += [("ops/doctor", {}), ("ops/query_executions", {"public_state": "active", "limit": 1000})]
    return pages


def cpu_ms(pid: int) -> float:
    """Counts only the threads that are alive, and is 0 on a system without /proc."""
    threads = pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e6


def load(client: Client, path: str, body: Any) -> None:
    """Makes the requests that the console makes, including those of console/src/pages/runs/behind-backlog.ts."""
    if (others := path.removesuffix("&status=completed")) != path:
        newest = client.call(f"{others}&limit=200")["runs"]
        if all(run["status"] == "queued" for run in newest):
            [oldest] = client.call(f"{others}&status=queued&order=oldest&limit=1")["runs"]
            path += f"&created_to={oldest['created_at'] + 1}"
    page = client.call(path, body)
    while page.get("runs") == [] and "next" in page:
        page = client.call(f"{path}&after={page['next']}")


def time_request(client: Client, pid: int, path: str, body: Any) -> float:
    times, cpu = [], 0.0
    for _ in range(REPEATS):
        if path == OVERVIEW:
            time.sleep(5.1)  # otherwise the server responds from its previous read
        cpu -= cpu_ms(pid)
        began = time.perf_counter()
        load(client, path, body)
        times.append((time.perf_counter() - began) * 1000)
        cpu += cpu_ms(pid)
    median = statistics.median(times)
    verdict = "" if median < LIMIT_MS else "  TOO SLOW"
    print(f"{median:8.1f} {max(times):8.1f} {cpu / REPEATS:8.1f}  {path}{verdict}", flush=True)
    return median


def measure(client: Client, pid: int, record: bool) -> bool:
    print(f"{'median':>8} {'slowest':>8} {'cpu':>8}  request (ms)")
    slowest = {page: max(time_request(client, pid, *one) for one in some) for page, some in requests(client).items()}
    rows = [{"page": page, "ms": round(median)} for page, median in slowest.items()]
    print(f"\n{BLOCKS['console'](rows)}", end="")
    if record:
        result_file.record("console", rows, program="bench/console_pages.py")
    return max(slowest.values()) < LIMIT_MS


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("server")
    parser.add_argument("--runs", type=int, default=1_000_000)
    parser.add_argument("--backlog", type=int, default=50_000)
    parser.add_argument("--store")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    if options.record and options.store:
        parser.error("--record publishes the command line and needs a fresh SQLite store, so omit --store")
    for name in [name for name in os.environ if name.startswith("FF_API_TOKEN")]:
        del os.environ[name]
    with tempfile.TemporaryDirectory() as folder:
        store_url = options.store or f"sqlite:{folder}/bench.db"
        with running(FfServer(store_url, pathlib.Path(folder, "server.log"), program=options.server)) as server:
            client = Client(server.port)
            if not client.call("runs?limit=1")["runs"]:
                fill(client, options.runs, options.backlog)
            while client.call("search?q=order&limit=1")["behind_ms"]:
                time.sleep(1)
            return 0 if measure(client, server.process.pid, options.record) else 1


if __name__ == "__main__":
    sys.exit(main())
