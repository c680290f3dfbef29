"""Submitting in the application's transaction, against a real PostgreSQL. libraries.py installs the drivers."""

import asyncio
import contextlib
import dataclasses
import importlib
import os
import subprocess
import sys
import threading
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from flowfabric import App, BadValue, FlowFabricError, Handler, ServerAway, Task
from servers import Postgres, temporary_folder

psycopg = pytest.importorskip("psycopg")
psycopg2 = pytest.importorskip("psycopg2")
sqlalchemy = pytest.importorskip("sqlalchemy")
django = pytest.importorskip("django")
sqlalchemy_async = pytest.importorskip("sqlalchemy.ext.asyncio")
pytest.importorskip("sqlalchemy.orm")
pytest.importorskip("django.conf")

TRACE = f"00-{'a' * 32}-{'b' * 16}-01"
SCHEMA = 'my%25:"jobs'  # a name that needs every kind of quoting


class RollbackError(Exception):
    pass


class Shop(NamedTuple):
    app: App
    mail: Handler[[str], str]
    is_atomic: bool  # the store is the database that the application uses

    def submitted(self, test: str) -> list[str]:
        return sorted(run.result(60) for run in self.app.runs(tags={"test": test}))


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with temporary_folder() as folder:
        server = Postgres(folder)
        server.start()
        try:
            with psycopg.connect(server.url, autocommit=True) as connection:
                connection.execute("CREATE DATABASE other")
                connection.execute("CREATE TABLE orders (id text UNIQUE DEFERRABLE INITIALLY DEFERRED)")
            port = server.url.rpartition(":")[2].partition("/")[0]
            settings = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "app"}
            django.conf.settings.configure(DATABASES={"default": {**settings, "HOST": "127.0.0.1", "PORT": port}})
            django.setup()
            importlib.import_module("django.db.transaction")
            yield server.url
        finally:
            server.stop()


@pytest.fixture(scope="module")
def shops(url: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Shop]]:
    """Both databases have a store in the same schema, so only the database's identity tells them apart."""

    def mail(task: Task, to: str) -> str:
        return to

    stores = {
        "own": f"{url.replace('127.0.0.1', 'localhost')}?schema={SCHEMA}",
        "other": f"{url.rpartition('/')[0]}/other?schema={SCHEMA}",
        "file": str(tmp_path_factory.mktemp("store") / "shop.db"),
    }
    with contextlib.ExitStack() as workers:
        found = {}
        for name, store in stores.items():
            app = App(store)
            found[name] = Shop(app, app.task(retries=2)(mail), name == "own")
            workers.enter_context(app.worker())
        yield found


@pytest.fixture
def test() -> str:
    return uuid.uuid4().hex


# Each of these returns the transaction handle, and the context managers for a transaction and for a savepoint.
Library = tuple[Any, Callable[[], Any], Callable[[], Any]]


def open_library(name: str, url: str, stack: contextlib.ExitStack) -> Library:
    if name == "psycopg":
        connection = stack.enter_context(psycopg.connect(url, autocommit=True, row_factory=psycopg.rows.dict_row))
        return connection, connection.transaction, connection.transaction
    if name == "django":
        stack.callback(django.db.connection.close)
        return django.db.connection, django.db.transaction.atomic, django.db.transaction.atomic
    driver = "psycopg2" if name == "scoped session" else "psycopg"
    engine = sqlalchemy.create_engine(url.replace("postgres:", f"postgresql+{driver}:"))
    stack.callback(engine.dispose)
    if name == "scoped session":
        handle = sqlalchemy.orm.scoped_session(sqlalchemy.orm.sessionmaker(engine))
        stack.callback(handle.remove)
    else:
        handle = stack.enter_context(sqlalchemy.orm.Session(engine) if name == "session" else engine.connect())
    return handle, handle.begin, handle.begin_nested


CASES = [(library, "own") for library in ("psycopg", "session", "scoped session", "connection", "django")]
CASES += [("session", "other"), ("scoped session", "file"), ("connection", "file"), ("django", "other")]


@pytest.mark.parametrize(("library", "store"), CASES)
def test_only_what_is_committed_runs(url: str, shops: dict[str, Shop], test: str, library: str, store: str) -> None:
    shop = shops[store]
    with contextlib.ExitStack() as stack:
        handle, transaction, savepoint = open_library(library, url, stack)
        mail = shop.mail.options(transaction=handle, tags={"test": test})
        with contextlib.suppress(RollbackError), transaction():
            mail.submit("rolled back")
            raise RollbackError
        with transaction():
            with contextlib.suppress(RollbackError), savepoint():
                mail.submit("the first savepoint")
                raise RollbackError
            runs = [mail.submit("before")]
            with contextlib.suppress(RollbackError), savepoint():
                with savepoint():
                    mail.submit("released inside a savepoint that is rolled back")
                raise RollbackError
            with savepoint():
                runs += mail.submit_many(mail.call(to) for to in ("released 1", "released 2"))
            assert shop.submitted(test) == []
            if shop.is_atomic:
                with pytest.raises(TimeoutError, match="has not been committed"):
                    runs[0].result(timeout=0)
            else:
                with pytest.raises(FlowFabricError, match="has not been committed"):
                    runs[0].result(timeout=0)
    assert [run.result(60) for run in runs] == ["before", "released 1", "released 2"]
    assert shop.submitted(test) == ["before", "released 1", "released 2"]


@pytest.mark.parametrize(
    ("driver", "kind", "store"),
    [
        ("postgresql+asyncpg", "session", "own"),
        ("postgresql+psycopg", "connection", "own"),
        ("postgresql+asyncpg", "connection", "other"),
        ("sqlite+aiosqlite", "session", "file"),
    ],
)
def test_async_sqlalchemy(url: str, shops: dict[str, Shop], test: str, driver: str, kind: str, store: str) -> None:
    async def main() -> str:
        engine = sqlalchemy_async.create_async_engine(f"{driver}://" + ("" if "sqlite" in driver else url[11:]))
        async with sqlalchemy_async.AsyncSession(engine) if kind == "session" else engine.connect() as handle:
            mail = shops[store].mail.options(transaction=handle, tags={"test": test})
            await mail.asubmit("rolled back")
            await handle.rollback()
            run = await mail.options(delay="1ms", priority=3).asubmit("committed")
            savepoint = await handle.begin_nested()
            await mail.asubmit("savepoint")
            await savepoint.rollback()
            with pytest.raises(BadValue, match="asubmit"):
                mail.submit("blocking")
            await handle.commit()
        await engine.dispose()
        return await run

    assert asyncio.run(main()) == "committed"
    assert shops[store].submitted(test) == ["committed"]


@pytest.mark.filterwarnings("ignore:nested transaction already deassociated")
@pytest.mark.parametrize("begin", ["begin", "begin_twophase"])
def test_rolling_back_an_outer_savepoint(url: str, shops: dict[str, Shop], test: str, begin: str) -> None:
    with contextlib.ExitStack() as stack:
        handle, _, _ = open_library("connection", url, stack)
        mail = shops["file"].mail.options(transaction=handle, tags={"test": test})
        with getattr(handle, begin)():
            run = mail.submit("committed")
            outer = handle.begin_nested()
            mail.submit("rolled back")
            handle.begin_nested()
            outer.rollback()
    assert run.result(timeout=120) == "committed"
    assert shops["file"].submitted(test) == ["committed"]


def test_a_failing_django_callback_does_not_skip_submissions(url: str, shops: dict[str, Shop], test: str) -> None:
    with contextlib.ExitStack() as stack:
        connection, transaction, savepoint = open_library("django", url, stack)
        mail = shops["file"].mail.options(transaction=connection, tags={"test": test})
        with pytest.raises(ZeroDivisionError), transaction():
            mail.submit("before")
            connection.on_commit(lambda: 1 / 0)
            with contextlib.suppress(RollbackError), savepoint():
                mail.submit("rolled back")
                raise RollbackError
            mail.submit("after")
    assert shops["file"].submitted(test) == ["after", "before"]


@pytest.mark.parametrize("driver", ["sqlite", "postgresql+psycopg", "postgresql+psycopg2"])
def test_sqlalchemy_in_autocommit_mode(url: str, shops: dict[str, Shop], test: str, driver: str) -> None:
    database = f"{driver}://" + ("" if driver == "sqlite" else url[11:])
    engine = sqlalchemy.create_engine(database, isolation_level="AUTOCOMMIT")
    with engine.connect() as connection:
        mail = shops["file"].mail.options(transaction=connection, tags={"test": test})
        mail.submit("at once")
        connection.exec_driver_sql("BEGIN")
        mail.submit("never committed")
    engine.dispose()
    assert shops["file"].submitted(test) == ["at once"]


@pytest.mark.parametrize("driver", ["sqlite+aiosqlite", "postgresql+asyncpg"])
def test_async_sqlalchemy_in_autocommit_mode(url: str, shops: dict[str, Shop], driver: str) -> None:
    async def main() -> str:
        database = f"{driver}://" + ("" if "sqlite" in driver else url[11:])
        engine = sqlalchemy_async.create_async_engine(database, isolation_level="AUTOCOMMIT")
        async with sqlalchemy_async.AsyncSession(engine) as session:
            run = await shops["file"].mail.options(transaction=session).asubmit("at once")
        await engine.dispose()
        return await run

    assert asyncio.run(main()) == "at once"


def test_a_session_without_a_default_bind(url: str, shops: dict[str, Shop]) -> None:
    orders, other = (sqlalchemy.Table(name, sqlalchemy.MetaData()) for name in ("orders", "other"))
    engine = sqlalchemy.create_engine(url.replace("postgres:", "postgresql+psycopg:"))
    with sqlalchemy.orm.Session(binds={orders: engine}) as session, session.begin():
        mail = shops["own"].mail.options(transaction=session)
        run = mail.submit("one engine")
        session.bind_table(other, sqlalchemy.create_engine("sqlite://"))
        with pytest.raises(BadValue, match="uses 2 engines"):
            mail.submit("two engines")
    engine.dispose()
    assert run.result(60) == "one engine"


def test_a_connection_with_raw_cursors(url: str, shops: dict[str, Shop]) -> None:
    with psycopg.connect(url, cursor_factory=psycopg.RawCursor) as connection:
        run = shops["own"].mail.options(transaction=connection).submit("raw")
    assert run.result(60) == "raw"


def test_a_restored_store_is_recognized(url: str, shops: dict[str, Shop]) -> None:
    client = shops["own"].mail.submit("before")._client
    client.capabilities = {**client.call("capabilities").body, "database_id": "1@1"}
    with psycopg.connect(url) as connection:
        run = shops["own"].mail.options(transaction=connection).submit("restored")
        assert run.id  # known before the commit only if the run was submitted in SQL
    assert run.result(60) == "restored"


def test_a_store_in_prismas_schema_is_rejected(url: str) -> None:
    with psycopg.connect(url) as connection:
        connection.execute("CREATE SCHEMA prisma; CREATE TABLE prisma._prisma_migrations ()")
    with pytest.raises(FlowFabricError, match="remove schema=prisma"):
        list(App(f"{url}?schema=prisma&pgbouncer=true&socket_timeout=5").runs())


def test_async_psycopg(url: str, shops: dict[str, Shop]) -> None:
    async def main() -> str:
        async with await psycopg.AsyncConnection.connect(url, cursor_factory=psycopg.AsyncRawCursor) as connection:
            run = await shops["own"].mail.options(transaction=connection).asubmit("ünï: 100% 'sure'")
        return await run

    assert asyncio.run(main()) == "ünï: 100% 'sure'"


@pytest.mark.parametrize("store", ["own", "file"])
def test_a_failed_commit_submits_nothing(url: str, shops: dict[str, Shop], test: str, store: str) -> None:
    with contextlib.ExitStack() as stack:
        session = open_library("session", url, stack)[0]
        mail = shops[store].mail.options(transaction=session, tags={"test": test})
        session.execute(sqlalchemy.text("INSERT INTO orders VALUES ('same'), ('same')"))
        mail.submit("failed")
        with pytest.raises(sqlalchemy.exc.IntegrityError):
            session.commit()
        session.rollback()
        run = mail.submit("committed")
        session.commit()
    run.result(60)
    assert shops[store].submitted(test) == ["committed"]


def test_an_outage_after_the_commit_is_logged_and_does_not_fail_the_commit(
    url: str, tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    app = App(tmp_path / "shop.db")
    app.client.patience_s = 0

    def refuse(*_: object) -> None:
        raise ConnectionRefusedError("refused")

    with contextlib.ExitStack() as stack:
        session = open_library("session", url, stack)[0]
        run = app.remote("mail").options(transaction=session, key="order-7").submit(to="a")
        monkeypatch.setattr(app.client, "_exchange", refuse)
        session.commit()
    assert "the transaction was committed, but submitting mail failed" in caplog.text
    assert "the run with the key 'order-7' may be lost" in caplog.text
    with pytest.raises(ServerAway):
        run.result()


@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ"])
def test_a_key_conflict_does_not_abort_the_transaction(
    url: str, shops: dict[str, Shop], test: str, isolation: str
) -> None:
    mail = shops["own"].mail.options(key=test, tags={"test": test})
    with psycopg.connect(url) as first, psycopg.connect(url) as second, psycopg.connect(url, autocommit=True) as spy:
        second.execute(f"SET TRANSACTION ISOLATION LEVEL {isolation}")
        second.execute("INSERT INTO orders VALUES (%s)", [test])
        run = mail.options(transaction=first).submit("first")

        def commit_when_the_second_waits() -> None:
            while not spy.execute("SELECT 1 FROM pg_locks WHERE NOT granted AND locktype = 'transactionid'").fetchone():
                spy.execute("SELECT pg_sleep(0.02)")
            first.commit()

        committer = threading.Thread(target=commit_when_the_second_waits, daemon=True)
        committer.start()
        same = mail.options(transaction=second).submit("second")
        committer.join()
        second.commit()
        assert spy.execute("SELECT count(*) FROM orders WHERE id = %s", [test]).fetchone() == (1,)
    assert (same.result(60), same.id, mail.submit("third").id) == ("first", run.id, run.id)
    assert shops["own"].submitted(test) == ["first"]


def test_a_key_that_is_taken_before_the_commit_leads_to_its_run(url: str, shops: dict[str, Shop], test: str) -> None:
    mail = shops["own"].mail.options(key=test)
    with psycopg.connect(url) as connection:
        run = mail.options(transaction=connection).submit("in the transaction")
        winner = mail.submit("outside")
    assert (run.result(60), run.id) == ("outside", winner.id)


def test_bad_input_leaves_the_transaction_usable(url: str, shops: dict[str, Shop]) -> None:
    largest = "x" * (2**20 - len('{"to":""}'))
    with psycopg.connect(url) as connection:
        mail = shops["own"].mail.options(transaction=connection)
        rejected = [
            (mail, largest + "x", "1048577 bytes of JSON, and the limit in a transaction is 1048576"),
            (mail.options(key="k" * 257), "a", "257 bytes long, and the limit is 256"),
            (mail.options(tags={"a": "\0"}), "a", "NUL character"),
            (mail.options(lane="é"), "a", "not a valid queue name"),
            (mail.options(key="k", debounce="1s"), "a", "debounce cannot be used in a transaction"),
            (shops["file"].mail.options(transaction=connection), "a", "psycopg has no commit hook"),
            (shops["other"].mail.options(transaction=connection), "a", "psycopg has no commit hook"),
        ]
        for task, to, message in rejected:
            with pytest.raises(BadValue, match=message):
                task.submit(to)
        with pytest.raises(BadValue, match="would block the event loop"):
            asyncio.run(mail.asubmit("a"))
        with pytest.raises(BadValue, match="expected a database connection or session, got Cursor"):
            mail.options(transaction=connection.cursor())
        run = mail.options(key="k" * 256).submit(largest)
    assert run.result(60) == largest


def test_a_role_needs_only_the_documented_grants(url: str, shops: dict[str, Shop]) -> None:
    schema = psycopg.sql.Identifier(SCHEMA.replace("%25", "%"))
    grants = "CREATE ROLE web LOGIN; GRANT USAGE ON SCHEMA {0} TO web; GRANT EXECUTE ON FUNCTION {0}.submit TO web"
    with psycopg.connect(url) as owner:
        owner.execute(psycopg.sql.SQL(grants).format(schema))
    with contextlib.closing(psycopg2.connect(url.replace("app@", "web@"))) as connection, connection:
        run = shops["own"].mail.options(transaction=connection).submit("granted")
    assert run.result(60) == "granted"


def test_the_options_reach_the_run(url: str, shops: dict[str, Shop]) -> None:
    app = shops["own"].app
    with psycopg.connect(url) as connection:
        task = app.remote("elsewhere").options(transaction=connection, extra_limits=["tenant:a"], priority=7)
        call = dataclasses.replace(task.options(delay="1d").call(), definition="v7", trace=TRACE)
        [run] = task.submit_many([call])
    assert run.status == "scheduled"
    stored = psycopg.sql.SQL("SELECT definition, trace, priority, row_to_json(x)::text FROM {}.v_execution x")
    with psycopg.connect(url) as connection:
        rows = connection.execute(stored.format(psycopg.sql.Identifier(SCHEMA.replace("%25", "%")))).fetchall()
    [(trace, priority, row)] = [row[1:] for row in rows if row[0] == "v7"]
    assert (trace, priority, "tenant:a" in row) == (TRACE, 7, True)


def test_the_example_of_the_guide(url: str, tmp_path: Path) -> None:
    guide = (Path(__file__).parents[3] / "doc/guides/transactions.md").read_text()
    (tmp_path / "orders.py").write_text(guide.partition("```python\n")[2].partition("```")[0])
    environment = {**os.environ, "DATABASE_URL": url.replace("postgres:", "postgresql+psycopg:")}
    output = subprocess.check_output([sys.executable, "orders.py"], cwd=tmp_path, env=environment)
    assert output == b"confirmed order-7\n"


@pytest.mark.parametrize("store", ["own", "file"])
def test_an_invalid_option_is_rejected_before_the_commit(shops: dict[str, Shop], url: str, store: str) -> None:
    with contextlib.ExitStack() as stack:
        handle, begin, _ = open_library("session", url, stack)
        mail = shops[store].mail.options(transaction=handle)
        with begin():
            with pytest.raises(BadValue, match="Acme Inc"):
                mail.options(share="Acme Inc").submit("lost")
            if store == "own":  # only the SQL function checks this
                with pytest.raises(BadValue, match="trace"):
                    mail.submit_many([dataclasses.replace(mail.call("lost"), trace="x" * 257)])
            run = mail.submit("sent")
    assert run.result(60) == "sent"


def test_a_released_key_gets_a_new_run(shops: dict[str, Shop], url: str, test: str) -> None:
    mail = shops["own"].mail.options(key=test)
    mail.options(unique_until="finished").submit("first").result(60)
    with psycopg.connect(url) as connection:
        run = mail.options(transaction=connection).submit("second")
        with pytest.raises(TimeoutError):
            run.result(0.05)
    assert run.result(60) == "second"


@pytest.mark.parametrize("store", ["own", "file"])
def test_unique_until(shops: dict[str, Shop], url: str, test: str, store: str) -> None:
    results = []
    with contextlib.ExitStack() as stack:
        handle, transaction, _ = open_library("session", url, stack)
        for to, until in (("first", "finished"), ("second", "finished"), ("duplicate", "1h")):
            with transaction():
                run = shops[store].mail.options(key=test, unique_until=until, transaction=handle).submit(to)
            results.append(run.result(60))
    assert results == ["first", "second", "second"]


@pytest.mark.parametrize("is_atomic", [True, False])
def test_an_encrypted_input_keeps_its_limit(url: str, tmp_path: Path, is_atomic: bool) -> None:
    app = App(f"{url}?schema=encrypted" if is_atomic else tmp_path / "shop.db", encryption_keys={"k1": "1a" * 32})
    app.limit("tenant", each=True, running=1)

    @app.task(limit_by={"tenant": "/tenant"})
    def mail(task: Task, tenant: str, to: str) -> str:
        return to

    with app.worker(), contextlib.ExitStack() as stack:
        handle, transaction, _ = open_library("session", url, stack)
        with transaction():
            run = mail.options(transaction=handle).submit("acme", "ada")
        assert run.result(120) == "ada"
    stored = app.connect().request("GET", f"/v1/runs/{run.id}/history")
    assert (list(stored["input"]), stored["limits"]) == (["$jwe"], ["tenant:acme"])
