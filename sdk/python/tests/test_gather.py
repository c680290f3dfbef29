"""`asyncio.gather` over submissions and over children."""

import asyncio
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, DuplicateRun, ServerAway, Task
from flowfabric._transport.client import Client
from helpers import until
from servers import free_port


@pytest.fixture
def app(tmp_path: Path) -> App:
    return App(tmp_path / "runs.db")


@pytest.fixture
def paths(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Of the async requests."""
    sent, send = [], Client.asend

    async def record(client, request, waiter=None):
        sent.append(request.path)
        return await send(client, request, waiter)

    monkeypatch.setattr(Client, "asend", record)
    return sent


def test_concurrent_submissions_share_requests_but_not_errors(app: App, paths: list[str]) -> None:
    @app.task
    def double(task: Task, number: int) -> int:
        return 2 * number

    taken = double.options(key="taken").submit(0)

    async def submit():
        calls = [double.asubmit(number) for number in range(249)]
        calls.insert(7, double.options(key="taken", on_conflict="reject").asubmit(1))
        return await asyncio.gather(*calls, double.options(key="taken").asubmit(0), return_exceptions=True)

    *runs, again = asyncio.run(submit())
    assert isinstance(runs.pop(7), DuplicateRun) and (again.id, again.existed) == (taken.id, True)
    # A submission whose response arrives before it has to wait is sent alone, and so is the next one.
    assert "/v1/runs/batch" in paths and paths.count("/v1/runs") < 50
    with app.worker():
        assert [run.result() for run in runs] == [2 * number for number in range(249)]


def test_a_cancelled_submission_does_not_affect_the_others(app: App) -> None:
    note = app.remote("note")

    async def submit():
        tasks = [asyncio.create_task(note.options(key=str(number)).asubmit()) for number in range(5)]
        await asyncio.sleep(0)
        tasks.pop(2).cancel()
        return await asyncio.gather(*tasks)

    assert len(asyncio.run(submit())) == 4
    assert {run.describe().key for run in app.runs(task="note")} >= {"0", "1", "3", "4"}


def test_a_submission_that_is_cancelled_in_an_outage_is_not_sent_later(monkeypatch: pytest.MonkeyPatch) -> None:
    note = App(f"http://127.0.0.1:{free_port()}").remote("note")
    attempts, exchange = [], Client._aexchange
    monkeypatch.setattr(Client, "_aexchange", lambda self, sent: attempts.append(sent.body) or exchange(self, sent))

    async def submit():
        tasks = [asyncio.create_task(note.options(key=f"key-{number}").asubmit()) for number in range(4)]
        while not any(b"key-2" in body for body in attempts):
            await asyncio.sleep(0.01)
        tasks[2].cancel()
        await asyncio.wait([tasks[2]])
        attempts.clear()
        while not any(b"key-3" in body for body in attempts):
            await asyncio.sleep(0.01)

    asyncio.run(submit())
    assert not any(b"key-2" in body for body in attempts)


def test_every_caller_gets_an_outage() -> None:
    note = App(f"http://127.0.0.1:{free_port()}", outage_timeout="100ms").remote("note")

    async def submit():
        return await asyncio.gather(*(note.asubmit() for _ in range(5)), return_exceptions=True)

    assert [type(error) for error in asyncio.run(submit())] == [ServerAway] * 5


def test_a_parent_of_many_children_lends_its_slot_and_is_suspended_if_they_are_slow(app: App) -> None:
    invocations, started = [], set()

    @app.task
    async def child(task: AsyncTask, number: int) -> int:
        started.add(number)
        return await task.signal("number") if number == 299 else number

    @app.task
    async def parent(task: AsyncTask) -> int:
        invocations.append(task.id)
        return sum(await asyncio.gather(*(task.options(key=n).run("child", child.call(n)) for n in range(300))))

    with app.worker(concurrency=1):
        run = parent.submit()
        # A busy machine can suspend the parent early. Each child then costs a replay, so only a stall is a failure.
        for count in range(10, 301, 10):
            until(lambda count=count: len(started) >= count)
        until(lambda: list(app.runs(status="awaiting_signal")) and run.status == "awaiting_children")
        next(iter(app.runs(status="awaiting_signal"))).signal("number", 299)
        assert run.result() == sum(range(300))
    assert len(invocations) >= 2
