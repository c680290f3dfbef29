"""Backoff, permanent failures, step timeouts and limits, and the context that a step sees."""

import asyncio
import random
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from flowfabric import (
    App,
    AsyncTask,
    Backoff,
    BadValue,
    FlowFabricError,
    NonRetryable,
    RetryAfter,
    RunFailed,
    StepFailed,
    Task,
    TestApp,
    current_step,
    current_task,
)
from helpers import until


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


@pytest.mark.parametrize("place", ["body", "step", "step options"])
@pytest.mark.parametrize(
    ("options", "problem", "seconds"),
    [
        ({"backoff": ["2s", "10s"]}, OSError(), [0, 2, 12, 22]),
        ({"backoff": Backoff(initial="20s", max="1m", multiplier=2)}, OSError(), [0, 20, 60, 120]),
        ({"backoff": ["1s"]}, RetryAfter("30"), [0, 30, 60, 90]),
        ({"no_retry": [LookupError]}, KeyError("gone"), [0]),
        ({"no_retry": [LookupError], "backoff": [1]}, OSError(), [0, 1, 2, 3]),
        ({}, NonRetryable("rejected"), [0]),
    ],
    ids=["list", "exponential", "RetryAfter", "no_retry", "other class", "NonRetryable"],
)
def test_when_attempts_happen(
    app: TestApp, request: pytest.FixtureRequest, place: str, options: Any, problem: Exception, seconds: list[int]
) -> None:
    began, times = app.now, []

    def fail() -> None:
        times.append((app.now - began).total_seconds())
        raise problem

    on_task, on_step = ({}, {"retries": 3, **options}) if place == "step options" else ({"retries": 3, **options}, {})

    @app.task(name=request.node.name, **on_task)
    def flaky(task: Task) -> None:
        fail() if place == "body" else task.options(**on_step).step("call", fail)

    run = flaky.submit()
    app.advance("1h")
    with pytest.raises(RunFailed) as caught:
        run.result()
    assert (times, caught.value.error_type) == (seconds, type(problem).__name__)


def test_a_failure_keeps_its_type_message_and_details(app: TestApp) -> None:
    seen: list[tuple[str, str, Any]] = []

    def reject() -> None:
        raise NonRetryable("status 400: too long", details={"limit": 5})

    @app.task
    def upload(task: Task) -> None:
        task.step("send", reject)

    @app.task
    def uploads(task: Task) -> None:
        try:
            task.run("upload", upload.call())
        except StepFailed as failed:
            seen.append((failed.error_type, failed.message, failed.details))
            raise

    with pytest.raises(RunFailed) as caught:
        uploads.run()
    seen.append((caught.value.error_type, caught.value.message, caught.value.details))
    assert seen == [("NonRetryable", "status 400: too long", {"limit": 5})] * 2
    assert caught.value.category == "StepFailed"


def test_the_context_of_a_step(app: TestApp) -> None:
    seen: list[tuple[str, int, str]] = []

    def call() -> str | None:
        step = current_step()
        seen.append((step.name + step.key, step.attempt, step.idempotency_key))
        if len(seen) == 1:
            raise OSError
        return current_task().key

    @app.task(retries=1)
    async def contextual(task: AsyncTask) -> list[Any]:
        with pytest.raises(FlowFabricError, match="outside a step"):
            current_step()
        keys = [await task.options(key=key, timeout="1h").step("pay", call) for key in "ab"]
        return [*keys, task.tags, task.scheduled_for]

    runs = []
    for key in ("first", "second"):
        runs.append(contextual.options(key=key, tags={"team": "a"}).submit())
        app.advance("1m")
    assert runs[0].result() == ["first", "first", {"team": "a"}, None]
    assert [entry[:2] for entry in seen] == [("paya", 0), ("paya", 1), ("payb", 0), ("paya", 0), ("payb", 0)]
    assert seen[0][2] == seen[1][2]
    assert len({entry[2] for entry in seen}) == 4
    with pytest.raises(FlowFabricError, match="outside a task"):
        current_task()


def test_an_async_step_is_cancelled_at_its_timeout(app: TestApp) -> None:
    @app.task
    async def slow_async(task: AsyncTask) -> None:
        await task.options(timeout="10ms").step("hang", asyncio.sleep, 1000)

    with pytest.raises(RunFailed, match=r"step 'hang' exceeded its timeout of 0\.01 s") as caught:
        slow_async.run()
    assert caught.value.error_type == "TimeoutError"


def test_the_retry_of_a_timed_out_step_waits_for_its_function(app: TestApp) -> None:
    may_return, events = threading.Event(), []

    def call() -> int:
        attempt = current_step().attempt
        if attempt == 0:
            may_return.wait(120)
        events.append(attempt)
        return attempt

    @app.task(retries=1, backoff=[0])
    def slow_sync(task: Task) -> int:
        events.append(-1)
        return task.options(timeout="1h" if -1 in events[:-1] else "1s").step("call", call)

    run = slow_sync.submit()
    until(lambda: [step.attempts for step in run.steps()] == [1])
    with pytest.raises(TimeoutError):
        run.result(timeout="100ms")
    may_return.set()
    app.advance("1s")
    assert run.result() == 1
    assert [event for event in events if event >= 0] == [0, 1]


def test_a_step_limit_holds_while_calls_fail(app: TestApp) -> None:
    app.limit("llm", per={"1m": 100})
    began, times, generator = app.now, [], random.Random(1)

    def call() -> None:
        times.append((app.now - began).total_seconds())
        if generator.random() < 0.3:
            raise OSError("429")

    @app.task(retries=50, backoff=["1s"])
    def summarize(task: Task) -> None:
        for page in range(10):
            task.options(key=page, limits=["llm"]).step("summarize", call)

    runs = [summarize.submit() for _ in range(25)]
    app.advance("20m")
    assert {run.status for run in runs} == {"completed"}
    assert len(times) > 320
    assert max(sum(start <= time < start + 60 for time in times) for start in times) == 100


def test_a_step_waits_for_a_slot_without_using_an_attempt(app: TestApp) -> None:
    app.limit("tenant", each=True, running=1)
    may_return, attempts = threading.Event(), []

    def call() -> None:
        attempts.append(current_step().attempt)
        may_return.wait(120)

    @app.task
    def export(task: Task, tenant: str) -> None:
        task.options(limits=[f"tenant:{tenant}"]).step("export", call)

    runs = [export.submit("acme"), export.submit("globex")]
    until(lambda: len(attempts) == 2)
    runs.append(export.submit("acme"))
    until(lambda: runs[2].status == "throttled")
    may_return.set()
    assert ([run.result() for run in runs], attempts) == ([None] * 3, [0] * 3)


def define(**options: Any) -> Callable[[App], object]:
    return lambda app: app.task(name="t", **options)(lambda task, items=(): None)


@pytest.mark.parametrize(
    ("call", "field"),
    [
        (define(backoff="5s"), "backoff"),
        (define(backoff=[]), "backoff"),
        (define(backoff=["1s"] * 101), "backoff"),
        (define(backoff=["1s", "soon"]), "backoff[1]"),
        (lambda app: Backoff(initial="1m", max="1s"), "backoff.max"),
        (lambda app: Backoff(multiplier=0.5), "backoff.multiplier"),
        (define(no_retry=ValueError), "no_retry"),
        (define(no_retry=["ValueError"]), "no_retry"),
        (define(retention="forever"), "retention"),
        (define(limits=["open ai"]), "limits"),
        (define(limits=list("abcde")), "limits"),
        (define(share="two words"), "share"),
        (define(batch=0), "batch"),
        (define(batch=1001), "batch"),
        (define(batch_wait="5s"), "batch_wait"),
        (define(batch=5, batch_wait="25h"), "batch_wait"),
        (lambda app: app.task(batch=5, name="t")(lambda task, one, two: None), "batch"),
        (lambda app: app.limit("llm"), "running"),
        (lambda app: app.limit("llm", running=0), "running"),
        (lambda app: app.limit("llm", per="1m=500"), "per"),
        (lambda app: app.limit("llm", per={"500ms": 1}), "per"),
        (lambda app: app.limit("tenant:acme", each=True, running=1), "each"),
        (lambda app: app.worker(concurrency=0), "concurrency"),
        (lambda app: app.lifespan(lease="10ms"), "lease"),
        (lambda app: RetryAfter("soon"), "delay"),
        (lambda app: NonRetryable("no", details="x" * 65_535), "details"),
        (lambda app: App("never-opened.db", name=""), "name"),
    ],
)
def test_a_bad_option_is_rejected_where_it_is_written(call: Callable[[App], object], field: str) -> None:
    app = App("never-opened.db")
    with pytest.raises(BadValue) as caught:
        call(app)
    assert (caught.value.field, app.tasks) == (field, {})
    assert str(caught.value).endswith(caught.value.advice)


def test_options_at_their_limits_are_accepted(app: TestApp) -> None:
    for name in "abcd":
        app.limit(name, running=1)
    NonRetryable("no", details="x" * 65_534)
    options: dict[str, Any] = {"backoff": ["1s"] * 100, "limits": list("abcd"), "batch": 1000, "batch_wait": "1d"}
    run = app.task(name="extreme", **options)(lambda task, items: None).submit(1)
    app.advance("1d")
    assert run.result() is None


def test_retention(app: TestApp) -> None:
    run = app.task(name="brief", retention="1h")(lambda task: None).submit()
    app.advance("59m")
    assert run.status == "completed"
    app.advance("1d")
    with pytest.raises(FlowFabricError, match="no run has"):
        app.find(run.id)
