"""An order that charges a card, waits for the shipment, and refunds the charge if nothing ships within 14 days."""

from dataclasses import dataclass

from flowfabric import App, FailedRun, NonRetryable, Task, current_step

app = App("shop.db")


@dataclass
class Shipment:
    parcel: str


def charge(order_id: str, card: str, cents: int) -> str:
    """A step runs at least once. Pass the key to your payment provider, so that a repeat does not charge again."""
    print(f"charged {cents} to {card} for order {order_id} with the key {current_step().idempotency_key}")
    return "receipt 7"


def refund(order_id: str, receipt: str | None) -> None:
    """A crash can leave a charge without a saved receipt. In that case, look for the charge by the order's ID."""
    print("refunded", receipt or f"any charge for order {order_id}")


@app.task(retries=30, backoff=["5s", "1m", "15m"])  # retries a failing step for 7 hours
def order(task: Task, card: str, cents: int) -> str:
    task.step("charge", charge, task.id, card, cents)
    try:
        shipment = task.signal("shipped", Shipment, timeout="14d")
    except TimeoutError:
        raise NonRetryable("nothing was shipped within 14 days") from None
    task.step("mail", print, f"parcel {shipment.parcel} is on its way")
    return "shipped"


@order.after_failure
def undo_order(task: Task, failure: FailedRun) -> None:
    """A retry of the order charges the card again, and waits for the shipment again."""
    if failure.never_started:
        return
    receipt = failure.step_result("charge", str)
    task.options(undoes=["charge", "shipped"]).step("refund", refund, failure.run_id, receipt)


if __name__ == "__main__":
    with app.worker():
        run = order.submit("visa", 4200)
        run.signal("shipped", Shipment("42"))  # in production, the warehouse system sends this
        print(run.result())
