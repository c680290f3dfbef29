"""Suspending a run does not change its outcome, through races, finally blocks and cancellation requests."""

import asyncio
import datetime
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, CancelAsked, CancelRequested, RunCancelled, Task, TestApp, current_task
from helpers import until


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


async def first_of(**calls: Any) -> str:
    branches = {asyncio.ensure_future(call): name for name, call in calls.items()}
    [winner], losers = await asyncio.wait(branches, return_when=asyncio.FIRST_COMPLETED)
    for loser in losers:
        loser.cancel()
    return branches[winner]


def test_cleanup_steps_start_only_when_the_block_is_left(app: TestApp) -> None:
    effects: list[str] = []

    @app.task
    async def lease_machine(task: AsyncTask) -> None:
        try:
            await task.sleep("first", "1h")
            await task.step("use", effects.append, "use")
            await task.sleep("second", "1h")
        except asyncio.CancelledError:
            await task.step("refund", effects.append, "refund")
            raise
        finally:
            task.emit("returning")
            await task.step("return", effects.append, "return")

    run = lease_machine.submit()
    app.advance("2h")
    run.result()
    assert (effects, [event.value for event in run.stream()]) == (["use", "return"], ["returning"])


def test_a_cancellation_request_survives_children_that_finish_during_cleanup(app: TestApp) -> None:
    effects: list[str] = []

    @app.task
    def wrap(task: Task) -> None:
        task.sleep("wrap", "2h")

    @app.task
    def ship(task: Task) -> str:
        try:
            task.run("wrap", wrap.call())
        except CancelRequested:
            task.options(cleanup=True).sleep("wait for the bank", "5h")
            task.options(cleanup=True).step("refund", effects.append, "refund")
            raise
        return "shipped"

    run = ship.submit()
    app.advance("1h")
    run.cancel("unwanted", ask=True)
    app.advance("6h")
    with pytest.raises(RunCancelled, match="unwanted"):
        run.result()
    assert effects == ["refund"]


def test_swallowing_a_cancellation_request_is_logged(app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    @app.task
    def mailing(task: Task) -> bool:
        try:
            task.signal("go")
        except Exception as problem:
            return isinstance(problem, CancelAsked)
        return False

    run = mailing.submit()
    app.advance()
    run.cancel("stop", ask=True)
    assert run.result() is True
    assert "was asked to cancel, but completed normally" in caplog.text


def test_a_timer_beats_a_running_step(tmp_path: Path) -> None:
    app, calls = App(tmp_path / "race.db"), []

    async def forever() -> None:
        calls.append("call")
        await asyncio.Event().wait()

    @app.task
    async def quote(task: AsyncTask) -> str:
        winner = await first_of(step=task.step("quote", forever), timer=task.sleep("limit", "50ms"))
        await task.sleep("resume", "10ms")
        return winner

    with app.worker():
        assert (quote.submit().result(timeout=120), calls) == ("timer", ["call"])


def test_a_step_that_wait_for_abandoned_does_not_run_again(app: TestApp) -> None:
    calls: list[str] = []

    async def hang() -> None:
        calls.append("first")
        await asyncio.Event().wait()

    @app.task
    async def pay(task: AsyncTask) -> str:
        first = asyncio.ensure_future(task.step("first", hang))
        while not calls:
            await asyncio.sleep(0.001)
        try:
            await asyncio.wait_for(first, 0.01)
        except TimeoutError:
            await task.step("second", calls.append, "second")
        await task.sleep("settle", "1h")
        return "paid"

    run = pay.submit()
    app.advance("1h")
    assert (run.result(), calls) == ("paid", ["first", "second"])


def test_an_approval_that_lost_a_race_is_closed(app: TestApp) -> None:
    @app.task
    async def sign(task: AsyncTask) -> bool:
        await first_of(editor=task.approval("editor", "Sign?"), deputy=task.approval("deputy", "Sign?"))
        return await task.approval("publish", "Publish?")

    run = sign.submit()
    app.advance()
    run.approve("editor")
    app.advance()
    assert [approval.name for approval in run.describe().approvals] == ["publish"]


def test_the_signal_of_a_withdrawn_wait_returns_to_the_mailbox(app: TestApp) -> None:
    @app.task
    async def listen(task: AsyncTask) -> list[str]:
        winner = await first_of(a=task.signal("a"), b=task.signal("b"))
        await task.sleep("resume", "1h")
        return [winner, *await task.signals("b", str)]

    run = listen.options(delay="1m").submit()
    for name, value in [("a", ""), ("b", "one"), ("b", "two")]:
        run.signal(name, value)
    app.advance("2h")
    assert run.result() == ["a", "one", "two"]


def test_a_loser_can_be_awaited_later(app: TestApp) -> None:
    @app.task
    async def remind(task: AsyncTask) -> str:
        answer = asyncio.ensure_future(task.signal("answer", str))
        await asyncio.wait([answer, asyncio.ensure_future(task.sleep("remind", "1h"))], return_when="FIRST_COMPLETED")
        return f"{answer.done()} {await answer}"

    run = remind.submit()
    app.advance("2h")
    run.signal("answer", "late")
    assert run.result() == "False late"


def test_a_branch_that_awaits_something_else_postpones_the_suspension(app: TestApp) -> None:
    effects: list[str] = []

    @app.task
    async def notify(task: AsyncTask) -> None:
        async def send() -> None:
            await asyncio.sleep(0.1)
            await task.step("send", effects.append, "sent")

        await asyncio.gather(asyncio.shield(task.signal("reply")), send())

    run = notify.submit()
    until(lambda: run.status == "awaiting_signal")
    assert effects == ["sent"]


def test_a_failed_attempt_does_not_withdraw_the_other_branches(app: TestApp) -> None:
    async def flaky() -> None:
        task = current_task()
        assert isinstance(task, AsyncTask)
        await task.sleep("first", "1m")
        if task.attempt == 0:
            raise ConnectionError

    @app.task(retries=1)
    async def both(task: AsyncTask) -> int:
        async with asyncio.TaskGroup() as group:
            group.create_task(flaky())
            group.create_task(task.sleep("second", "1h"))
        return task.attempt

    run = both.submit()
    app.advance("1h")
    assert run.result() == 1


def test_saved_waits_ignore_their_arguments_and_negative_durations_mean_now(app: TestApp) -> None:
    deadline = app.now + datetime.timedelta(hours=1)

    @app.task
    def appointment(task: Task) -> str:
        task.sleep("until then", deadline - app.now - datetime.timedelta(minutes=1))
        task.sleep("already over", -5)
        try:
            return task.signal("chat", str, timeout=0)
        except TimeoutError:
            return "no message"

    run = appointment.submit()
    app.advance("59m")
    assert run.result() == "no message"
