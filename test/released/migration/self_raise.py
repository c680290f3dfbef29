"""A store raises its own format seven days after the first new engine connected and the last older one was seen.

usage: self_raise.py postgres|valkey|sharded [CASE...]

Plain `ff schema` applies the rule before it exits, so it shows that a raise is not due yet.
"""

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterator

from released.migration.store import DAY_S, VERSION_0_6, Store, build_of, post, run_store_cases, started_store
from released.stored_format import SHARED_FORMAT
from servers import Valkey, program, running, until


@contextlib.contextmanager
def store_of_last_release(kind: str) -> Iterator[Store]:
    with started_store(kind) as store:
        store.ff_output("submit", "mail", "--delay", "100d", build=build_of(VERSION_0_6))
        store.wait_until_unused()
        yield store


def is_raised(store: Store) -> bool:
    reported = json.loads(store.ff_output("schema", "-o", "json"))["config"]["schema_raised"]
    stored = store.oldest_format()
    assert reported == ("yes" if stored > SHARED_FORMAT else "no"), stored
    return stored > SHARED_FORMAT


def is_raised_on(store: Store, day: int) -> bool:
    store.wait_until_unused()
    store.set_day(day)
    return is_raised(store)


def new_store_starts_raised(kind: str) -> None:
    with started_store(kind) as store:
        assert is_raised(store)


def schema_command_raises_after_seven_days(kind: str) -> None:
    """The 30 days before the first new engine don't count."""
    with store_of_last_release(kind) as store:
        assert [is_raised_on(store, day) for day in (30, 36, 38)] == [False, False, True]
        assert "schema_too_new" in store.ff("submit", "mail", build=build_of(VERSION_0_6)).stderr


def running_server_raises(kind: str) -> None:
    """The seven days end shortly after the server has started. It checks once a minute."""
    with store_of_last_release(kind) as store:
        with running(store.server()) as server:
            post(server, "runs", task="mail")
        store.set_day(7 - 30 / DAY_S)
        with running(server):
            until(lambda: server.call("read_config")["schema_raised"] == "yes", "the server to raise the format")
            post(server, "runs", task="mail")
        assert store.oldest_format() > SHARED_FORMAT


def connected_old_server_postpones(kind: str) -> None:
    with store_of_last_release(kind) as store:
        assert not is_raised(store)
        store.set_day(8)
        with running(store.server(build_of(VERSION_0_6))) as old:
            assert not is_raised(store)
            post(old, "runs", task="mail")
        assert [is_raised_on(store, day) for day in (14, 16)] == [False, True]


def rollback_postpones(kind: str) -> None:
    """No new engine is there to see the old one."""
    with store_of_last_release(kind) as store:
        with running(store.server()) as new:
            post(new, "runs", task="mail")
        store.set_day(5)
        with running(store.server(build_of(VERSION_0_6))) as old:
            post(old, "runs", task="mail")
        store.wait_until_unused()
        store.set_day(8)
        with running(new):
            assert not is_raised(store)
        assert [is_raised_on(store, day) for day in (14, 16)] == [False, True]


def sql_submission_is_not_an_engine(kind: str) -> None:
    """An application's open transaction holds the lock of the engines."""
    with store_of_last_release(kind) as store:
        assert not is_raised(store)
        store.set_day(8)
        command, pipe = [program("psql"), "-XAtq", store.url], subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as application:
            assert application.stdout
            print("BEGIN; SELECT flowfabric.submit('mail');", file=application.stdin, flush=True)
            assert application.stdout.readline()
            assert is_raised(store)


def doctor_fails_when_overdue(kind: str) -> None:
    """On PostgreSQL, the role can't build the index that the raise needs. On Valkey, it can't list the engines."""

    def schema_status() -> str:
        report = json.loads(store.ff("doctor", "-o", "json", url=server.origin).stdout)
        return str(next(check["status"] for check in report if check["name"] == "schema"))

    with store_of_last_release(kind) as store:
        assert not is_raised(store)
        if isinstance(store.database, Valkey):
            store.database.call("ACL", "SETUSER", "engine", "on", ">test", "~*", "&*", "+@all", "-client")
            url = store.url.replace("//", "//engine:test@")
        else:
            store.database.sql("DROP INDEX flowfabric.execution_due", store.url)
            url = store.url_without_ownership()
        store.set_day(6)
        with running(store.server(url=url)) as server:
            assert schema_status() == "ok"
        store.set_day(8)
        with running(server):
            assert schema_status() == "fail"
            assert store.ff("doctor", url=server.origin).returncode != 0
            assert store.oldest_format() == SHARED_FORMAT
            assert is_raised(store)
            until(lambda: schema_status() == "ok")


run_store_cases(
    [
        new_store_starts_raised,
        schema_command_raises_after_seven_days,
        running_server_raises,
        connected_old_server_postpones,
        rollback_postpones,
        doctor_fails_when_overdue,
        *([sql_submission_is_not_an_engine] if sys.argv[1] == "postgres" else []),
    ]
)
