"""A client that collects the results of finished runs doesn't wait for each of them."""

import datetime
from typing import Any
from unittest import mock

import flowfabric.run
import pytest
from flowfabric import App, BadValue, RunFailed, Task, TestApp
from flowfabric._transport.exchange import call_operation


def test_a_finished_run_takes_one_request() -> None:
    app = App("never-opened.db")

    @app.task(retries=0)
    def divide(task: Task, number: int) -> int:
        if number == 1:
            task.signal("go")
        result: Any = "text" if number < 0 else 12 // number
        return result

    with TestApp(app, start=datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)) as clock:
        mistyped, failed, waiting, *completed = (divide.submit(number) for number in range(-1, 5))
        clock.advance("1s")
        with mock.patch.object(flowfabric.run, "call_operation", wraps=call_operation) as calls:
            assert [run.result() for run in completed] == [6, 4, 3]
        assert [call.args[0] for call in calls.call_args_list] == ["wait_execution", *2 * ["get_execution_result"]]
        with pytest.raises(BadValue, match="result of divide"):
            mistyped.result()
        for run, error in (failed, RunFailed), (waiting, TimeoutError):
            assert completed[0].result() == 6
            with pytest.raises(error):
                run.result(timeout="10ms")
