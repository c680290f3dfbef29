"""The shop's tasks in Python. shop.cjs has the same tasks, and both must also load with the previous release's SDK."""

import json
import os
import signal
import sys
import time
from pathlib import Path

import travel
from effects import POD, side_effect
from flowfabric import App

LEASE_S = int(os.environ["SHOP_LEASE_S"])

app = App(os.environ["SHOP_STORE"])
for limit_name, slots in json.loads(Path(__file__).with_name("limits.json").read_text()).items():
    app.limit(limit_name, each=True, running=slots)


def define(function):
    return app.task(name=f"{function.__name__}-python", queue="python")(function)


def pass_gate(gate):
    if gate:
        Path(f"{gate}.reached").touch()
        while not Path(f"{gate}.open").exists():
            time.sleep(0.02)


@app.task(name="notice-python", queue="python", history=False)
def notice(task, key):
    Path(f"{key}.noticed").touch()
    return key


@define
def parcel(task, key, warehouse):
    return side_effect(task, key, "pack", warehouse)


@define
def order(task, key, tenant, warehouse, parcels):
    side_effect(task, key, "reserve", tenant)
    cents = task.signal("paid")
    charge = side_effect(task.options(limits=["gateway:cards"]), key, "charge", "gateway:cards")
    limited = parcel.options(extra_limits=[warehouse])
    packed = task.all("parcels", [limited.call(f"{key}/{number}", warehouse) for number in range(parcels)])
    task.sleep("pickup", "100ms")
    return {"cents": cents, "charge": charge, "packed": packed}


@define
def chat(task, key, words, gate=None):
    def answer(token):
        for number in range(words):
            task.emit([token, number])
            time.sleep(0.05)
            if number == words // 2:
                pass_gate(gate)

    task.emit("welcome")
    task.signal("question")
    return side_effect(task, key, "answer", work=answer)


@define
def cart(task, key, items):
    total = 0
    for number in range(items):
        request = task.options(key=number).request("add")
        token = side_effect(task, key, f"hold-{number}")
        total += request.value
        task.expose("total", total)
        request.reply({"total": total, "token": token})
    return total


@define
def review(task, key, order_key):
    """Replays a run that may be executing on another pod."""
    return task.options(retries=5).step("check", lambda: app.check(run=order_key)[0].verdict)


@define
def digest(task, key):
    return side_effect(task, f"{key}/{task.tags['scheduled_for']}", "send")


@define
def receipt(task, key, gate=None):
    return side_effect(task, key, "send", work=lambda token: pass_gate(gate))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    # The second worker serves a queue that only this pod has. It is mostly idle, and its leases outlast a failover.
    with (
        app.worker(queues=["python"], threads=16, lease=f"{LEASE_S}s"),
        app.worker(queues=[POD], lease=f"{2 * LEASE_S}s"),
        travel.app.worker(module="travel:app", threads=4, lease=f"{LEASE_S}s"),
    ):
        Path(os.environ["TMPDIR"], "ready").touch()
        while True:
            time.sleep(1)
