"""Child handles, bounded fan-out, continuing as new, streams and batches."""

import dataclasses
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, RunFailed, StepFailed, Task, TestApp, current_step, current_task
from helpers import log_of

shop = App("never-opened.db")


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(shop) as test:
        yield test


@shop.task
def square(task: Task, number: int) -> int:
    task.sleep("compute", "1h")
    if number < 0:
        raise ValueError("negative")
    return number * number


def test_child_handles(app: TestApp) -> None:
    @app.task
    def plain(task: Task) -> list[Any]:
        child = task.start("first", square.call(2))
        return [task.run("second", square.call(3)), child.result(), child.result(), child.id]

    @app.task
    async def awaited(task: AsyncTask) -> list[Any]:
        child = await task.start("first", square.call(2))
        return [await task.run("second", square.call(3)), await child.result(), await child.result(), child.id]

    runs = [plain.submit(), awaited.submit()]
    app.advance("1h")
    for run in runs:
        *results, child_id = run.result()
        assert (results, app.find(child_id).describe().parent) == ([9, 4, 4], run.id)


def test_only_a_detached_child_outlives_its_parent(app: TestApp) -> None:
    @app.task
    def launch(task: Task) -> list[str]:
        return [task.options(key=n).start("child", square.call(2), detached=bool(n)).id for n in range(2)]

    children = launch.run()
    app.advance("1h")
    assert [app.find(child).status for child in children] == ["cancelled", "completed"]


def test_bounded_fan_out_with_partial_results(app: TestApp) -> None:
    @app.task
    def squares(task: Task) -> list[Any]:
        results = task.all("square", (square.call(n) for n in (1, -2, 3, 4, 5)), concurrency=2, return_exceptions=True)
        return [result.error_type if isinstance(result, StepFailed) else result for result in results]

    run, started = squares.submit(), []
    for _ in range(3):
        app.advance()
        started.append(len(run.steps()))
        app.advance("1h")
    assert (started, run.result()) == ([2, 4, 5], [1, "ValueError", 9, 16, 25])


def test_continue_as_new_keeps_the_run_and_its_unread_signals(app: TestApp) -> None:
    keys: list[str] = []

    @app.task
    def chat(task: Task, heard: list[str]) -> list[str]:
        try:
            message = task.signal("chat", str)
            task.emit(message)
            if message != "bye":
                task.continue_as_new([*heard, message])
        finally:
            task.step("save", lambda: keys.append(current_step().idempotency_key))
        return heard

    run = chat.options(delay="1m").submit([])
    for message in ("one", "two", "bye"):
        run.signal("chat", message)
    app.advance("1m")
    assert (run.result(), len(set(keys))) == (["one", "two"], 3)
    assert [event.value for event in run.stream()] == ["one", "two", "bye"]


def test_signals_returns_what_is_unread_and_is_saved(app: TestApp) -> None:
    @app.task
    def inbox(task: Task) -> list[Any]:
        first, rest = task.signal("chat", str), task.options(key=1).signals("chat", str)
        task.sleep("think", "1h")
        return [first, rest, task.options(key=2).signals("chat", str), task.options(key=3).signals("chat")]

    run = inbox.options(delay="1m").submit()
    for message in ("a", "b", 7, "c"):
        run.signal("chat", message)
    app.advance("2m")
    run.signal("chat", "d")
    app.advance("1h")
    assert run.result() == ["a", ["b", "c"], ["d"], []]
    assert log_of(app, run.id).count("7 is not a valid str") == 1


def test_events_appear_once_and_a_retried_step_resets_its_own(app: TestApp) -> None:
    def answer() -> None:
        current_task().emit(f"token {current_step().attempt}")
        if current_step().attempt == 0:
            raise OSError

    @app.task(retries=1)
    def agent(task: Task) -> None:
        task.emit("thinking")
        task.step("answer", answer)
        task.sleep("rest", "1h")
        task.emit("x" * 65_534)
        with pytest.raises(BadValue, match="65,537 bytes"):
            task.emit("x" * 65_535)

    run = agent.submit()
    app.advance("2h")
    run.result()
    events = [(event.step, "reset" if event.reset else event.value[:8]) for event in run.stream()]
    steps = [("answer", "token 0"), ("answer", "reset"), ("answer", "token 1")]
    assert events == [(None, "thinking"), *steps, (None, "x" * 8)]


@dataclasses.dataclass
class Event:
    number: int


def test_a_batch_retries_only_its_failed_items(app: TestApp) -> None:
    batches: list[list[int]] = []

    @app.task(batch=3, batch_wait="5s", retries=1)
    def flush(task: Task, events: list[Event]) -> list[Event | Exception]:
        batches.append(sorted(event.number for event in events))
        return [ValueError("odd one") if event.number == 1 else event for event in events]

    runs = [flush.submit(Event(number)) for number in range(3)]
    app.advance("1m")
    runs.append(flush.submit(Event(3)))
    app.advance("4s")
    assert batches == [[0, 1, 2], [1]]
    app.advance("1s")
    assert [runs[number].result() for number in (0, 2, 3)] == [Event(0), Event(2), Event(3)]
    with pytest.raises(RunFailed, match="odd one"):
        runs[1].result()
    with pytest.raises(BadValue, match="is not a valid Event"):
        flush.submit(7)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("mistake", "message"), [("raises", "no database"), ("short", "a list of 1"), ("step", "cannot have steps")]
)
def test_a_mistake_fails_every_item_of_a_batch(app: TestApp, mistake: str, message: str) -> None:
    @app.task(name=mistake, batch=2, retries=0)
    async def flush(task: AsyncTask, items: list[int]) -> list[int]:
        if mistake == "raises":
            raise OSError("no database")
        return [await task.step("write", int) if mistake == "step" else 1]

    for run in [flush.submit(1), flush.submit(2)]:
        with pytest.raises(RunFailed, match=message):
            run.result()
