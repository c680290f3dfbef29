"""A child of `task.all` that is retried while its parent is unfinished."""

from typing import Any

import pytest
from flowfabric import AsyncTask, StepFailed, Task
from flowfabric.testing import TestApp


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("moment", ["suspended", "invoked", "received"])
def test_parent_gets_the_new_result_until_it_has_received_the_failure(moment: str, is_async: bool) -> None:
    with TestApp() as app:
        failed: list[str] = []

        @app.task
        def chunk(task: Task, number: int) -> int:
            if number:
                task.sleep("slow", "1h")
            elif not task.attempt:
                failed.append(task.id)
                raise ConnectionError
            return number

        def retry_if(now: str) -> None:
            if now == moment and failed:
                app.find(failed.pop()).retry()

        def describe(results: list[Any]) -> list[Any]:
            return ["failed" if isinstance(result, StepFailed) else result for result in results]

        @app.task
        def load(task: Task) -> list[Any]:
            retry_if("invoked")  # the invocation's history already has the failure
            results = task.all("chunks", map(chunk.call, range(2)), return_exceptions=True)
            task.sleep("rest", "1d")
            return describe(results)

        @app.task
        async def async_load(task: AsyncTask) -> list[Any]:
            if moment == "invoked" and failed:
                await (await app.afind(failed.pop())).aretry()
            results = await task.all("chunks", map(chunk.call, range(2)), return_exceptions=True)
            await task.sleep("rest", "1d")
            return describe(results)

        run = (async_load if is_async else load).submit()
        app.advance("30m")
        retry_if("suspended")
        app.advance("1h")
        retry_if("received")
        app.advance("1d")
        assert [child.status for child in app.runs(task="chunk")] == ["completed"] * 2
        assert run.result() == ["failed" if moment == "received" else 0, 1]
