"""An order that charges a card, waits for the shipment, and refunds the charge if nothing ships within 14 days."""

from dataclasses import dataclass

from flowfabric import App, Task

app = App("shop.db")


@dataclass
class Shipment:
    parcel: str


def charge(card: str, cents: int, idempotency_key: str) -> str:
    """A step runs at least once. Pass the key to your payment provider, so that a repeat does not charge again."""
    print(f"charged {cents} to {card}")
    return "receipt 7"


def refund(receipt: str, idempotency_key: str) -> None:
    print(f"refunded {receipt}")


@app.task(retries=5)
def order(task: Task, card: str, cents: int) -> str:
    receipt = task.step("charge", charge, card, cents, f"{task.id}:charge")
    try:
        shipment = task.signal("shipped", Shipment, timeout="14d")
    except TimeoutError:
        task.step("refund", refund, receipt, f"{task.id}:refund")
        return "refunded"
    task.step("mail", print, f"parcel {shipment.parcel} is on its way")
    return "shipped"


if __name__ == "__main__":
    with app.worker():
        run = order.submit("visa", 4200)
        run.signal("shipped", Shipment("42"))  # in production, the warehouse system sends this
        print(run.result())
