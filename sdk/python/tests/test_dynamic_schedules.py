"""Schedules that are created at run time."""

import asyncio
import datetime
from typing import Any

import pytest
from flowfabric import App, BadValue, Schedule, Task, TestApp


def test_a_schedule_for_each_user() -> None:
    sent: list[tuple[str, str]] = []
    with TestApp(start="2030-01-01T00:00:00Z") as app:

        @app.task
        def digest(task: Task, user: str) -> None:
            sent.append((user, f"{task.scheduled_for:%d %H}"))

        app.schedule("digest/ada", "0 9 * * *", digest.call("ada"), zone="Europe/Berlin", jitter="5m")
        app.schedule("digest/bob", "0 9 * * *", digest.call("bob"))
        app.advance("1d")
        app.client.call("pause_schedule", name="digest/bob")
        app.schedule("digest/bob", "0 9 * * *", digest.call("robert"))
        app.schedule("digest/ada", "0 7 * * *", digest.call("Ada"))
        next_at = datetime.datetime(2030, 1, 2, 9, tzinfo=datetime.UTC)
        assert list(app.schedules(digest))[1] == Schedule("digest/bob", "0 9 * * *", "UTC", "digest", True, next_at)
        app.advance("1d")
        assert [app.unschedule("digest/ada"), app.unschedule("digest/ada")] == [True, False]
        app.advance("1d")
    assert sent == [("ada", "01 08"), ("bob", "01 09"), ("Ada", "02 07")]


def test_runs_follow_the_current_definition(flowfabric_app: TestApp) -> None:
    app = flowfabric_app
    app.limit("new", running=1)
    app.limit("user", each=True, running=1)
    old = app.task(name="digest", queue="old", limits=["old"])(lambda task: None)
    app.schedule("daily", "@daily", old.options(subject="7", extra_limits=["user:7"], priority=3).call())
    del app.tasks["digest"]
    app.task(name="digest", queue="new", limits=["new"], retries=1, backoff=["0s"])(lambda task: 1 / task.attempt)
    app.advance("1d")
    [run] = app.runs(tags={"ff.subject": "7", "schedule": "daily"})
    seen = app.client.request("GET", f"/v1/runs/{run.id}")
    assert [seen[field] for field in ("queue", "limits", "priority", "result")] == ["new", ["new", "user:7"], 3, 1]


def test_async_forms_and_pages(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("flowfabric._client.schedules.PAGE_SCHEDULES", 2)
    app = flowfabric_app

    async def main() -> list[str]:
        for number in range(8):
            await app.aschedule(str(number), "@daily", app.remote("odd" if number % 2 else "even").call(number))
        assert await app.aunschedule("3")
        return [schedule.name async for schedule in app.aschedules("odd")]

    assert asyncio.run(main()) == ["1", "5", "7"]
    assert len(list(app.schedules())) == 7


def test_invalid_arguments_store_nothing(flowfabric_app: TestApp) -> None:
    app = flowfabric_app
    report = app.cron("@daily")(app.task(name="report")(lambda task: None))
    cases: list[tuple[str, Any]] = [("name", ""), ("name", "x" * 257), ("name", "a\n"), ("name", 7), ("call", report)]
    cases += [("cron", "61 * * * *"), ("zone", "Mars"), ("overlap", "no"), ("missed", None), ("jitter", "2d")]
    for field, value in cases:
        arguments: dict[str, Any] = {"name": "a", "cron": "@daily", "call": report.call(), field: value}
        with pytest.raises(BadValue) as raised:
            app.schedule(**arguments)
        assert raised.value.field == field
    cases = [("key", "k"), ("delay", "1h"), ("start_at", app.now), ("expires", app.now)]
    for field, value in cases:
        task = report.options(**{field: value})
        with pytest.raises(BadValue, match=field):
            app.schedule("a", "@daily", task.call())
    for caller in app, App("without-the-task.db"):
        with pytest.raises(BadValue, match="declared"):
            caller.schedule("report", "@hourly", report.call())
        with pytest.raises(BadValue, match="declared"):
            caller.unschedule("report")
    assert [(schedule.name, schedule.cron) for schedule in app.schedules()] == [("report", "@daily")]
