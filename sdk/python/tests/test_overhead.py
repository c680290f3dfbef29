"""The shortcuts that keep short runs cheap don't change what is submitted or leave work for the garbage collector."""

import gc
import uuid
import weakref
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, BadValue, Task
from helpers import until


def test_a_finished_async_run_is_freed_without_the_garbage_collector(tmp_path: Path) -> None:
    app = App(str(tmp_path / "tasks.db"))
    tasks: list[weakref.ref[AsyncTask]] = []

    @app.task()
    async def remember(task: AsyncTask) -> None:
        tasks.append(weakref.ref(task))

    gc.disable()
    try:
        with app.worker():
            remember.run()
            remember.run()  # the worker's threads may still refer to the latest run
            until(lambda: tasks[0]() is None)
    finally:
        gc.enable()


def test_consecutive_calls_keep_their_own_task_options_and_input(tmp_path: Path) -> None:
    app = App(str(tmp_path / "tasks.db"))

    @app.task()
    def first(task: Task, number: int) -> str:
        return f"first {number} {task.tags}"

    @app.task()
    def second(task: Task, number: int) -> str:
        return f"second {number} {task.tags}"

    tagged = first.options(tags={"a": "b"})
    runs = first.submit_many([first.call(0), first.call(1), tagged.call(2), first.call(number=3), second.call(4)])
    with app.worker():
        results = [run.result() for run in runs]
    assert results == ["first 0 {}", "first 1 {}", "first 2 {'a': 'b'}", "first 3 {}", "second 4 {}"]
    ids = [uuid.UUID(run.id.partition(".")[2]) for run in runs]
    assert ids == sorted(set(ids))
    assert {run_id.version for run_id in ids} == {7}
    with pytest.raises(BadValue, match="number"):
        first.call("5")


def test_plain_arguments_are_encoded_and_checked_like_any_others(tmp_path: Path) -> None:
    @App(str(tmp_path / "tasks.db")).task()
    def plain(task: Task, count: int, text: str, flag: bool) -> None: ...

    for args in (-(2**70), '%s "é"\n\0', True), (0, "", False):
        by_name = dict(zip(("count", "text", "flag"), args, strict=True))
        assert plain.call(*args).input == plain.call(**by_name).input
        assert plain.signature.unpack(by_name) == plain.signature.unpack(dict(reversed(by_name.items()))) == (args, {})
    with pytest.raises(BadValue, match="surrogate"):
        plain.call(1, "\ud800", True)
    with pytest.raises(BadValue, match="text"):
        plain.signature.unpack({"count": 1, "text": 2, "flag": True})
