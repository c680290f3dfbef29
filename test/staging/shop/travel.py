"""A second app, which isolated processes can import. travel.cjs has the same tasks."""

import contextlib
import os
import time
from pathlib import Path

from effects import side_effect
from flowfabric import App, CancelRequested, NonRetryable, StepFailed

app = App(os.environ["SHOP_STORE"])


def define(name, **options):
    return app.task(name=f"{name}-python", queue="travel-python", **options)


@define("trip")
def trip(task, key):
    started = []
    try:
        for item in ("flight", "hotel"):
            started.append(item)
            side_effect(task, key, item)
        task.signal("confirmed")
    except CancelRequested:
        for item in reversed(started):
            side_effect(task.options(cleanup=True), key, f"undo {item}")
        raise


@define("payout")
def payout(task, key):
    with contextlib.suppress(StepFailed):  # a disruption has interrupted the step
        side_effect(task.options(at_most_once=True), key, "wire")
    raise NonRetryable("the account is closed")


@payout.after_failure
def notify(task, failure):
    side_effect(task, failure.input["key"], "notify")


@define("payroll")
def payroll(task, key, once):
    def pay(number):
        with Path(f"{key}.paid").open("a") as paid:
            paid.write(f"{number}\n")
        time.sleep(0.7)
        return Path(f"{key}.closed").exists()

    number = 0
    while not task.options(key=number, at_most_once=once).step("pay", pay, number):
        number += 1
    return number + 1


@define("ticket", isolation="process", limit_by={"tenant": "/tenant"})
def ticket(task, key, tenant):
    return side_effect(task, key, "render", f"tenant:{tenant}")


@define("member", on="joined-python", cancel_on="left")
def member(task, key):
    protected = task.options(cleanup=True)  # so that the result is the same whenever the cancellation arrives
    greeting = side_effect(protected, key, "greet")
    visits = [protected.options(key=number).listen("visited") for number in range(2)]
    try:
        return {"extra visit": task.listen("visited")}
    except CancelRequested as request:
        return {"greeting": greeting, "visits": visits, "reason": request.reason}
