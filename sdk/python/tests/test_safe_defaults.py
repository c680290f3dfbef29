"""Cancellation, timeouts and compensation in tasks that set no options."""

import contextlib
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, BadValue, CancelRequested, FailedRun, RunFailed, Task, TaskEnded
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


def test_strict_1_selects_nothing() -> None:
    assert len({app.task(echo).definition.hash() for app in (App("unused.db"), App("unused.db", strict=1))}) == 1


@pytest.mark.parametrize("level", [0, True, False, 2, "1", 1.0])
def test_other_values_of_strict_are_rejected(level: Any) -> None:
    with pytest.raises(BadValue, match="remove the option"):
        App("unused.db", strict=level)


def test_a_bad_item_does_not_fail_its_batch(app: App, clock: TestApp) -> None:
    @app.task(batch=2)
    def invert(task: Task, items: list[int]) -> list[float]:
        return [1 / item for item in items]

    runs = invert.submit_many([invert.call(0), invert.call(1)])
    clock.advance("1h")
    assert [run.status for run in runs] == ["failed", "completed"]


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
    assert run.status == status


def test_unmarked_cleanup_fails_the_run_and_a_retry_resumes_it(app: App, clock: TestApp) -> None:
    ledger, is_marked = list[str](), False

    @app.task(retries=3)
    def order(task: Task) -> None:
        task.step("charge", ledger.append, "charge")
        try:
            task.signal("packed")
        except CancelRequested:
            with contextlib.suppress(Exception):
                task.options(cleanup=is_marked).step("refund", ledger.append, "refund")
            raise

    run = order.submit()
    clock.advance("1s")
    run.cancel(ask=True)
    with pytest.raises(RunFailed, match="cleanup=True"):
        run.result()
    is_marked = True
    run.retry()
    clock.advance("1s")
    assert (run.status, ledger) == ("cancelled", ["charge", "refund"])


def test_an_uncaught_timeout_is_final_and_a_retry_waits_again(app: App, clock: TestApp) -> None:
    run = app.task(name="order", retries=5)(lambda task: task.signal("paid", timeout="1h")).submit()
    clock.advance("1d")
    assert (run.status, run.describe().attempt) == ("failed", 0)
    run.retry()
    clock.advance("1m")
    run.signal("paid", 7)
    assert run.result() == 7


@pytest.mark.parametrize(("undoes", "status", "last"), [(None, "failed", "react"), ([], "completed", "ship")])
def test_no_automatic_retry_follows_a_compensation(
    app: App, clock: TestApp, undoes: Any, status: str, last: str
) -> None:
    ledger = list[str]()

    @app.task(retries=3)
    def order(task: Task) -> None:
        task.step("charge", ledger.append, "charge")
        try:
            if not task.attempt:
                raise ConnectionError
        except ConnectionError as error:
            task.options(undoes=undoes).step("react", ledger.append, "react")
            raise RuntimeError("no address") from error
        task.step("ship", ledger.append, "ship")

    run = order.submit()
    clock.advance("1h")
    assert (run.status, ledger[-1]) == (status, last)


def test_an_undo_of_a_run_that_never_started_returns_none(app: App, clock: TestApp) -> None:
    order, results = app.task(echo), list[object]()

    def refund() -> str:
        return "refunded"

    @order.after_failure
    def undo(task: Task, _failure: FailedRun) -> None:
        results.append(task.options(undoes=["charge"]).step("refund", refund))
        task.sleep("pause", "1m")

    order.options(delay="1h").submit().cancel()
    clock.advance("5m")
    assert results == [None, None]


def test_a_replay_does_not_move_progress_backwards(app: App, clock: TestApp) -> None:
    chunk, seen = app.task(echo), list[int]()

    @app.task
    def import_file(task: Task) -> None:
        for number in range(1, 4):
            task.options(key=number).run("chunk", chunk.call(number))
            task.progress(10 * number)
            progress = app.find(task.id).describe().progress
            seen.append(progress.percent if progress else 0)

    run = import_file.submit()
    run.result()
    assert seen == sorted(seen) and seen[-1] == 30
    assert (run.describe().child_count, run.describe().finished_child_count) == (3, 3)


def test_a_run_finishes_the_work_of_a_thread_that_it_has_not_joined(app: App, clock: TestApp) -> None:
    has_started, ledger = threading.Event(), list[str]()

    @app.task
    def mail(task: Task) -> None:
        has_started.set()
        task.sleep("pause", "1h")
        ledger.append("mail")

    @app.task
    def order(task: Task) -> None:
        def send() -> None:
            with contextlib.suppress(TaskEnded):
                task.run("mail", mail.call())

        threading.Thread(target=send).start()
        has_started.wait()

    run = order.submit()
    clock.advance("2h")
    assert (run.status, ledger) == ("completed", ["mail"])


def test_version_changes_the_definitions_of_a_task_and_its_handler() -> None:
    def hashes(version: Any) -> set[str]:
        task = App("unused.db").task(version=version)(echo)
        return {task.definition.hash(), task.after_failure(lambda _task, _failure: None).definition.hash()}

    assert len(hashes(None) | hashes(0) | hashes("2") | hashes(2)) == 6
    with pytest.raises(BadValue, match="version"):
        hashes([2])
