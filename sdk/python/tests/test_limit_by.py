"""Limits whose keys the server takes from a run's input."""

from typing import Any

import pytest
from flowfabric import App, BadValue, Task, TestApp


def test_each_value_has_its_own_limit_however_the_run_was_submitted() -> None:
    app = App("never-opened.db")
    app.limit("tenant", each=True, open=1)

    @app.task(limit_by={"tenant": "/account/tenant"})
    def sync(task: Task, account: dict[str, str]) -> None:
        task.sleep("work", "1h")

    with TestApp(app) as test:
        runs = [sync.submit({"tenant": "acme"}), sync.submit({"tenant": "globex"})]
        test.advance()
        runs.append(app.remote("sync").submit(account={"tenant": "acme"}))
        test.advance()
        assert [run.status for run in runs] == ["sleeping", "sleeping", "throttled"]
        test.advance("2h")
        assert [run.status for run in runs] == ["completed"] * 3


@pytest.mark.parametrize(
    ("limit_by", "message"),
    [
        (["tenant"], "expected a dict"),
        ({"tenant": "tenant"}, "'tenant' is not a JSON pointer"),
        ({"tenant": "/tennant"}, "names no parameter of the task: start it with one of: /tenant"),
        ({"tenant:acme": "/tenant"}, "has a key"),
        (dict.fromkeys("abcd", "/tenant"), "5 entries together, and the maximum is 4"),
    ],
)
def test_invalid_values_are_rejected(limit_by: Any, message: str) -> None:
    def sync(task: Task, tenant: str) -> None: ...

    with pytest.raises(BadValue, match=message):
        App("never-opened.db").task(limits=["api"], limit_by=limit_by)(sync)
