"""A subscription that is charged every 30 days until the customer ends it. The test clock fast-forwards a year."""

from itertools import count

from flowfabric import App, Task, TestApp

app = App("billing.db")


def charge(customer: str, month: int) -> None:
    """A step runs at least once, so build the payment's idempotency key from the customer and the month."""
    print(f"month {month}: charged {customer}")


@app.task(retries=10)
def subscription(task: Task, customer: str) -> int:
    for month in count(1):
        this_month = task.options(key=month)
        this_month.step("charge", charge, customer, month)
        try:
            this_month.signal("end", timeout="30d")
        except TimeoutError:
            continue
        return month
    raise AssertionError


if __name__ == "__main__":
    with TestApp(app) as test:  # to use the real clock, write `with app.worker()`
        run = subscription.submit("Ann")
        test.advance(days=365)
        run.signal("end")
        print(f"ended after {run.result()} months")
