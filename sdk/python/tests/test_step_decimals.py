"""A Decimal in a step's result keeps its type without an annotation."""

import dataclasses
from decimal import Decimal
from typing import Any

import pytest
from flowfabric import App, AsyncTask, FailedRun, NonRetryable, RunFailed, Task, TestApp
from flowfabric._encryption.commands import encrypt_command

PRICE = Decimal("1.10")
ROWS = {f"sku-{number}": {"name": "1.10", "price": PRICE} for number in range(5000)}


@dataclasses.dataclass
class Line:
    price: Decimal


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (Any, PRICE, PRICE),
        (Any, (PRICE, "1.10", {7: Line(PRICE)}), [PRICE, "1.10", {"7": {"price": PRICE}}]),
        (Any, ROWS, ROWS),
        (dict[int, Any] | None, {7: PRICE}, {7: PRICE}),
        (tuple, (PRICE, "1.10"), (PRICE, "1.10")),
        (str, PRICE, "1.10"),
        (dict[str, str], {"price": PRICE}, {"price": "1.10"}),
    ],
)
def test_every_invocation_gets_the_same_value(
    flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture, annotation: Any, value: Any, expected: Any
) -> None:
    seen: list[Any] = []

    def read() -> annotation:
        return value

    @flowfabric_app.task
    def work(task: Task) -> None:
        seen.append(task.step("read", read))
        task.sleep("pause", "1h")

    work.submit()
    flowfabric_app.advance("2h")
    assert seen == [expected, expected]
    assert "changes its type" not in caplog.text


def test_an_async_task_and_its_failure_handler(flowfabric_app: TestApp) -> None:
    seen: list[Any] = []

    @flowfabric_app.task
    async def order(task: AsyncTask) -> None:
        seen.append((await task.step("charge", lambda: {"total": PRICE, "response": object()}))["total"])
        raise NonRetryable("sold out")

    @order.after_failure
    def refund(task: Task, failure: FailedRun) -> None:
        seen.append(failure.step_result("charge")["total"])

    order.submit()
    flowfabric_app.advance("1m")
    assert seen == [PRICE, PRICE]


def test_too_many_positions_fail_the_step(flowfabric_app: TestApp) -> None:
    @flowfabric_app.task
    def work(task: Task) -> None:
        task.step("read", lambda: [PRICE, "tea"] * 5000)

    with pytest.raises(RunFailed, match="mixes strings with 5000 Decimal values"):
        work.run()


def test_the_positions_are_encrypted() -> None:
    pytest.importorskip("cryptography")
    app = App("unused.db", encryption_keys={"k1": "1a" * 32})

    @app.task
    def work(task: Task) -> str:
        balances = task.step("read", lambda: {"ann@example.com": PRICE, "currency": "EUR"})
        task.sleep("pause", "1h")
        return str(balances["ann@example.com"] * 2)

    with TestApp(app) as test:
        run = work.submit()
        test.advance("2h")
        assert run.result() == "2.20"
        plain = {"value_types": [[["ann@example.com"], "Decimal"]]}
        fields, _ = encrypt_command(app.connect().keys, run.id, "save_step", plain, "1")
        assert fields["value_types"].keys() == {"$jwe"}
