"""A small shop whose runs have every status. The browser tests and the pictures in the docs use it.

usage: sample.py URL

Prints "ready" once the runs have settled, and keeps its worker running until standard input is closed.
"""

import sys
import threading
import time
from dataclasses import dataclass
from typing import Literal

from flowfabric import App, NonRetryable, Task, current_step, current_task

app = App(sys.argv[1], name="shop")
app.limit("tenant", each=True, open=2)
app.limit("llm", running=20, per={"1m": 500})
stopping = threading.Event()


@dataclass
class Item:
    sku: str
    quantity: int


class CarrierError(Exception):
    pass


def reserve_stock(items: list[Item]) -> dict[str, object]:
    time.sleep(0.06)
    return {"warehouse": "BER-2", "items": len(items)}


def charge_card(customer: str, cents: int) -> dict[str, object]:
    time.sleep(0.14)
    # A step's start is estimated, so on a busy machine only a retry's log lines are certain to fall within the step.
    if cents == 4200 and current_step().attempt == 0:
        raise TimeoutError("the payment service did not respond")
    current_task().log(f"charged {customer} \x1b[32m{cents} cents\x1b[0m")
    time.sleep(0.03)
    return {"charge_id": f"ch_{cents}", "cents": cents}


def book_shipment(customer: str) -> str:
    time.sleep(0.05)
    current_task().log(f"booking a pickup, attempt {current_step().attempt + 1}")
    time.sleep(0.03)
    if customer == "initech":
        raise CarrierError("no pickup slot at BER-2")
    return "DHL 00340434"


@app.task(retries=2, backoff=["50ms"], timeout="5m", record_inputs=True)
def process_order(
    task: Task, customer: str, cents: int, items: list[Item], shipping: Literal["standard", "express"] = "standard"
) -> dict[str, object]:
    task.log(f"processing an order for {customer}")
    task.step("reserve-stock", reserve_stock, items)
    charge = task.step("charge-card", charge_card, customer, cents)
    if cents > 100_000 and not task.approval("ship", f"Ship {customer}'s order of ${cents // 100:,}?", timeout="7d"):
        return {"status": "refunded"}
    tracking = task.step("book-shipment", book_shipment, customer)
    task.step("send-receipt", time.sleep, 0.04)
    return {"status": "shipped", "charge": charge, "tracking": tracking, "shipping": shipping}


def notify(employee: int) -> None:
    if employee == 7:
        raise NonRetryable(f"employee {employee} has no email address")


@app.task
def payout(task: Task, employee: int) -> str:
    transfer = task.step("transfer", lambda: f"tr_{employee:04}")
    task.step("notify", notify, employee)
    return transfer


@app.task
def payroll(task: Task, month: str, employees: int) -> int:
    task.step("load-employees", time.sleep, 0.05)
    return len(task.all("payout", [payout.call(employee) for employee in range(employees)]))


@app.task
def sync_crm(task: Task, account: int) -> None:
    if account % 4 == 0:
        raise ConnectionError("crm.example.com reset the connection")
    contact: dict[str, str] = {}
    task.log(contact["email"])


def post_event(url: str) -> None:
    raise ConnectionRefusedError(f"{url} returned 503 Service Unavailable")


@app.task(retries=10, backoff=["20m"])
def deliver_webhook(task: Task, url: str) -> None:
    task.step("post", post_event, url)


@app.task
def export_report(task: Task, tenant: str) -> None:
    task.signal("upload-finished", timeout="2h")


@app.task
def trial_reminder(task: Task, user: str) -> None:
    task.step("send-welcome", lambda: user)
    task.sleep("trial", "3d")


def generate(question: str) -> str:
    answer = "Order 1007 left the Berlin warehouse this morning and should arrive on Tuesday."
    for word in answer.split():
        current_task().emit(f"{word} ")
    return answer


@app.task(limits=["llm"])
def support_agent(task: Task, question: str) -> str:
    task.log(f"question: {question}")
    answer = task.step("answer", generate, question)
    task.progress(60, "Checking the answer")
    task.step("review", stopping.wait)
    return answer


@app.cron("30 2 * * *", zone="Europe/Berlin")
def nightly_backup(task: Task) -> None:
    task.step("dump", time.sleep, 0.02)


def submit_runs() -> None:
    runs = [trial_reminder.options(key="trial-ada").submit("ada")]
    runs += [sync_crm.options(key=f"account-{n}").submit(n) for n in range(1, 14)]
    runs += [deliver_webhook.options(key=f"event-{n}").submit("hooks.example.com") for n in (88, 89)]
    runs += [export_report.options(key=f"export-{n}", limits=["tenant:acme"]).submit("acme") for n in range(4)]
    runs += [payroll.options(key="payroll-june").submit("June", 50)]
    runs += [support_agent.options(key="ticket-311").submit("Where is order 1007?")]
    orders = [("acme", 4200), ("globex", 2001), ("umbrella", 189_000), ("hooli", 240_000), ("initech", 7950)]
    for number, (customer, cents) in enumerate([*orders, ("acme", 1250), ("globex", 990)], 1003):
        order = process_order.options(key=f"order-{number}", tags={"customer": customer})
        runs.append(order.submit(customer, cents, [Item("A-1", 2)]))
    settled = {"completed", "failed", "sleeping", "throttled", "awaiting_signal", "awaiting_approval"}
    last_status = {"deliver_webhook": "retrying", "support_agent": "running"}
    for run in runs:
        while (state := run.describe()).status not in settled and state.status != last_status.get(state.task):
            time.sleep(0.1)


with app.worker(threads=16):
    submit_runs()
    print("ready", flush=True)
    sys.stdin.read()
    stopping.set()
