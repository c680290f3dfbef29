"""Signals and answers that the task function has not read."""

import asyncio
import threading

import pytest
from flowfabric import App, AsyncTask, Task
from helpers import until


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> str:
    return str(tmp_path_factory.mktemp("store") / "app.db")


@pytest.fixture
def app(store: str) -> App:
    return App(store)


@pytest.mark.parametrize("use", ["none", "cancel", "await", "result", "wait", "done", "callback"])
def test_a_signal_that_only_the_loser_of_a_race_received_is_carried_over(app: App, use: str) -> None:
    has_lost = threading.Event()

    @app.task
    async def racer(task: AsyncTask, is_first: bool) -> list[int]:
        if not is_first:
            return await task.signals("message", int)
        message, idle = asyncio.create_task(task.signal("message")), asyncio.create_task(task.sleep("idle", 0))
        await asyncio.wait([message, idle], return_when=asyncio.FIRST_COMPLETED)
        has_lost.set()
        if use == "callback":
            message.add_done_callback(lambda _: None)
        await task.signal("next")
        if use in ("cancel", "result", "done"):
            getattr(message, use)()
        elif use in ("await", "wait"):
            await (message if use == "await" else asyncio.wait([message]))
        task.continue_as_new(False)

    with app.worker():
        run = racer.submit(True)
        until(has_lost.is_set)
        for name, value in (("message", 1), ("message", 2), ("next", None)):
            run.signal(name, value)
        assert run.result(60) == ([1, 2] if use in ("none", "cancel") else [2])


def test_an_answer_that_matches_no_open_approval_is_reported(app: App, caplog: pytest.LogCaptureFixture) -> None:
    @app.task
    def refund(task: Task) -> list[bool]:
        return [task.approval("review", "Refund?"), task.approval("later", "Really?")]

    with app.worker():
        run = refund.submit()
        until(lambda: run.status == "awaiting_approval")
        run.reject("later")
        run.approve("review")
        assert run.result(60) == [True, False]
    assert "no open approval named 'later'" in caplog.text
    assert "'review'" not in caplog.text
