"""Where a cancellation request is raised, and that cleanup runs to its end."""

import asyncio
import itertools
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, CancelAsked, Run, RunCancelled, StepFailed, Task, TestApp
from helpers import until


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


@pytest.fixture
def effects() -> list[str]:
    return []


def cancel(app: TestApp, run: Run[Any], then: str = "0s") -> None:
    """Asks the run to cancel once it is suspended, and checks that it ends as cancelled."""
    app.advance()
    run.cancel("unwanted", ask=True)
    app.advance(then)
    with pytest.raises(RunCancelled, match="unwanted"):
        run.result(timeout=120)


def statuses(run: Run[Any]) -> dict[str, str]:
    return {step.name: step.status for step in run.steps()}


def fail() -> None:
    raise ConnectionError("503")


def test_a_run_that_never_started_is_cancelled_at_once(app: TestApp, effects: list[str]) -> None:
    @app.task
    def postponed(task: Task) -> None:
        effects.append("called")

    cancel(app, postponed.options(delay="1h").submit())
    assert effects == []


@pytest.mark.parametrize("kind", ["sleep", "signal", "approval", "retrying", "throttled"])
def test_whatever_is_waiting_raises_without_another_attempt(app: TestApp, effects: list[str], kind: str) -> None:
    app.limit("hourly", per={"1h": 1})

    @app.task(name=f"waits_in_{kind}")
    def waits(task: Task) -> None:
        try:
            if kind == "sleep":
                task.sleep("wait", "1h")
            elif kind == "signal":
                task.signal("wait")
            elif kind == "approval":
                task.approval("wait", "Go?")
            elif kind == "retrying":
                task.options(retries=5, backoff=["1h"]).step("wait", lambda: (effects.append("try"), fail()))
            else:
                task.options(limits=["hourly"]).step("first", effects.append, "try")
                task.options(limits=["hourly"]).step("wait", effects.append, "second")
        except CancelAsked:
            task.options(cleanup=True).sleep("resume", "2h")
            task.options(cleanup=True).step("undo", effects.append, "undo")
            raise

    cancel(app, waits.submit(), "2h")
    assert effects == (["try", "undo"] if kind in ("retrying", "throttled") else ["undo"])


def test_a_run_between_attempts_is_invoked_once_and_not_retried(app: TestApp, effects: list[str]) -> None:
    @app.task(retries=5, backoff=["1h"])
    def webhook(task: Task) -> None:
        effects.append("call")
        fail()

    run = webhook.submit()
    app.advance()
    run.cancel(ask=True)
    app.advance()
    assert (run.status, effects) == ("cancelled", ["call", "call"])
    assert [warning.code for warning in run.describe().warnings] == ["invoked_for_request"]


def test_a_batch_item_between_attempts_is_cancelled_at_once(app: TestApp, effects: list[str]) -> None:
    @app.task(batch=2, retries=5, backoff=["1h"])
    def flush(task: Task, items: list[str]) -> None:
        effects.extend(items)
        raise ConnectionError

    run = flush.submit("item")
    app.advance("1m")
    run.cancel(ask=True)
    assert (run.status, effects) == ("cancelled", ["item"])


def test_a_retry_resets_a_step_that_was_cancelled_between_attempts(app: TestApp, effects: list[str]) -> None:
    def send() -> None:
        effects.append("call")
        raise ConnectionError

    @app.task(retries=1, backoff=["1h"])
    def notify_once_more(task: Task) -> None:
        task.step("send", send)

    run = notify_once_more.submit()
    app.advance()
    run.cancel()
    run.retry(force=True)
    app.advance()
    assert (run.status, effects) == ("retrying", ["call", "call"])


@pytest.mark.parametrize(
    ("rule", "expected"), [("once", ["handler", "later", "marked"]), ("all", ["handler", "marked"])]
)
def test_the_rule_decides_which_later_steps_run(
    app: TestApp, effects: list[str], rule: Any, expected: list[str]
) -> None:
    @app.task(name=f"rule_{rule}", cancellation=rule)
    def order(task: Task) -> None:
        try:
            try:
                task.signal("paid")
            except CancelAsked:
                task.options(cleanup=rule == "all").step("handler", effects.append, "handler")
            task.step("later", effects.append, "later")
            raise CancelAsked("unwanted")
        finally:
            task.options(cleanup=True).sleep("resume", "1h")
            task.options(cleanup=True).step("marked", effects.append, "marked")

    cancel(app, order.submit(), "1h")
    assert effects == expected


def test_a_cleanup_step_keeps_its_retries(app: TestApp, effects: list[str]) -> None:
    def refund() -> None:
        effects.append("refund")
        if len(effects) < 3:
            fail()

    @app.task(cancellation="once")
    def trip(task: Task) -> None:
        try:
            task.step("book", fail)
        except StepFailed:
            task.options(retries=5, backoff=["1h"]).step("refund", refund)
        task.signal("rebook")

    cancel(app, trip.submit(), "2h")
    assert effects == ["refund"] * 3


def test_a_wait_in_the_handler_of_a_timeout_is_not_cleanup(app: TestApp) -> None:
    @app.task
    def escalate(task: Task) -> None:
        try:
            task.signal("answer", timeout=0)
        except TimeoutError:
            task.approval("manager", "Well?")

    cancel(app, escalate.submit())


@pytest.mark.parametrize("rule", ["once", "all"])
@pytest.mark.parametrize("join", ["gather", "wait", "group"])
def test_every_branch_finishes_its_cleanup(app: TestApp, effects: list[str], rule: Any, join: str) -> None:
    @app.task(name=f"branches_{rule}_{join}", cancellation=rule)
    async def trip(task: AsyncTask) -> None:
        async def book(what: str, hours: int) -> None:
            cleanup = task.options(key=what, cleanup=rule == "all")
            try:
                await task.signal(what)
            except CancelAsked:
                await cleanup.sleep("bank", hours * 3600)
                await cleanup.step("refund", effects.append, what)
                raise

        bookings = [book("flight", 1), book("hotel", 3), book("car", 2)]
        if join == "gather":
            await asyncio.gather(*bookings)
        elif join == "wait":
            raise (await asyncio.gather(*bookings, return_exceptions=True))[0] or AssertionError
        else:
            async with asyncio.TaskGroup() as group:
                for booking in bookings:
                    group.create_task(booking)

    cancel(app, trip.submit(), "4h")
    assert effects == ["flight", "car", "hotel"]


def test_the_sibling_in_a_group_can_catch_cancelled_error(app: TestApp, effects: list[str]) -> None:
    @app.task
    async def grouped(task: AsyncTask) -> None:
        async def hold() -> None:
            try:
                await task.signal("second")
            except asyncio.CancelledError:
                await task.options(cleanup=True).step("release", effects.append, "release")
                raise

        async with asyncio.TaskGroup() as group:
            group.create_task(task.signal("first"))
            group.create_task(hold())

    cancel(app, grouped.submit())
    assert effects == ["release"]


@pytest.mark.parametrize("late", ["", "flight", "hotel"])
def test_every_thread_gets_the_request(app: TestApp, effects: list[str], late: str) -> None:
    invocations = itertools.count()

    @app.task(name=f"threaded-{late}")
    def threaded(task: Task) -> None:
        is_replay, started = next(invocations) > 0, threading.Barrier(2)

        def book(what: str) -> None:
            started.wait()
            if is_replay and what == late:
                time.sleep(0.3)
            try:
                task.signal(what)
            except CancelAsked:
                task.options(cleanup=True, key=what).step("refund", effects.append, what)
                raise

        with ThreadPoolExecutor(2) as pool:
            list(pool.map(book, ["flight", "hotel"]))

    cancel(app, threaded.submit())
    assert sorted(effects) == ["flight", "hotel"]


def test_a_branch_that_swallows_the_request_leaves_the_others_waiting(app: TestApp) -> None:
    @app.task(cancellation="once")
    async def stubborn(task: AsyncTask) -> list[str]:
        async def listen(name: str) -> str:
            try:
                return await task.signal(name, str)
            except CancelAsked:
                return "asked"

        return list(await asyncio.gather(listen("a"), listen("b")))

    run = stubborn.submit()
    app.advance()
    run.cancel(ask=True)
    app.advance()
    run.signal("b", "signal")
    assert run.result(timeout=120) == ["asked", "signal"]


def test_no_step_starts_beside_cleanup(app: TestApp, effects: list[str]) -> None:
    @app.task(cancellation="once")
    async def pair(task: AsyncTask) -> None:
        async def first() -> None:
            try:
                await task.signal("paid")
            except CancelAsked:
                await task.sleep("bank", "2h")
                await asyncio.gather(task.step("refund", effects.append, "refund"))
                raise

        async def second() -> None:
            await task.sleep("pack", "1h")
            await task.step("ship", effects.append, "ship")

        await asyncio.gather(first(), second())

    cancel(app, pair.submit(), "2h")
    assert effects == ["refund"]


@pytest.mark.parametrize("how", ["run", "all", "start"])
def test_children_are_asked_too(app: TestApp, effects: list[str], how: str) -> None:
    @app.task(name=f"child_of_{how}")
    def booking(task: Task, depth: int) -> None:
        try:
            task.run("inner", booking.call(depth - 1)) if depth else task.signal("confirmed")
        except CancelAsked:
            task.options(cleanup=True).sleep("bank", "5s")
            task.options(cleanup=True).step("refund", effects.append, f"child {depth}")
            raise

    @app.task(name=f"parent_with_{how}")
    def parent(task: Task) -> None:
        try:
            if how == "run":
                task.run("hotel", booking.call(1))
            elif how == "all":
                task.all("hotels", [booking.call(1), booking.call(7)], concurrency=1)
            else:
                task.start("hotel", booking.call(1))
                task.signal("paid")
        except CancelAsked:
            task.options(cleanup=True).step("refund", effects.append, "parent")
            raise

    cancel(app, parent.submit(), "20s")
    assert effects == (["parent", "child 0", "child 1"] if how == "start" else ["child 0", "child 1", "parent"])


def test_a_parent_waits_30_seconds_for_its_child(app: TestApp, effects: list[str]) -> None:
    @app.task
    def slow_child(task: Task) -> None:
        task.options(cleanup=True).sleep("busy", "1d")

    @app.task
    async def impatient_parent(task: AsyncTask) -> None:
        try:
            await asyncio.gather(task.signal("paid"), task.run("child", slow_child.call()))
        except CancelAsked:
            await task.options(cleanup=True).step("refund", effects.append, "refund")
            raise

    run = impatient_parent.submit()
    app.advance()
    run.cancel(ask=True)
    app.advance("29s")
    assert effects == []
    app.advance("2s")
    assert (effects, run.status) == (["refund"], "cancelled")
    app.advance("6m")
    assert [child.status for child in app.runs(parent=run.id)] == ["sleeping"]  # its cleanup is spared


def test_a_running_step_is_saved_before_the_wait_beside_it_raises(tmp_path: Path, effects: list[str]) -> None:
    app, may_return = App(tmp_path / "runs.db"), threading.Event()

    def charge() -> None:
        may_return.wait(120)
        effects.append("charge")

    @app.task
    async def order(task: AsyncTask) -> None:
        try:
            await asyncio.gather(task.signal("stock"), task.step("charge", charge))
        except CancelAsked:
            await task.options(cleanup=True).step("refund", effects.append, "refund")
            raise

    with app.worker(grace="1h"):
        run = order.submit()
        until(lambda: "stock" in statuses(run))
        run.cancel(ask=True)
        until(lambda: statuses(run).get("charge") == "running")
        may_return.set()
        with pytest.raises(RunCancelled):
            run.result(timeout=120)
    assert (effects, statuses(run)["charge"]) == (["charge", "refund"], "completed")


def test_a_run_completes_if_its_last_step_was_running(app: TestApp) -> None:
    @app.task
    def last_step(task: Task) -> str:
        task.step("ask", lambda: app.find(task.id).cancel(ask=True))
        return "done"

    assert last_step.submit().result(timeout=120) == "done"


def test_a_step_that_outlasts_the_grace_period_is_interrupted(tmp_path: Path, effects: list[str]) -> None:
    app = App(tmp_path / "runs.db")

    async def hang() -> None:
        effects.append("started")
        try:
            await asyncio.Event().wait()
        finally:
            effects.append("stopped")

    @app.task(cancellation="once")
    async def order(task: AsyncTask) -> None:
        try:
            await task.step("hang", hang)
        finally:
            await task.step("release", effects.append, "release")

    with app.worker(grace="50ms"):
        run = order.submit()
        until(lambda: effects)
        run.cancel(ask=True)
        with pytest.raises(RunCancelled):
            run.result(timeout=120)
    assert (effects, statuses(run)["hang"]) == (["started", "stopped", "release"], "interrupted")


def test_a_sync_step_that_outlasts_the_grace_period_is_interrupted(tmp_path: Path, effects: list[str]) -> None:
    app, may_return = App(tmp_path / "runs.db"), threading.Event()

    def hang() -> None:
        effects.append("started")
        may_return.wait()

    @app.task
    def order(task: Task) -> None:
        try:
            task.step("hang", hang)
        finally:
            task.options(cleanup=True).step("release", effects.append, "release")

    with app.worker(grace="50ms", threads=1):
        run = order.submit()
        until(lambda: effects)
        run.cancel(ask=True)
        with pytest.raises(RunCancelled):
            run.result(timeout=120)
        may_return.set()
    assert (effects, statuses(run)["hang"]) == (["started", "release"], "interrupted")
    assert (run.preview_retry().fresh, run.preview_retry().from_step) == (True, None)


@pytest.mark.parametrize("join", ["gather", "group"])
def test_a_wait_beside_an_endless_step_raises_after_the_grace_period(tmp_path: Path, join: str) -> None:
    app = App(tmp_path / "runs.db")

    @app.task
    async def monitor(task: AsyncTask) -> None:
        branches = [task.step("poll", asyncio.Event().wait), task.signal("stop")]
        if join == "gather":
            await asyncio.gather(*branches)
        async with asyncio.TaskGroup() as group:
            for branch in branches:
                group.create_task(branch)

    with app.worker(grace="50ms"):
        run = monitor.submit()
        until(lambda: "stop" in statuses(run))
        run.cancel(ask=True)
        with pytest.raises(RunCancelled):
            run.result(timeout=120)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_step_that_times_out_after_the_grace_period_raises_the_request(tmp_path: Path, is_async: bool) -> None:
    app, may_return = App(tmp_path / "runs.db"), threading.Event()

    def hang(task: Task) -> None:
        app.find(task.id).cancel(ask=True)
        task.progress(1)  # the response carries the request
        may_return.wait(120)

    async def hang_async(task: AsyncTask) -> None:
        await asyncio.to_thread(lambda: app.find(task.id).cancel(ask=True))
        await task.progress(1)
        await asyncio.Event().wait()

    @app.task
    def order(task: Task) -> None:
        task.options(retries=0, timeout="3s").step("hang", hang, task)

    @app.task
    async def order_async(task: AsyncTask) -> None:
        await asyncio.gather(*(task.options(retries=0, timeout="3s").step(name, hang_async, task) for name in "ab"))

    with app.worker(grace="10ms"):
        run = order_async.submit() if is_async else order.submit()
        try:
            with pytest.raises(RunCancelled):
                run.result(timeout=120)
        finally:
            may_return.set()


def test_invalid_options_are_rejected(app: TestApp) -> None:
    rule: Any = "never"
    with pytest.raises(BadValue, match="cancellation: 'never' is not valid"):
        app.task(cancellation=rule)


def test_a_retry_reopens_the_wait_that_received_the_request(app: TestApp) -> None:
    calls = []

    @app.task()
    def reopened(task: Task) -> int:
        task.step("before", calls.append, 1)
        return task.signal("go", int)

    run = reopened.submit()
    until(lambda: run.status == "awaiting_signal")
    run.cancel(ask=True)
    with pytest.raises(RunCancelled):
        run.result()
    run.retry(force=True)
    run.signal("go", 7)
    assert (run.result(), calls) == (7, [1])


def test_a_wait_that_times_out_after_the_request_still_raises_it(tmp_path: Path, effects: list[str]) -> None:
    app = App(tmp_path / "runs.db")

    @app.task
    def order(task: Task) -> None:
        try:
            task.signal("shipped", timeout="1h")
        except CancelAsked:
            task.options(cleanup=True).step("refund", effects.append, "refund")
            raise

    with TestApp(app) as test:
        run = order.submit()
        test.advance()
        test.client.request("POST", "/v1/tasks/order/pause", b"{}")
        run.cancel(ask=True)
        test.advance("2h")
        test.client.request("POST", "/v1/tasks/order/resume", b"{}")
        test.advance("1m")
        assert (run.status, effects) == ("cancelled", ["refund"])


def test_a_branch_of_a_childs_cleanup_can_wait_after_its_own_error(app: TestApp, effects: list[str]) -> None:
    @app.task(cancellation="once")
    async def refunding_child(task: AsyncTask) -> None:
        async def refund() -> None:
            try:
                await task.options(retries=0).step("refund", fail)
            except StepFailed:
                await task.sleep("pause", "5s")
                await task.step("voucher", effects.append, "voucher")

        try:
            await task.signal("shipped")
        except CancelAsked:
            await asyncio.gather(refund())
            raise

    @app.task
    async def refunding_parent(task: AsyncTask) -> None:
        await task.run("child", refunding_child.call())

    cancel(app, refunding_parent.submit(), then="10s")
    assert effects == ["voucher"]
