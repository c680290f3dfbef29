"""Stops, kills, cancels, pauses, fails and retries the saga of shop.c at each of its points, and checks the ledger.

usage: saga.py sqlite|postgres|valkey|http [CASE...]
"""

import json
import sys
import time

from c_tasks.shop import Shop, open_shop
from servers import ff, until

WAITS = ("ship", "cool-off")
# The sleep comes last, so that it is still open at the disturbance unless the machine is very slow.
POINTS = ("start", "charge", "pack", "send", "refund", *WAITS)
SHIPPED = ["charge", "pack", "send"]


class Order:
    """A run that is held at a point. At `refund`, the run has failed, and `held` is its failure handler."""

    def __init__(self, shop: Shop, case: str, point: str) -> None:
        self.shop, self.point, self.name = shop, point, f"order-{case}-{point}"
        self.gate = shop.folder / f"{self.name}.{point}.hold"
        self.gate.touch()
        self.run = self.held = shop.ff("submit", "order", json.dumps(self.name))
        self.is_answered = False
        if point in ("pack", "send"):
            self.answer()
        if point == "refund":
            self.answer("--reject")
        if point in WAITS:
            shop.await_status(self.run, "awaiting_approval", *(["sleeping"] if point == "cool-off" else []))
        else:
            shop.await_event(self.name, "reached", point)
        if point == "refund":
            self.held = shop.await_handler(self.name, "running")

    def answer(self, *flags: str) -> None:
        self.shop.await_status(self.run, "awaiting_approval")
        self.shop.ff("approve", self.run, *flags)
        self.is_answered = True

    def release_after_notice(self) -> None:
        if self.point not in WAITS:
            self.shop.await_event(self.name, "noticed", self.point)
        self.gate.unlink()

    def retry_after_refund(self, may_repeat: str = "") -> None:
        self.shop.await_handler(self.name)
        self.shop.check_ledger(self.name, [], may_repeat)
        self.shop.retry(self.run)
        self.is_answered = False

    def retry_handler(self, status: str) -> None:
        """The order must not be retried while its refund is incomplete."""
        self.shop.await_status(self.held, status)
        assert ff("--url", self.shop.url, "retry", self.run).returncode
        self.shop.retry(self.held)

    def complete(self, may_repeat: str = "") -> None:
        if self.point == "refund":
            self.retry_after_refund(may_repeat)
        if not self.is_answered:
            self.answer()
        self.shop.await_status(self.run, "completed")
        self.shop.check_ledger(self.name, SHIPPED, may_repeat)


def hold_orders(shop: Shop, case: str) -> list[Order]:
    return [Order(shop, case, point) for point in POINTS][::-1]


def stop(shop: Shop) -> None:
    """The drain is over while the steps are running. The task has no retries."""
    orders = hold_orders(shop, "stop")
    shop.workers[0].terminate()
    for order in orders:
        order.release_after_notice()
    assert shop.workers.pop().wait() == 0
    assert shop.effects("order-stop-start") == [] and shop.effects("order-stop-pack") == SHIPPED[:2]
    shop.start_worker()
    for order in orders:
        order.complete()


def kill(shop: Shop) -> None:
    orders = hold_orders(shop, "kill")
    shop.kill_workers()
    for order in orders:
        order.gate.unlink()
    shop.start_worker()
    for order in orders:
        order.complete(may_repeat=order.point)


def cancel(shop: Shop, *flags: str) -> None:
    orders = hold_orders(shop, "ask" if flags else "cancel")
    for order in orders:
        shop.ff("cancel", order.held, *flags)
    for order in orders:
        before = shop.effects(order.name)
        order.release_after_notice()
        if flags and order.point in ("send", "refund"):
            continue  # no step is left to receive the request
        if order.point == "refund":
            until(lambda order=order: "completed" in str(shop.describe(order.held)["history"]), "the late result")
            shop.retry(order.held)
            continue
        shop.await_status(order.run, "cancelled")
        shop.await_handler(order.name)
        assert shop.effects(order.name) == [*(effect for effect in before if effect != "refund"), "refund"]
        events = dict(shop.events(order.name))
        assert events["receipt"] == events.get("charge", "none"), events
        order.retry_after_refund()
    for order in orders:
        order.complete()


def request_cancellation(shop: Shop) -> None:
    cancel(shop, "--ask")


def pause(shop: Shop) -> None:
    orders = hold_orders(shop, "pause")
    for order in orders:
        shop.ff("pause", order.held)
        order.gate.unlink()
    for order in orders:
        if order.point not in ("send", "refund"):  # these have no further step
            shop.await_status(order.run, "paused")
            assert "send" not in shop.effects(order.name)
            shop.ff("unpause", order.run)
    for order in orders:
        order.complete()


def fail(shop: Shop) -> None:
    orders = hold_orders(shop, "fail")
    for order in orders:
        assert ff("--url", shop.url, "retry", order.run).returncode, "an unfinished saga was retried"
        order.gate.with_suffix(".fail").touch()
        order.gate.unlink()
    for order in orders:
        if order.point in WAITS:
            order.answer("--reject")
        shop.await_status(order.run, "failed")
        if order.point == "refund":
            order.retry_handler("failed")
        else:
            order.retry_after_refund()
    for order in orders:
        order.complete(may_repeat="refund" if order.point == "refund" else "")


def hand_over(shop: Shop) -> None:
    """With a successor, a stopping worker exits before its next step, although it may drain for an hour."""
    for attempt in range(1, 8):  # a slow worker may not know of its successor yet, and then keeps the run
        shop.kill_workers()
        shop.start_worker(drain_ms=3_600_000)
        order = Order(shop, f"handover{attempt}", "pack")
        next_gate = shop.folder / f"{order.name}.send.hold"
        next_gate.touch()
        shop.start_worker()
        shop.workers[0].terminate()
        time.sleep(2 * attempt)
        invocations = shop.events(order.name).count(("reached", "start"))
        order.gate.unlink()
        shop.await_event(order.name, "reached", "send")
        next_gate.unlink()
        order.complete()
        assert shop.workers.pop(0).wait() == 0
        if shop.events(order.name).count(("reached", "start")) > invocations:
            return
    raise AssertionError("the run was never handed over")


def main(store: str, *names: str) -> None:
    cases = [stop, kill, cancel, request_cancellation, pause, fail]
    if store != "sqlite":  # a successor would depend on the stopping worker, which owns the file
        cases.append(hand_over)
    with open_shop(store) as shop:
        shop.start_worker()
        for case in cases:
            if case.__name__ in names or not names:
                case(shop)
                print(f"ok {case.__name__}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
