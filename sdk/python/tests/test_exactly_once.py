"""exactly_once with every adapter. libraries.py installs the drivers."""

import subprocess
import sys
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, BadValue, Task, TestApp, aexactly_once, exactly_once

sqlalchemy = pytest.importorskip("sqlalchemy")

FOLDER = Path(__file__).resolve().parents[3] / "test/exactly_once"
ADAPTERS = "psycopg,psycopg2,django,session,scoped_session,connection,async_psycopg,async_session,async_connection"


def test_killed_workers_write_once() -> None:
    subprocess.run([sys.executable, FOLDER / "check.py", ADAPTERS, sys.executable, FOLDER / "worker.py"], check=True)


def test_unsupported_calls_fail_without_a_retry() -> None:
    app, retried = App("unused.db"), []
    app.on_failure(lambda failure: retried.append(failure.will_retry))

    @app.task(retries=1)
    def on_sqlite(task: Task) -> None:
        task.step("write", exactly_once, connection, pytest.fail)

    @app.task(retries=1)
    async def blocking(task: AsyncTask) -> None:
        await task.step("write", aexactly_once, connection, pytest.fail)

    with TestApp(app, inline=True), sqlalchemy.create_engine("sqlite://").begin() as connection:
        with pytest.raises(BadValue, match="needs PostgreSQL"):
            on_sqlite.submit()
        with pytest.raises(BadValue, match="is sync"):
            blocking.submit()
        with pytest.raises(BadValue, match="outside a task"):
            exactly_once(connection, pytest.fail)
    assert set(retried) == {False}
