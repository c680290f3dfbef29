"""The rules of strict mode that the SDK applies, and the task option `version`."""

import contextlib
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, FailedAttempt, FailedRun, NonRetryable, Run, RunFailed, Snooze, Task
from flowfabric.testing import TestApp


@pytest.fixture
def app() -> App:
    return App("unused.db", strict=1)


@pytest.fixture
def clock(app: App) -> Iterator[TestApp]:
    with TestApp(app) as test:
        yield test


def echo(task: Task, value: int = 0) -> int:
    return value


def expect_violation(run: Run[Any]) -> None:
    assert (run.status, run.describe().attempt) == ("failed", 0)
    with pytest.raises(RunFailed, match="strict"):
        run.result()


@pytest.mark.parametrize("level", [True, False, 2, -1, "1", 1.0])
def test_invalid_level(level: Any) -> None:
    with pytest.raises(BadValue, match="strict"):
        App("unused.db", strict=level)


def test_batch_needs_explicit_retries(app: App) -> None:
    with pytest.raises(BadValue, match="strict"):
        app.task(batch=10)
    app.task(batch=10, retries=0)
    App("unused.db").task(batch=10)


def test_unkeyed_submission_fails_the_run_even_if_caught(app: App, clock: TestApp) -> None:
    mail, effects = app.task(echo), list[str]()

    @app.task(retries=3)
    def order(task: Task) -> None:
        with contextlib.suppress(Exception):
            mail.submit()
        task.step("ship", effects.append, "shipped")

    @app.task(retries=3)
    async def async_order(task: AsyncTask) -> None:
        await task.sleep("pause", "1m")
        with contextlib.suppress(Exception):
            await mail.asubmit_many([mail.options(key="first").call(), mail.call()])

    @app.task(retries=3)
    async def parent(task: AsyncTask) -> None:
        await mail.asubmit()
        with contextlib.suppress(Exception):
            await task.run("child", mail.call())

    runs = [order.submit(), async_order.submit(), parent.submit()]
    clock.advance("1h")
    for run in runs:
        expect_violation(run)
    assert not effects and len(list(app.runs(task="echo"))) == 2  # those that came before the first step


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


def test_changed_inputs_start_no_further_child(app: App, clock: TestApp) -> None:
    pay, values = app.task(echo), [1, 2]

    @app.task(retries=3)
    def payroll(task: Task) -> None:
        values.reverse()
        task.all("pay", map(pay.call, values), concurrency=1)

    run = payroll.submit()
    clock.advance("1h")
    expect_violation(run)
    assert len(list(app.runs(task="echo"))) == 1


def test_inputs_may_change_after_an_undo_but_not_after_an_edit(app: App, clock: TestApp) -> None:
    receipts = iter([0, 5])

    @app.task
    def ship(task: Task, receipt: int) -> int:
        if not receipt:
            raise NonRetryable("rejected")
        return receipt

    @app.task
    def parcels(task: Task, receipt: int) -> list[int]:
        return task.all("ship", [ship.call(1), ship.call(receipt)])

    @app.task
    def order(task: Task) -> list[int]:
        return parcels(task, task.step("charge", lambda: next(receipts)))

    @order.after_failure
    def refund(task: Task, _failure: FailedRun) -> None:
        task.options(undoes=["charge"]).step("refund", lambda: None)

    @app.task
    def wrapper(task: Task, receipt: int) -> list[int]:
        return task.run("parcels", parcels.call(receipt))

    undone, edited, nested = order.submit(), parcels.submit(0), wrapper.submit(0)
    clock.advance("1s")
    edited.edit(call=parcels.call(5))
    nested.edit(call=wrapper.call(5))
    undone.retry()
    assert undone.result() == [1, 5]
    for run in (edited, nested):
        run.retry()
        with pytest.raises(RunFailed, match="strict"):
            run.result()


@pytest.mark.parametrize(("rule", "status"), [(None, "cancelled"), ("once", "completed")])
def test_cancellation_stops_later_steps(app: App, clock: TestApp, rule: Any, status: str) -> None:
    @app.task(cancellation=rule)
    def order(task: Task) -> None:
        with contextlib.suppress(Exception):
            task.signal("paid")
        task.step("ship", lambda: None)

    run = order.submit()
    clock.advance("1s")
    run.cancel(ask=True)
    clock.advance("1s")
    assert (run.status, run.describe().dismissed) == (status, None if rule else "cancelled")


def test_version_changes_the_definitions_of_a_task_and_its_handler() -> None:
    def hashes(version: Any) -> set[str]:
        task = App("unused.db").task(version=version)(echo)
        return {task.definition.hash(), task.after_failure(lambda _task, _failure: None).definition.hash()}

    assert len(hashes(None) | hashes(0) | hashes("2") | hashes(2)) == 6
    with pytest.raises(BadValue, match="version"):
        hashes([2])
