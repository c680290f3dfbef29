"""Two operators retry the same failed runs at once while a worker finishes them, and each run executes once.

usage: rival_retries.py [RUNS]
"""

import collections
import contextlib
import json
import os
import pty
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path

from e2e.support.stores import two_servers
from servers import FfServer, isolate_home, serving, temporary_folder, until

PAGE = 500
HOUR_MS = 3_600_000


@contextlib.contextmanager
def servers_on(store: str, work: Path) -> Iterator[list[FfServer]]:
    """Yields a server for each operator. They are different servers if the store can be shared."""
    if store in ("postgres", "valkey"):
        with two_servers(store) as servers:
            yield servers
    else:
        with serving("memory:" if store == "memory" else f"sqlite:{work}/runs.db", work) as server:
            yield [server, server]


def post(server: FfServer, path: str, **body: object) -> dict[str, list[dict[str, str]]]:
    status, response = server.ask("POST", path, json.dumps(body))
    assert status == 200, response
    return response


def finish_runs(server: FfServer, **outcome: object) -> list[str]:
    """Claims and finishes a page of runs, and returns their IDs."""
    claim = {"request_id": uuid.uuid4().hex, "lease_ms": HOUR_MS, "queues": ["pay"], "max": PAGE, "wait_ms": 50}
    runs = post(server, "/v1/worker/claim", worker="w", **claim).get("runs", [])
    if runs:
        commands = [{"type": "finish", "lease": run["lease"], **outcome} for run in runs]
        post(server, "/v1/worker/commands", worker="w", commands=commands)
    return [run["run"] for run in runs]


def start_retry(server: FfServer, selection: str, ids: Path, log: Path) -> subprocess.Popen[bytes]:
    command = [os.environ["FF"], "--url", server.origin, "retry", selection, "--yes"]
    with ids.open() as stdin, log.open("w") as output:
        return subprocess.Popen(command, stdin=stdin, stdout=output, stderr=subprocess.STDOUT)


def check_runs_that_fail_again(first: FfServer, second: FfServer, log: Path) -> None:
    """One operator is still reading the question while the other retries the runs."""

    def fail_runs() -> list[str]:
        return finish_runs(first, error={"type": "Outage"}, final=True)

    post(first, "/v1/runs/batch", runs=[{"task": "refund", "queue": "pay"}] * 20)
    failed = fail_runs()
    listed = first.ask("GET", f"/v1/runs/{failed[0]}")[1]
    keyboard, terminal = pty.openpty()
    command = [os.environ["FF"], "retry", "--task=refund", "--force", "--url"]
    with log.open("w") as output:
        slow = subprocess.Popen([*command, second.origin], stdin=terminal, stdout=output, stderr=output)
    until(lambda: "[y/N]" in log.read_text())
    subprocess.run([*command, first.origin, "--yes"], capture_output=True, check=True)
    assert sorted(fail_runs()) == sorted(failed)
    os.write(keyboard, b"y\n")
    assert slow.wait() == 0 and "20 skipped: they have been retried" in log.read_text(), log.read_text()
    os.close(keyboard)
    os.close(terminal)

    path = f"/v1/runs/{failed[0]}/retry"
    stale = {"skip_replaced": True, "finished_at": listed["finished_at"]}
    assert second.ask("POST", path, json.dumps(stale))[1]["context"]["reason"] == "retried"
    assert second.ask("POST", path, json.dumps(stale | {"dry_run": True}))[1]["outcome"] == "skip"
    assert not fail_runs()
    subprocess.run([*command, second.origin, "--yes"], capture_output=True, check=True)
    assert sorted(fail_runs()) == sorted(failed)


def check_store(store: str, count: int, work: Path) -> None:
    with servers_on(store, work) as (first, second):
        failed: list[str] = []
        for _ in range(count // PAGE):
            post(first, "/v1/runs/batch", runs=[{"task": "pay", "queue": "pay"}] * PAGE)
        while len(failed) < count:
            failed += finish_runs(first, error={"type": "Outage"}, final=True)
        ids = work / "ids"
        ids.write_text("\n".join(failed))
        logs = work / "filter.log", work / "ids.log"
        operators = start_retry(first, "--task=pay", ids, logs[0]), start_retry(second, "--stdin", ids, logs[1])
        executions: collections.Counter[str] = collections.Counter()
        while any(operator.poll() is None for operator in operators):
            executions.update(finish_runs(first))
        assert operators[0].returncode == 0, logs[0].read_text()[-2000:]
        while runs := finish_runs(second):
            executions.update(runs)
        assert executions == collections.Counter(failed), (len(executions), executions.most_common(3))
        # Whatever the timing was above, this operator is too late.
        ids.write_text("\n".join(failed[:PAGE]))
        start_retry(second, "--stdin", ids, logs[1]).wait()
        assert logs[1].read_text().count("has completed") == PAGE and not finish_runs(first)
        check_runs_that_fail_again(first, second, logs[0])


if __name__ == "__main__":
    for kind in "memory", "sqlite", "postgres", "valkey":
        with temporary_folder() as folder:
            isolate_home(folder)
            check_store(kind, int(sys.argv[1]) if sys.argv[1:] else 1000, folder)
        print(f"ok {kind}", flush=True)
