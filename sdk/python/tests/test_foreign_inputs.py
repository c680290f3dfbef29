"""Inputs from another language or a newer version of the sender."""

import dataclasses

import pytest
from flowfabric import App, BadValue, RunFailed, TestApp


@dataclasses.dataclass
class User:
    name: str


@pytest.fixture(scope="module")
def app():
    with TestApp(App("never-opened.db")) as test:
        yield test


def test_null_is_an_empty_collection(app):
    @app.task
    def price(task, coupons: list[str], rates: dict[str, int], sizes: tuple[int, ...], notes: None | list[str]):  # noqa: RUF036
        return repr([coupons, rates, sizes, notes])

    assert app.remote("price").run(coupons=None, rates=None, sizes=None, notes=None) == "[[], {}, (), None]"
    with pytest.raises(BadValue, match="coupons"):
        price.submit(None, {}, (), None)


def test_null_is_not_an_empty_signal_or_step_result(app):
    def forgets_to_return() -> list[int]: ...

    @app.task
    def collect(task):
        with pytest.raises(BadValue):
            task.step("load", forgets_to_return)
        return task.signal("ids", list[int])

    run = collect.submit()
    run.signal("ids")
    run.signal("ids", [1])
    assert run.result() == [1]


def test_only_an_event_may_have_unknown_fields(app):
    @app.task(on="user.created")
    def welcome(task, user: User):
        return user.name

    value = {"user": {"name": "Ada", "age": 36}, "plan": "pro"}
    app.publish("user.created", value)
    app.advance()
    assert [run.result(120) for run in app.runs(task="welcome")] == ["Ada"]
    with pytest.raises(RunFailed, match="unknown field"):
        app.remote("welcome").run(**value)


def test_a_deeply_nested_input_is_rejected(app):
    @app.task
    def flatten(task, tree: list):
        return len(tree)

    tree = []
    for _ in range(5000):
        tree = [tree]
    for submit in flatten.submit, app.remote("flatten").submit:
        with pytest.raises(BadValue, match="nested too deeply"):
            submit(tree)
