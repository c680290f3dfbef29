import asyncio
import os
import signal
import sys
import threading

from django.db import connection, transaction
from flowfabric import CancelAsked, NonRetryable, RetryAfter, Snooze, current_task

from . import framework

calls = []
released = threading.Event()


class OutOfStock(Exception):
    pass


@framework.task()
def echo(*args, **kwargs):
    calls.append(args)
    return {"args": args, "kwargs": kwargs}


@framework.task(takes_context=True)
async def double(context, number):
    await asyncio.sleep(0)
    return [2 * number, context.task_result.id]


@framework.task(takes_context=True)
def fail(context, times, permanently=False):
    if permanently:
        raise NonRetryable("discontinued")
    if context.attempt <= times:
        raise OutOfStock(f"attempt {context.attempt}")
    return [context.attempt, len(context.task_result.errors)]


@framework.task()
def snooze_and_fail() -> None:
    calls.append("poll")
    raise Snooze(0) if calls.count("poll") == 1 else OutOfStock()


@framework.task()
def send_work(has_step: bool, name: str) -> str:
    if has_step:
        current_task().step("first", int)
    framework.default_task_backend.app.remote(name).submit()
    result = echo.enqueue(name)
    with transaction.atomic():
        echo.enqueue(f"{name} in a transaction")
        transaction.set_rollback(current_task().attempt == 0)
    if current_task().attempt == 0:
        raise OutOfStock
    return result.id


@framework.task()
def hang():
    released.wait(300)


@framework.task()
def misbehave(how):
    if how == "return too much":
        return "x" * (16 << 20)
    if how == "return NaN":
        return float("nan")
    return sys.exit(3) if how == "exit" else object()


@framework.task(takes_context=True, queue_name="crashing")
def crash_once(context):
    if context.attempt == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    return context.attempt


@framework.task(takes_context=True, queue_name="crashing")
def process_id(context):
    return os.getpid()


@framework.task(takes_context=True)
def charge_and_ship(context):
    current_task().step("charge", calls.append, "charge")
    current_task().sleep("pause", "10ms")
    return current_task().step("ship", lambda: 1 // (context.attempt - 1))


@framework.task()
def book(room: str, is_refundable: bool) -> None:
    task = current_task()
    task.step("book", calls.append, f"book {room}")
    if is_refundable and task.attempt == 0:
        raise RetryAfter("1h")
    try:
        task.signal("confirm")
    except CancelAsked:
        if is_refundable:
            task.options(cleanup=True).step("refund", calls.append, f"refund {room}")
        raise


@framework.task()
def count_orders(name):
    with connection.cursor() as cursor:
        cursor.execute("SELECT count(*) FROM orders WHERE name = %s", [name])
        return cursor.fetchone()[0]
