"""The commands of many runs share their round trips to the database, even if a run's commands depend on each other."""

import contextlib

from distance.client import Worker
from distance.proxy import Proxy
from servers import Postgres, run_cases, running
from servers.counting import NOTIFICATION, serving_without_scanners

RUNS = 200
STEP = {"type": "save_step", "name": "small", "value": 1}
LARGE_STEP = {"type": "save_step", "name": "large", "value": "x" * 2000}
SIGNAL = {"type": "wait", "name": "paid", "signal": "paid"}
SLEEP = {"type": "wait", "name": "nap", "duration_ms": 3_600_000}
CHILD = {"type": "start_child", "name": "part", "task": "part"}
SUSPEND = {"type": "suspend"}
FINISH = {"type": "finish", "value": 1}
SEQUENCES = {
    "signal": [SIGNAL, SUSPEND],
    "race": [SIGNAL, SLEEP, SUSPEND],
    "sleep": [LARGE_STEP, SLEEP, {**SUSPEND, "after": 1}],
    "child": [CHILD, SUSPEND],
    "finish": [STEP, LARGE_STEP, FINISH],
    "retry": [{"type": "fail_step", "name": "call", "error": {"type": "Busy"}, "retries": 3}, SUSPEND],
    "withdraw": [SIGNAL, {"type": "withdraw", "name": "paid"}, FINISH],
    "stream": [{"type": "emit", "values": [1], "position": 0}, FINISH],
}


def count_statements(proxy, port, task):
    worker = Worker(port, task)
    worker.submit_many(RUNS)
    commands = [{**command, "lease": lease} for lease in worker.claim(RUNS) for command in SEQUENCES[task]]
    assert len(commands) == RUNS * len(SEQUENCES[task])
    proxy.take_statement_count()
    results = worker.request("/v1/worker/commands", {"worker": "w", "commands": commands})["results"]
    assert not (errors := [result for result in results if "error" in result]), errors[0]
    return proxy.take_statement_count()


def statements_are_fewer_than_runs(work):
    database = Postgres(work)
    proxy = Proxy(database.port, "postgres", uncounted=NOTIFICATION["postgres"])
    with contextlib.closing(proxy), running(database):
        url = f"postgres://app@127.0.0.1:{proxy.port}/postgres?sslmode=disable&gssencmode=disable"
        with serving_without_scanners(url, work) as server:
            counts = {task: count_statements(proxy, server.port, task) for task in SEQUENCES}
    assert all(0 < count < RUNS for count in counts.values()), counts


if __name__ == "__main__":
    run_cases([statements_are_fewer_than_runs])
