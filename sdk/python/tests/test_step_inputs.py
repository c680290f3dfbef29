"""A task with `record_inputs` stores the arguments of its steps, and no other task does."""

from collections.abc import Callable
from typing import Any

import pytest
from flowfabric import Task, TestApp


class Client:
    def __repr__(self) -> str:
        return "Client(api_key='secret')"


def charge(client: object, items: list[str], cents: int = 0) -> None:
    items.append("changed by the step")


def attempts_of(app: TestApp, body: Callable[[Task], Any], *, record_inputs: bool = True, retries: int = 0) -> Any:
    handler = app.task(name="shop", record_inputs=record_inputs, retries=retries, backoff=["1ms"])(body)
    run = handler.submit()
    app.advance("1s")
    run.result(timeout=120)
    return app.client.request("GET", f"/v1/runs/{run.id}/attempts?step=charge")


def test_nothing_is_recorded_by_default(flowfabric_app: TestApp) -> None:
    found = attempts_of(flowfabric_app, lambda task: task.step("charge", charge, None, []), record_inputs=False)
    assert found == {"attempts": []}


@pytest.mark.parametrize(
    ("items", "recorded"),
    [(["book"], ["book"]), (["x" * 65_000], ["x" * 65_000]), (["x" * 66_000], "<66004 bytes>"), (["\ud800"], "<list>")],
    ids=["small", "below the limit", "above the limit", "not UTF-8"],
)
def test_arguments_are_recorded_by_name(flowfabric_app: TestApp, items: list[str], recorded: object) -> None:
    found = attempts_of(flowfabric_app, lambda task: task.step("charge", charge, Client(), list(items), cents=42))
    assert found["input"] == {"client": "<Client>", "items": recorded, "cents": 42}


def test_a_failed_attempt_records_the_input(flowfabric_app: TestApp) -> None:
    divisors = [1, 0]

    def divide(number: int) -> float:
        return number / divisors.pop()

    found = attempts_of(flowfabric_app, lambda task: task.step("charge", divide, 7), retries=1)
    assert (found["input"], [a["error"]["type"] for a in found["attempts"]]) == ({"number": 7}, ["ZeroDivisionError"])
