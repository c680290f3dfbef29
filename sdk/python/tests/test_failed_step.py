"""Which step the server shows as the cause of a run's failure."""

import pytest
from flowfabric import RunFailed, StepFailed, Task
from flowfabric.testing import TestApp


def test_the_cause_is_the_raised_failure_even_if_a_later_one_has_the_same_message(flowfabric_app: TestApp) -> None:
    @flowfabric_app.task()
    def pay(task: Task) -> None:
        failures = []
        for card in "first", "second":
            try:
                task.options(key=card, retries=0).step("charge", lambda: 1 / 0)
            except StepFailed as failure:
                failures.append(failure)
        raise failures[0]

    run = pay.submit()
    with pytest.raises(RunFailed):
        run.result()
    assert flowfabric_app.connect().request("GET", f"/v1/runs/{run.id}")["step"]["key"] == "first"
