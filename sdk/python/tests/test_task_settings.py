"""Choosing errors to retry, task defaults, the store's clock and replays."""

import asyncio
import datetime
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, RetryAfter, RunFailed, Task, TestApp, current_step, is_replaying
from flowfabric._client import submission


@pytest.mark.parametrize(
    "options",
    [{"retry_on": []}, {"retry_on": KeyError}, {"expires": 0}, {"inherit_tags": "tenant"}, {"on": "paid"}],
)
def test_invalid_defaults_are_rejected(options: dict[str, Any]) -> None:
    with pytest.raises(BadValue, match=next(iter(options))):
        App("unused.db", task_defaults=options)


def test_retries() -> None:
    app = App("unused.db", task_defaults={"retries": 2, "retry_on": [LookupError], "no_retry": [IndexError]})
    errors = {"listed": KeyError(), "other": OSError(), "excluded": IndexError(), "delay": RetryAfter(1)}
    left: list[int | None] = []

    async def fail(error: str) -> None:
        left.append(current_step().retries_left)
        if error == "timeout":
            await asyncio.Event().wait()
        raise errors[error]

    @app.task
    def job(task: Task, error: str) -> None:
        left.append(task.retries_left)
        raise errors[error]

    @app.task
    async def flow(task: AsyncTask, error: str) -> None:
        await task.options(timeout="100ms" if error == "timeout" else None).step("fail", fail, error)

    with TestApp(app) as test:

        def attempts(_run: object) -> list[int | None]:
            test.advance("1m")
            seen, left[:] = list(left), []
            return seen

        for handler in (job, flow):
            assert [attempts(handler.submit(error)) for error in errors] == [[2, 1, 0], [2], [2], [2, 1, 0]]
            run = handler.options(retries=1).submit("listed")
            assert attempts(run) == attempts(run.retry()) == [1, 0]
        assert attempts(flow.submit("timeout")) == [2, 1, 0]
        with pytest.raises(RunFailed, match="set retries="):
            job.options(retries=0).submit("delay").result()


@pytest.mark.parametrize("keys", [None, {"k": "ab" * 32}])
def test_clock_replays_and_tags(keys: dict[str, str] | None) -> None:
    app = App("unused.db", task_defaults={"inherit_tags": ["tenant"]}, encryption_keys=keys)
    lines: list[object] = []

    @app.task
    async def child(task: AsyncTask) -> dict[str, str]:
        assert await task.now("now") == task.created_at
        return task.tags

    @app.task
    def remind(task: Task) -> dict[str, str]:
        assert task.created_at
        for day in range(3):
            now = task.options(key=day).now("now")
            if not is_replaying():
                lines.append(now - task.created_at)
            task.options(key=day).sleep("wait", "1d")
        return task.run("child", child.call())

    with TestApp(app) as test:
        run = remind.options(tags={"tenant": "acme", "other": "x"}).submit()
        test.advance("3d")
        assert run.result() == {"tenant": "acme"}
    assert lines == [datetime.timedelta(days=day) for day in range(3)]


def test_expiry_retention_and_existed(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> None:
    app = App("unused.db", task_defaults={"expires": "1m", "retention": "1m", "failure_retention": "1d"})
    scan = app.task(name="scan")(lambda task: None)
    patient = app.task(name="patient", expires=None)(lambda task: None)
    with TestApp(app) as test:
        ids = list(submission.request_ids.take(1))
        with monkeypatch.context() as patch:  # the second call is a resend
            patch.setattr(submission.request_ids, "take", lambda count: ids)
            assert [scan.options(key="k").submit().existed for _ in range(2)] == [False, False]
        assert scan.options(key="k").submit().existed
        assert "deleted run" not in caplog.text
        runs = [handler.options(queue="unserved").submit() for handler in (scan, patient)]
        app.schedule("often", "every 40m", patient.options(queue="unserved", expires="1ms").call())
        test.advance("1h")
        assert [run.status for run in runs] == ["timed_out", "queued"]
        assert list(app.runs(task="patient", status="timed_out"))
        assert scan.options(key="k").submit().existed
        assert "deleted run" in caplog.text
