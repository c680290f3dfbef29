"""Fulfills orders, and deletes old records every night."""

from django.conf import settings
from django.core.mail import send_mail
from django.db import connection, transaction
from django.db.models import F
from flowfabric import App, Task, exactly_once

from .models import Order, Product

QUEUES = ("orders", "maintenance")

app = App(settings.DATABASE_URL)


def reduce_stock(order_id: int) -> str:
    product = Order.objects.get(pk=order_id).product
    is_reserved = Product.objects.filter(pk=product.pk, stock__gt=0).update(stock=F("stock") - 1)
    status = "confirmed" if is_reserved else "sold out"
    Order.objects.filter(pk=order_id).update(status=status)
    return status


def reserve(order_id: int) -> str:
    """Without exactly_once, a crash right after the commit would reduce the stock twice."""
    with transaction.atomic():
        return exactly_once(connection, reduce_stock, order_id)


def notify(order_id: int, status: str) -> None:
    order = Order.objects.get(pk=order_id)
    send_mail(f"Your {order.product}: {status}", "Thank you for your order.", None, [order.email])


@app.task(queue="orders", retries=5)
def fulfill(task: Task, order_id: int) -> None:
    status = task.step("reserve", reserve, order_id)
    task.step("notify", notify, order_id, status)


@app.cron("0 3 * * *", zone="UTC")
@app.task(queue="maintenance", retries=3)
def delete_old_writes(task: Task) -> None:
    """A row must outlive every retry of its run, including a manual one."""
    with connection.cursor() as cursor:
        cursor.execute("DELETE FROM flowfabric_writes WHERE created_at < now() - interval '1 year'")
