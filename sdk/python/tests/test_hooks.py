"""Failure logs, the context in log records, `on_failure` and middleware."""

import asyncio
import contextlib
import logging
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import flowfabric
import pytest
from flowfabric import Activity, App, AsyncTask, BadValue, FailedAttempt, RunFailed, StepFailed, Task, TestApp
from helpers import until

log = logging.getLogger("shop")


def decline() -> None:
    raise ValueError("declined")


def record_activities(app: App) -> list[tuple[Any, ...]]:
    seen: list[tuple[Any, ...]] = []

    @app.use
    def record(activity: Activity) -> Iterator[None]:
        try:
            yield
        except BaseException as problem:  # swallowing it must change nothing
            seen.append((activity.kind, activity.step, activity.outcome, type(problem).__name__))
        else:
            seen.append((activity.kind, activity.step, activity.outcome))

    return seen


@pytest.mark.parametrize("is_async", [False, True])
def test_each_failed_attempt_is_logged_and_passed_to_hooks(caplog: pytest.LogCaptureFixture, is_async: bool) -> None:
    app, failures, awaited = App("unused.db"), list[FailedAttempt](), list[FailedAttempt]()

    def pay(task: Task) -> None:
        if task.attempt == 0:
            raise KeyError("cart")
        task.step("charge", decline)

    async def apay(task: AsyncTask) -> None:
        if task.attempt == 0:
            raise KeyError("cart")
        await task.step("charge", decline)

    app.on_failure(lambda _failure: sys.exit("broken hook"))
    app.on_failure(failures.append)

    @app.on_failure
    async def alert(failure: FailedAttempt) -> None:
        await asyncio.sleep(0)
        awaited.append(failure)

    handler = app.task(name="pay", retries=1)(apay if is_async else pay)
    with TestApp(app) as test:
        run = handler.submit()
        test.advance("1h")
        with pytest.raises(RunFailed, match="declined"):
            run.result()
    assert failures == awaited  # stopping the worker has waited for the hooks
    assert [(one.step, type(one.exception), one.attempt, one.will_retry, one.final) for one in failures] == [
        (None, KeyError, 0, True, False),
        ("charge", ValueError, 0, True, False),
        ("charge", ValueError, 1, False, False),
        ("charge", StepFailed, 1, False, True),
    ]
    assert {(one.run_id, one.task) for one in failures} == {(run.id, "pay")}
    logged = {one.exc_info[1]: one for one in caplog.records if one.exc_info and hasattr(one, "run_id")}
    assert len(logged) == len(failures)
    for failure in failures:
        fields = vars(logged[failure.exception])
        assert (fields["run_id"], fields["task"], fields["step"]) == (run.id, "pay", failure.step)
        assert fields["levelname"] == ("ERROR" if failure.final else "WARNING")
    assert sum("raised an exception, which is ignored" in message for message in caplog.messages) == len(failures)


def test_advance_waits_for_hooks_and_for_the_runs_that_they_submit(flowfabric_app: TestApp) -> None:
    alerts = list[str]()

    @flowfabric_app.task
    def alert(task: Task, name: str) -> None:
        alerts.append(name)

    @flowfabric_app.task(retries=0)
    def pay(task: Task) -> None:
        raise KeyError("cart")

    @flowfabric_app.on_failure
    def submit_alert(failure: FailedAttempt) -> None:
        time.sleep(0.2)
        alert.submit(failure.task)

    pay.options(delay="1m").submit()
    flowfabric_app.advance("1m")
    assert alerts == ["pay"]


def test_undecodable_input_is_a_final_failure(flowfabric_app: TestApp) -> None:
    failures = list[FailedAttempt]()
    flowfabric_app.on_failure(failures.append)

    @flowfabric_app.task
    def double(task: Task, number: int) -> int:
        return 2 * number

    flowfabric_app.remote("double").submit(number="two")
    until(lambda: failures)
    assert [(type(one.exception), one.final) for one in failures] == [(BadValue, True)]


def test_the_programs_log_records_carry_the_context(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    @flowfabric_app.task
    def plain(task: Task) -> None:
        log.warning("body")
        task.options(timeout="1h").step("in a thread", log.warning, "step")
        log.warning("own fields", extra={"task": "mine", "run_id": 7})

    @flowfabric_app.task
    async def awaiting(task: AsyncTask) -> None:
        await task.step("sync", log.warning, "async step")

    first = plain.submit()
    first.result()
    second = awaiting.submit()
    second.result()
    log.warning("outside")
    names = "msg", "run_id", "task", "step"
    assert [tuple(vars(one).get(name, "absent") for name in names) for one in caplog.records if one.name == "shop"] == [
        ("body", first.id, "plain", None),
        ("step", first.id, "plain", "in a thread"),
        ("own fields", 7, "mine", None),
        ("async step", second.id, "awaiting", "sync"),
        ("outside", "absent", "absent", "absent"),
    ]


@pytest.mark.parametrize("is_async", [False, True])
def test_middleware_sees_failures_but_a_suspension_is_none(flowfabric_app: TestApp, is_async: bool) -> None:
    seen = record_activities(flowfabric_app)

    def nap(task: Task) -> None:
        task.step("first", int)
        task.sleep("nap", "1d")
        task.step("second", decline)

    async def anap(task: AsyncTask) -> None:
        await task.step("first", int)
        await task.sleep("nap", "1d")
        await task.step("second", decline)

    handler = flowfabric_app.task(name="nap")(anap if is_async else nap).options(delay="1s")
    run = asyncio.run(handler.asubmit()) if is_async else handler.submit()
    flowfabric_app.advance("1h")
    until(lambda: ("invocation", None, "suspended") in seen)
    flowfabric_app.advance("2d")
    with pytest.raises(RunFailed, match="declined"):
        run.result()
    assert seen == [
        ("submit", None, "completed"),
        ("step", "first", "completed"),
        ("invocation", None, "suspended"),
        ("step", "second", "failed", "ValueError"),
        ("invocation", None, "failed", "StepFailed"),
    ]


def test_middleware_sees_timeouts_and_continue_as_new(flowfabric_app: TestApp) -> None:
    seen = record_activities(flowfabric_app)

    @flowfabric_app.task
    async def again(task: AsyncTask, is_first: bool) -> None:
        if is_first:
            task.continue_as_new(False)
        with contextlib.suppress(StepFailed):
            await task.options(timeout="20ms").step("stuck", asyncio.Event().wait)

    again.run(True)
    until(lambda: len(seen) == 4)
    assert set(seen) == {
        ("submit", None, "completed"),
        ("invocation", None, "continued"),
        ("step", "stuck", "failed", "TimeoutError"),
        ("invocation", None, "completed"),
    }


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(("kind", "timeout"), [("invocation", None), ("step", None), ("step", "1h")])
def test_failing_middleware_fails_the_attempt(
    flowfabric_app: TestApp, kind: str, timeout: str | None, is_async: bool
) -> None:
    events: list[Any] = []

    @flowfabric_app.use
    def outer(activity: Activity) -> Iterator[None]:
        try:
            yield
        finally:
            if activity.kind == kind and activity.outcome != "suspended":
                events.append(activity.outcome)

    @flowfabric_app.use
    def guard(activity: Activity) -> None:
        if activity.kind == kind and activity.attempt == 0:
            decline()

    def ship(task: Task) -> None:
        task.options(timeout=timeout).step("ship", events.append, "shipped")

    async def aship(task: AsyncTask) -> None:
        await task.options(timeout=timeout).step("ship", events.append, "shipped")

    function: Any = aship if is_async else ship
    run = flowfabric_app.task(retries=1)(function).submit()
    flowfabric_app.advance("10m")
    assert (run.status, events) == ("completed", ["failed", "shipped", "completed"])


def test_failing_middleware_fails_the_submission(flowfabric_app: TestApp) -> None:
    mail = flowfabric_app.task(name="mail")(lambda task: None)
    tenants: list[Any] = [7]

    @flowfabric_app.use
    def tag(activity: Activity) -> None:
        activity.tags["tenant"] = tenants.pop()

    with pytest.raises(BadValue, match="expected a string, got 7"):
        mail.submit()
    with pytest.raises(IndexError):
        asyncio.run(mail.asubmit())
    assert not list(flowfabric_app.runs())


def test_a_late_error_in_middleware_changes_nothing(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    def after(activity: Activity) -> Iterator[None]:
        yield
        decline()

    def twice(activity: Activity) -> Iterator[None]:
        yield
        yield

    broken: list[Any] = [after, twice]
    for middleware in broken:
        flowfabric_app.use(middleware)

    @flowfabric_app.task
    def seven(task: Task) -> int:
        return task.step("count", int, "7")

    run = seven.submit()
    assert (run.result(), run.describe().tags) == (7, {})
    assert sum("which is ignored" in message for message in caplog.messages) == 3 * len(broken)


def test_middleware_nests_in_order_and_passes_context_through_tags(flowfabric_app: TestApp) -> None:
    order, local = list[str](), threading.local()

    @flowfabric_app.use
    def request_id(activity: Activity) -> Iterator[None]:
        if activity.kind == "submit":
            activity.tags |= {"request": "r1", "user": "default"}
            return
        local.request = activity.tags["request"]
        order.append("outer")
        yield
        order.append("/outer")

    @flowfabric_app.use
    @contextlib.contextmanager
    def inner(activity: Activity) -> Iterator[None]:
        yield
        if activity.kind != "submit":
            order.append("/inner")

    @flowfabric_app.task
    def read(task: Task) -> str:
        return str(local.request)

    [run] = read.submit_many([read.options(tags={"user": "ann"}).call()])
    assert (run.result(), run.describe().tags) == ("r1", {"request": "r1", "user": "ann"})
    assert order == ["outer", "/inner", "/outer"]


def test_invalid_hooks_are_rejected() -> None:
    async def awaiting(activity: Activity) -> None: ...

    app: Any = App("unused.db")
    with pytest.raises(BadValue, match=r"middleware: .*awaiting is async"):
        app.use(awaiting)
    with pytest.raises(BadValue, match="middleware: expected a function with one parameter, got 7"):
        app.use(7)
    with pytest.raises(BadValue, match="on_failure: expected a function with one parameter"):
        app.on_failure(lambda run_id, exception: None)


def test_neither_library_is_imported(tmp_path: Path) -> None:
    for name in "opentelemetry", "sentry_sdk":
        (tmp_path / f"{name}.py").write_text("import os; os._exit(3)")
    program = f"""
import sys; sys.path.append({str(Path(flowfabric.__file__).parents[1])!r})
from flowfabric import TestApp
with TestApp() as app:
    run = app.task(name="fails")(lambda task: task.step("divide", divmod, 1, 0)).submit()
    app.advance()
"""
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, stderr=subprocess.PIPE, text=True, check=True)
    assert "step 'divide' of run " in done.stderr
