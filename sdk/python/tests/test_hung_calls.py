"""A retry waits for the call that timed out, wherever that call runs, and the wait costs it none of its timeout."""

import asyncio
import threading
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, Task
from helpers import until


@pytest.mark.parametrize("hangs_in", ["task", "to_thread"])
def test_a_retry_is_held_back_until_the_hung_call_returns(tmp_path: Path, hangs_in: str) -> None:
    app, recovered = App(tmp_path / "shop.db"), threading.Event()
    calls: list[bool] = []

    def fetch() -> None:
        calls.append(recovered.is_set())
        recovered.wait()

    @app.task(retries=1, backoff=["1ms"], timeout="4s")
    def in_task(task: Task) -> None:
        fetch()

    @app.task(retries=1, backoff=["1ms"])
    async def in_step(task: AsyncTask) -> None:
        await task.options(timeout="2s").step("fetch", asyncio.to_thread, fetch)

    with app.worker(grace="1h"):
        try:
            run = in_task.submit() if hangs_in == "task" else in_step.submit()
            until(lambda: calls)
            with pytest.raises(TimeoutError):  # both attempts would have timed out by then
                run.result(timeout="9s" if hangs_in == "task" else "5s")
        finally:
            recovered.set()
        run.result(timeout=120)
    assert calls == [False, True]
