"""The Python worker for check.py."""

import asyncio
import contextlib
import os
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

import django.conf
import django.db.transaction
import psycopg
import psycopg2
import sqlalchemy
from flowfabric import App, NonRetryable, Task, aexactly_once, current_step, exactly_once
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

URL = sqlalchemy.make_url(os.environ["DATABASE_URL"])
DATABASE = {"NAME": URL.database, "USER": URL.username, "HOST": URL.host, "PORT": URL.port}
django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **DATABASE}})
app = App(os.environ["STORE_URL"])

Opened = tuple[Any, Callable[[str], Any]]  # the transaction, and a function that executes SQL and returns a cursor


def with_cursor(connection: Any) -> Opened:
    cursor = connection.cursor()
    return connection, lambda sql: cursor.execute(sql) or cursor


@contextlib.contextmanager
def begin(adapter: str) -> Iterator[Opened]:
    if adapter == "psycopg":
        with psycopg.connect(str(URL), autocommit=True) as connection, connection.transaction():
            opened = with_cursor(connection)
            connection.row_factory = psycopg.rows.class_row(object)  # fits none of the SDK's rows
            yield opened
    elif adapter == "psycopg2":
        with contextlib.closing(psycopg2.connect(str(URL))) as connection, connection:
            yield with_cursor(connection)
    elif adapter == "django":
        with django.db.transaction.atomic():
            yield with_cursor(django.db.connection)
    else:
        engine = sqlalchemy.create_engine(URL.set(drivername="postgresql+psycopg"), poolclass=sqlalchemy.NullPool)
        sessions = {"session": Session(engine), "scoped_session": scoped_session(sessionmaker(engine))}
        handle = engine.connect() if adapter == "connection" else sessions[adapter]
        with contextlib.closing(handle), handle.begin():
            yield handle, lambda sql: handle.execute(sqlalchemy.text(sql))


@contextlib.asynccontextmanager
async def abegin(adapter: str) -> AsyncIterator[Any]:
    if adapter == "async_psycopg":
        async with await psycopg.AsyncConnection.connect(str(URL)) as connection:
            yield connection
        return
    engine = create_async_engine(URL.set(drivername="postgresql+asyncpg"), poolclass=sqlalchemy.NullPool)
    async with AsyncSession(engine) if adapter == "async_session" else engine.connect() as handle, handle.begin():
        yield handle


def result_for(case: str, effect: int) -> Any:
    return {"empty": None, "unstorable": threading.Lock()}.get(case, effect)


def commit(case: str, adapter: str, sql: str) -> Any:
    def insert() -> Any:
        [effect] = execute(sql).fetchone()
        if case == "commits":
            execute("COMMIT")
        return result_for(case, effect)

    with begin(adapter) as (transaction, execute):
        if case == "autocommit":
            execute("COMMIT")
        if case == "twice":
            exactly_once(transaction, insert)
        return exactly_once(transaction, insert)


async def acommit(case: str, adapter: str, sql: str) -> Any:
    async def insert() -> Any:
        if adapter == "async_psycopg":
            return result_for(case, (await (await transaction.execute(sql)).fetchone())[0])
        return result_for(case, await transaction.scalar(sqlalchemy.text(sql)))

    async with abegin(adapter) as transaction:
        return await aexactly_once(transaction, insert)


@app.task(retries=2)
def write(task: Task, case: str, adapter: str, place: str, name: str) -> None:
    def work() -> Any:
        args = case, adapter, f"INSERT INTO effects (name) VALUES ('{name}') RETURNING id"
        if case == "loop" or (case == "repeat" and current_step().attempt == 0):
            commit(*args)
        effect = asyncio.run(acommit(*args)) if adapter.startswith("async") else commit(*args)
        if os.environ["HANG_AFTER_COMMIT"]:
            threading.Event().wait()
        if case == "fails":
            raise NonRetryable("after the commit")
        return effect

    effect = task.step("write", work) if place == "step" else work()
    if type(effect) is int:
        with begin("psycopg") as (_, execute):
            execute(f"INSERT INTO results VALUES ({effect}, '{name}')")


@app.task(batch=2, batch_wait="1ms", retries=0)
def batch(task: Task, items: list[int]) -> None:
    commit("plain", "psycopg", "SELECT 1")


with app.worker(threads=64) as worker:
    worker.wait()
