"""Tasks that catch a cancellation request and continue."""

import asyncio
import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from flowfabric import App, AsyncTask, CancelAsked, Run, Task, TestApp


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


def ask(app: TestApp, run: Run[Any], then: str = "0s") -> Run[Any]:
    app.advance()
    run.cancel(ask=True)
    app.advance(then)
    return run


def cancel_parent_of(app: TestApp, child: Any) -> str:
    """Returns the child's status."""

    @app.task(name=f"parent_of_{child.name}")
    def parent(task: Task) -> None:
        task.run("child", child.call())

    run = ask(app, parent.submit(), "1s")
    assert run.status == "cancelled"
    return next(iter(app.runs(parent=run.id))).status


@pytest.mark.parametrize("rule", [None, "once"])
@pytest.mark.parametrize("work", ["step", "start"])
def test_a_child_that_swallows_the_request_cleans_up_and_stops(app: TestApp, rule: Any, work: str) -> None:
    effects: list[str] = []

    @app.task(name=f"mail_{rule}_{work}")
    def mail(task: Task) -> None:
        effects.append("mail")

    @app.task(name=f"swallows_{rule}_{work}", cancellation=rule)
    def child(task: Task) -> None:
        try:
            task.signal("go")
        except Exception:
            task.options(cleanup=True).step("undo", effects.append, "undo")
        if work == "step":
            task.step("mail", effects.append, "mail")
        else:
            task.start("mail", mail.call(), detached=True)

    status = cancel_parent_of(app, child)
    assert (status, effects) == (("completed", ["undo", "mail"]) if rule else ("cancelled", ["undo"]))


def test_a_child_that_ignores_the_errors_of_its_branches_stops(app: TestApp) -> None:
    sent: list[str] = []

    @app.task
    async def in_batches(task: AsyncTask) -> None:
        await asyncio.gather(task.signal("a"), task.signal("b"), return_exceptions=True)
        await asyncio.gather(task.step("c", sent.append, "c"), task.step("d", sent.append, "d"))

    assert (cancel_parent_of(app, in_batches), sent) == ("cancelled", [])


def test_a_child_can_clean_up_on_other_threads(app: TestApp) -> None:
    undone: list[str] = []

    @app.task
    def threaded(task: Task) -> None:
        try:
            task.signal("go")
        finally:
            with ThreadPoolExecutor(1) as pool:
                pool.submit(task.options(cleanup=True).step, "undo", undone.append, "undo").result()

    assert (cancel_parent_of(app, threaded), undone) == ("cancelled", ["undo"])


@pytest.mark.parametrize("is_async", [False, True])
def test_the_queued_branches_of_a_child_get_the_request_before_its_cleanup(app: TestApp, is_async: bool) -> None:
    effects: list[str] = []

    def with_pool(task: Task) -> None:
        with ThreadPoolExecutor(1) as pool:
            first = pool.submit(task.signal, "go")
            for name in "ab":
                pool.submit(task.step, name, effects.append, name)
        try:
            first.result()
        finally:
            task.options(cleanup=True).step("undo", effects.append, "undo")

    async def with_lock(task: AsyncTask) -> None:
        lock = asyncio.Lock()

        async def in_turn(name: str) -> None:
            async with lock:
                await (asyncio.gather(task.step(name, effects.append, name)) if name else task.signal("go"))

        branches = [asyncio.create_task(in_turn(name)) for name in ("", "a", "b")]
        try:
            await asyncio.gather(*branches)
        except CancelAsked:
            await asyncio.wait(branches)
            await task.options(cleanup=True).sleep("replay", "1s")
            await task.options(cleanup=True).step("undo", effects.append, "undo")
            raise

    child = app.task(with_lock) if is_async else app.task(with_pool)
    assert (cancel_parent_of(app, child), effects) == ("cancelled", ["undo"])


@pytest.mark.parametrize("is_async", [False, True])
def test_the_handler_of_a_child_can_wait_for_another_branch(app: TestApp, is_async: bool) -> None:
    effects: list[str] = []

    def joins_thread(task: Task) -> None:
        def listen() -> None:
            try:
                task.signal("go")
            except CancelAsked:
                pool.submit(task.options(cleanup=True).step, "flush", effects.append, "flush").result()
                task.options(cleanup=True).step("undo", effects.append, "undo")
                raise

        with ThreadPoolExecutor(2) as pool:
            pool.submit(listen).result()

    async def joins_branch(task: AsyncTask) -> None:
        stopping = asyncio.Event()

        async def flush() -> None:
            await stopping.wait()
            await task.options(cleanup=True).step("flush", effects.append, "flush")

        writer = asyncio.create_task(flush())
        try:
            await task.signal("go")
        finally:
            stopping.set()
            await writer
            await task.options(cleanup=True).step("undo", effects.append, "undo")

    child = app.task(joins_branch) if is_async else app.task(joins_thread)
    assert (cancel_parent_of(app, child), effects) == ("cancelled", ["flush", "undo"])


@pytest.mark.parametrize("in_handler", [False, True])
def test_a_child_cannot_escape_the_request_by_continuing_as_new(app: TestApp, in_handler: bool) -> None:
    effects: list[str] = []

    @app.task(name=f"restarts_{in_handler}")
    def child(task: Task, is_restarted: bool = False) -> None:
        if is_restarted:
            task.step("ship", effects.append, "ship")
            return
        try:
            task.signal("go")
        except Exception:
            if in_handler:
                task.continue_as_new(True)
        task.continue_as_new(True)

    assert (cancel_parent_of(app, child), effects) == ("cancelled", [])


def test_a_parent_waits_for_the_child_that_its_own_child_has_started(app: TestApp) -> None:
    refunds: list[str] = []

    @app.task
    def room(task: Task) -> None:
        try:
            task.signal("confirmed")
        finally:
            task.options(cleanup=True).sleep("bank", "1s")
            task.options(cleanup=True).step("refund", refunds.append, "room")

    @app.task
    def stay(task: Task) -> None:
        task.start("room", room.call()).result()

    @app.task
    def holiday(task: Task) -> None:
        try:
            task.run("stay", stay.call())
        finally:
            task.options(cleanup=True).step("refund", refunds.append, "holiday")

    assert (ask(app, holiday.submit(), "1m").status, refunds) == ("cancelled", ["room", "holiday"])


@pytest.mark.parametrize("is_async", [False, True])
def test_a_parent_can_wait_again_for_a_started_child(app: TestApp, is_async: bool) -> None:
    @app.task(name=f"ship_{is_async}")
    def ship(task: Task) -> str:
        task.sleep("transit", "1h")
        return "delivered"

    def order(task: Task) -> str:
        shipment = task.start("ship", ship.call())
        try:
            return shipment.result()
        except CancelAsked:
            task.step("apologize", str)
            return shipment.result()

    async def order_async(task: AsyncTask) -> str:
        shipment = await task.start("ship", ship.call())
        with contextlib.suppress(CancelAsked):
            await shipment.result()
        return await shipment.result()

    define = app.task(cancellation="once")
    parent = define(order_async) if is_async else define(order)
    assert ask(app, parent.submit(), "1h").result(timeout=120) == "delivered"


def test_with_all_a_started_child_finishes_before_its_result_raises(app: TestApp) -> None:
    @app.task()
    def export(task: Task) -> str:
        with contextlib.suppress(CancelAsked):
            task.signal("more rows")
        return "partial"

    @app.task(cancellation="all")
    def report(task: Task) -> str:
        child = task.start("export", export.call())
        with contextlib.suppress(CancelAsked):
            child.result()
        return child.result()

    assert ask(app, report.submit()).result(timeout=120) == "partial"


@pytest.mark.parametrize(
    ("cleanup", "child_s", "first"), [(True, 29, "child"), (True, 31, "parent"), (False, 1, "parent")]
)
def test_a_marked_step_waits_for_a_started_child(app: TestApp, cleanup: bool, child_s: int, first: str) -> None:
    refunds: list[str] = []

    @app.task(name=f"hotel_{child_s}")
    def hotel(task: Task) -> None:
        try:
            task.signal("confirmed")
        finally:
            task.options(cleanup=True).sleep("bank", child_s)
            task.options(cleanup=True).step("refund", refunds.append, "child")

    @app.task(name=f"trip_{child_s}", cancellation="once")
    def trip(task: Task) -> None:
        try:
            task.start("hotel", hotel.call()).result()
        finally:
            task.options(cleanup=cleanup).step("refund", refunds.append, "parent")

    assert ask(app, trip.submit(), "1m").status == "cancelled"
    assert (refunds[0], sorted(refunds)) == (first, ["child", "parent"])


@pytest.mark.parametrize(("cleanup", "status"), [(False, "completed"), (True, "cancelled")])
def test_only_an_ordinary_step_restores_the_retries(app: TestApp, cleanup: bool, status: str) -> None:
    @app.task(name=f"subscription_{status}", retries=2, backoff=["1m"], cancellation="once")
    async def subscription(task: AsyncTask) -> None:
        if task.attempt == 1:
            raise ConnectionError("before the replay reaches the request")
        try:
            await task.signal("period ended")
        except CancelAsked:
            await task.step("notify", str)
        await task.options(cleanup=cleanup).step("read usage", str)
        if task.attempt == 0:
            raise ConnectionError("after the step")

    assert ask(app, subscription.submit(), "1h").status == status


@pytest.mark.parametrize("ending", ["after_failure", "restart"])
def test_a_started_child_cleans_up_before_a_failure_handler_or_a_restart(app: TestApp, ending: str) -> None:
    effects: list[str] = []

    @app.task(name=f"seat_{ending}")
    def seat(task: Task) -> None:
        try:
            task.signal("confirmed")
        finally:
            task.options(cleanup=True).sleep("bank", "1s")
            task.options(cleanup=True).step("refund", effects.append, "child")

    @app.task(name=f"flight_{ending}", cancellation="once")
    def flight(task: Task, is_restarted: bool = False) -> None:
        if is_restarted:
            effects.append(ending)
            return
        try:
            task.start("seat", seat.call()).result()
        except CancelAsked:
            if ending == "restart":
                task.continue_as_new(True)
            raise

    def notify(task: Task, failure: Any) -> None:
        effects.append(ending)

    if ending == "after_failure":
        flight.after_failure(notify)
    ask(app, flight.submit(), "2s")
    assert effects == ["child", ending]


@pytest.mark.parametrize(("then", "code"), [("ask", "ignored"), ("publish", "ignored"), ("continue", "repeated")])
def test_a_run_that_has_declined_warns_about_further_requests(app: TestApp, then: str, code: str) -> None:
    @app.task(name=f"declines_{then}", cancel_on="stop", cancellation="once")
    def declines(task: Task, is_restarted: bool = False) -> None:
        if is_restarted:
            return
        with contextlib.suppress(CancelAsked):
            task.signal("first")
        task.signal("second")
        task.continue_as_new(True)

    run = ask(app, declines.options(subject=then).submit())
    assert not run.describe().warnings
    if then == "ask":
        run.cancel(ask=True)
    elif then == "publish":
        app.publish("stop", subject=then)
    else:
        run.signal("second")
    app.advance()
    assert [warning.code for warning in run.describe().warnings] == [f"cancellation_{code}"]
