"""Sentry events, through an in-memory transport. libraries.py installs sentry-sdk and runs this file."""

import contextlib
import logging
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, AsyncTask, StepFailed, Task, TestApp

sentry_sdk = pytest.importorskip("sentry_sdk")
sentry_logging = pytest.importorskip("sentry_sdk.integrations.logging")


@pytest.fixture(params=[None, logging.ERROR, logging.WARNING], ids=["default", "log errors", "log warnings"])
def events(request: pytest.FixtureRequest) -> Iterator[list[Any]]:
    """Version 2 makes an event of every logged error by default."""
    captured: list[Any] = []

    class InMemory(sentry_sdk.Transport):  # type: ignore[name-defined,misc]
        def capture_envelope(self, envelope: Any) -> None:
            if event := envelope.get_event():
                captured.append(event)

    integrations = [sentry_logging.LoggingIntegration(event_level=request.param)] if request.param else []
    sentry_sdk.init("http://key@127.0.0.1/1", transport=InMemory, integrations=integrations)
    yield captured
    sentry_sdk.get_client().close()
    sentry_sdk.get_global_scope().set_client(None)


def decline() -> None:
    raise ValueError("declined")


def summary(event: Any) -> tuple[str, dict[str, str]]:
    return event["exception"]["values"][-1]["type"], event["tags"]


def test_each_failed_run_is_one_event(events: list[Any]) -> None:
    app = App("unused.db")

    @app.task(retries=2)
    def in_step(task: Task) -> None:
        sentry_sdk.set_tag("customer", "acme")
        task.step("charge", decline)

    @app.task(retries=2)
    async def in_body(task: AsyncTask) -> None:
        await task.sleep("nap", "1m")
        raise KeyError("cart")

    @app.task(retries=2)
    def recovers(task: Task) -> None:
        if task.attempt == 0:
            decline()
        with contextlib.suppress(StepFailed):
            task.step("optional", decline)

    with TestApp(app) as test:
        first, second, third = in_step.submit(), in_body.submit(), recovers.submit()
        test.advance("1h")
        third.result()
    step_tags = {"flowfabric.run_id": first.id, "flowfabric.task": "in_step", "flowfabric.step": "charge"}
    assert len(events) == 2
    assert dict(map(summary, events)) == {
        "ValueError": {**step_tags, "customer": "acme"},
        "KeyError": {"flowfabric.run_id": second.id, "flowfabric.task": "in_body"},
    }


def test_one_exception_that_fails_a_batch_is_an_event_for_each_run(events: list[Any]) -> None:
    app = App("unused.db")

    @app.task(batch=3, retries=0)
    def flush(task: Task, items: list[int]) -> None:
        decline()

    with TestApp(app) as test:
        runs = flush.submit_many(flush.call(number) for number in range(3))
        test.advance("1h")
    assert sorted(event["tags"]["flowfabric.run_id"] for event in events) == sorted(run.id for run in runs)


def test_an_exception_that_the_task_has_captured_is_not_sent_again(events: list[Any]) -> None:
    app = App("unused.db")

    @app.task
    def careful(task: Task) -> None:
        try:
            decline()
        except ValueError:
            sentry_sdk.capture_exception()
            raise

    with TestApp(app) as test:
        run = careful.submit()
        test.advance()
    assert [event["tags"]["flowfabric.run_id"] for event in events] == [run.id]
