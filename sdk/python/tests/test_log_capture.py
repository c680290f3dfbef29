"""A task with `capture_logs` copies `print` and `logging` to its run's log, and no other task does."""

import io
import logging
import sys
from typing import Any

import pytest
from flowfabric import AsyncTask, Run, Task, TestApp

logger = logging.getLogger("shop")


def log_of(app: TestApp, run: Run[Any]) -> str:
    app.advance("1h")
    run.result(timeout=120)
    everything = {"from": "start", "to": "end", "count_limit": 100}
    _, page = app.client.call("read_stream", execution_id=run.id, attempt_index=0, **everything)
    return "".join(frame["payload"] for frame in page["frames"])


def order(task: Task) -> None:
    print("order", 7, sep="-")
    task.step("charge", lambda: logger.warning("charged %d", 42))
    task.sleep("nap", "1m")
    logger.debug("below the logger's level")
    print("to a file", file=io.StringIO())
    print("100%", end="", file=sys.stderr)


def test_lines_are_stored_once_and_still_printed(flowfabric_app: TestApp, capsys: pytest.CaptureFixture[str]) -> None:
    run = flowfabric_app.task(capture_logs=True)(order).submit()
    assert log_of(flowfabric_app, run) == "order-7\nWARNING shop: charged 42\n100%"
    printed = capsys.readouterr()
    assert ("order-7\n" in printed.out, "100%" in printed.err) == (True, True)
    assert log_of(flowfabric_app, flowfabric_app.task(name="plain")(order).submit()) == ""


def test_an_async_task_logs_an_exception(flowfabric_app: TestApp) -> None:
    @flowfabric_app.task(capture_logs=True)
    async def divide(task: AsyncTask, divisor: int) -> None:
        try:
            print(1 / divisor)
        except ZeroDivisionError:
            logger.exception("cannot divide")

    lines = log_of(flowfabric_app, divide.submit(0)).splitlines()
    assert (lines[0], lines[-1]) == ("ERROR shop: cannot divide", "ZeroDivisionError: division by zero")


def test_handlers_and_finalizers_add_nothing(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    class Printing(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            print(record.getMessage())

    class Leaked:
        def __del__(self) -> None:
            print("unclosed")

    @flowfabric_app.task(capture_logs=True)
    def noisy(task: Task) -> None:
        Leaked()
        logger.error("once")

    monkeypatch.setattr(logger, "handlers", [Printing()])
    assert log_of(flowfabric_app, noisy.submit()) == "ERROR shop: once\n"
