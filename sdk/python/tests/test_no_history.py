"""Tasks with the option history=False."""

from typing import Any

import pytest
from flowfabric import App, BadValue, FlowFabricError, Run, RunFailed, RunNotFound, Task, TestApp


def assert_discarded(run: Run[Any]) -> None:
    with pytest.raises(FlowFabricError, match=r"^result_discarded: the run completed.*history") as raised:
        run.result()
    assert (raised.value.code, run.status) == ("result_discarded", "completed")


def test_only_a_plain_run_that_completes_at_once_is_discarded() -> None:
    app = App("never-opened.db")

    @app.task(history=False, retries=1, backoff=["1s"])
    def job(task: Task, kind: str) -> str:
        task.log(kind)
        if kind == "broken" or (kind == "flaky" and not task.attempt):
            raise RuntimeError(kind)
        if kind == "parent":
            return str(task.start("child", job.call("child")).result())
        if kind == "continues":
            task.continue_as_new("continued")
        if kind == "emits":
            task.emit(1)
        return task.step("echo", str, kind) if kind == "step" else kind

    with TestApp(app) as test:
        plain, broken = job.submit("x" * 1000), job.submit("broken")
        stored = {kind: job.submit(kind) for kind in ("flaky", "step", "emits")}
        stored |= {"child": job.submit("parent"), "continued": job.submit("continues")}
        stored |= {"key": job.options(key="k").submit("key"), "tag": job.options(tags={"a": "b"}).submit("tag")}
        assert_discarded(plain)
        test.advance("6m")
        with pytest.raises(RunNotFound):
            plain.result()
        with pytest.raises(RunFailed, match="broken"):
            broken.result()
        assert [run.result() for run in stored.values()] == list(stored)


def test_batches_and_limits() -> None:
    app = App("never-opened.db")
    app.limit("writes", running=2)
    written: list[int] = []

    @app.task(history=False, batch=2, limits=["writes"])
    def flush(task: Task, items: list[int]) -> None:
        written.extend(items)

    with TestApp(app) as test:
        runs = flush.submit_many(map(flush.call, range(5)))
        test.advance("1m")
        assert sorted(written) == list(range(5))
        for run in runs:
            assert_discarded(run)


def test_the_option_must_be_a_boolean() -> None:
    with pytest.raises(BadValue, match="history: 'no' is not a boolean"):
        App("never-opened.db").task(history="no")  # type: ignore[call-overload]
