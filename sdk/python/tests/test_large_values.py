"""Values on both sides of 64 KiB, where the server stores them separately, and of the 16 MiB limit."""

import secrets
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import tcp_address
from flowfabric import App, AsyncTask, FlowFabricError, StepFailed, Task, TestApp

KIB, MIB = 1 << 10, 1 << 20
QUOTES = 2  # what JSON adds to a string
SIZES = [64 * KIB, 64 * KIB + 1, 16 * MIB]


def text_of(size: int) -> str:
    return (secrets.token_hex(32) * (size // 64 + 1))[: size - QUOTES]


@pytest.fixture(params=["embedded", "http"])
def app(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[App]:
    if request.param == "embedded":
        yield App(tmp_path / "large.db")
        return
    with TestApp() as server:
        place = tcp_address(server)
        App.stand_in = None  # only its HTTP server is needed
        yield App(place["url"], token=place["token"])


@pytest.mark.parametrize("size", SIZES)
def test_a_step_returns_its_result_in_every_invocation(app: App, size: int) -> None:
    text, calls, matches = text_of(size), [], []

    def download() -> str:
        calls.append(size)
        return text

    @app.task
    def plain(task: Task) -> None:
        matches.append(task.step("download", download) == text)
        task.signal("resume")

    @app.task
    async def awaited(task: AsyncTask) -> None:
        matches.append(await task.step("download", download) == text)
        await task.signal("resume")

    with app.worker():
        for handler in (plain, awaited):
            run = handler.submit()
            while run.state in ("waiting", "active"):
                with pytest.raises(TimeoutError):
                    run.result(timeout=0.05)
            run.signal("resume")
            run.result(timeout=120)
    assert (matches, len(calls)) == ([True] * 4, 2)


@pytest.mark.parametrize("size", SIZES)
def test_the_result_of_a_child_reaches_its_parent_and_the_caller(app: App, size: int) -> None:
    text = text_of(size)

    @app.task
    def child(task: Task) -> str:
        return text

    @app.task
    def parent(task: Task) -> str:
        return task.all("parts", {1: child.call()})[1]

    with app.worker():
        matches = parent.submit().result(timeout=120) == text
    assert matches


@pytest.mark.parametrize("size", [16 * MIB + 1, 40 * MIB])
def test_a_result_over_the_limit_fails_its_step_permanently(app: App, size: int) -> None:
    calls = []

    def download() -> str:
        calls.append(size)
        return text_of(size)

    @app.task(retries=2)
    def index(task: Task) -> str:
        with pytest.raises(StepFailed) as caught:
            task.step("download", download)
        return caught.value.reason

    with app.worker():
        assert "bytes" in index.submit().result(timeout=120)
    assert calls == [size]


def test_a_signal_carries_up_to_64_kib(app: App) -> None:
    text = text_of(64 * KIB)

    @app.task
    def listen(task: Task) -> bool:
        return task.signal("page", str) == text

    with app.worker():
        run = listen.submit()
        with pytest.raises(FlowFabricError, match="65537"):
            run.signal("page", text + "x")
        run.signal("page", text)
        assert run.result(timeout=60)


def test_a_long_failure_is_saved_in_part(app: App) -> None:
    def fail() -> None:
        raise ValueError("é" * 100_000)

    @app.task
    def report(task: Task) -> str:
        with pytest.raises(StepFailed) as caught:
            task.step("fail", fail)
        return caught.value.reason

    with app.worker():
        assert report.submit().result(timeout=60) == "ValueError: " + "é" * 29_994
