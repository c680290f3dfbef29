"""options(limits=…, extra_limits=…) on a task, and options(key=…) on task.all."""

from typing import Any

import pytest
from flowfabric import AsyncTask, BadValue, Handler, RunFailed, Task, TestApp


def limits_of(handler: Handler[[], Any]) -> list[str]:
    return list(handler.call().fields()["policy"]["limits"])


def test_extra_limits_add_to_those_of_the_task(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    ask = flowfabric_app.task(name="ask", limits=["llm"])(lambda task: None)
    assert limits_of(ask.options(extra_limits=["tenant:a", "llm"])) == ["llm", "tenant:a"]
    assert limits_of(ask.options(extra_limits=["a"]).options(extra_limits=["b"])) == ["llm", "a", "b"]
    assert limits_of(ask.options(limits=[], extra_limits=["a"])) == ["a"]
    assert limits_of(ask.options(limits=["llm", "a"])) == ["llm", "a"]
    assert not caplog.records
    with pytest.raises(BadValue, match=r"^extra_limits: "):
        ask.options(extra_limits="a")


def test_dropping_a_limit_logs_one_warning(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    ask = flowfabric_app.task(name="ask", limits=["llm"])(lambda task: None)
    assert limits_of(ask.options(limits=["tenant:a"])) == ["tenant:a"]
    ask.options(key="k").options(limits=["tenant:b"])
    [warning] = caplog.messages
    assert "'llm' will not apply. Use extra_limits=" in warning


@pytest.mark.parametrize("prefix", ["page", "p" * 300])
def test_a_key_separates_calls_of_all(flowfabric_app: TestApp, prefix: str) -> None:
    @flowfabric_app.task
    def double(task: Task, n: int) -> int:
        return 2 * n

    @flowfabric_app.task
    def plain(task: Task) -> list[int]:
        return [task.options(key=f"{prefix}{n}").all("batch", {"a": double.call(n)})["a"] for n in range(3)]

    @flowfabric_app.task
    async def awaited(task: AsyncTask) -> list[int]:
        return [(await task.options(key=f"{prefix}{n}").all("batch", {"a": double.call(n)}))["a"] for n in range(3)]

    assert plain.run() == awaited.run() == [0, 2, 4]


def test_children_saved_without_the_key_are_not_started_again(flowfabric_app: TestApp) -> None:
    """Release 6aa13a2f stored children as task.all without a key still does."""
    paid: list[int] = []
    upgraded = False

    @flowfabric_app.task
    def pay(task: Task, n: int) -> int:
        paid.append(n)
        return n

    @flowfabric_app.task
    def payroll(task: Task) -> list[int]:
        first = task.options(key="january" if upgraded else None).all("pay", {"ann": pay.call(1)})
        task.sleep("month", "30d")
        second = task.options(key="february").all("pay", {"ann": pay.call(2)})
        return [first["ann"], second["ann"]]

    run = payroll.submit()
    flowfabric_app.advance("1d")
    assert paid == [1]
    upgraded = True
    flowfabric_app.advance("30d")
    assert (run.result(timeout=60), paid) == ([1, 2], [1, 2])


def test_a_retried_parent_resumes_a_child_saved_without_the_key(flowfabric_app: TestApp) -> None:
    paid: list[str] = []
    upgraded = False

    @flowfabric_app.task
    def pay(task: Task) -> str:
        task.step("transfer", paid.append, "ann")
        if not upgraded:
            raise ValueError("fixed in the next deploy")
        return "paid"

    @flowfabric_app.task
    def payroll(task: Task) -> str:
        return task.options(key="january" if upgraded else None).all("pay", {"ann": pay.call()})["ann"]

    run = payroll.submit()
    with pytest.raises(RunFailed, match="fixed in the next deploy"):
        run.result(timeout=60)
    upgraded = True
    flowfabric_app.client.call("replay_execution", execution_id=run.id)
    assert (run.result(timeout=60), paid) == ("paid", ["ann"])
