"""The handler that the server starts when a run ends without a result."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, FailedRun, FlowFabricError, Task, TestApp
from helpers import until


@pytest.fixture
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


def decline() -> None:
    raise ValueError("card declined")


def test_it_runs_once_for_each_ending_without_a_result(app: TestApp) -> None:
    failures: list[FailedRun] = []

    @app.task(deadline="1h")
    def order(task: Task, how: str) -> None:
        if how == "fail":
            task.step("charge", decline)
        if how != "complete":
            task.signal("paid")

    @order.after_failure
    async def undo(task: AsyncTask, failure: FailedRun) -> None:
        await task.sleep("longer than the deadline", "2h")
        await task.step("record", failures.append, failure)

    runs = {how: order.options(key=how).submit(how) for how in ("complete", "fail", "cancel", "expire")}
    app.advance("1m")
    runs["cancel"].cancel("unwanted")
    app.advance("4h")
    assert [(one.key, one.status) for one in failures] == [
        ("fail", "failed"),
        ("cancel", "cancelled"),
        ("expire", "timed_out"),
    ]
    expected = FailedRun(runs["fail"].id, "fail", "failed", {"how": "fail"}, "ValueError", "card declined", [])
    assert failures[0] == expected
    assert failures[2].message == "the run did not finish before its deadline"
    assert (failures[1].message, undo.name) == ("unwanted", "order.after_failure")


@pytest.mark.parametrize(
    ("options", "error", "expected"),
    [
        ({"undoes": ["charge"]}, OSError, 31),
        ({"undoes_all": ["charge"]}, OSError, 31),
        ({"undoes": ["charge"]}, KeyError, 1),
        ({"undoes": ["charge"], "retry_on": [EOFError]}, OSError, 1),
        ({"undoes": []}, OSError, 1),
    ],
)
def test_an_undo_ignores_the_retry_on_of_its_task(
    app: TestApp, options: dict[str, Any], error: type[Exception], expected: int
) -> None:
    attempts: list[None] = []

    def refund() -> None:
        attempts.append(None)
        raise error

    @app.task(retries=1, retry_on=[ConnectionError], no_retry=[KeyError])
    def order(task: Task) -> None:
        task.step("charge", decline)

    @order.after_failure
    def undo(task: Task, failure: FailedRun) -> None:
        task.options(**options).step("refund", refund)

    order.submit()
    app.advance("9h")
    assert len(attempts) == expected


def test_it_has_the_retries_of_its_task_and_blocks_a_retry(app: TestApp) -> None:
    attempts: list[int] = []

    @app.task(retries=1, backoff=["1h"], no_retry=[ValueError])
    def order(task: Task) -> None:
        decline()

    @order.after_failure
    def undo(task: Task, failure: FailedRun) -> None:
        attempts.append(task.attempt)
        raise ConnectionError

    run = order.submit()
    app.advance()
    with pytest.raises(FlowFabricError) as caught:
        run.retry()
    assert caught.value.code == "replay_not_allowed"
    app.advance("9h")
    assert attempts == [0, 1]
    run.retry(force=True)
    app.advance()
    assert attempts == [0, 1, 0]


def test_it_learns_which_steps_were_interrupted(app: TestApp) -> None:
    interrupted: list[str] = []

    @app.task
    async def order(task: AsyncTask) -> None:
        await task.options(at_most_once=True).step("charge", asyncio.Event().wait)

    @order.after_failure
    def undo(task: Task, failure: FailedRun) -> None:
        interrupted.extend(failure.interrupted)

    run = order.submit()
    until(run.steps)
    run.cancel()
    until(lambda: interrupted)
    assert interrupted == ["charge"]


@pytest.mark.parametrize(("has_handler", "grace"), [(False, "1h"), (True, "1s")])
def test_a_child_without_steps_is_spared_only_for_a_handler(tmp_path: Path, has_handler: bool, grace: str) -> None:
    app, events = App(tmp_path / "jobs.db"), []

    @app.task
    async def poll(task: AsyncTask) -> None:
        events.append("began")
        try:
            await asyncio.Event().wait()
        finally:
            events.append("stopped")

    @app.task
    def order(task: Task) -> None:
        task.run("poll", poll.call())

    if has_handler:
        order.after_failure(lambda task, failure: None)
    with app.worker(grace=grace):
        run = order.submit()
        until(lambda: events)
        run.cancel()
        until(lambda: "stopped" in events)


def test_invalid_handlers_are_rejected() -> None:
    order: Any = App("never-opened.db").task(name="order")(lambda task: None)
    with pytest.raises(BadValue, match="must take one argument after the Task"):
        order.after_failure(lambda task: None)
    undo = order.after_failure(lambda task, failure: None)
    with pytest.raises(FlowFabricError, match=r"order\.after_failure is already defined"):
        order.after_failure(lambda task, failure: None)
    with pytest.raises(BadValue, match="cannot have a handler of its own"):
        undo.after_failure(lambda task, failure: None)


def test_it_knows_the_tags_and_whether_the_run_started(app: TestApp) -> None:
    seen: list[tuple[bool, dict[str, str], bool]] = []

    @app.task
    def order(task: Task) -> None:
        decline()

    @order.after_failure
    def undo(task: Task, failure: FailedRun) -> None:
        seen.append((failure.never_started, failure.tags, bool(task.tags)))

    tags = {"tenant": 'a "b"', "plan": ""}
    app.advance("1m")
    run = order.options(tags=tags, delay="1h").submit()
    run.cancel()
    app.advance("1m")
    run.retry(force=True)
    app.advance("2h")
    assert seen == [(True, tags, False), (False, tags, False)]
