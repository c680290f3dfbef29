"""The order form, and an admin page with the number of runs in each queue."""

from django.contrib import admin, messages
from django.db import connection, transaction
from django.forms import modelform_factory
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render

from .models import Order
from .tasks import QUEUES, app, fulfill

OrderForm = modelform_factory(Order, fields=["product", "email"])


def place_order(request: HttpRequest) -> HttpResponse:
    form = OrderForm(request.POST or None)
    if not form.is_valid():
        return render(request, "order.html", {"form": form})
    with transaction.atomic():
        order = form.save()
        fulfill.options(transaction=connection, key=f"order-{order.pk}").submit(order.pk)
    messages.success(request, f"Order {order.pk} was placed.")
    return redirect("/")


def show_queues(request: HttpRequest) -> HttpResponse:
    queues = {queue: app.count_runs(queue=queue) for queue in QUEUES}
    return render(request, "queues.html", {**admin.site.each_context(request), "title": "Queues", "queues": queues})
