"""A wait for 32 names costs no more statements than a wait for one, and reads no messages with other names.

The notification to other engines isn't counted, because it can be sent before or after the response.
"""

import contextlib
import itertools
import pathlib
from typing import Any

from distance.client import Client, Worker
from distance.proxy import Proxy
from servers import Postgres, Valkey, run_cases, running, until
from servers.counting import NOTIFICATION, serving_without_scanners

NAMES = [f"name{number}" for number in range(32)]
TAKEN = 6
CASES = list(itertools.product(("signal", "request"), (10, 1000)))
OTHER_CLIENTS = "SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend'"
READS = """SELECT sum(idx_scan + seq_scan) || ' ' || sum(idx_tup_fetch + seq_tup_read) FROM pg_stat_user_tables
           WHERE relname ~ '(mail|inbound_request)$'"""


def fill_mailbox(port: int, task: str, kind: str, size: int) -> str:
    """Returns the lease of a run whose oldest messages have a name that no wait lists."""
    worker, ignored = Worker(port, task), size * 2 // 5
    names = ["other"] * ignored + [NAMES[number % 3] for number in range(size - ignored)]
    messages = [{"name": name, "value": at - ignored, "key": str(at)} for at, name in enumerate(names)]
    worker.request("/v1/runs/batch", {"runs": [{"task": task, "key": task, kind: message} for message in messages]})
    [lease] = worker.claim(wait_ms=30_000)
    worker.close()
    return lease


def wait_command(kind: str, turn: int, *, lists_all: bool) -> dict[str, Any]:
    if lists_all:
        return {"type": "wait", "signals": NAMES[16:], "requests": NAMES[16:], f"{kind}s": NAMES[:16]}
    return {"type": "wait" if kind == "signal" else "take_request", kind: NAMES[turn % 3]}


def count_statements(proxy: Proxy, port: int, lease: str, kind: str, *, lists_all: bool) -> int:
    """Returns the lowest count of a wait. The first wait is left out, because its caches are cold."""
    counts = []
    with contextlib.closing(Client(port)) as client:
        for turn in range(TAKEN):
            command = {"lease": lease, "name": str(turn), **wait_command(kind, turn, lists_all=lists_all)}
            until(lambda: proxy.measure_statement_rate(0.02) == 0)
            [result] = client.request("/v1/worker/commands", {"worker": "w", "commands": [command]})["results"]
            counts.append(proxy.take_statement_count())
            assert result["step"]["value"] == turn, result
    return min(counts[1:])


def count_reads(database: Postgres | Valkey) -> list[int]:
    """Returns the scans and rows of the tables of messages. A connection reports them when it closes."""
    if not isinstance(database, Postgres):
        return []
    until(lambda: int(database.sql(OTHER_CLIENTS)) == 0)
    return [int(count) for count in database.sql(READS).split()]


def compare_waits(database: Postgres | Valkey, proxy: Proxy, url: str, work: pathlib.Path) -> None:
    with serving_without_scanners(url, work) as server:
        runs = enumerate(itertools.product((False, True), CASES))
        leases = {run: fill_mailbox(server.port, f"task{number}", *run[1]) for number, run in runs}
    statements, reads = [], [count_reads(database)]
    for lists_all in (False, True):
        with serving_without_scanners(url, work) as server:
            chosen = [(leases[lists_all, case], case[0]) for case in CASES]
            statements.append([count_statements(proxy, server.port, *one, lists_all=lists_all) for one in chosen])
        reads.append(count_reads(database))
    print(f"statements for {CASES}: {statements[0]} with one name, {statements[1]} with 32")
    assert all(0 < several <= one for one, several in zip(*statements, strict=True))
    if isinstance(database, Postgres):
        scans, rows = ([middle - start, end - middle] for start, middle, end in zip(*reads, strict=True))
        print(f"scans: {scans}, rows: {rows}")
        assert 0 < scans[1] <= scans[0]
        assert 0 < rows[1] <= rows[0] + TAKEN * len(CASES)  # it also reads the next message of the same name


def on_postgres(work: pathlib.Path) -> None:
    database = Postgres(work, "--fsync=off", "--autovacuum=off")
    proxy = Proxy(database.port, "postgres", uncounted=NOTIFICATION["postgres"])
    with contextlib.closing(proxy), running(database):
        url = f"postgres://app@127.0.0.1:{proxy.port}/postgres?sslmode=disable&gssencmode=disable"
        compare_waits(database, proxy, url, work)


def on_valkey(work: pathlib.Path) -> None:
    database = Valkey(work, "--appendonly", "no")
    proxy = Proxy(database.port, "valkey", uncounted=NOTIFICATION["valkey"])
    with contextlib.closing(proxy), running(database):
        compare_waits(database, proxy, f"valkey://127.0.0.1:{proxy.port}?wait=0", work)


if __name__ == "__main__":
    run_cases([on_postgres, on_valkey])
