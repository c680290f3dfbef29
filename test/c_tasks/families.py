"""A C child of a Python parent and the reverse, and the definitions that a C worker registers over HTTP."""

import json
import os
import subprocess
from typing import Any

from c_tasks.saga import SHIPPED
from c_tasks.shop import Shop, open_shop
from flowfabric import App, NonRetryable, Task
from servers import until

python_effects: list[str] = []


def create_app(url: str) -> App:
    app = App(url)

    @app.task(name="python_parent")
    def python_parent(task: Task, name: str) -> Any:
        return task.run("order", app.remote("order").call(name=name))

    @app.task(name="python_child")
    def python_child(task: Task, name: str) -> Any:
        task.step("reserve", python_effects.append, name)
        task.approval("confirm", "Confirm?")
        if name == "fail" and "fixed" not in python_effects:
            raise NonRetryable("out of stock")
        return {"reserved": name}

    return app


def await_asking_child(shop: Shop, parent: str) -> str:
    shop.await_status(parent, "awaiting_children")
    steps = shop.describe(parent)["history"]["steps"]
    child = str(next(step["child_execution_id"] for step in steps if step["kind"] == "child"))
    shop.await_status(child, "awaiting_approval")
    return child


def c_child_of_python_parent(shop: Shop, app: App, case: str) -> None:
    name = f"order-{case}"
    parent = app.remote("python_parent").submit(name=name)
    if case == "fail":
        (shop.folder / f"{name}.pack.fail").touch()
        app.find(await_asking_child(shop, parent.id)).approve("ship")
        shop.await_status(parent.id, "failed")
        assert "the provider is down" in shop.ff("get", parent.id)
    else:
        await_asking_child(shop, parent.id)
        disturb(shop, parent.id, case)
    if case != "kill":
        shop.await_handler(name)
        shop.check_ledger(name, [])
        shop.retry(parent.id)
    app.find(await_asking_child(shop, parent.id)).approve("ship")
    assert parent.result(timeout=240) == {"sent": True}
    shop.check_ledger(name, SHIPPED)


def python_child_of_c_parent(shop: Shop, app: App, case: str) -> None:
    parent = app.remote("c_parent").submit(name=case)
    child = await_asking_child(shop, parent.id)
    if case == "fail":
        shop.ff("approve", child)
        shop.await_status(parent.id, "failed")
        assert "out of stock" in shop.ff("get", parent.id)
        python_effects.append("fixed")
        shop.retry(parent.id)
    else:
        disturb(shop, parent.id, case)
        if case != "kill":
            shop.await_status(child, "cancelled")
            shop.retry(parent.id)
        shop.ff("approve", await_asking_child(shop, parent.id))
    assert parent.result(timeout=240) == {"reserved": case}
    assert python_effects.count(case) == 1


def disturb(shop: Shop, parent: str, case: str) -> None:
    if case == "kill":
        shop.kill_workers()
        shop.start_worker()
    else:
        shop.ff("cancel", parent, *(["--ask"] if case == "ask" else []))
        shop.await_status(parent, "cancelled")


def bounded_fan_out_is_retried(shop: Shop) -> None:
    parent = shop.ff("submit", "c_window")
    shop.await_status(parent, "failed")
    (shop.folder / "fixed").touch()
    shop.retry(parent)
    shop.await_status(parent, "completed")
    assert sorted(item for _, item in shop.events("window")) == ["b", "bad", "bad", "c", "d"]


def every_option_is_registered(shop: Shop) -> None:
    environment = {**os.environ, "FF_API_TOKEN": "work", "CRON": "0 0 29 2 *"}
    command = [os.environ["FF_C_SHOP"], shop.url, "0"]
    denied = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=240, check=False)
    assert denied.returncode == 1 and "lacks the scope submit" in denied.stderr, denied
    shop.start_worker(FF_API_TOKEN="work+submit", CRON=environment["CRON"])
    [task] = until(lambda: json.loads(shop.call("list_tasks", "name=c_parent"))["tasks"])
    expected = {"lane_id": "parents", "retries": 2, "timeout_ms": 3600000, "deadline_ms": 7200000, "limits": ["api"]}
    assert expected.items() <= task["current"].items(), task
    assert "fixed" in str(task["current"]["backoff"]), task
    assert task["current"]["schedules"][0]["cron"] == environment["CRON"], task


def main() -> None:
    with open_shop("http") as shop:
        shop.ff("limit", "set", "api", "--running", "5")
        shop.start_worker()
        app = create_app(shop.url)
        with app.worker():
            for check in (c_child_of_python_parent, python_child_of_c_parent):
                for case in ("kill", "fail", "cancel", "ask"):
                    check(shop, app, case)
                    print(f"ok {check.__name__} {case}", flush=True)
        bounded_fan_out_is_retried(shop)
        every_option_is_registered(shop)


if __name__ == "__main__":
    main()
