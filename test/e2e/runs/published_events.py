"""Published events through HTTP, the worker protocol and ff. FF_SOAK selects the full sizes.

usage: published_events.py STORE [CHECK...]     STORE is sqlite, postgres, valkey or sharded
"""

from __future__ import annotations

import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any
from unittest import mock

from servers import (
    FfServer,
    Postgres,
    Valkey,
    ff,
    ff_output,
    isolate_home,
    program,
    running,
    serving,
    temporary_folder,
    until,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence


IS_SOAK = bool(os.environ.get("FF_SOAK"))
BATCH = 250
IDLE_READ_BYTES = 10_000
HOUR_MS = 3_600_000


class Store:
    """A database on which the checks start and stop engines."""

    def __init__(self, work: pathlib.Path, database: Postgres | Valkey | None) -> None:
        self.work, self.database = work, database
        self.url = database.url if database else f"sqlite:{work}/events.db"

    @contextlib.contextmanager
    def engine(self, *, delivers: bool = True) -> Iterator[FfServer]:
        """One server."""
        settings = {} if delivers else {"FF_PUBLISHED_EVENTS_INTERVAL_S": "0"}
        with mock.patch.dict(os.environ, settings), serving(self.url, self.work) as server:
            yield server

    @contextlib.contextmanager
    def engines(self) -> Iterator[list[FfServer]]:
        """Two servers, if the store can have them."""
        with contextlib.ExitStack() as stack:
            yield [stack.enter_context(self.engine()) for _ in range(2 if self.database else 1)]


def post(server: FfServer, path: str, **body: Any) -> Any:
    """A request that must succeed."""
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status in (200, 201), response
    return response


def get(server: FfServer, path: str) -> Any:
    """A request that must succeed."""
    status, response = server.ask("GET", f"/v1/{path}")
    assert status == 200, response
    return response


def read_metric(server: FfServer, series: str) -> float:
    """The value of one series."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=120)) as connection:
        connection.request("GET", "/metrics")
        return float(re.findall(rf"\n{re.escape(series)} (\S+)", connection.getresponse().read().decode())[0])


def read_pages(server: FfServer, path: str, field: str) -> list[Any]:
    """The items of all pages."""
    page = get(server, path)
    items: list[Any] = page[field]
    while "next" in page:
        page = get(server, f"{path}&after={page['next']}")
        items += page[field]
    return items


def receivers(server: FfServer, event: str) -> list[Any]:
    """All receivers so far."""
    return read_pages(server, f"published/{event}?limit={BATCH}", "receivers")


def is_delivered(server: FfServer, event: str) -> bool:
    """Whether the event has reached all its receivers."""
    return bool(get(server, f"published/{event}?limit=1")["delivered"])


def await_delivery(server: FfServer, event: str) -> None:
    """A large delivery can take minutes under sanitizers."""
    deadline = time.monotonic() + 600
    while not is_delivered(server, event):
        assert time.monotonic() < deadline, f"event {event} was not delivered"
        time.sleep(0.02)


def claim(server: FfServer, queue: str) -> list[Any]:
    """The next runs of the queue."""
    return list(post(server, "worker/claim", worker="w", lease_ms=HOUR_MS, queues=[queue], max=BATCH)["runs"])


def apply(server: FfServer, runs: Sequence[Any], *commands: dict[str, Any]) -> list[Any]:
    """Sends the commands for each run."""
    batch = [{"lease": run["lease"], **command} for run in runs for command in commands]
    results: list[Any] = []
    for first in range(0, len(batch), 900):
        results += post(server, "worker/commands", worker="w", commands=batch[first : first + 900])["results"]
    assert not [result for result in results if "error" in result], results
    return results


def listen(event: str, key: int = 0, **fields: Any) -> dict[str, Any]:
    """The command that opens a wait."""
    return {"type": "wait", "name": "listen", "key": str(key), "event": event, **fields}


def start_runs(server: FfServer, queue: str, subjects: Sequence[str]) -> list[Any]:
    """Submits and claims a run for each subject."""
    post(server, "runs/batch", runs=[{"task": queue, "queue": queue, "subject": subject} for subject in subjects])
    runs: list[Any] = []
    until(lambda: runs.extend(claim(server, queue)) or len(runs) == len(subjects))
    return runs


def add_listeners(server: FfServer, event: str, subjects: Sequence[str], waits: int = 1) -> None:
    """Suspended runs, in a queue that has the event's name."""
    for first in range(0, len(subjects), BATCH):
        runs = start_runs(server, event, subjects[first : first + BATCH])
        apply(server, runs, *(listen(event, key) for key in range(waits)), {"type": "suspend"})
    server.call("run_scanner", name="published_events")


def routes(store: Store) -> None:
    """The limits of each field, paging, and the command line."""
    largest = {"name": "n" * 128, "subject": "s" * 256, "key": "k" * 256, "value": "v" * 65_534}
    invalid = [(field, text + "x") for field, text in largest.items()]
    invalid += [("name", ""), ("name", "a\tb"), ("subject", "\n"), ("run", "7"), ("data", "1")]
    with store.engine() as server:
        before = get(server, "published")
        for field, text in invalid:
            status, error = server.ask("POST", "/v1/publish", json.dumps({**largest, field: text}))
            assert (status in (400, 422), error["context"]["field"]) == (True, field), error
        for path, field in (("?limit=0", "limit"), ("?after=1_", "after"), ("?x=1", "query"), ("/7", "event")):
            status, error = server.ask("GET", f"/v1/published{path}")
            assert (status, error["context"]["field"]) == (400, field), error
        assert get(server, "published") == before
        first = post(server, "publish", **largest)["id"]
        assert post(server, "publish", **largest) == {"id": first, "created": False}
        assert get(server, f"published/{first}").items() >= largest.items()
        assert server.ask("GET", f"/v1/published/{first[:-12]}{'0' * 12}")[1]["code"] == "event_not_found"

        command = ("--url", f"http://127.0.0.1:{server.port}", "publish")
        ids = [ff_output(*command, name, "[1]", "--subject", subject) for name, subject in ("ax", "ay", "bx", "ax")]
        assert get(server, f"published/{ids[0]}")["value"] == [1]
        assert ff(*command).returncode == 2
        for query, expected in (("name=a", (3, 1, 0)), ("subject=x", (3, 2, 0)), ("name=a&subject=x", (3, 0))):
            listed = read_pages(server, f"published?limit=1&{query}", "events")
            assert [event["id"] for event in listed] == [ids[n] for n in expected]


def loops(store: Store) -> None:
    """`ff doctor` reports a loop, and `ff published` shows its events, causes and runs."""
    task = {"name": "echo", "on": ["ping"], "cancel_on": ["ping"]}
    with store.engine() as server:
        url = ("--url", f"http://127.0.0.1:{server.port}")
        post(server, "worker/register", protocol=1, worker="echoes", lease_ms=HOUR_MS, tasks=[task])
        first = post(server, "publish", name="ping", subject="net")["id"]
        await_delivery(server, first)
        assert "no published event is overdue" in ff(*url, "doctor").stdout
        run = receivers(server, first)[0]["run"]
        add_listeners(server, "ping", ["net"])
        second = post(server, "publish", name="ping", subject="net", run=run)["id"]
        await_delivery(server, second)
        assert f'"ping" in a loop of events; see `ff published {second}`' in ff(*url, "doctor").stdout

        command = (*url, "published")
        rows = [line.split()[:5] for line in ff_output(*command, "--name", "ping").splitlines()[1:]]
        assert rows == [[second, "ping", "yes", "net", "echo"], [first, "ping", "no", "net", "-"]]
        page = ff(*command, "--subject", "net", "-n", "1", "-o", "json")
        assert [event["id"] for event in json.loads(page.stdout)] == [second]
        assert "more events" in page.stderr
        shown = " ".join(ff_output(*command, second, "-o", "wide").split())
        for part in f"publisher's run {run}", "started echo", f"{run} cancelled echo", "woken ping", f"{first} ping":
            assert part in shown, shown
        assert ff(*command, first[:-12] + "0" * 12).returncode == 3
        for words in (["ping"], [first, "--name", "ping"], ["-n", "0"]):
            assert ff(*command, *words).returncode == 2


def invalid_value(store: Store) -> None:
    """`ff why` mentions an event that a worker could not decode."""
    with store.engine() as server:
        add_listeners(server, "odd", ["odd"])
        await_delivery(server, post(server, "publish", name="odd", subject="odd")["id"])
        (run,) = claim(server, "odd")
        apply(server, [run], {"type": "reject", "name": "listen", "key": "0", "message": "not a number"})
        assert "1 invalid event" in ff_output("--url", f"http://127.0.0.1:{server.port}", "why", run["run"])


def lagging_delivery(store: Store) -> None:
    """An event that was stored in time beats the timeout, and a backlog takes effect in order."""
    task = {"name": "drip", "on": ["joined"], "cancel_on": ["left"]}
    with store.engine(delivers=False) as server:
        post(server, "worker/register", protocol=1, worker="drips", lease_ms=HOUR_MS, tasks=[task])
        (run,) = start_runs(server, "lag", ["ann"])
        post(server, "publish", name="paid", subject="ann", value=5)
        assert apply(server, [run], listen("paid", duration_ms=1))[0]["step"]["state"] == "waiting"
        until(lambda: get(server, f"runs/{run['run']}/steps")["steps"][0]["status"] != "waiting")
        (step,) = get(server, f"runs/{run['run']}/steps")["steps"]
        assert (step["result"], step["event"], step["subject"]) == (5, "paid", "ann")
        events = [post(server, "publish", name=name, subject="ann")["id"] for name in ("joined", "left", "joined")]
        assert read_metric(server, "ff_published_events_total") == 4
        assert read_metric(server, "ff_oldest_undelivered_event_seconds") > 0
    with store.engine() as server:
        await_delivery(server, events[-1])
        (first,), (cancelled,), (second,) = (receivers(server, event) for event in events)
        assert (cancelled["effect"], cancelled["run"]) == ("cancelled", first["run"])
        shown = get(server, f"runs/{second['run']}")
        assert (shown["status"], shown["subject"], shown["event"]) == ("queued", "ann", events[-1])
        assert read_metric(server, 'ff_published_event_receivers_total{effect="started"}') == 2


def transactions(store: Store) -> None:
    """A run from SQL gets the events that precede its creation, and a lookup by key creates it."""
    database = store.database
    assert isinstance(database, Postgres)
    with store.engine() as server:
        task = {"name": "order", "cancel_on": ["voided"]}
        post(server, "worker/register", protocol=1, worker="orders", lease_ms=HOUR_MS, tasks=[task])
        post(server, "publish", name="voided", subject="settled")
        database.sql(
            "SELECT flowfabric.submit('order', key => s, tags => jsonb_build_object('ff.subject', s))"
            " FROM unnest('{settled,voided,quiet}'::text[]) s;"
            f"UPDATE flowfabric.submission SET due_at = due_at + {HOUR_MS}"
        )
        for name in ("settled", "voided"):
            await_delivery(server, post(server, "publish", name=name, subject=name)["id"])
        database.sql("UPDATE flowfabric.submission SET due_at = submitted_at")
        assert server.call("find_executions", idempotency_key="voided")["execution_ids"]
        assert get(server, "runs?key=voided")["runs"][0]["status"] == "cancelled"
        runs = sorted(claim(server, "order"), key=lambda run: run["key"])
        assert [one["step"]["state"] for one in apply(server, runs, listen("settled"))] == ["waiting", "completed"]
        apply(server, runs, {"type": "finish"})
        assert database.sql("SELECT count(*) FROM flowfabric.event_topic WHERE position = 0") == "0"
    # Retention can delete a topic before its older events, and an SQL run then recreates it without a position.
    topic = "SELECT topic FROM flowfabric.published_event WHERE subject = 'voided'"
    database.sql(f"UPDATE flowfabric.event_topic SET position = 0 WHERE topic = ({topic})")
    with store.engine() as server:
        assert server.call("erase_subject", subject="voided")["erased"] == 1


def racing_creation(store: Store) -> None:
    """An event is delivered after an engine has looked for it, and before that engine commits the SQL run."""
    database = store.database
    assert isinstance(database, Postgres)
    psql = [program("psql"), "-XAtq", database.url]
    with contextlib.ExitStack() as stack:
        with mock.patch.dict(os.environ, FF_SUBMISSIONS_INTERVAL_S="0"):
            server = stack.enter_context(store.engine())
        database.sql(
            "CREATE ROLE slow LOGIN SUPERUSER; CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql"
            " AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(7, 7); RETURN NULL; END'"
        )
        stack.callback(database.sql, "SET client_min_messages = warning; DROP FUNCTION stall CASCADE")
        for table in ("execution", "event_topic"):
            database.sql(
                f"CREATE TRIGGER stall BEFORE INSERT OR UPDATE ON flowfabric.{table}"
                " WHEN (current_user = 'slow') EXECUTE FUNCTION stall()"
            )
        with mock.patch.object(store, "url", store.url.replace("app@", "slow@")):
            stack.enter_context(store.engine(delivers=False))
        task = {"name": "racer", "cancel_on": ["voided"]}
        post(server, "worker/register", protocol=1, worker="racers", lease_ms=HOUR_MS, tasks=[task])
        post(server, "publish", name="seen", subject="known")
        for subject in ("known", "unknown"):
            with subprocess.Popen(psql, stdin=subprocess.PIPE, text=True) as session:
                print("SELECT WHERE pg_advisory_lock(7, 7) IS NULL;", file=session.stdin, flush=True)
                locks = "SELECT 1 FROM pg_locks WHERE (classid, objid) = (7, 7) AND"
                until(functools.partial(database.sql, f"{locks} granted"))
                tags = json.dumps({"ff.subject": subject})
                database.sql(f"SELECT flowfabric.submit('racer', key => '{subject}', tags => '{tags}')")
                until(functools.partial(database.sql, f"{locks} NOT granted"))
                await_delivery(server, post(server, "publish", name="voided", subject=subject)["id"])
            until(lambda: not database.sql("SELECT 1 FROM flowfabric.submission"))
            assert get(server, f"runs/{subject}")["status"] == "cancelled"


def moving(store: Store) -> None:
    """Listeners and undelivered events move to another store."""
    with store.engine(delivers=False) as server:
        add_listeners(server, "moved", ["eve"])
        event = post(server, "publish", name="moved", subject="eve", value=1)["id"]
    target = f"sqlite:{store.work}/moved.db"
    ff_output("move", "-y", store.url, target)
    with serving(target, store.work) as server:
        await_delivery(server, event)
        assert [run["history"]["steps"][0]["value"] for run in claim(server, "moved")] == [1]


def races(store: Store) -> None:
    """Waits open on one engine while both engines publish. Every run gets every event, in the same order."""
    count = 40 if IS_SOAK else 8
    with store.engines() as servers, ThreadPoolExecutor(8) as pool:
        runs = start_runs(servers[0], "race", ["shared"] * 4)
        for n in range(0, count, 2):
            calls = [pool.submit(apply, servers[0], [run], listen("n", n), listen("n", n + 1)) for run in runs]
            for i in (0, 1):
                calls.append(pool.submit(post, servers[-i], "publish", name="n", subject="shared", value=n + i))
            for call in calls:
                call.result()
        published = [event["id"] for event in get(servers[0], "published?subject=shared")["events"]][::-1]
        assert len(published) == count
        until(lambda: len(receivers(servers[0], published[-1])) == len(runs))
        for run in runs:
            steps = sorted(get(servers[0], f"runs/{run['run']}/steps")["steps"], key=lambda step: int(step["key"]))
            assert [step["by"] for step in steps] == published


def kill_during_delivery(store: Store, event: str | None, received: int, value: int) -> tuple[str, int]:
    """Publishes unless there is an event, and kills the engines. Returns the event and its number of receivers."""
    with store.engines() as servers:
        event = event or str(post(servers[0], "publish", name="crowd", value=value)["id"])
        deadline = time.monotonic() + 600
        while not received and not get(servers[0], f"published/{event}?limit=1")["receivers"]:
            assert time.monotonic() < deadline, "the delivery did not start"
        for server in servers:
            server.process.kill()
    with store.engine(delivers=False) as server:
        return event, len(receivers(server, event))


def check_received_once(server: FfServer, count: int, value: int) -> None:
    """Each run has two open waits, so a repeated delivery would complete the second."""
    woken: set[str] = set()

    def check_batch() -> bool:
        while runs := claim(server, "crowd"):
            for run in runs:
                assert [step.get("value") for step in run["history"]["steps"]] == [*range(value + 1), None], run
                woken.add(run["run"])
            apply(server, runs, listen("crowd", value + 2), {"type": "suspend", "after": value + 1})
        return len(woken) == count

    until(check_batch)


def submit_ms(server: FfServer) -> float:
    """The latency of one submit."""
    began = time.perf_counter()
    post(server, "runs", task="bystander", queue="bystander")
    return (time.perf_counter() - began) * 1000


def compare_latency(server: FfServer, count: int, value: int) -> None:
    """Prints the latency of submits before and during a delivery."""
    server.call("run_scanner", name="published_events")
    idle = [submit_ms(server) for _ in range(500 if IS_SOAK else 10)]
    began = time.monotonic()
    event = post(server, "publish", name="crowd", value=value)["id"]
    busy: list[float] = []
    while not busy or not is_delivered(server, event):
        busy += [submit_ms(server) for _ in range(10)]
    print(f"  delivered to {count:,} listeners in {time.monotonic() - began:.2f} s")
    for label, times in (("idle", idle), ("during delivery", busy)):
        median, mean, p99 = statistics.median(times), statistics.mean(times), sorted(times)[len(times) * 99 // 100]
        print(f"  submit, {label}: median {median:.2f} ms, mean {mean:.2f} ms, p99 {p99:.2f} ms of {len(times)}")


def crashes(store: Store) -> None:
    """Every listener gets the event exactly once. A kill counts only if it left the delivery unfinished."""
    count, kills_wanted = (10_000, 5) if IS_SOAK else (350, 1)
    with store.engine() as server:
        add_listeners(server, "crowd", [""] * count, waits=2)
    kills = value = 0
    while kills < kills_wanted:
        assert value < 50, "every delivery finished before the kill"
        event, received = kill_during_delivery(store, None, 0, value)
        while received < count and (kills := kills + 1) < kills_wanted:
            event, received = kill_during_delivery(store, event, received, value)
        with store.engines() as servers:
            await_delivery(servers[0], event)
            assert len(receivers(servers[0], event)) == count
            check_received_once(servers[-1], count, value)
        value += 1
    with store.engine() as server:
        compare_latency(server, count, value)


def read_counter(store: Store, server: FfServer) -> int:
    """The bytes that Valkey has sent, or that the engine has read from SQLite's files and its sockets."""
    if isinstance(store.database, Valkey):
        return int(re.findall(r"total_net_output_bytes:(\d+)", store.database.ask("INFO stats"))[0])
    return int(re.findall(r"rchar: (\d+)", pathlib.Path(f"/proc/{server.process.pid}/io").read_text())[0])


def count_rows(database: Postgres) -> int:
    """The rows that PostgreSQL has read from the tables of events. A session reports them before it exits."""
    sessions = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
    until(lambda: database.sql(sessions) == "1")
    tables = "relname ~ '^(event_|published_|subject_|step$)'"
    return int(database.sql(f"SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_user_tables WHERE {tables}"))


def await_end_of_startup(store: Store, server: FfServer) -> int:
    """A new engine's first scans read many times as much as a publish. Returns the counter after them."""
    counters: list[int] = []

    def is_quiet() -> bool:
        time.sleep(0.3)
        counters.append(read_counter(store, server))
        return len(counters) > 1 and counters[-1] - counters[-2] < IDLE_READ_BYTES

    until(is_quiet)
    return counters[-1]


def measure_publish(store: Store, subject: str) -> int:
    """The reads for one publish and its delivery. The engine is new, so that no cache hides them."""
    rows = count_rows(store.database) if isinstance(store.database, Postgres) else 0
    with store.engine(delivers=False) as server:
        before = await_end_of_startup(store, server)
        event = post(server, "publish", name="lonely", subject=subject)["id"]
        server.call("run_scanner", name="published_events")
        read = read_counter(store, server) - before
        assert len(receivers(server, event)) == 1
    return count_rows(store.database) - rows if isinstance(store.database, Postgres) else read


def cost(store: Store) -> None:
    """Runs that listen for the same name with other subjects don't make a publish more expensive."""
    few, many = (10_000, 100_000) if IS_SOAK else (30, 300)
    subjects = [f"user-{n}" for n in range(many)]
    with store.engine() as server:
        add_listeners(server, "lonely", subjects[:few])
    baseline = min(measure_publish(store, subject) for subject in subjects[:2])
    with store.engine() as server:
        while woken := claim(server, "lonely"):
            apply(server, woken, {"type": "finish"})
        add_listeners(server, "lonely", subjects[few:])
    # Background work can only add to a measurement, so one that is low enough proves the bound.
    for subject in subjects[-20:]:
        if (read := measure_publish(store, subject)) <= 3 * baseline:
            break
    unit = "rows" if isinstance(store.database, Postgres) else "bytes"
    print(f"  a publish reads {baseline:,} {unit} among {few:,} listeners, and {read:,} among {many:,}")
    assert 0 < read <= 3 * baseline


def main(kind: str, *names: str) -> None:
    """The checks share one store."""
    with_sql = [transactions, racing_creation] if kind == "postgres" else []
    in_order = (cost, routes, loops, invalid_value, lagging_delivery, *with_sql, races, crashes, moving)
    checks = [one for one in in_order if one.__name__ in names or not names]
    assert checks
    with temporary_folder() as work:
        isolate_home(work)
        database = None if kind == "sqlite" else Postgres(work) if kind == "postgres" else Valkey(work)
        if database and kind == "sharded":
            database.url += "?shards=3"
        with running(database) if database else contextlib.nullcontext():
            for one in checks:
                try:
                    one(Store(work, database))
                except Exception:
                    print((work / "server.log").read_text(errors="replace")[-3000:])
                    raise
                print(f"ok {one.__name__} on {kind}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
