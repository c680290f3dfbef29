"""Counting, pausing and starting work from an application, and workers that exit when they are idle."""

import asyncio
import datetime
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import pytest
from conftest import server_of
from flowfabric import App, AsyncTask, BadValue, FlowFabricError, RunCounts, Task, TestApp


@pytest.mark.parametrize("target", [{"queue": "mail"}, {"task": "send"}])
def test_a_pause_holds_a_run_that_starts_now(flowfabric_app: TestApp, target: dict[str, Any]) -> None:
    app = flowfabric_app
    send = app.task(name="send", queue="mail")(lambda task: 7)
    send.run()
    run = send.options(delay="1d", tags={"user": "a b"}).submit()
    assert app.count_runs(task=send) == RunCounts({"scheduled": 1, "completed": 1}, [])
    assert app.count_runs(status="completed").by_status == {"completed": 1}
    for _ in range(2):
        app.pause(**target)
        run.start_now()
    assert app.is_paused(**target)
    assert asyncio.run(app.acount_runs(tags={"user": "a b"})).by_status == {"paused": 1}
    asyncio.run(app.aresume(**target))
    assert not app.is_paused(**target)
    assert run.result() == 7
    with pytest.raises(FlowFabricError, match="status is completed"):
        run.start_now()


def test_invalid_targets(flowfabric_app: TestApp) -> None:
    assert not flowfabric_app.is_paused(queue="missing")
    for target in ({}, {"queue": "a", "task": "b"}, {"queue": ""}):
        with pytest.raises(BadValue):
            flowfabric_app.pause(**target)
    for kind in ("queue", "task", "schedule"):
        with pytest.raises(FlowFabricError, match="not_found"):
            flowfabric_app.pause(**{kind: "missing"})


def test_a_schedule_with_a_start_and_an_end() -> None:
    days: list[str] = []
    start, end = (datetime.datetime(2032, month, 1, tzinfo=datetime.UTC) for month in (2, 4))
    with TestApp(start="2032-01-30T00:00:00Z") as app:
        bill = app.task(name="bill")(lambda task: days.append(f"{task.scheduled_for:%m-%d}"))
        app.schedule("monthly", "0 9 L * *", bill.call(), start_at=start, end_at=end)
        app.pause(schedule="monthly")
        assert app.is_paused(schedule="monthly")
        app.run_schedule("monthly").result()
        app.resume(schedule="monthly")
        app.advance("95d")
        assert [schedule.next_at for schedule in app.schedules()] == [None]
        with pytest.raises(BadValue, match="end_at"):
            app.schedule("monthly", "@daily", bill.call(), start_at=end, end_at=start)
    assert days == ["01-30", "02-29", "03-31"]


def test_a_worker_is_not_idle_while_it_holds_a_run(tmp_path: Path) -> None:
    app, may_finish = App(tmp_path / "app.db"), threading.Event()

    @app.task
    async def follow(task: AsyncTask) -> None: ...

    @app.task
    def slow(task: Task) -> None:
        may_finish.wait()
        follow.submit()

    slow.submit()
    with app.worker(exit_when_idle="50ms") as worker:
        has_exited = worker.wait("500ms")
        may_finish.set()
        assert not has_exited
        assert worker.wait("2m")
    assert app.count_runs().by_status == {"completed": 2}


def test_the_commands_exit_when_idle(tmp_path: Path) -> None:
    source = "from flowfabric import App\napp = App('app.db')\napp.task(name='job')(lambda task: 1)\n"
    (tmp_path / "shop.py").write_text(source)
    app, idle = App(tmp_path / "app.db"), ["--exit-when-idle", "100ms"]
    for command in (
        [os.environ["FF"], "--url", "sqlite:app.db", "work", "job", *idle, "--", "sleep", "0.3"],
        [sys.executable, "-m", "flowfabric", "work", "shop:app", "--processes", "2", *idle],
    ):
        runs = [app.remote("job").submit() for _ in range(2)]
        subprocess.run(command, cwd=tmp_path, check=True, timeout=120)
        assert [run.status for run in runs] == ["completed"] * 2


def test_an_unreachable_server_is_not_idle(tmp_path: Path) -> None:
    app = App(tmp_path / "app.db")
    app.task(name="job")(lambda task: None)
    app.count_runs()
    server = server_of(tmp_path)
    with app.worker(exit_when_idle="1s") as worker:
        os.kill(server, signal.SIGSTOP)
        try:
            had_exited = worker.wait("200ms")  # possible on an overloaded machine
            assert worker.wait("2s") == had_exited
        finally:
            os.kill(server, signal.SIGCONT)
        assert worker.wait("2m")
