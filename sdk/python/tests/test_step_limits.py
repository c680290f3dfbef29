"""A step that cannot be saved is rejected before its function is called, and the run is not retried."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, RunFailed, Task, TestApp


@pytest.fixture
def app(tmp_path: Path) -> App:
    return App(tmp_path / "limits.db")


@pytest.fixture
def memory_app() -> Iterator[App]:
    with TestApp() as app:
        yield app


@pytest.mark.parametrize(
    ("name", "key", "message"),
    [
        ("", "", "name: the step name is empty"),
        ("é" * 64 + "x", "", "is 129 bytes long, and the limit is 128"),
        ("post", "k" * 257, "is 257 bytes long, and the limit is 256"),
        ("po\0st", "", "contains a NUL character"),
        ("post", "\ud800", "unpaired surrogate"),
    ],
    ids=["empty", "long name", "long key", "NUL", "surrogate"],
)
def test_an_invalid_name_or_key(app: App, name: str, key: str, message: str) -> None:
    invocations: list[str] = []
    effects: list[str] = []

    @app.task(retries=1)
    def plain(task: Task) -> None:
        invocations.append("plain")
        task.options(key=key).step(name, effects.append, "posted")

    @app.task(retries=1)
    async def awaited(task: AsyncTask) -> None:
        invocations.append("async")
        await task.options(key=key).step(name, effects.append, "posted")

    @app.task(retries=1)
    def sleeper(task: Task) -> None:
        invocations.append("sleep")
        task.options(key=key).sleep(name, "1ms")

    with app.worker():
        for handler in (plain, awaited, sleeper):
            with pytest.raises(RunFailed, match=message):
                handler.submit().result(timeout=60)
    assert (invocations, effects) == (["plain", "async", "sleep"], [])


def test_the_longest_name_and_key(app: App) -> None:
    @app.task
    def longest(task: Task) -> int:
        return task.options(key="é" * 128).step("é" * 64, lambda: 7)

    with app.worker():
        assert longest.submit().result(timeout=60) == 7


def test_step_10001(memory_app: App) -> None:
    effects: list[int] = []

    @memory_app.task(retries=1)
    def loop(task: Task) -> None:
        for i in range(10_001):
            task.options(key=i).step("count", effects.append, i)

    with pytest.raises(RunFailed, match="10,001 steps, and the limit is 10,000"):
        loop.submit().result()
    assert effects == list(range(10_000))


def test_no_child_starts_unless_all_can(memory_app: App) -> None:
    @memory_app.task
    def child(task: Task) -> None: ...

    @memory_app.task
    def parent(task: Task, keys: list[str]) -> None:
        task.all("parts", dict.fromkeys(keys, child.call()))

    with pytest.raises(RunFailed, match="the limit is 256"):
        parent.run(["short", "k" * 257])
    with pytest.raises(RunFailed, match="the limit is 10,000"):
        parent.run([str(i) for i in range(10_001)])
    assert len(memory_app.client.call("query_executions").body["executions"]) == 2
