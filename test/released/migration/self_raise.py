"""A store raises its own format seven days after the first new engine connected and the last older one was seen.

usage: self_raise.py postgres|valkey|sharded [CASE...]

Plain `ff schema` applies the rule before it exits, so it shows that a raise is not due yet.
"""

import contextlib
import json
from collections.abc import Iterator

from released.migration.store import VERSION_0_6, Store, build_of, post, run_store_cases, started_store
from released.stored_format import SHARED_FORMAT
from servers import FfServer, Valkey, running, until


@contextlib.contextmanager
def store_of_last_release(kind: str) -> Iterator[Store]:
    with started_store(kind) as store:
        store.ff_output("submit", "mail", "--delay", "100d", build=build_of(VERSION_0_6))
        store.wait_until_unused()
        yield store


def is_raised_on(store: Store, day: int) -> bool:
    store.set_day(day)
    reported = json.loads(store.ff_output("schema", "-o", "json"))["config"]["schema_raised"]
    is_raised = store.oldest_format() > SHARED_FORMAT
    assert is_raised or reported == "no"
    return is_raised


def stop_old_server(store: Store, server: FfServer) -> None:
    server.stop()
    until(lambda: '"stays":false' not in store.ff_output("schema", "status", "-o", "json"))


def new_store_starts_raised(kind: str) -> None:
    with started_store(kind) as store:
        assert is_raised_on(store, 0)


def server_raises_after_seven_days(kind: str) -> None:
    with store_of_last_release(kind) as store:
        store.set_day(30)  # the days before the first new engine don't count
        with running(store.server()) as server:
            assert not is_raised_on(store, 36)
            store.set_day(38)
            until(lambda: server.call("read_config")["schema_raised"] == "yes", "the server to raise the format")
            post(server, "runs", task="mail")
        assert store.oldest_format() > SHARED_FORMAT
        assert "schema_too_new" in store.ff("submit", "mail", build=build_of(VERSION_0_6)).stderr


def connected_old_server_postpones(kind: str) -> None:
    with (
        store_of_last_release(kind) as store,
        running(store.server(build_of(VERSION_0_6))) as old,
        running(store.server()),
    ):
        assert not is_raised_on(store, 8)
        post(old, "runs", task="mail")
        stop_old_server(store, old)
        assert not is_raised_on(store, 14)
        assert is_raised_on(store, 16)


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
        with running(store.server()):
            assert not is_raised_on(store, 8)
            assert not is_raised_on(store, 11)
            assert is_raised_on(store, 16)


def doctor_fails_when_overdue(kind: str) -> None:
    """On PostgreSQL, the role can't build the index that the raise needs. On Valkey, it can't list the engines."""

    def schema_status() -> str:
        report = json.loads(store.ff("doctor", "-o", "json", url=server.origin).stdout)
        return str(next(check["status"] for check in report["checks"] if check["name"] == "schema"))

    with store_of_last_release(kind) as store:
        assert not is_raised_on(store, 0)
        if isinstance(store.database, Valkey):
            store.database.call("ACL", "SETUSER", "engine", "on", ">test", "~*", "&*", "+@all", "-client")
            url = store.url.replace("//", "//engine:test@")
        else:
            store.database.sql("DROP INDEX flowfabric.execution_due", store.url)
            url = store.url_without_ownership()
        with running(store.server(url=url)) as server:
            store.set_day(6)
            assert schema_status() != "fail"
            store.set_day(9)
            until(lambda: schema_status() == "fail", "ff doctor to report the overdue raise")
            assert store.ff("doctor", url=server.origin).returncode != 0
            assert store.oldest_format() == SHARED_FORMAT
            assert is_raised_on(store, 9)
            until(lambda: schema_status() == "ok")


run_store_cases(
    [
        new_store_starts_raised,
        server_raises_after_seven_days,
        connected_old_server_postpones,
        rollback_postpones,
        doctor_fails_when_overdue,
    ]
)
