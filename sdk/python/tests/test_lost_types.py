"""The warnings about values that come back as plain JSON."""

import dataclasses
import uuid
from decimal import Decimal
from typing import Any, TypeVar

import pytest
from flowfabric import App, Task, TestApp

T = TypeVar("T")


@dataclasses.dataclass
class Invoice:
    cents: int


@pytest.mark.parametrize(
    ("annotation", "value", "change"),
    [
        (Any, Decimal("1.10"), "Decimal becomes str"),
        (dict, {1: "a"}, "int becomes str"),
        (dict[str, Any] | None, {"a": [Invoice(1)]}, "Invoice becomes dict"),
        (Any, {"a": (1, 2.0, None, True)}, None),
        (dict[int, Any], {1: "a"}, None),
        (Decimal, Decimal("1.10"), None),
        (str, uuid.UUID(int=1), None),
    ],
)
def test_an_argument_is_reported_once(
    caplog: pytest.LogCaptureFixture, annotation: Any, value: Any, change: str | None
) -> None:
    @App("unused.db").task(name=f"bill-{uuid.uuid4()}")
    def bill(task: Task, price: annotation) -> None:
        pass

    bill.call(value)
    bill.call(value)
    assert len(caplog.messages) == bool(change)
    assert not change or (change in caplog.text and f"{bill.name}.price" in caplog.text)


def test_a_generic_step_is_reported(caplog: pytest.LogCaptureFixture) -> None:
    app = App("unused.db")

    def fetch(model: type[T]) -> T:
        return model(42)

    @app.task
    def download(task: Task) -> Any:
        return [task.step("fetch number", fetch, int), task.step("fetch invoice", fetch, Invoice)["cents"]]

    with TestApp(app):
        assert download.run() == [42, 42]
    [message] = [message for message in caplog.messages if "changes its type" in message]
    assert message.startswith("step fetch invoice")
