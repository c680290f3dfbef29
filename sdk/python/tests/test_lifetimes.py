"""Lifespans, event loops and test apps that end early or overlap."""

import asyncio
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, RunNotFound, Task, TestApp, Worker


@pytest.fixture
def app(tmp_path: Path) -> App:
    return App(tmp_path / "app.db")


@pytest.mark.parametrize("is_for_one_app", [True, False])
def test_an_inner_test_app_restores_the_outer_store(app: App, is_for_one_app: bool) -> None:
    @app.task
    def send(task: Task) -> None: ...

    with TestApp(app if is_for_one_app else None):
        send.options(key="outer").submit()
        with TestApp(app if is_for_one_app else None), pytest.raises(RunNotFound):
            send.find("outer")
        assert send.find("outer") is not None


def test_a_lifespan_that_is_cancelled_at_startup_stops_its_worker(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[str] = []
    monkeypatch.setattr(Worker, "__enter__", lambda _: calls.append("start"))
    monkeypatch.setattr(Worker, "stop", lambda _: calls.append("stop"))

    async def serve() -> None:
        starting = asyncio.create_task(app.lifespan().__aenter__())
        await asyncio.sleep(0)
        starting.cancel()
        await asyncio.wait([starting])

    asyncio.run(serve())
    assert calls == ["start", "stop"]


def test_a_closing_event_loop_releases_its_runs(app: App) -> None:
    started = asyncio.Event()

    async def hang_once() -> str:
        if not started.is_set():
            started.set()
            await asyncio.Event().wait()
        return "sent"

    @app.task(retries=0)
    async def send(task: AsyncTask) -> str:
        return await task.step("send", hang_once)

    async def serve() -> None:
        async with app.lifespan():
            await asyncio.Event().wait()

    async def exit_without_shutdown() -> object:
        server = asyncio.create_task(serve())
        await started.wait()
        return server

    run = send.submit()
    asyncio.run(exit_without_shutdown())
    with app.worker():
        assert run.result() == "sent"
