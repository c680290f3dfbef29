"""A run is suspended at once if its branches wait inside async generators, as those of agent frameworks do."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

import pytest
from flowfabric import App, AsyncTask, TestApp
from helpers import until


def test_waiting_for_a_branch_in_a_generator(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    @contextlib.asynccontextmanager
    async def after_approval(task: AsyncTask) -> AsyncIterator[bool]:
        [answer], _ = await asyncio.wait([asyncio.create_task(task.approval("ship", "Ship it?"))])
        yield answer.result()

    @App("never-opened.db").task
    async def release(task: AsyncTask) -> bool:
        async with after_approval(task) as is_approved:
            return is_approved

    run = release.submit()
    until(lambda: run.state == "delayed")
    run.approve("ship")
    assert run.result(120) is True
    assert "was suspended while a branch" not in caplog.text
