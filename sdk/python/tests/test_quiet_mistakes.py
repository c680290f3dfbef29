"""Programs that look correct get the expected behavior, or a warning."""

import dataclasses
import math
from decimal import Decimal

import pytest
from flowfabric import App, BadValue, FailedRun, NonRetryable, StepFailed
from flowfabric._codec.omissions import mark_listed_omissions


@pytest.fixture
def app(flowfabric_app):
    return App("never-opened.db")


def test_return_exceptions_covers_a_child_without_a_usable_result(app):
    @app.task
    def divide(task, by: int) -> float:
        return 1 / by if by else math.nan

    @app.task
    def parent(task):
        task.run("ignored", divide.call(0))
        results = task.all("all", [divide.call(2), divide.call(0)], return_exceptions=True)
        return [result.error_type if isinstance(result, StepFailed) else result for result in results]

    assert parent.run() == [0.5, "BadValue"]


@dataclasses.dataclass
class Invoice:
    cents: int = 0


def test_a_reader_ignores_only_omitted_fields_that_its_type_lacks(app):
    @app.task
    def bill(task, omitted: str):
        return [{"cents": 4200, omitted: math.nan}]

    remote = app.remote("bill", returns=list[Invoice])
    assert remote.run(omitted="growth") == [Invoice(4200)]
    with pytest.raises(BadValue, match="was not saved"):
        len(remote.run(omitted="cents"))


def test_a_failure_handler_reads_default_arguments(app, flowfabric_app):
    seen = []

    @app.task
    def order(task, item: str, price: Decimal = Decimal("4.20"), count: int = 1, notify=print):
        raise NonRetryable("sold out")

    @order.after_failure
    def refund(task, failure):
        seen.append((failure.input, failure.argument("price"), failure.argument("notify")))

    order.submit("tea", count=2)
    flowfabric_app.advance("1m")
    assert seen == [({"item": "tea", "price": "4.20", "count": 2}, "4.20", print)]


def test_the_item_of_a_failed_batch_gets_no_defaults(app, flowfabric_app):
    seen = []

    @app.task(batch=2, retries=0)
    def index(task, pages=()):
        raise NonRetryable("the index is full")

    @index.after_failure
    def alert(task, failure):
        seen.append(failure.input)

    index.submit({"url": "/"})
    flowfabric_app.advance("1m")
    assert seen == [{"url": "/"}]


def test_a_subclass_of_failed_run_can_add_a_required_field():
    @dataclasses.dataclass(frozen=True)
    class Incident(FailedRun):
        team: str

    assert Incident("1", None, "failed", {}, None, "sold out", [], "shop").team == "shop"


@pytest.mark.parametrize("is_replayed", [False, True])
def test_emitting_less_in_a_replay_warns(app, flowfabric_app, caplog, is_replayed):
    @app.task
    def advise(task):
        found = []
        task.step("search", found.append, "source")
        for item in ["source"] if is_replayed else found:
            task.emit(item)
        task.sleep("think", "1h")
        task.emit("answer")

    run = advise.submit()
    flowfabric_app.advance("2h")
    assert run.status == "completed"
    assert ("fewer stream items before the wait 'think'" in caplog.text) != is_replayed


@dataclasses.dataclass
class Box[T]:
    content: T


class PriceBox(Box[Decimal]):
    pass


def test_an_inherited_generic_field_that_loses_its_type_warns(app, caplog):
    def pack() -> PriceBox:
        return PriceBox(Decimal(1))

    @app.task
    def unbox(task, direct: Box[Decimal], inherited: PriceBox):
        task.step("pack", pack)

    unbox.run(Box(Decimal(1)), pack())
    warned = [message.partition(":")[0] for message in caplog.messages if "Decimal becomes str" in message]
    assert warned == ["unbox.inherited", "step pack"]


def test_a_method_that_typescript_omitted_stays_absent():
    types = [[["format"], "omitted", "a function cannot be stored as JSON"]]
    assert mark_listed_omissions({"cents": 1}, types) == {"cents": 1}
