"""Takes 200 orders through a three-hour outage, with the saga and the recovery command of the cancellation guide.

usage: outage.py MODEL_SERVER STORE…

The guide's retries would outlast the outage, so this test shortens them to 46 minutes. Many orders then fail, as do
their handlers, and need the command. The providers' ledgers decide whether the result is correct.
"""

import collections
import pathlib
import random
import re
import shlex
import sys
import types
from dataclasses import dataclass
from typing import Any
from unittest import mock

from deployment import TIMEOUT_S, Deployment, poll
from explore import configure_sdk
from flowfabric import FlowFabricError, Run

GUIDE = (pathlib.Path(__file__).resolve().parents[2] / "doc/guides/cancellation.md").read_text()
ORDERS = 200
ROUND_STOPS_S = (0, 5, 65, 900)  # a round takes 15 minutes, and the clock stops for the guide's backoff
OUTAGE = range(1, 13)  # in rounds
RETRIES = 5
WISHES = ("wait", "wait", "cancel", "resubmit", "reorder", "move", "edit")


class Provider:
    """Deduplicates by idempotency key. While it is down, it still applies some calls and loses their responses."""

    def __init__(self) -> None:
        self.is_down = False
        self.requests: dict[str, tuple[str, Any]] = {}  # the reference and details, by idempotency key
        self.cancelled: set[str] = set()

    def create(self, details: Any, reference: str, idempotency_key: str) -> str:
        if not self.is_down or random.Random(details).random() < 0.2:
            self.requests.setdefault(idempotency_key, (reference, details))
        self.check_availability()
        return idempotency_key

    def cancel(self, reference: str) -> None:
        self.check_availability()
        self.cancelled.update([key for key, request in self.requests.copy().items() if request[0] == reference])

    def check_availability(self) -> None:
        if self.is_down:
            raise ConnectionError("503 Service Unavailable")

    def standing(self) -> list[Any]:
        return [details for key, (_, details) in self.requests.items() if key not in self.cancelled]


@dataclass
class Customer:
    cents: int  # unique, so that it identifies the customer's charges
    address: str
    wish: str
    orders_in: int  # a round
    returns_in: int
    wants_order: bool = True
    order_number: int = 1

    @property
    def key(self) -> str:
        return f"order-{self.cents}-{self.order_number}"

    @property
    def expects_delivery(self) -> bool:
        return self.wants_order and "PO Box" not in self.address


def random_customer(number: int) -> Customer:
    chance = random.Random(number)
    orders_in = chance.randrange(OUTAGE.stop)
    returns_in = chance.choice((orders_in, OUTAGE[-1], chance.randint(orders_in, OUTAGE[-1])))
    address = f"PO Box {number}" if not orders_in and number % 2 else f"{number} Main St"
    return Customer(1000 + number, address, WISHES[number % len(WISHES)], orders_in, returns_in)


def find_in_guide(pattern: str) -> str:
    [text] = re.findall(pattern, GUIDE, re.DOTALL)
    return str(text)


class Shop:
    def __init__(self, deployment: Deployment) -> None:
        self.deployment = deployment
        self.payments, self.carrier = Provider(), Provider()
        self.customers = list(map(random_customer, range(ORDERS)))
        self.cases: collections.Counter[tuple[str, str]] = collections.Counter()  # by wish and the run's status
        source = find_in_guide(r"```python\n(# shop.py\n.*?)```").replace('"shop.db"', repr(deployment.url))
        source = re.sub(r"retries=\d+", f"retries={RETRIES}", source)
        source = source.replace("undoes=", f"retries={RETRIES}, undoes=")  # so that the outage outlasts the undos
        providers = types.SimpleNamespace(payments=self.payments, carrier=self.carrier)
        module: dict[str, Any] = {"__name__": "shop"}
        with mock.patch.dict(sys.modules, providers=providers):
            exec(source, module)
        self.app, self.order = module["app"], module["order"]

    def settle(self) -> None:
        """Waits until the worker is idle. A list need not be a snapshot, so one empty list is not enough."""
        was_idle = False
        for _ in poll(TIMEOUT_S):
            self.deployment.set_time(self.deployment.now)
            busy = self.deployment.request("/v1/runs?status=queued,running&limit=1")["runs"]
            if was_idle and not busy:
                return
            was_idle = not busy
        raise AssertionError(f"the worker does not finish {busy}")

    def advance_round(self) -> None:
        start = self.deployment.now
        for seconds in ROUND_STOPS_S:
            self.deployment.set_time(start + 1000 * seconds)
            self.settle()

    def submit(self, customer: Customer) -> Run[str]:
        return self.order.options(key=customer.key).submit(customer.cents, customer.address)

    def serve(self, customer: Customer) -> None:
        run = self.order.find(customer.key)
        status = run.status
        self.cases[customer.wish, status] += 1
        if customer.wish == "resubmit":
            assert self.submit(customer).id == run.id
        if customer.wish not in ("cancel", "reorder", "move"):
            return
        try:
            run.cancel("the customer's request")
        except FlowFabricError:
            assert status == "completed", f"cannot cancel the {status} order of {customer}"
            return
        customer.wants_order = customer.wish != "cancel"
        if customer.wish == "move":
            customer.address = f"{customer.cents} New Rd"
        if customer.wants_order:
            customer.order_number += 1
            self.submit(customer)

    def play_outage(self) -> None:
        for number in range(OUTAGE.stop):
            self.carrier.is_down = number in OUTAGE
            for customer in self.customers:
                if customer.orders_in == number:
                    self.submit(customer)
            self.settle()
            for customer in self.customers:
                if customer.returns_in == number:
                    self.serve(customer)
            self.advance_round()
        self.carrier.is_down = False
        self.advance_round()

    def edit_addresses(self) -> None:
        """A failed order can be corrected in place once its handler has completed."""
        handlers = self.deployment.request("/v1/runs?task=order.after_failure&status=completed&limit=1000")["runs"]
        refunded = {handler["parent"] for handler in handlers}
        for customer in self.customers:
            if customer.wish == "edit" and customer.expects_delivery:
                run = self.order.find(customer.key)
                if run.id in refunded:
                    customer.address = f"{customer.cents} New Rd"
                    run.edit(call=self.order.call(customer.cents, customer.address))
                    self.cases["edit", "refunded"] += 1
        assert self.cases["edit", "refunded"]

    def check_ledgers(self) -> None:
        wanted = [customer for customer in self.customers if customer.expects_delivery]
        for provider, field in ((self.payments, "cents"), (self.carrier, "address")):
            expected = collections.Counter(getattr(customer, field) for customer in wanted)
            actual = collections.Counter(provider.standing())
            assert actual == expected, f"missing: {expected - actual}, unwanted: {actual - expected}"

    def recover(self) -> list[int]:
        """Runs the guide's command, and returns the charges that it caused, including any that were refunded."""
        earlier = len(self.payments.requests)
        self.deployment.ff(*shlex.split(find_in_guide(r"```sh\nff (retry [^\n]*)\n```")))
        self.advance_round()
        return [cents for _, cents in self.payments.requests.values()][earlier:]


def run_scenario(shop: Shop) -> str:
    shop.play_outage()
    shop.edit_addresses()
    assert all(shop.cases[wish, status] for wish in WISHES for status in ("retrying", "failed")), shop.cases
    handlers = shop.deployment.request("/v1/runs?task=order.after_failure&status=failed&limit=1000")["runs"]
    orders = [shop.deployment.request(f"/v1/runs/{handler['parent']}") for handler in handlers]
    assert {"dismissed" in order for order in orders} == {True, False}, "wanted and withdrawn orders must lack refunds"
    shipped = shop.carrier.standing()
    waiting = [one.cents for one in shop.customers if one.expects_delivery and one.address not in shipped]
    charged = shop.recover()
    shop.check_ledgers()
    assert charged and set(waiting) <= set(charged) <= {one.cents for one in shop.customers if one.expects_delivery}
    assert len(charged) == len(set(charged)), "the command charged a customer twice"
    assert not shop.recover(), "repeating the command charged customers again"
    shop.check_ledgers()
    return f"{len(shop.carrier.standing())} of {ORDERS} orders were wanted, and the command recovered {len(charged)}"


def main() -> None:
    server, first_store, *other_stores = sys.argv[1:]
    configure_sdk()
    for store in (first_store, *other_stores):
        with Deployment() as deployment:
            deployment.start_server(store, server)
            shop = Shop(deployment)
            with shop.app.worker(threads=4, lease="24h"):
                print(f"{store}: {run_scenario(shop)}", flush=True)
            shop.app.client.close()


if __name__ == "__main__":
    main()
