"""What customers do. To cover a feature, add its task to shop/ and a scenario here.

A scenario takes its choices from `customer.random`. It asserts what one client can see, and records anything else in
the ledger for audit.py.
"""

import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass

SCENARIOS = []
CLOCK_ERROR_MS = 1000  # each engine estimates the database's clock


@dataclass
class Scenario:
    play: Callable
    weight: int
    stores: tuple = ("postgres", "valkey", "cluster")
    needs_upgrade: bool = False  # it starts only once the previous release has gone and the format is raised


def scenario(**options):
    def register(play):
        SCENARIOS.append(Scenario(play, **options))
        return play

    return register


@scenario(weight=5)
def order(customer):
    """Steps, a signal that may arrive early, children, a sleep, and limits on runs and on a step."""
    pick = customer.random.randint
    tenant, parcels, cents = f"tenant:{pick(1, 6)}", pick(1, 4), pick(100, 9999)
    arguments = {"tenant": tenant, "warehouse": f"warehouse:{pick(1, 2)}", "parcels": parcels}
    customer.submit("order", arguments, extra_limits=[tenant])
    time.sleep(customer.random.uniform(0, 0.5))
    customer.signal("paid", cents)
    with customer.timed("order after payment"):
        result = customer.wait_for_result()
    assert (result["cents"], len(result["packed"])) == (cents, parcels), f"wrong result: {result}"
    customer.record("outcome", step="charge", token=result["charge"])
    for number, token in enumerate(result["packed"]):
        customer.record("outcome", key=f"{customer.key}/{number}", step="pack", token=token)


@scenario(weight=2)
def notice(customer):
    """A job without history. It has no key, so only its request ID makes resending safe."""
    request_id = str(uuid.uuid4())
    body = {"task": f"notice-{customer.language}", "queue": customer.language, "input": {"key": customer.key}}
    body["request_id"] = f"{request_id[:14]}7{request_id[15:]}"  # version 7
    run_id = customer.write("submit", lambda: customer.request("/v1/runs", body))["id"]
    deadline = time.monotonic() + customer.patience_s

    def describe():
        return customer.request(f"/v1/runs/{run_id}?wait=20s")

    while (run := customer.write("job without history", describe))["status"] != "completed":
        assert time.monotonic() < deadline, f"the run is stuck as {run['status']}: {run.get('why')}"
    assert (customer.workload.machine.folder / f"{customer.key}.noticed").exists(), "the job did not run"
    assert run.get("result_discarded") or run["result"] == customer.key, f"wrong result: {run}"  # after a lost lease
    assert not customer.request("/v1/runs", body).get("created"), "the resent submission created another run"


@scenario(weight=3)
def chat(customer):
    """Streams an answer that differs in every attempt."""
    words = customer.random.randint(5, 25)
    customer.submit("chat", {"words": words})
    customer.signal("question", "Where is my parcel?")
    read_answer(customer, words)


@scenario(weight=2)
def cart(customer):
    """Each request counts once, and the exposed total is not behind the last reply, unless a failover has lost it."""
    prices = [customer.random.randint(100, 9999) for _ in range(customer.random.randint(1, 3))]
    customer.submit("cart", {"items": len(prices)})
    for number, cents in enumerate(prices):
        began = time.monotonic()
        reply, total = customer.ask("add", cents, key=number), sum(prices[: number + 1])
        if reply is None:
            break
        shown = customer.read_value("total")
        assert reply["total"] == total, f"expected the total {total}, got {reply}"
        if shown != total and not customer.workload.wait_out_unreplicated_reads(began):
            assert customer.workload.wait_out_loss(began), f"expected the value {total}, got {shown}"
        customer.record("outcome", step=f"hold-{number}", token=reply["token"])
    assert customer.wait_for_result() == sum(prices)


@scenario(weight=2, stores=("postgres",))
def receipt(customer):
    """Submits in the shop's own transaction, through the pooler."""
    commits = customer.random.random() < 0.7
    customer.submit_in_transaction("receipt", commits)
    if commits:
        customer.record("outcome", step="send", token=customer.wait_for_result())


@scenario(weight=3)
def trip(customer):
    """Asks a run to cancel before, during or after its bookings."""
    customer.expected_status = "cancelled"
    customer.submit("trip", {}, queue=f"travel-{customer.language}")
    time.sleep(customer.random.uniform(0, 0.4))
    customer.ask_to_cancel()
    customer.wait_for_result()
    customer.record("cancellation")


@scenario(weight=2)
def payout(customer):
    """A step that runs at most once, in a run that then fails and has an `after_failure` handler."""
    customer.expected_status = "failed"
    customer.submit("payout", {}, queue=f"travel-{customer.language}")
    customer.wait_for_result()
    customer.record("failure")


@scenario(weight=2)
def ticket(customer):
    """An isolated task. The server derives its limit from the input, and it shares that limit with orders."""
    customer.submit("ticket", {"tenant": customer.random.randint(1, 2)}, queue=f"travel-{customer.language}")
    customer.record("outcome", step="render", token=customer.wait_for_result())


@scenario(weight=1)
def webhook(customer):
    """Delivers a signal with start three times, the last time after its run has finished."""

    def deliver():
        return customer.submit("chat", {"words": 2}, signal={"name": "question", "key": "delivery"})["id"]

    receivers = {deliver(), deliver()}
    customer.record("outcome", step="answer", token=customer.wait_for_result())
    receivers.add(deliver())
    runs = customer.request(f"/v1/runs?key={customer.key}")["runs"]
    assert len(receivers) == len(runs) == 1, f"one delivery reached {receivers}, and its key has {len(runs)} runs"


@scenario(weight=1)
def reminder(customer):
    """Its expiry is so short that it races with the claim. An expired run is retried, which drops the expiry."""
    start_at = round(time.time() * 1000) + 2 * CLOCK_ERROR_MS
    expires = start_at + customer.random.choice((1, 20, 50, 200, 2000))
    customer.submit("receipt", {}, start_at=start_at, expires=expires)
    run = customer.write("start or expiry", lambda: customer.read(customer.wait_until_finished))
    if run["status"] == "timed_out":
        assert "started_at" not in run, f"the run started and also expired: {run}"
        assert run["finished_at"] >= expires - CLOCK_ERROR_MS, f"the run expired before {expires}: {run}"
        customer.write("retry", lambda: customer.request(f"/v1/runs/{run['id']}/retry", {"request_id": "once"}))
    else:
        is_in_time = start_at - CLOCK_ERROR_MS <= run["started_at"] < expires + CLOCK_ERROR_MS
        assert is_in_time, f"the run did not start from {start_at} to {expires}: {run}"
    customer.record("outcome", step="send", token=customer.wait_for_result())


@scenario(weight=1)
def review(customer):
    """Checks an order while it executes. The audit would find a step that the replay has repeated."""
    buyer = customer.workload.new_customer("reviewed-order")
    buyer.language = customer.language
    # Tickets use tenants 1 and 2. On shards, a limit of 1 admits too few runs a second for both.
    tenant = f"tenant:{customer.random.randint(3, 6)}"
    buyer.submit("order", {"tenant": tenant, "warehouse": "warehouse:1", "parcels": 2}, extra_limits=[tenant])
    buyer.signal("paid", 100)
    time.sleep(customer.random.uniform(0, 0.5))
    customer.submit("review", {"order_key": buyer.key})
    assert (verdict := customer.wait_for_result()) == "ok", f"unchanged code has the verdict {verdict}"


@scenario(weight=1)
def digest(customer):
    """A schedule of the customer's own. The audit would find a time that has fired twice."""
    name, tag = customer.key, f"schedule={customer.key}"
    fields = {"name": name, "cron": "every 2s", "task": f"digest-{customer.language}", "input": {"key": name}}
    customer.write("schedule", lambda: customer.request("/v1/schedule", fields))
    customer.wait_for_runs(tag, bool)
    customer.write("unschedule", lambda: customer.request("/v1/unschedule", {"name": name}))
    customer.wait_for_runs(tag, all_completed)


@scenario(weight=2)
def member(customer):
    """Published events start a run, wake it twice and ask it to cancel."""
    tag, began = f"ff.subject={customer.key}", time.monotonic()

    def has_completed(runs):
        """If a failover lost a wait that had taken an event, the next wait takes it, and the first needs another."""
        if customer.workload.wait_out_loss(began):
            customer.publish("visited", "spare")
        return all_completed(runs)

    customer.publish(f"joined-{customer.language}", {"key": customer.key})
    customer.publish("visited", "early")  # usually before the run listens
    customer.wait_for_runs(tag, lambda runs: any(run["status"] == "awaiting_signal" for run in runs))
    customer.publish("visited", "late")
    customer.publish("left", None)
    runs = customer.wait_for_runs(tag, has_completed)
    assert len(runs) == 1, f"one event started {len(runs)} runs"
    customer.acknowledge(runs[0]["id"])
    result = customer.wait_for_result()
    if not customer.workload.wait_out_loss(began):
        assert (result.get("visits"), result.get("reason")) == (["early", "late"], "left"), f"wrong result: {result}"
        customer.record("outcome", step="greet", token=result["greeting"])


def all_completed(runs):
    return all(run["status"] == "completed" for run in runs)


def read_answer(customer, words):
    events = customer.read_stream()
    customer.record("stream", events=events, words=words, token=customer.wait_for_result())
