"""A task follows the transaction that enqueued it. With POSTGRES_PORT, the store is in the same database."""

import os
from collections.abc import Callable
from typing import Any

import pytest
from conftest import finish, wait_until
from django.db import connection, transaction
from shop import exceptions, framework, tasks

pytestmark = pytest.mark.usefixtures("worker")


def assert_never_runs(result: Any) -> None:
    finish(tasks.echo.enqueue("later"))
    with pytest.raises(exceptions.TaskResultDoesNotExist):
        result.refresh()
    assert tuple(result.args) not in tasks.calls


def test_a_task_sees_the_committed_data(sent: Callable[[Any], list[Any]]) -> None:
    with transaction.atomic(), connection.cursor() as cursor:
        result = tasks.count_orders.enqueue("first")
        result.refresh()
        assert (result.status, sent(result)) == ("READY", [])
        cursor.execute("CREATE TABLE orders (name text)")
        cursor.execute("INSERT INTO orders VALUES ('first')")
    assert ("enqueued", "READY", 0, None) in sent(result)
    assert finish(result).return_value == 1


@pytest.mark.parametrize("database", ["default", "other"])
def test_a_rollback(database: str, sent: Callable[[Any], list[Any]]) -> None:
    with pytest.raises(tasks.OutOfStock), transaction.atomic(database):
        result = tasks.echo.enqueue("rolled back")
        raise tasks.OutOfStock
    assert_never_runs(result)
    assert sent(result) == []


def test_a_rollback_to_a_savepoint() -> None:
    with transaction.atomic():
        before = tasks.echo.enqueue("before")
        with transaction.atomic():
            inside = tasks.echo.enqueue("inside")
            transaction.set_rollback(True)
    assert finish(before).status == "SUCCESSFUL"
    assert_never_runs(inside)


def test_a_process_that_dies_after_the_commit() -> None:
    """Only a store in the same database closes this gap."""
    with transaction.atomic():
        result_id = tasks.echo.enqueue("committed").id
        connection.run_on_commit.clear()  # a dead process runs no callbacks
    if "POSTGRES_PORT" in os.environ:
        app = framework.default_task_backend.app
        wait_until(lambda: list(app.runs(key=result_id, status="completed")))
    else:
        finish(tasks.echo.enqueue("later"))
        assert ("committed",) not in tasks.calls
