"""A limited run on a cluster may be overtaken, but a stalled limit makes it count as stuck."""

from types import SimpleNamespace

import pytest

from .ledger import Ledger
from .workload import Workload

PATIENCE_S, NOW = 240, 1000
RECENT, OLD = NOW - PATIENCE_S + 1, NOW - PATIENCE_S

# The store, the run's status, the executions as (key, step, limit, time), and whether the run is stuck.
CASES = {
    "nothing has run": ("cluster", "throttled", [], True),
    "overtaken": ("cluster", "throttled", [("b", "reserve", "tenant:1", RECENT)], False),
    "overtaken without shards": ("valkey", "throttled", [("b", "reserve", "tenant:1", RECENT)], True),
    "overtaken by a resumed run": (
        "cluster",
        "throttled",
        [("b", "reserve", "tenant:1", OLD), ("b", "charge", "gateway:cards", RECENT)],
        False,
    ),
    "only other limits have progress": (
        "cluster",
        "throttled",
        [("b", "reserve", "tenant:1", OLD), ("c", "reserve", "tenant:2", RECENT), ("c/0", "pack", "depot", RECENT)],
        True,
    ),
    "a step only repeats": ("cluster", "throttled", [("b", "reserve", "tenant:1", at) for at in (OLD, RECENT)], True),
    "its child has just run": ("cluster", "throttled", [("order-1/0", "pack", "depot", RECENT)], False),
    "its children are overtaken": ("cluster", "awaiting_children", [("b/0", "pack", "depot", RECENT)], False),
    "its children's limit stalls": ("cluster", "awaiting_children", [("b", "reserve", "tenant:1", RECENT)], True),
}


def create_order(folder, store):
    machine = SimpleNamespace(patience_s=PATIENCE_S)
    deployment = SimpleNamespace(machine=machine, port=None, database=SimpleNamespace(name=store))
    customer = Workload(deployment, Ledger(folder), seed=1, rate=1).new_customer("order")
    customer.run_limit, customer.child_limit = "tenant:1", "depot"
    return customer


@pytest.mark.parametrize("case", CASES)
def test_a_run_is_stuck_unless_its_limit_has_progress(case, tmp_path, monkeypatch):
    store, status, executions, is_stuck = CASES[case]
    monkeypatch.setattr("time.monotonic", lambda: NOW)
    customer = create_order(tmp_path, store)
    for key, step, limit, at in executions:
        customer.record("execution", key=key, step=step, limit=limit, at=at)
    assert customer.is_stuck({"status": status}, began=0) == is_stuck
    assert not customer.is_stuck({"status": status}, began=RECENT)


def test_joining_a_client_times_out_after_its_last_progress(tmp_path, monkeypatch):
    clock = SimpleNamespace(now=0)
    monkeypatch.setattr("time.monotonic", lambda: clock.now)
    customer = create_order(tmp_path, "cluster")

    def join(timeout_s):
        clock.now += timeout_s
        customer.progress_at = min(clock.now, NOW)

    thread = SimpleNamespace(name=customer.key, customer=customer, is_alive=lambda: True, join=join)
    with pytest.raises(AssertionError, match="order-1 is stuck"):
        customer.workload.join([thread])
    assert clock.now == NOW + PATIENCE_S + 30
