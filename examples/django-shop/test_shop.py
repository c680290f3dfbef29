"""The tasks run inline, so they see each test's uncommitted rows, and their writes are rolled back with those."""

from unittest import mock

import pytest
from django.core import mail
from django.db import connection
from django.test import Client, TestCase
from flowfabric import TestApp, current_step
from shop import tasks
from shop.models import Order, Product

pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("flowfabric_inline")]


@pytest.fixture
def order() -> Order:
    return Order.objects.create(product=Product.objects.create(name="tea", stock=5), email="ann@example.com")


def test_the_last_item_is_sold_once(client: Client) -> None:
    Product.objects.create(name="tea", stock=1)
    assert b"tea" in client.get("/").content
    for email in "ann@example.com", "bob@example.com":
        with TestCase.captureOnCommitCallbacks(execute=True):  # the test's transaction never commits
            client.post("/", {"product": "tea", "email": email})
    assert [message.subject for message in mail.outbox] == ["Your tea: confirmed", "Your tea: sold out"]


def test_a_repeated_step_reduces_the_stock_once(order: Order) -> None:
    reserve = tasks.reserve

    def fail_after_commit(order_id: int) -> str:
        status = reserve(order_id)
        if current_step().attempt == 0:
            raise ConnectionError
        return status

    with mock.patch("shop.tasks.reserve", fail_after_commit):
        tasks.fulfill.submit(order.pk)
    assert (Product.objects.get().stock, len(mail.outbox)) == (4, 1)


def test_a_failed_run_raises_and_is_counted(order: Order, client: Client, admin_client: Client) -> None:
    with mock.patch("shop.tasks.send_mail", side_effect=ConnectionError), pytest.raises(ConnectionError):
        tasks.fulfill.submit(order.pk)
    assert b"failed: 1" in admin_client.get("/admin/queues/").content
    assert client.get("/admin/queues/").status_code == 302


def test_only_old_writes_are_deleted(flowfabric_inline: TestApp) -> None:
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO flowfabric_writes VALUES ('old', '1', '2000-01-01'), ('new', '1', now())")
        flowfabric_inline.advance(days=1)
        cursor.execute("SELECT key FROM flowfabric_writes")
        assert cursor.fetchall() == [("new",)]
