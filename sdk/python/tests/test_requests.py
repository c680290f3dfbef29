"""Exposed values, and requests with replies."""

import asyncio
import threading
from dataclasses import dataclass
from typing import Any

import pytest
from flowfabric import (
    App,
    AsyncTask,
    BadValue,
    CancelAsked,
    RequestRejected,
    RequestUnanswered,
    RunCancelled,
    RunFailed,
    StepFailed,
    Task,
    TestApp,
)
from helpers import until

LONG = "5m"


@dataclass
class Item:
    cents: int


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> str:
    return str(tmp_path_factory.mktemp("store") / "app.db")


@pytest.fixture
def app(store: str) -> App:
    return App(store)


def sync_cart(task: Task) -> int:
    total = 0
    for turn in range(3):
        try:
            request = task.options(key=turn).request("add", Item)
        except Exception:
            return -1
        if request.value.cents < 0:
            request.reject("negative")
        else:
            total += request.value.cents
            task.expose("total", Item(total))
        request.reply(Item(total))
    return total


async def async_cart(task: AsyncTask) -> int:
    total = 0
    for turn in range(3):
        try:
            request = await task.options(key=turn).request("add", Item)
        except Exception:
            return -1
        if request.value.cents < 0:
            await request.reject("negative")
        else:
            total += request.value.cents
            task.expose("total", Item(total))
        await request.reply(Item(total))
    return total


@pytest.mark.parametrize("function", [sync_cart, async_cart])
def test_replies_rejections_and_repeats(app: App, function: Any) -> None:
    run = app.task(function).submit()
    assert run.value("total") is None
    with pytest.raises(TimeoutError, match="has not exposed 'total'"):
        run.value("total", timeout="10ms")
    with pytest.raises(TimeoutError, match="key='a&b'"):
        run.request("add", Item(5), key="a&b", timeout="10ms")
    with app.worker():
        assert run.value("total", Item, LONG) == Item(5)
        with pytest.raises(RequestRejected, match="cents"):
            run.request("add", {"cents": "many"}, timeout=LONG)
        with pytest.raises(RequestRejected, match=r"^negative$"):
            run.request("add", Item(-1), timeout=LONG)
        assert asyncio.run(run.arequest("add", Item(2), kind=Item, timeout=LONG)) == Item(7)
        assert asyncio.run(run.avalue("total")) == {"cents": 7}
        assert run.result(LONG) == 7
    assert run.request("add", Item(99), key="a&b") == {"cents": 5}
    assert run.value("other", timeout="1h") is None
    with pytest.raises(RequestUnanswered, match="completed"):
        run.request("add", Item(1), timeout="1h")


def test_concurrent_callers_get_their_own_replies_across_continue_as_new(app: App) -> None:
    @app.task
    def doubler(task: Task) -> None:
        for turn in range(7):
            request = task.options(key=turn).request("double", int)
            if request.value < 0:
                break
            request.reply(2 * request.value)
        task.continue_as_new()

    async def call_all() -> list[int]:
        return await asyncio.gather(*(run.arequest("double", number, timeout=LONG) for number in range(30)))

    with app.worker():
        run = doubler.submit()
        with pytest.raises(RequestUnanswered, match="continued as new"):
            run.request("double", -1, timeout=LONG)
        assert asyncio.run(call_all()) == list(range(0, 60, 2))


def test_a_replay_keeps_the_newest_value_and_a_retry_replaces_it(app: App) -> None:
    divisor = 0

    @app.task(retries=0)
    def importer(task: Task) -> None:
        task.expose("rows", 0)
        task.step("load", task.expose, "rows", 10)
        task.signal("go")
        try:
            task.step("divide", lambda: 1 / divisor)
        except StepFailed:
            task.expose("stage", "failed")
            raise
        task.expose("stage", "done")

    with app.worker():
        run = importer.submit()
        until(lambda: run.status == "awaiting_signal")
        run.signal("go")
        with pytest.raises(RunFailed):
            run.result(LONG)
        assert (run.value("rows"), run.value("stage")) == (10, "failed")
        divisor = 1
        run.retry()
        run.result(LONG)
        assert (run.value("rows"), run.value("stage")) == (10, "done")
    run.retry(fresh=True, rerun=True)
    assert run.value("rows") is None


def test_a_bad_request_does_not_interrupt_a_running_step(app: App) -> None:
    was_decoded, calls = threading.Event(), list[int]()

    @dataclass
    class Positive:
        number: int

        def __post_init__(self) -> None:
            was_decoded.set()
            assert self.number > 0

    async def work() -> None:
        calls.append(1)
        await asyncio.to_thread(was_decoded.wait)
        await asyncio.sleep(0.1)

    @app.task
    async def busy(task: AsyncTask) -> None:
        _, request = await asyncio.gather(task.step("work", work), task.request("ask", Positive))
        await request.reply()

    with app.worker():
        run = busy.submit()
        until(lambda: calls)
        with pytest.raises(RequestRejected):
            run.request("ask", {"number": 0}, timeout=LONG)
        assert run.request("ask", {"number": 1}, timeout=LONG) is None
    assert calls == [1]


def test_a_request_that_only_the_loser_of_a_race_took_is_carried_over(app: App) -> None:
    @app.task
    async def racer(task: AsyncTask, is_first: bool) -> None:
        asked = asyncio.create_task(task.request("ask"))
        if is_first:
            await task.signal("next")
            task.continue_as_new(False)
        await (await asked).reply("second")

    with app.worker():
        run = racer.submit(True)
        with pytest.raises(TimeoutError):
            run.request("ask", key="once", timeout=0)
        run.signal("next")
        assert run.request("ask", key="once", timeout=LONG) == "second"


def test_a_task_can_reply_while_it_is_being_cancelled(app: App) -> None:
    @app.task(cancellation="all")
    def polite(task: Task) -> None:
        request = task.request("ask")
        task.expose("taken", True)
        try:
            task.request("never")
        except CancelAsked:
            request.reply("goodbye")
            raise

    with app.worker():
        run = polite.submit()
        with pytest.raises(TimeoutError):
            run.request("ask", key="once", timeout=0)
        assert run.value("taken", timeout=LONG)
        run.cancel(ask=True)
        with pytest.raises(RunCancelled):
            run.result(LONG)
    assert run.request("ask", key="once") == "goodbye"


def test_limits(app: App) -> None:
    name, largest = "é/?% " + "n" * 122, "v" * 65_534
    invalid: list[tuple[Any, Any]] = [(name + "n", 1), ("", 1), (7, 1), ("\0", 1), (name, largest + "v"), (name, ...)]

    @app.task(retries=0)
    def full(task: Task) -> None:
        request = task.request(name)
        for arguments in invalid:
            with pytest.raises(BadValue):
                task.expose(*arguments)
        for other in [name, *map(str, range(99))]:
            task.expose(other, request.value if other == name else 0)
        with pytest.raises(BadValue):
            task.expose("one too many", 1)
        with pytest.raises(BadValue):
            request.reply(largest + "v")
        request.reply(request.value)

    with app.worker():
        run = full.submit()
        for arguments in invalid:
            with pytest.raises(BadValue):
                run.request(*arguments)
        with pytest.raises(BadValue):
            run.request(name, key="k" * 257)
        with pytest.raises(BadValue):
            run.value(name, "30s")
        assert run.request(name, largest, key="k" * 256, timeout=LONG) == run.value(name) == largest


def test_a_batch_exposes_to_each_of_its_runs(app: App) -> None:
    @app.task(batch=2, batch_wait="1h")
    def flush(task: Task, items: list[int]) -> None:
        task.expose("size", len(items))

    with app.worker():
        assert [run.value("size", timeout=LONG) for run in [flush.submit(1), flush.submit(2)]] == [2, 2]


def test_the_wait_follows_the_test_clock_and_the_caller_real_time(app: App) -> None:
    @app.task
    def session(task: Task) -> None:
        task.request("hello").reply("hi")
        try:
            task.request("more", timeout="1h")
        except TimeoutError:
            task.expose("idle", True)

    with TestApp() as test:
        run = session.submit()
        assert run.request("hello", timeout=LONG) == "hi"
        test.advance("59m")
        with pytest.raises(TimeoutError):
            run.value("idle", timeout="10ms")
        test.advance("1m")
        assert run.value("idle") is True
