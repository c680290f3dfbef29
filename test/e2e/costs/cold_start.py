"""A process that only submits uses one connection and few round trips. One that stays starts everything else.

On a busy machine, a process can live long enough to start its background work, so the cheapest of several counts.
"""

import contextlib
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

from counts.cold import CLIENTS, SCRIPT, ColdStore, open_cold_store
from servers import Valkey, ff_output, run_cases, running, until

ROOT = Path(__file__).resolve().parents[3]
MAX_ROUND_TRIPS, MAX_STATEMENTS = 12, 30
MAX_SAMPLES = 50
IDENTIFY = "SELECT pg_backend_pid()"  # the first statement of each connection
WAIT_FOR_EOF = "print(job.options(delay='100ms').submit().id, flush=True); sys.stdin.read()"
WRITERS = "SELECT count(DISTINCT pid) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'"


def opened(work: Path) -> contextlib.AbstractContextManager[ColdStore]:
    return open_cold_store(work, ROOT, Path(os.environ["FFSERVER"]))


def check_first_submit(store: ColdStore, client: str) -> None:
    statements: list[str] = []
    for _ in range(MAX_SAMPLES):
        trips = store.submit(client)
        statements = [sql for trip in trips for sql in trip]
        print(client, [len(trip) for trip in trips], flush=True)
        if len(trips) <= MAX_ROUND_TRIPS and len(statements) <= MAX_STATEMENTS:
            assert sum(sql.startswith(IDENTIFY) for sql in statements) == 1
            assert sum("pg_notify" in sql for sql in statements) == 1, "waiting workers must get a hint"
            return
    raise AssertionError("\n".join([f"{client} sent too much:", *(sql[:200] for sql in statements)]))


def a_first_submit_is_cheap(work: Path) -> None:
    with opened(work) as store:
        for client in CLIENTS:
            check_first_submit(store, client)


def one_connection_is_enough_to_submit(work: Path) -> None:
    """The second writer connects as soon as the server has capacity for it."""
    with opened(work) as store:
        postgres = store.postgres
        postgres.sql("CREATE ROLE lone LOGIN CONNECTION LIMIT 1 IN ROLE app")
        command = store.python_command(SCRIPT + WAIT_FOR_EOF, postgres.url.replace("app@", "lone@"))
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
            assert script.stdout
            assert script.stdout.readline()
            until(lambda: "too many connections" in postgres.output())
            postgres.sql("ALTER ROLE lone CONNECTION LIMIT -1")
            until(lambda: postgres.sql(WRITERS) == "2", "the second writer")
        assert script.returncode == 0


def check_background_work(store: ColdStore, url: str, is_listening: Callable[[], object]) -> None:
    """`ff` runs no scanners, so only the script's engine can end the delay."""
    command = store.python_command(SCRIPT + WAIT_FOR_EOF, url)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
        assert script.stdout
        describe = "--url", url, "call", "describe_execution", f"execution_id={script.stdout.readline().strip()}"
        until(is_listening, "the listener")
        until(lambda: "eligible_now" in ff_output(*describe), "the end of the delay")


def an_idle_process_starts_its_background_work(work: Path) -> None:
    with opened(work) as store, running(Valkey(work, "--appendonly", "yes", "--appendfsync", "always")) as valkey:
        store.trips.clear()
        check_background_work(store, store.url, lambda: any("LISTEN" in sql for trip in store.trips for sql in trip))
        check_background_work(store, valkey.url, lambda: valkey.call("PUBSUB", "CHANNELS"))


if __name__ == "__main__":
    run_cases([a_first_submit_is_cheap, one_connection_is_enough_to_submit, an_idle_process_starts_its_background_work])
