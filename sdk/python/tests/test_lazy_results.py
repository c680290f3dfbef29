"""A step does the work of a lazy result, such as a `map`."""

import dataclasses
import io
import itertools
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import AsyncTask, RunFailed, Task, TestApp


@dataclasses.dataclass(frozen=True)
class Report:
    lines: Any


def test_the_items_are_saved(flowfabric_app: TestApp) -> None:
    def count() -> Iterator[int]:
        yield from (1, 2)

    @flowfabric_app.task
    def work(task: Task) -> Any:
        nested = task.step("nested", lambda: {"odd": (filter(None, [0, 1]),), "report": Report(map(str, [1]))})
        counted, mapped = task.step("count", count), task.step("map", map, str, [3])
        task.sleep("pause", "1h")
        return [nested, next(counted), list(mapped)]

    run = work.submit()
    flowfabric_app.advance("2h")
    assert run.result() == [{"odd": [[1]], "report": {"lines": ["1"]}}, 1, ["3"]]


def test_an_error_in_the_iteration_is_retried(flowfabric_app: TestApp) -> None:
    texts = ["1", "one"]

    @flowfabric_app.task(retries=1)
    def work(task: Task) -> Any:
        return task.step("parse", lambda: map(int, [texts.pop()]))

    run = work.submit()
    flowfabric_app.advance("10m")
    assert run.result() == [1]


def test_an_async_task_iterates_where_the_function_ran(flowfabric_app: TestApp) -> None:
    def is_same_thread() -> Any:
        return (threading.get_ident() == caller for caller in [threading.get_ident()])

    async def on_loop() -> Any:
        return is_same_thread()

    @flowfabric_app.task
    async def work(task: AsyncTask) -> Any:
        functions: list[Any] = [is_same_thread, on_loop, lambda: on_loop()]
        return [await task.step(f"step {index}", function) for index, function in enumerate(functions)]

    assert work.run() == [[True]] * 3


def test_a_handle_is_not_read(flowfabric_app: TestApp) -> None:
    file = io.StringIO("line")

    @flowfabric_app.task
    def work(task: Task) -> None:
        task.step("open", lambda: [file, itertools.count()])

    work.run()
    assert file.tell() == 0


def test_an_endless_iterator_fails_the_step(flowfabric_app: TestApp) -> None:
    @flowfabric_app.task(retries=3)
    def work(task: Task) -> None:
        task.step("repeat", lambda: map(bool, itertools.repeat(1)))

    with pytest.raises(RunFailed, match="the map has over 8388608 items"):
        work.run()
