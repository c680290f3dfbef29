"""The SDK behind a proxy with a body limit, with few file descriptors, and on a full disk."""

import asyncio
import resource
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, FlowFabricError, Task
from flowfabric._transport import long_polls
from flowfabric._transport.client import Client
from flowfabric._transport.connection import Request, Response
from helpers import DEADLINE_S

exchange = Client._exchange


@pytest.fixture
def limited_app(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> App:
    def limit_body(client: Client, request: Request) -> Any:
        return Response(413, None, b"<html>") if len(request.body) > 10_000 else exchange(client, request)

    monkeypatch.setattr(Client, "_exchange", limit_body)
    return App(tmp_path / "app.db")


def test_events_are_split_to_fit_the_body_limit(limited_app: App) -> None:
    events = [f"{number:3000}" for number in range(40)]

    @limited_app.task
    def report(task: Task) -> None:
        task.step("write", lambda: [task.emit(event) for event in events])

    with limited_app.worker():
        assert [event.value for event in report.submit().stream()] == events


def test_submissions_are_split_to_fit_the_body_limit(limited_app: App) -> None:
    index, texts = limited_app.remote("index"), [f"{number:3000}" for number in range(9)]
    assert [run.input()["text"] for run in index.submit_many(index.call(text=text) for text in texts)] == texts
    with pytest.raises(FlowFabricError, match=r"calls\[2\]: payload_too_large"):
        index.submit_many(index.call(text="x" * size) for size in (1, 1, 20_000, 1))


@pytest.mark.parametrize("is_async", [True, False])
def test_waiting_results_share_connections(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_async: bool) -> None:
    """The last run finishes first, so its call must get a turn while all the others are still waiting."""
    monkeypatch.setattr(resource, "getrlimit", lambda _kind: (8, 8))
    monkeypatch.setattr(long_polls, "SHARED", 3)
    app = App(tmp_path / "app.db")

    @app.task
    def echo(task: Task) -> int:
        return task.signal("value", int)

    runs = echo.submit_many(echo.call() for _ in range(20))

    async def main(pool: ThreadPoolExecutor) -> list[int]:
        waits = [
            asyncio.ensure_future(run.aresult(DEADLINE_S))
            if is_async
            else asyncio.wrap_future(pool.submit(run.result, DEADLINE_S))
            for run in runs
        ]
        with pytest.raises(TimeoutError):
            await runs[0].aresult("200ms")
        await runs[-1].asignal("value", 19)
        await waits[-1]
        for number, run in enumerate(runs[:-1]):
            await run.asignal("value", number)
        return await asyncio.gather(*waits)

    with app.worker(), ThreadPoolExecutor(20) as pool:
        assert asyncio.run(main(pool)) == list(range(20))
    assert len(app.client._idle) <= 2 + 3 + 1  # dedicated, shared, and one for the signals


def test_a_worker_starts_while_the_store_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    app, errors = App(tmp_path / "app.db"), [Response(500, None, b'{"error":"store_full","code":"store_full"}')]

    @app.task
    def ping(task: Task) -> None: ...

    monkeypatch.setattr(Client, "_exchange", lambda *args: errors.pop() if errors else exchange(*args))
    with app.worker():
        assert not errors
        ping.submit().result(DEADLINE_S)


def test_the_code_of_a_failed_start_does_not_come_from_its_message(tmp_path: Path) -> None:
    path = tmp_path / "store_busy: transport:.db"
    path.write_text("This is not a database. " * 100)
    with pytest.raises(FlowFabricError) as caught:
        App(path).find("order-7")
    assert caught.value.code == "config"
    assert '{"open_error":' in Path(f"{path}.log").read_text()
