"""A stopping worker reports the runs that it cuts off."""

import asyncio
import threading
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask


@pytest.mark.parametrize("duration_s", [0, 3600])
def test_a_run_that_outlasts_the_grace_period_is_logged(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, duration_s: int
) -> None:
    app, started = App(tmp_path / "runs.db"), threading.Event()

    @app.task
    async def report(task: AsyncTask) -> None:
        started.set()
        await asyncio.sleep(duration_s)

    with app.worker(grace="10ms" if duration_s else "1h"):
        report.submit()
        assert started.wait(120)
    assert ("ended while report was running" in caplog.text) == bool(duration_s)
