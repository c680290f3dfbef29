"""Pausing, editing and dismissing single runs."""

import asyncio
import contextlib
import datetime
from collections.abc import Iterator

import pytest
from conftest import tcp_address
from flowfabric import App, BadValue, FlowFabricError, NonRetryable, RunFailed, StepFailed, Task, TestApp
from helpers import until


@pytest.fixture(scope="module")
def test() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


@pytest.mark.parametrize("then", ["step", "run", "start", "all"])
def test_a_pause_saves_the_running_step_and_starts_nothing(test: TestApp, then: str) -> None:
    effects: list[str] = []
    child = test.task(name=f"child-{then}")(lambda task: effects.append("second"))

    def first(run_id: str) -> None:
        test.find(run_id).pause("review")
        effects.append("first")

    @test.task(name=f"parent-{then}")
    def parent(task: Task) -> int:
        task.options(cleanup=True).step("first", first, task.id)  # earlier cleanup must not defeat the pause
        if then == "step":
            task.step("second", effects.append, "second")
        elif then == "run":
            task.run("second", child.call())
        elif then == "start":
            task.start("second", child.call()).result()
        else:
            task.all("second", [child.call()])
        return task.attempt

    run = parent.submit()
    until(lambda: run.status in ("paused", "completed"))
    assert [step.name for step in run.steps()] == effects == ["first"]
    assert "review" in str(run.describe().why)
    asyncio.run(run.aunpause())
    assert run.result(timeout=120) == 0
    assert effects == ["first", "second"]


def test_an_edit_keeps_the_key_and_the_signals(test: TestApp) -> None:
    greet = test.task(name="greet")(lambda task, name: f"{task.signal('word', str)} {name}")
    run = greet.options(key="ann", delay="30d").submit("An")
    run.signal("word", "Hello")
    with pytest.raises(BadValue, match="time zone"):
        run.edit(start_at=datetime.datetime.fromisoformat("2031-05-06T09:00"))
    run.edit(call=greet.call("Ann"), delay="1d")
    assert run.status == "scheduled"
    run.edit(start_at=datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC))
    assert greet.find("ann").result(timeout=120) == "Hello Ann"
    with pytest.raises(FlowFabricError, match="has finished"):
        run.edit(delay=0)


def test_an_encrypted_input_stays_encrypted(test: TestApp) -> None:
    place = tcp_address(test)
    app = App(place["url"], token=place["token"], encryption_keys={"k1": bytes(range(32)).hex()})
    run = app.remote("secret").submit(card="old")
    with pytest.raises(FlowFabricError, match="is encrypted"):
        test.find(run.id).edit(call=test.remote("secret").call(card="plain"))
    run.edit(call=app.remote("secret").call(card="new"))
    assert run.input() == {"card": "new"}


def test_a_dismissed_run_needs_force_to_retry_its_failed_steps(test: TestApp) -> None:
    charged: list[str] = []

    def charge(card: str) -> None:
        if card == "bad":
            raise NonRetryable("declined")
        charged.append(card)

    @test.task
    def bill(task: Task, cards: list[str]) -> None:
        for index, card in enumerate(cards):
            with contextlib.suppress(StepFailed):
                task.options(key=str(index)).step("charge", charge, card)
        if "bad" in cards:
            raise NonRetryable("a charge failed")

    run = bill.submit(["bad", "visa"])
    with pytest.raises(RunFailed):
        run.result(timeout=120)
    assert run.preview_retry().failed_steps
    run.dismiss("duplicate")
    assert run.describe().dismissed == "manual"
    assert [len(list(test.runs(task=bill, dismissed=value))) for value in (True, False)] == [1, 0]
    preview = run.preview_retry(failed_steps=True)
    assert (preview.outcome, preview.reason) == ("reject", "manual")
    run.edit(call=bill.call(["amex", "visa"]))
    run.retry(failed_steps=True, force=True)
    run.result(timeout=120)
    assert charged == ["visa", "amex"]


def test_a_child_is_not_retried_with_the_input_that_an_edit_replaced(test: TestApp) -> None:
    divide = test.task(name="divide")(lambda task, divisor: 6 // divisor)
    report = test.task(name="report")(lambda task, divisor: task.run("divide", divide.call(divisor)))
    run = report.submit(0)
    test.advance()
    with pytest.raises(BadValue, match="expected a call of report"):
        run.edit(call=divide.call(2))
    run.edit(call=report.call(2))
    [child] = test.runs(task=divide)
    with pytest.raises(FlowFabricError, match="an edit has replaced"):
        child.retry()
    run.retry()
    assert run.result(timeout=120) == 3
