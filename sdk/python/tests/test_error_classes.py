"""Errors that programs catch by class, and exceptions that keep their class when they control retries."""

from collections.abc import Callable

import pytest
from flowfabric import (
    AlreadyAnswered,
    App,
    BadValue,
    FlowFabricError,
    Run,
    RunFailed,
    RunNotFound,
    Task,
    TestApp,
    annotate_failure,
    current_step,
)
from helpers import until


def test_run_not_found(flowfabric_app: TestApp) -> None:
    app = App("never-opened.db")

    @app.task
    def order(task: Task) -> None: ...

    missing: Run[None] = Run(app.connect(), "7.550e8400-e29b-41d4-a716-446655440000", lambda: None)
    calls: list[Callable[[], object]] = [lambda: app.find("a"), lambda: order.find("a"), lambda: app.find(missing.id)]
    calls += [missing.describe, missing.steps, missing.result, missing.cancel, missing.retry, lambda: missing.state]
    calls += [lambda: missing.signal("go"), lambda: missing.approve("go"), lambda: list(missing.stream())]
    for call in calls:
        with pytest.raises(FlowFabricError) as raised:
            call()
        assert (type(raised.value), raised.value.code) == (RunNotFound, "execution_not_found")


def test_already_answered(flowfabric_app: TestApp) -> None:
    @App("never-opened.db").task
    def release(task: Task) -> None:
        task.approval("ship", "Ship it?")
        task.signal("never")

    run = release.submit()
    until(lambda: run.status == "awaiting_approval")
    run.approve("ship")
    until(lambda: run.status == "awaiting_signal")
    for answer in run.approve, run.reject:
        with pytest.raises(FlowFabricError) as raised:
            answer("ship")
        assert (type(raised.value), raised.value.code) == (AlreadyAnswered, "waitpoint_closed")


def test_an_annotated_exception_chooses_its_delay_and_saves_its_details(flowfabric_app: TestApp) -> None:
    attempts = []

    def call() -> None:
        attempts.append(flowfabric_app.now)
        error = annotate_failure(ConnectionError("busy"), retry_after="1h")
        raise annotate_failure(error, details={"attempt": current_step().attempt})

    @App("never-opened.db").task(retries=1)
    def fetch(task: Task) -> None:
        task.step("call", call)

    run = fetch.submit()
    flowfabric_app.advance("2h")
    with pytest.raises(RunFailed) as raised:
        run.result(120)
    assert (raised.value.error_type, raised.value.details) == ("ConnectionError", {"attempt": 1})
    assert (attempts[1] - attempts[0]).total_seconds() == 3600


def test_an_annotated_exception_can_fail_the_run_at_once(flowfabric_app: TestApp) -> None:
    @App("never-opened.db").task(retries=5)
    def fetch(task: Task) -> None:
        raise annotate_failure(PermissionError("no"), details=0, retryable=False)

    with pytest.raises(RunFailed) as raised:
        fetch.submit().result(120)
    assert (raised.value.error_type, raised.value.details) == ("PermissionError", 0)


def test_invalid_annotations() -> None:
    with pytest.raises(BadValue, match="the limit is 65,536"):
        annotate_failure(ValueError(), details="x" * 65_535)
    with pytest.raises(BadValue, match="not a valid duration"):
        annotate_failure(ValueError(), retry_after="soon")


def test_a_run_cancelled_during_its_backoff_has_a_message_without_a_traceback(flowfabric_app: TestApp) -> None:
    @App("never-opened.db").task(retries=1)
    def fetch(task: Task) -> None:
        raise annotate_failure(ConnectionError("busy"), retry_after="2h")

    run = fetch.submit()
    flowfabric_app.advance()
    run.cancel()
    with pytest.raises(RunFailed) as raised:
        run.result(120)
    failure = raised.value
    assert (failure.code, failure.error_type, failure.message) == ("run_cancelled", "ConnectionError", "busy")
