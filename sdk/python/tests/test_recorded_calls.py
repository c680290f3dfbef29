"""Submissions, events, signals and requests that a task function sends outside its steps."""

import contextlib
import datetime
import time
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import Activity, App, AsyncTask, FailedAttempt, Run, RunFailed, Snooze, Task
from flowfabric.testing import TestApp


@pytest.fixture
def app() -> App:
    return App("unused.db")


@pytest.fixture
def clock(app: App) -> Iterator[TestApp]:
    with TestApp(app) as test:
        yield test


def echo(task: Task, value: Any = 0) -> Any:
    return value


def inputs(app: App) -> list[Any]:
    return sorted(run.result() for run in app.runs(task="echo"))


def test_a_replayed_submission_returns_its_run_and_skips_middleware(app: App, clock: TestApp) -> None:
    mail, ids, submissions = app.task(echo), set[str](), list[str]()

    @app.use
    def count(activity: Activity) -> Iterator[None]:
        if (activity.kind, activity.task) == ("submit", "echo"):
            submissions.append(activity.task)
        yield

    @app.task
    def order(task: Task) -> None:
        for day in range(3):
            ids.add(mail.submit(1).id)
            task.options(key=day).sleep("pause", "2d")

    @app.task
    async def async_order(task: AsyncTask) -> None:
        ids.add((await mail.options(key="bonus").asubmit(2)).id)
        await task.sleep("pause", "2d")

    runs = order.submit(), async_order.submit()
    clock.advance("7d")
    assert [(run.status, run.describe().warnings) for run in runs] == [("completed", [])] * 2
    assert (len(ids), len(submissions)) == (4, 4)


def test_events_signals_and_requests_are_sent_once(app: App, clock: TestApp) -> None:
    app.task(on="paid")(echo)

    @app.task
    def inbox(task: Task) -> list[Any]:
        task.request("count").reply(1)
        task.sleep("collect", "1d")
        with contextlib.suppress(TimeoutError):
            task.options(key=2).request("count", timeout=0)
            return ["a second request"]
        return task.signals("note")

    receiver = inbox.options(key="inbox").submit()

    @app.task
    def order(task: Task) -> None:
        assert receiver.request("count") == 1
        app.publish("paid", {"value": 5})
        receiver.signal("note", "direct")
        inbox.options(key="inbox").signal_with_start("note", "with start")
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2d")
    assert run.status == "completed"
    assert (receiver.result(), inputs(app)) == (["direct", "with start"], [5])


def test_the_current_time_does_not_make_a_call_new(app: App, clock: TestApp) -> None:
    mail = app.task(echo)

    @app.task
    def order(task: Task) -> None:
        for name in "ab":
            mail.submit([name, time.time(), time.time_ns(), datetime.datetime.now().isoformat()])
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2d")
    assert run.status == "completed"
    assert [value[0] for value in inputs(app)] == ["a", "b"]


@pytest.mark.parametrize(("first", "is_bulk"), [("bc", False), ("bc", True), ("b", True)])
def test_new_rows_are_sent(app: App, clock: TestApp, first: str, is_bulk: bool) -> None:
    mail, tables = app.task(echo), iter([first, "abc"])

    @app.task
    def order(task: Task) -> None:
        rows = next(tables)
        runs = mail.submit_many(map(mail.call, rows)) if is_bulk else list(map(mail.submit, rows))
        assert [run.input() for run in runs] == [{"value": row} for row in rows]
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2d")
    assert run.status == "completed"
    assert inputs(app) == ["a", "b", "c"]


def test_a_changed_call_fails_the_run_even_if_caught(app: App, clock: TestApp) -> None:
    mail = app.task(echo)

    @app.task(retries=3)
    def order(task: Task) -> None:
        with contextlib.suppress(Exception):
            mail.submit(uuid.uuid4().hex)
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2h")
    with pytest.raises(RunFailed, match="give the call a key"):
        run.result()
    assert (run.describe().attempt, len(inputs(app))) == (0, 1)


def test_calls_are_saved_with_a_failure_and_not_sent_while_unwinding(app: App, clock: TestApp) -> None:
    mail = app.task(echo)

    @app.task(retries=1)
    def order(task: Task) -> None:
        try:
            task.sleep("pause", "1h")
        finally:
            mail.submit(1)
        if not task.attempt:
            raise ConnectionError

    run = order.submit()
    clock.advance("2h")
    assert run.status == "completed"
    assert (inputs(app), [step.name for step in run.steps()]) == ([1], ["pause"])


def test_the_name_of_the_records_is_reserved(app: App, clock: TestApp) -> None:
    with pytest.raises(RunFailed, match="reserved"):
        app.task(name="order")(lambda task: task.step("recorded calls", str)).run()


def test_jobs_and_batches_may_submit_and_snooze(app: App, clock: TestApp) -> None:
    mail, retries_left, batches = app.task(echo), list[int | None](), list[list[int]]()

    @app.task(retries=1)
    def job(task: Task) -> None:
        mail.submit()
        retries_left.append(task.retries_left)
        if len(retries_left) < 3:
            raise ConnectionError if len(retries_left) == 2 else Snooze("1m")

    @app.task(batch=2, batch_wait="1m", retries=0)
    def flush(task: Task, items: list[int]) -> list[Exception | None]:
        mail.submit()
        batches.append(sorted(items))
        if len(batches) == 1:
            raise Snooze("1m")
        return [Snooze("1m") if (item, len(batches)) == (2, 2) else None for item in items]

    runs: list[Run[Any]] = [job.submit(), *flush.submit_many([flush.call(1), flush.call(2)])]
    clock.advance("1h")
    assert [run.status for run in runs] == ["completed"] * 3
    assert (retries_left, batches, len(list(app.runs(task="echo")))) == ([1, 1, 0], [[1, 2], [1, 2], [2]], 6)


def test_keys_steps_and_hooks_may_submit(app: App, clock: TestApp) -> None:
    mail = app.task(echo)

    @app.on_failure
    def alert(_failure: FailedAttempt) -> None:
        mail.submit()

    @app.task(retries=1)
    def order(task: Task) -> None:
        mail.options(key="once").submit()
        task.step("mail", lambda: mail.submit().id)
        if not task.attempt:
            raise ConnectionError

    run = order.submit()
    clock.advance("1h")
    assert (run.status, len(list(app.runs(task="echo")))) == ("completed", 3)


@pytest.mark.parametrize(
    ("before", "after", "status"),
    [
        ({"order": 7}, {"order": 7, "locale": "en"}, "completed"),
        ({"at": "2020-01-01T00:00:00"}, {"at": "2021-01-01T00:00:00"}, "completed"),
        ({"token": "x"}, {"token": "y"}, "failed"),
    ],
    ids=["new field", "old date", "new value"],
)
def test_several_changed_calls_are_not_sent_again(
    app: App, clock: TestApp, before: dict[str, Any], after: dict[str, Any], status: str
) -> None:
    mail, versions = app.task(echo), iter([before, after])

    @app.task
    def order(task: Task) -> None:
        fields = next(versions)
        for name in "ab":
            mail.submit({"to": name, **fields})
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2h")
    assert (run.status, len(list(app.runs(task="echo")))) == (status, 2)


def test_a_map_with_other_keys_is_not_the_same_call(app: App, clock: TestApp) -> None:
    mail, rows = app.task(echo), iter("ab")

    @app.task
    def order(task: Task) -> None:
        mail.submit({"counts": {next(rows): 1}, "mode": "x"})
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2h")
    with pytest.raises(RunFailed, match="another input"):
        run.result()


def test_a_new_step_does_not_make_a_call_with_a_timestamp_new(app: App, clock: TestApp) -> None:
    mail, versions = app.task(echo), iter(["a", "ab"])

    @app.task
    def order(task: Task) -> None:
        for name in next(versions):
            task.step(name, str)
        mail.submit(time.time())
        task.sleep("pause", "1h")

    run = order.submit()
    clock.advance("2h")
    assert (run.status, len(inputs(app))) == ("completed", 1)


def test_a_retry_submits_again_if_the_submitted_run_has_failed(app: App, clock: TestApp) -> None:
    replies = iter(["unavailable", "7"])

    @app.task
    def render(task: Task) -> int:
        return int(next(replies))

    @app.task(retries=1)
    def report(task: Task) -> int:
        run = render.submit()
        task.sleep("pause", "1h")
        pages = run.result()
        task.sleep("cool off", "1h")
        return pages

    run = report.submit()
    clock.advance("1d")
    assert run.result() == 7


def test_a_replay_finds_the_same_run(app: App, clock: TestApp) -> None:
    cart = app.task(echo).options(key="cart", unique_until="finished")

    @app.task
    def order(task: Task) -> list[str]:
        ids = [cart.find("cart").id, app.find("cart").id]
        task.sleep("pause", "1h")
        return ids

    first, run = cart.submit(), order.submit()
    clock.advance("1m")
    assert cart.submit().id != first.id
    clock.advance("1h")
    assert run.result() == [first.id] * 2
