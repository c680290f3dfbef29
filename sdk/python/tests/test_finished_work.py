"""Finished work doesn't fail because of its result or its progress report."""

import asyncio
import decimal
import math
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, FlowFabricError, RunFailed, Task, TestApp


@pytest.fixture
def app(flowfabric_app: TestApp) -> App:
    return App("never-opened.db")


def test_only_reading_an_omitted_part_fails(app: App, caplog: pytest.LogCaptureFixture) -> None:
    @app.task
    def post(task: Task) -> Any:
        return {"id": 7, "response": object(), "ratio": math.nan}

    @app.task
    def parent(task: Task) -> Any:
        child = task.run("one", post.call())
        with pytest.raises(BadValue, match="object is not JSON serializable"):
            str(child["response"])
        return task.all("many", [post.call()])

    for result in (post.run(), parent.run()[0]):
        assert result["id"] == 7
        with pytest.raises(BadValue, match="nan cannot be represented"):
            float(result["ratio"])
    assert "the result of post['response'] was not saved" in caplog.text


def test_unfinished_work_in_a_result_fails_the_run(app: App) -> None:
    @app.task
    async def forgetful(task: AsyncTask) -> Any:
        return asyncio.gather(asyncio.sleep(0))

    @app.task
    def lazy(task: Task, is_map: bool) -> Any:
        return [map(str, "ab") if is_map else (letter for letter in "ab")]

    for run in (forgetful.submit(), lazy.submit(True), lazy.submit(False)):
        with pytest.raises(RunFailed, match="not JSON serializable"):
            run.result()


def test_progress_is_corrected(app: App, caplog: pytest.LogCaptureFixture) -> None:
    cases: list[tuple[Any, int]] = [(110, 100), (-1, 0), (math.inf, 100), (math.nan, 5), ({}, 5)]
    cases += [(100.5, 100), (decimal.Decimal("7.5"), 7)]

    @app.task
    def report(task: Task, index: int) -> None:
        task.progress(5)
        messages: list[Any] = ["x" * 65_537, "\0\ud800", 42]
        for message in messages:
            task.progress(cases[index][0], message)

    for index, (_, expected) in enumerate(cases):
        run = report.submit(index)
        run.result()
        progress = run.describe().progress
        assert progress
        assert (progress.percent, progress.message) == (expected, "42")
    assert caplog.text.count("reported the progress") == 5


def test_computed_delays_and_keys(app: App) -> None:
    job = app.task(name="job")(lambda task: "done")
    assert job.options(delay=-1.5, key="k" * 256).run() == "done"
    later = job.options(delay="1h").submit()
    later.edit(delay=-1)
    assert later.result() == "done"
    with pytest.raises(FlowFabricError, match=r"key.*256"):
        job.options(key="k" * 257).submit()
