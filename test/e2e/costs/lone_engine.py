"""The shortcuts of a lightly loaded server must not delay other connections or other engines."""

import concurrent.futures
import time
from pathlib import Path

from distance.client import Client, Worker
from e2e.storage.store_connections import open_transaction
from servers import FfServer, Postgres, dev_server, paused, run_cases, running, serving, until

HINT = " 0'\n"  # how the payload of a hint ends in PostgreSQL's log


def a_stalled_commit_delays_no_other_connection(work: Path) -> None:
    postgres = Postgres(work)
    settings = {"FF_DEV_MODE": "1", "FF_WORKER_THREADS": "1"}
    server = FfServer(f"{postgres.url}?statement_timeout_ms=3600000", work / "server.log", settings)
    waiting = "SELECT pid FROM pg_locks WHERE relation = 'flowfabric.execution'::regclass AND NOT granted"
    with running(postgres), running(server), concurrent.futures.ThreadPoolExecutor(2) as pool:
        first, second, reader = Worker(server.port), Worker(server.port), Client(server.port)
        run_id = first.submit()
        with open_transaction(postgres, "LOCK flowfabric.execution IN SHARE MODE"):
            stalled = pool.submit(first.submit)
            until(lambda: postgres.sql(waiting))
            queued = pool.submit(second.submit)
            assert reader.request(f"/v1/runs/{run_id}")["status"] == "queued"
            assert server.ask("GET", "/healthz")[0] == 200
            assert not stalled.done()
        assert stalled.result() != queued.result()
        assert len(first.claim(5)) == 3


def hints_for_ten_commits(postgres: Postgres, worker: Worker) -> int:
    """The commits are far enough apart that their hints are not combined."""
    before = postgres.output().count(HINT)
    for _ in range(10):
        worker.submit()
        time.sleep(0.03)
    return postgres.output().count(HINT) - before


def hints_resume_for_a_listener(work: Path) -> None:
    """The listener is read-only, so it sends no hints that would reveal it."""
    postgres = Postgres(work, "--log_statement=all")
    listener = dev_server(f"{postgres.url}?mode=ro", work / "listener.log")
    with running(postgres), serving(postgres.url, work) as server:
        worker = Worker(server.port)
        until(lambda: hints_for_ten_commits(postgres, worker) <= 1, "a lone engine to hold hints back")
        with running(listener):
            until(lambda: hints_for_ten_commits(postgres, worker) >= 8, "hints for a new listener")
            server.stop()
            with paused(listener):
                server.start()
                worker = Worker(server.port)
                until(lambda: hints_for_ten_commits(postgres, worker) <= 1, "an unanswered roll call")
            until(lambda: hints_for_ten_commits(postgres, worker) >= 8, "hints after a late reply")


if __name__ == "__main__":
    run_cases([a_stalled_commit_delays_no_other_connection, hints_resume_for_a_listener])
