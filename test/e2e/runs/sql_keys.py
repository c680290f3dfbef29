"""A key means the same run in the SQL function `submit`, the Python SDK, `ff submit` and /v1/runs."""

from __future__ import annotations

import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys
import urllib.parse
from typing import TYPE_CHECKING
from unittest import mock

sys.path.insert(0, os.path.join(os.environ["SOURCE_DIR"], "sdk", "python"))

from flowfabric import App, Task, current_step
from released import check
from servers import FfServer, Postgres, ff, ff_output, program, run_cases, running, serving, until

if TYPE_CHECKING:
    from collections.abc import Callable


AWKWARD = 'a "b" \\ é\t\x01/{x}'  # PostgreSQL and the engine must hash it alike


def sql_submit(key: str, lane: str = "charge", kind: str = "charge") -> str:
    """The statement."""
    return f"SELECT flowfabric.submit('{kind}', '{{\"order\":1}}', lane => '{lane}', key => '{key}');"


def count_runs(postgres: Postgres, condition: str = "true") -> int:
    """After every submission has been processed."""
    until(lambda: postgres.sql("SELECT count(*) FROM flowfabric.submission") == "0")
    return int(postgres.sql(f"SELECT count(*) FROM flowfabric.v_execution WHERE {condition}"))


def other_clients(server: FfServer) -> dict[str, Callable[[str], str]]:
    """Each submits the task `charge` to the queue `charge` with a key, and returns the id of the run."""
    url = f"http://127.0.0.1:{server.port}"
    app = App(url)

    @app.task()
    def charge(task: Task, order: int) -> None:
        """Never runs."""

    def by_http(key: str) -> str:
        status, run = server.ask("POST", "/v1/runs", json.dumps({"kind": "charge", "lane": "charge", "key": key}))
        assert status < 300, run
        return str(run["id"])

    return {
        "python": lambda key: charge.options(key=key).submit(2).id,
        "cli": lambda key: ff_output("--url", url, "-q", "submit", "charge", "--lane", "charge", "--key", key),
        "http": by_http,
    }


def uuid_of(run_id: str) -> str:
    """/v1/runs and the SDK write the partition in another way."""
    return run_id[-36:]


def both_orders(work: pathlib.Path) -> None:
    """Whichever client comes first, the second gets the id of its run."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        expected = 0
        for name, submit in other_clients(server).items():
            for lane in ("charge", "default"):
                key = f"{name} {lane} {AWKWARD}"
                first = postgres.sql(sql_submit(f"sql first {key}", lane))
                assert count_runs(postgres) == expected + 1
                assert uuid_of(submit(f"sql first {key}")) == uuid_of(first), key
                first = submit(f"sql second {key}")
                assert uuid_of(postgres.sql(sql_submit(f"sql second {key}", lane))) == uuid_of(first), key
                expected += 2
        assert count_runs(postgres) == expected == 12

        run_id = postgres.sql(sql_submit("order-7"))
        other_task = postgres.sql(sql_submit("order-8", kind="mail"))
        assert count_runs(postgres) == 14
        assert uuid_of(App(f"http://127.0.0.1:{server.port}").find("order-7").id) == uuid_of(run_id)
        assert uuid_of(server.ask("GET", "/v1/runs/order-7")[1]["id"]) == uuid_of(run_id)
        assert postgres.sql(sql_submit("order-8")) != other_task

        # As released, SQL keeps the same key apart in two queues.
        other_queue = postgres.sql(sql_submit("order-7", "slow"))
        assert other_queue != run_id
        assert postgres.output().count("submit a key to only one queue") == 1
        assert postgres.sql(sql_submit("order-7", "slow")) == other_queue
        assert postgres.sql(sql_submit("order-7")) == run_id
        assert count_runs(postgres) == 16

        by_lane = server.call("submit", lane_id="charge", execution_kind="charge", idempotency_key="by-lane")
        assert postgres.sql(sql_submit("by-lane")) == by_lane["execution_id"]


def released_keys(work: pathlib.Path) -> None:
    """SQL creates a run when the holder has released the key, and not before."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:

        def by_http(key: str, **options: str) -> str:
            body = json.dumps({"task": "charge", "queue": "charge", "key": key, **options})
            return str(server.ask("POST", "/v1/runs", body)[1]["id"])

        def by_sql(key: str) -> str:
            run_id = postgres.sql(sql_submit(key))
            assert count_runs(postgres, f"id = '{run_id}'") == 1
            return run_id

        unresolved = by_http("unresolved", unique_until="resolved")
        claim = server.call("claim", lane_id="charge", worker_id="w", worker_instance_id="w", lease_ttl_ms=600_000)
        server.call("fail", handle=claim["handle"], reason="down", failure_class="permanent")
        assert uuid_of(by_sql("unresolved")) == uuid_of(unresolved)
        server.call("dismiss_run", execution_id=unresolved)
        successor = by_sql("unresolved")
        assert uuid_of(successor) != uuid_of(unresolved)
        server.call("cancel_execution", execution_id=successor)

        started = by_http("started", unique_until="started")
        server.call("claim_task", lane_ids=["charge"], worker_id="w", worker_instance_id="w", lease_ttl_ms=600_000)
        assert uuid_of(by_sql("started")) != uuid_of(started)
        assert uuid_of(by_http("long", unique_until="1h")) == uuid_of(by_sql("long"))
        short = by_http("short", unique_until="1ms")
        until(lambda: uuid_of(by_sql("short")) != uuid_of(short))

        # From the second round on, an earlier SQL run has the ID that is derived from the key.
        seen = set()
        for options in ({"unique_until": "finished"}, {"debounce": "1h"}, {"unique_until": "finished"}):
            holder = by_http("k", **options)
            assert uuid_of(by_sql("k")) == uuid_of(holder)
            server.call("cancel_execution", execution_id=holder)
            run_id = by_sql("k")
            assert uuid_of(run_id) == uuid_of(by_sql("k")) == uuid_of(by_http("k"))
            server.call("cancel_execution", execution_id=run_id)
            seen |= {uuid_of(holder), uuid_of(run_id)}
        assert len(seen) == 6
        server.call("cancel_execution", execution_id=by_http("k", unique_until="finished"))

        # A row that is still waiting hides the previous run and holds the key.
        hold = "UPDATE flowfabric.submission SET due_at = due_at + 3600000;"
        waiting = postgres.sql(f"BEGIN; {sql_submit('k')} {hold} COMMIT;")
        assert server.ask("GET", "/v1/runs/k?task=charge")[0] == 404
        assert uuid_of(by_http("k", debounce="1h", queue="other")) == uuid_of(waiting)
        assert server.ask("GET", "/v1/runs/k?task=charge")[1]["queue"] == "other"
        postgres.sql("DELETE FROM flowfabric.submission")

        # SQL recognizes its own key if the run outlasts the key's window, or is retried after that window.
        slow, retried = by_sql("slow"), by_sql("retried")
        server.call("cancel_execution", execution_id=retried)
        expire = "UPDATE flowfabric.kind_key SET expires_at = 1, version = version + 1"
        postgres.sql(f"{expire} WHERE idempotency_key IN ('slow', 'retried')")
        server.call("run_scanner", name="dedup_sweep")
        server.call("replay_execution", execution_id=retried)
        for run_id in (slow, retried):
            server.call("cancel_execution", execution_id=run_id)
        assert (by_sql("slow"), by_sql("retried")) == (slow, retried)

        # The key's copy under the namespace "default" still names a run that has lost the key.
        outlived = postgres.sql(sql_submit("outlived", "busy"))
        assert count_runs(postgres, "lane_id = 'busy'") == 1
        server.call("claim_task", lane_ids=["busy"], worker_id="w", worker_instance_id="w", lease_ttl_ms=600_000)
        server.call("cancel_execution", execution_id=by_http("outlived", debounce="1h"))
        postgres.sql(f"{expire} WHERE idempotency_key = 'outlived' AND namespace = 'default'")
        server.call("run_scanner", name="dedup_sweep")
        assert by_sql("outlived") != outlived
        server.call("cancel_execution", execution_id=(regained := by_sql("regained")))
        server.call("cancel_execution", execution_id=by_http("regained", unique_until="finished"))
        server.call("cancel_execution", execution_id=by_sql("regained"))
        server.call("replay_execution", execution_id=regained)
        assert by_sql("regained") == regained

        # SQL also recognizes a key that it has reused, before and after the sweep of its record.
        server.call("cancel_execution", execution_id=by_sql(AWKWARD))
        server.call("cancel_execution", execution_id=by_http(AWKWARD, unique_until="finished"))
        reused, foreign = by_sql(AWKWARD), by_http("foreign")
        for run_id in (reused, foreign):
            server.call("cancel_execution", execution_id=run_id)
        postgres.sql(expire)
        assert uuid_of(by_sql("foreign")) == uuid_of(foreign), "its run finished less than a day ago"
        postgres.sql("UPDATE flowfabric.execution SET completed_at = completed_at - 86400000, version = version + 1")
        assert by_sql(AWKWARD) == reused
        server.call("run_scanner", name="dedup_sweep")
        assert by_sql(AWKWARD) == reused
        assert server.call("find_executions", idempotency_key=AWKWARD)["execution_ids"] == [reused]

        # An expired key still finds its run, which an SDK must not take for the one that it has submitted.
        from_sdk = """SELECT flowfabric.submit('charge', key => 'foreign', policy => '{"reply":"json"}');"""
        assert uuid_of(json.loads(postgres.sql(f"BEGIN; {from_sdk} ROLLBACK;"))["previous"]) == uuid_of(foreign)

        # A key outlives its run.
        policy = json.dumps({"stream_policy": {"retention_ttl_ms": 1}})
        deleted = postgres.sql(f"SELECT flowfabric.submit('charge', key => 'gone', policy => '{policy}')")
        others = count_runs(postgres) - 1
        server.call("cancel_execution", execution_id=deleted)
        until(lambda: count_runs(postgres) == others)
        assert postgres.sql(sql_submit("gone")) == deleted
        assert {uuid_of(submit("gone")) for submit in other_clients(server).values()} == {uuid_of(deleted)}
        assert server.ask("POST", "/v1/runs", '{"task": "charge", "key": "gone", "wait": "1m"}')[1]["deleted"]
        assert count_runs(postgres) == others


def waiting_row(work: pathlib.Path) -> None:
    """A row that no engine has processed yet already holds its key, and its input is the one that counts."""
    postgres = Postgres(work)
    with running(postgres):
        ff_output("--url", postgres.url, "submit", "other")
        first = postgres.sql(sql_submit(AWKWARD, "default"))
        os.environ["FF_SUBMISSIONS_INTERVAL_S"] = "0"
        second = ff_output("--url", postgres.url, "-q", "submit", "charge", "--key", AWKWARD, "-p", "later")
        del os.environ["FF_SUBMISSIONS_INTERVAL_S"]
        assert second == first
        assert postgres.sql("SELECT count(*) FROM flowfabric.submission") == "1"
        stored = "SELECT convert_from(payload, 'UTF8') FROM flowfabric.execution WHERE execution_kind = 'charge'"
        assert postgres.sql(stored) == '{"order":1}'
        with serving(postgres.url, work):
            assert count_runs(postgres) == 2


def races(work: pathlib.Path) -> None:
    """Concurrent submissions create one run, and an open transaction delays no other client."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        clients = other_clients(server)
        command = [program("psql"), "-XAtq", postgres.url]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            assert session.stdin
            assert session.stdout
            print("BEGIN;", sql_submit("open"), file=session.stdin, flush=True)
            assert session.stdout.readline().startswith("{fp:")
            winner = clients["python"]("open")
            session.communicate("COMMIT;")
        assert count_runs(postgres) == 1
        assert uuid_of(postgres.sql(sql_submit("open"))) == uuid_of(winner)

        keys = [f"race-{n}" for n in range(100)]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            by_sql = [pool.submit(postgres.sql, "\n".join(map(sql_submit, order))) for order in (keys, keys[::-1])]
            by_python = pool.submit(lambda: [clients["python"](key) for key in keys[::-1]])
            by_http = pool.submit(lambda: [clients["http"](key) for key in keys])
        assert [len(future.result().split()) for future in by_sql] == [100, 100]
        assert list(map(uuid_of, by_python.result()[::-1])) == list(map(uuid_of, by_http.result()))
        assert count_runs(postgres) == 101


def released_store(work: pathlib.Path) -> None:
    """The store of 6aa13a2f gets the new function and keeps its keys and its grants."""
    with check.postgres_server(check.HERE / "6aa13a2f", work) as (url, _was, _env):

        def sql(text: str) -> str:
            command = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url]
            return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

        os.environ["FF_DEV_MODE"] = "1"
        old = sql(sql_submit(AWKWARD))
        # Only the owner can upgrade the format. The function has a revision of its own, so put the released one back.
        released_function = sql("SELECT pg_get_functiondef('flowfabric.submit'::regproc)")
        ff_output("--url", url, "schema", "upgrade")
        sql(released_function)
        fingerprint = sql("SELECT fingerprint FROM flowfabric.meta")
        sql(
            "CREATE ROLE engine LOGIN; GRANT USAGE ON SCHEMA flowfabric TO engine;"
            "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA flowfabric TO engine;"
            "GRANT USAGE ON ALL SEQUENCES IN SCHEMA flowfabric TO engine;"
            "GRANT EXECUTE ON FUNCTION flowfabric.submit TO engine;"
            "CREATE VIEW public.report AS SELECT * FROM flowfabric.v_execution"
        )
        submit_old_key = ["submit", "charge", "--lane", "charge", "--key", AWKWARD]
        not_owner = ff("--url", f"postgres://engine@{url.split('@')[1]}", *submit_old_key)
        assert old in not_owner.stdout, not_owner
        assert "run `ff schema upgrade` as the owner" in not_owner.stderr, not_owner

        ff_output("--url", url, "schema", "upgrade")
        assert sql(f"SET ROLE engine; {sql_submit(AWKWARD)}") == old
        assert ff_output("--url", url, "-q", *submit_old_key) == old
        new = sql(sql_submit("new"))
        assert ff_output("--url", url, "-q", "submit", "charge", "--key", "new") == new
        # With another fingerprint, an older program of this format would reinstall its own function.
        assert sql("SELECT fingerprint FROM flowfabric.meta") == fingerprint


def start_order(work: pathlib.Path) -> None:
    """The runs of one transaction start in order, with or without keys, even if they fill several pages."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        app = App(f"http://127.0.0.1:{server.port}")
        started: list[int] = []

        @app.task()
        def charge(task: Task, order: int) -> None:
            started.append(order)

        postgres.sql(
            "SELECT flowfabric.submit('charge', json_build_object('order', n)::text,"
            " key => CASE WHEN n % 3 = 0 THEN n::text END) FROM generate_series(0, 79) n"
        )
        assert count_runs(postgres) == 80
        with app.worker(threads=1):
            until(lambda: len(started) >= 80)
        assert started == list(range(80)), started


def superseding(work: pathlib.Path) -> None:
    """In a strict app, a SQL submission with the key and the input of a failed run dismisses that run."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        app = App(f"http://127.0.0.1:{server.port}", strict=1)

        @app.task()
        def charge(task: Task, order: int) -> None:
            raise ConnectionError

        runs = [charge.options(key=f"order-{order}", unique_until="finished").submit(order) for order in (1, 2)]
        with app.worker():
            until(lambda: all(run.status == "failed" for run in runs))
        postgres.sql(sql_submit("order-1") + sql_submit("order-2"))
        assert count_runs(postgres) == 4
        assert [run.describe().dismissed for run in runs] == ["superseded", None]


def unique_until(work: pathlib.Path) -> None:
    """The engine checks such a key after the commit, by the rules of the other clients."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:

        def statement(key: str, **options: object) -> str:
            policy = json.dumps({"submit_options": options, "reply": "json"})
            return f"SELECT flowfabric.submit('charge', lane => 'charge', key => '{key}', policy => '{policy}');"

        def creates(key: str, **options: object) -> bool:
            before = count_runs(postgres)
            postgres.sql(f"BEGIN; {statement(key, **options) * 2} COMMIT;")
            return {before: False, before + 1: True}[count_runs(postgres)]

        for rule, expected in (("started", 1), ("finished", 2), ("resolved", 3)):
            assert [creates(rule, unique_until=rule) for _ in range(2)] == [True, False]
            first = other_clients(server)["http"](rule)
            claim = server.call("claim", lane_id="charge", worker_id="w", worker_instance_id="w", lease_ttl_ms=600_000)
            created = [creates(rule, unique_until=rule)]
            server.call("fail", handle=claim["handle"], reason="down", failure_class="permanent")
            created.append(creates(rule, unique_until=rule))
            server.call("dismiss_run", execution_id=first)
            created.append(creates(rule, unique_until=rule))
            assert created == [stage == expected for stage in (1, 2, 3)], (rule, created)
            if rule != "started":
                assert "duplicate_run" in str(server.ask("POST", f"/v1/runs/{first}/retry", '{"force": true}'))
            server.call("cancel_execution", execution_id=other_clients(server)["http"](rule))

        assert creates("finished"), "a plain key follows the rule of the run that had it"
        server.call("cancel_execution", execution_id=postgres.sql(sql_submit("finished")))
        assert not creates("finished", unique_ms=3_600_000)
        assert creates("finished", unique_until="finished")

        invalid = [statement("k", unique_ms=value) for value in (0, 1.5, "1h", 3_200_000_000_001)]
        invalid += [statement("k", unique_until="soon"), statement("k", unique_until="started", unique_ms=1)]
        invalid += [statement(key, unique_until="started") for key in ("", "k" * 257)]
        for text in invalid:
            assert "unique_" in json.loads(postgres.sql(text))["error"], text


def holder_finishes_before_commit(work: pathlib.Path) -> None:
    """An SDK that doesn't find the new run by its ID falls back to the key, which still names the finished run."""
    postgres = Postgres(work)
    slow_scanner = mock.patch.dict(os.environ, FF_SUBMISSIONS_INTERVAL_S="3600")
    with running(postgres), slow_scanner, serving(postgres.url, work) as server:
        lookups: dict[str, Callable[[str], bool]] = {
            "get": lambda run_id: server.ask("GET", f"/v1/runs/{urllib.parse.quote(run_id)}")[0] == 200,
            "describe": lambda run_id: "public_state" in server.call("describe_execution", execution_id=run_id),
        }
        policy = json.dumps({"submit_options": {"unique_until": "finished"}})
        hold = "UPDATE flowfabric.submission SET due_at = due_at + 3600000;"
        for key, is_found in lookups.items():
            submit = f"SELECT flowfabric.submit('charge', key => '{key}', policy => '{policy}');"
            holder = postgres.sql(submit)
            count_runs(postgres)
            successor = postgres.sql(f"BEGIN; {submit} {hold} COMMIT;")
            server.call("cancel_execution", execution_id=holder)
            postgres.sql("UPDATE flowfabric.submission SET due_at = submitted_at")  # this doesn't wake the scanner
            assert is_found(successor), key


def reused_id(work: pathlib.Path) -> None:
    """A run with the ID of a deleted run shares no step idempotency key with it, however short the retention is."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        app = App(server.origin)
        keys: list[str] = []

        @app.task(retention="1ms")
        def child(task: Task) -> None:
            task.step("mail", lambda: keys.append(current_step().idempotency_key))

        @app.task(retention="1ms")
        def charge(task: Task, restarts: int = 2) -> None:
            task.step("charge", lambda: keys.append(current_step().idempotency_key))
            task.run("child", child.call())
            if restarts:
                task.continue_as_new(restarts - 1)

        submit = "SELECT flowfabric.submit('charge', '{}', key => '%s', policy => '{\"dedup_window_ms\": 1}');"
        ids = set()
        with app.worker():
            for _ in range(2):
                ids |= {postgres.sql(submit % key) for key in ("user-7", "long" * 65)}
                until(lambda: count_runs(postgres, "execution_kind = 'charge'") == 0)
        assert (len(ids), len(set(keys))) == (2, 24), (ids, keys)


def erased_id(work: pathlib.Path) -> None:
    """Each restart uses the generation of one more second, so the generations run ahead of the clock."""
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        app = App(server.origin)
        keys: list[str] = []

        @app.task
        def charge(task: Task, restarts: int = 99) -> None:
            task.step("charge", lambda: keys.append(current_step().idempotency_key))
            if restarts:
                task.continue_as_new(restarts - 1)

        ids = set()
        with app.worker():
            for _ in range(3):
                ids.add(run_id := postgres.sql("SELECT flowfabric.submit('charge', '{}', key => 'user-7');"))
                until(lambda: count_runs(postgres, "public_state = 'completed'") == 1)
                server.call("erase_run", execution_id=run_id)
        assert (len(ids), len(set(keys))) == (1, 300), (ids, len(set(keys)))


KEY_CASES = [both_orders, superseding, start_order, released_keys, unique_until, holder_finishes_before_commit]
run_cases([*KEY_CASES, reused_id, erased_id, waiting_row, races, released_store])
