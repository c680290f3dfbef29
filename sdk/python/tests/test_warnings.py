"""Correct programs whose histories look like faulty sagas. Each gets a warning, or needs a forced retry."""

import itertools

import pytest
from flowfabric import App, BadValue, StepFailed, TestApp
from helpers import until


@pytest.fixture(scope="module")
def app():
    with TestApp(App("never-opened.db")) as test:
        yield test


@pytest.fixture
def effects():
    return []


def fails(times):
    calls = itertools.count()
    return lambda: 1 / (next(calls) >= times)


def assert_warns(source, step=None, caplog=None):
    """`source` is a description or a preview."""
    warnings = source.warnings
    assert warnings and all(one.code and one.remedy and one.run_id and step in (None, one.step) for one in warnings)
    if caplog:
        until(lambda: all(one.message in caplog.text for one in warnings))


def test_a_handler_that_only_sends_an_alert(app, effects, caplog):
    ship = fails(1)

    @app.task
    def order(task):
        task.step("charge", effects.append, "charge")
        task.step("ship", ship)

    order.after_failure(lambda task, failure: task.step("alert", effects.append, "alert"))
    run = order.submit()
    app.advance()
    preview = run.preview_retry()
    assert preview.outcome == "reject"
    run.retry(force=True)
    run.result(120)
    assert effects == ["charge", "alert"]
    assert_warns(preview, caplog=caplog)


def test_an_alert_that_is_not_reached_after_a_long_backoff(app, caplog):
    connect = fails(1)

    @app.task
    def probe(task):
        try:
            connect()
        except ZeroDivisionError:
            task.options(cleanup=True, retries=1, backoff=["5m"]).step("alert", fails(1))
            raise

    run = probe.submit()
    app.advance("5m")
    assert run.status == "completed"
    assert_warns(run.describe(), "alert", caplog)


def test_a_report_of_an_invalid_signal(app, effects, caplog):
    @app.task
    def meter(task):
        try:
            return task.signal("reading", int)
        except BadValue:
            task.options(cleanup=True).step("report", effects.append, "report")
            raise

    run = meter.submit()
    run.signal("reading", "high")
    run.signal("reading", 7)
    assert (run.result(120), effects) == (7, ["report"])
    assert_warns(run.describe(), "report", caplog)


def test_a_cancellation_after_a_deploy_has_replaced_a_step(app, effects, caplog):
    name = "survey"

    @app.task
    def parcel(task):
        task.step(name, effects.append, name)
        task.signal("delivered")

    run = parcel.submit()
    app.advance()
    name = "ship"
    run.cancel(ask=True)
    app.advance()
    assert (run.status, effects) == ("cancelled", ["survey"])
    assert_warns(run.describe(), "survey", caplog)


def test_a_new_offer_needs_a_new_answer(app, effects):
    sign = fails(1)

    @app.task
    def deal(task):
        task.step("offer", effects.append, "offer")
        answer = task.signal("answer")
        task.step("sign", sign)
        return answer

    run = deal.submit()
    run.signal("answer", "first")
    app.advance()
    preview = run.preview_retry("offer")
    run.retry("offer")
    run.signal("answer", "second")
    assert (run.result(120), effects) == ("second", ["offer", "offer"])
    assert_warns(preview, "answer")


def test_a_retry_from_the_step_before_an_alert(app, effects):
    upload = fails(1)

    @app.task
    def publish(task):
        task.step("render", effects.append, "render")
        try:
            task.step("upload", upload)
        except StepFailed:
            task.step("alert", effects.append, "alert")
            raise

    run = publish.submit()
    app.advance()
    preview = run.preview_retry("upload")
    run.retry("upload", force=True)
    run.result(120)
    assert effects == ["render", "alert"]
    assert_warns(preview, "alert")
