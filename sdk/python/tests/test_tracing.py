"""OpenTelemetry spans, through the in-memory exporter. libraries.py installs the SDK and runs this file."""

import asyncio
import contextlib
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, Task, TestApp
from flowfabric.runtime.execution import observation
from helpers import until
from servers import Postgres, temporary_folder

sdk = pytest.importorskip("opentelemetry.sdk.trace")
export = pytest.importorskip("opentelemetry.sdk.trace.export")
in_memory = pytest.importorskip("opentelemetry.sdk.trace.export.in_memory_span_exporter")
trace = pytest.importorskip("opentelemetry.trace")

exporter = in_memory.InMemorySpanExporter()
tracer = trace.get_tracer("test")


@pytest.fixture(scope="module", autouse=True)
def provider() -> None:
    provider = sdk.TracerProvider()
    provider.add_span_processor(export.SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)


@pytest.fixture(autouse=True)
def forget_spans() -> None:
    exporter.clear()


def spans(name: str) -> list[Any]:
    return sorted((one for one in exporter.get_finished_spans() if one.name == name), key=lambda one: one.start_time)


def is_child(span: Any, parent: Any) -> bool:
    own = parent.get_span_context()
    return bool(span.parent and (span.context.trace_id, span.parent.span_id) == (own.trace_id, own.span_id))


def links_to(span: Any, *others: Any) -> bool:
    linked = {link.context.span_id for link in span.links}
    return span.parent is None and linked == {other.get_span_context().span_id for other in others}


def query() -> None:
    tracer.start_span("query").end()


@pytest.mark.parametrize("is_async", [False, True])
def test_the_trace_reaches_steps_and_children_and_is_linked_after_a_sleep(is_async: bool) -> None:
    app = App("unused.db")

    @app.task
    def child(task: Task) -> None: ...

    def parent(task: Task) -> None:
        task.step("before", query)
        task.run("first", child.call())
        task.sleep("nap", "3d")
        task.options(timeout="1h").step("after", query)
        task.start("second", child.call(), detached=True)

    async def aparent(task: AsyncTask) -> None:
        await task.step("before", query)
        await task.run("first", child.call())
        await task.sleep("nap", "3d")
        await task.options(timeout="1h").step("after", query)
        await task.start("second", child.call(), detached=True)

    handler = app.task(name="parent")(aparent if is_async else parent)
    with TestApp(app) as test:
        with tracer.start_as_current_span("request") as request:
            run = asyncio.run(handler.asubmit()) if is_async else handler.submit()
        test.advance("4d")
        run.result()
        until(lambda: len(spans("task child")) == 2 and len(spans("task parent")) == 3)
    first, resumed, woken = spans("task parent")
    [before], [after] = spans("step before"), spans("step after")  # a saved step has no second span
    assert [is_child(first, request), is_child(resumed, request), links_to(woken, request)] == [True] * 3
    assert [is_child(before, first), is_child(after, woken)] == [True] * 2
    assert list(map(is_child, spans("query"), (before, after), strict=True)) == [True] * 2
    assert list(map(is_child, spans("task child"), (first, woken), strict=True)) == [True] * 2
    attributes = {"flowfabric.task": "parent", "flowfabric.run_id": run.id}
    assert (first.attributes, after.attributes) == ({**attributes, "flowfabric.outcome": "suspended"}, attributes)
    assert all(span.status.is_ok and not span.events for span in exporter.get_finished_spans())


def test_each_failed_attempt_is_an_error_span(flowfabric_app: TestApp) -> None:
    @flowfabric_app.task(retries=1)
    def fails(task: Task) -> None:
        task.step("divide", divmod, 1, 0)

    fails.submit()
    flowfabric_app.advance("1h")
    attempts = spans("step divide")
    assert [span.attributes.get("flowfabric.attempt", 0) for span in attempts] == [0, 1]
    assert [span.events[0].attributes["exception.type"] for span in attempts] == ["ZeroDivisionError"] * 2
    assert [span.status.is_ok for span in [*attempts, *spans("task fails")]] == [False, False, True, False]


def test_an_old_run_is_linked(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(observation, "LONG_WAIT_MS", -60_000)
    with tracer.start_as_current_span("request") as request:
        flowfabric_app.task(name="late")(lambda task: None).run()
    assert links_to(spans("task late")[0], request)


def test_bulk_submissions_continue_the_trace_and_a_batch_links_to_each_submitter(flowfabric_app: TestApp) -> None:
    @flowfabric_app.task
    def single(task: Task) -> None: ...

    @flowfabric_app.task(batch=2, batch_wait="1h")
    def flush(task: Task, items: list[int]) -> None: ...

    with tracer.start_as_current_span("one") as one:
        runs = [*single.submit_many([single.call(), single.call()]), flush.submit(1)]
    with tracer.start_as_current_span("two") as two:
        runs += [single.options(key="k").signal_with_start("go"), flush.submit(2)]
    for run in runs:
        run.result()
    assert [sum(is_child(span, parent) for span in spans("task single")) for parent in (one, two)] == [2, 1]
    assert [links_to(span, one, two) for span in spans("task flush")] == [True]


def test_an_unsampled_trace_stays_unsampled(flowfabric_app: TestApp) -> None:
    unsampled = trace.NonRecordingSpan(trace.SpanContext(7, 8, True, trace.TraceFlags(0)))
    handler = flowfabric_app.task(name="quiet")(lambda task: trace.get_current_span().get_span_context().trace_id)
    with trace.use_span(unsampled):
        assert handler.run() == 7
    assert not exporter.get_finished_spans()


def test_a_transaction_carries_the_trace_of_the_submit_call(tmp_path: Path) -> None:
    sqlalchemy = pytest.importorskip("sqlalchemy")
    with temporary_folder() as folder, contextlib.ExitStack() as stack:
        server = Postgres(folder)
        server.start()
        stack.callback(server.stop)
        engine = sqlalchemy.create_engine(server.url.replace("postgres:", "postgresql+psycopg:"))
        stack.callback(engine.dispose)
        for name, store in ("atomic", server.url), ("deferred", str(tmp_path / "shop.db")):
            app = App(store)
            handler = app.task(name=name)(lambda task: None)
            with app.worker():
                with engine.begin() as connection, tracer.start_as_current_span("request") as request:
                    run = handler.options(transaction=connection).submit()
                run.result(120)
            assert [is_child(span, request) for span in spans(f"task {name}")] == [True]
