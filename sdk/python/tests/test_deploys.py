"""Task definitions on the server: they apply to every run, and they follow the deployed code."""

import dataclasses
import datetime
import json
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import tcp_address
from flowfabric import App, BadValue, Run, RunFailed, Task, TestApp, Worker
from helpers import until


@pytest.fixture
def test() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db"), start="2031-05-05T00:10:00Z") as test:
        yield test


def deploy(test: TestApp, name: str | None = None) -> App:
    """A version of an app on the test's server. Its worker is started by hand."""
    place = tcp_address(test)
    return App(place["url"], token=place["token"], name=name)


def worker_of(app: App) -> Worker:
    return app.worker(threads=2)


def post(app: App, **fields: Any) -> Run[Any]:
    return app.find(app.connect().request("POST", "/v1/runs", json.dumps(fields).encode())["id"])


def schedules_of(app: App) -> list[str]:
    return sorted(one["expression"] for one in app.connect().call("list_schedules").body["schedules"])


def test_a_worker_is_listed_while_it_runs(test: TestApp) -> None:
    app = deploy(test)
    app.task(name="job")(lambda task: None)
    with worker_of(app):
        assert len(app.client.call("list_workers", limit=9).body["workers"]) == 1
    assert not app.client.call("list_workers", limit=9).body["workers"]


def test_pausing_a_task_holds_a_run_without_a_queue(test: TestApp) -> None:
    test.task(name="mail")(lambda task: "sent")
    test.connect().request("POST", "/v1/tasks/mail/pause", b"{}")
    run = post(test, task="mail")
    test.advance("1m")
    assert run.status == "paused"
    test.client.request("POST", "/v1/tasks/mail/resume", b"{}")
    assert run.result(timeout=120) == "sent"


def test_an_old_worker_leaves_a_run_with_a_new_argument(test: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    old, new = deploy(test), deploy(test)
    old.task(name="index")(lambda task, doc: "old")
    index = new.task(name="index")(lambda task, doc, language="en": language)
    with worker_of(old):
        run = index.submit(1, language="de")
        until(lambda: "waits for a worker with another version" in caplog.text)
        with pytest.raises(RunFailed, match="unknown parameter"):
            post(test, task="index", input={"page": 1}).result(timeout=120)
        with worker_of(new):
            assert run.result(timeout=120) == "de"


def test_a_huge_number_in_one_input_does_not_stop_the_worker(test: TestApp) -> None:
    @test.task
    def double(task: Task, number: int) -> int:
        return 2 * number

    body = b'{"task": "double", "input": {"number": %s}}' % (b"9" * 5000)
    run = test.find(test.connect().request("POST", "/v1/runs", body)["id"])
    with pytest.raises(RunFailed, match="is not a valid int"):
        run.result(timeout=120)
    assert double.run(2) == 4


def define_order(app: App, shipment: Any) -> Any:
    @app.task
    def order(task: Task) -> str:
        return str(task.signal("shipped", shipment).parcel)

    return order


def test_a_malformed_signal_is_set_aside(test: TestApp) -> None:
    run = define_order(test, dataclasses.make_dataclass("Shipment", [("parcel", str)])).submit()
    run.signal("shipped", {"parcel": 7})
    test.advance("1m")
    assert run.status == "awaiting_signal"
    run.signal("shipped", {"parcel": "p-1"})
    assert run.result(timeout=120) == "p-1"


def test_a_signal_of_a_newer_type_waits_for_the_newer_worker(test: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    old, new = deploy(test), deploy(test)
    order = define_order(old, dataclasses.make_dataclass("Shipment", [("parcel", str)]))
    define_order(new, dataclasses.make_dataclass("Shipment", [("parcel", int)]))
    with worker_of(old), new.worker(queues=["elsewhere"]):
        run = order.submit()
        run.signal("shipped", {"parcel": 7})
        until(lambda: "waits for a worker with another version" in caplog.text)
        with worker_of(new):
            assert run.result(timeout=120) == "7"


def test_schedules_follow_the_deployed_code(test: TestApp) -> None:
    first, second, renamed = (deploy(test, "shop") for _ in range(3))
    first.cron("0 9 * * *")(first.cron("30 17 * * *")(first.task(name="report")(lambda task: None)))
    second.cron("0 10 * * *")(second.task(name="report")(lambda task: None))
    renamed.task(name="summary")(lambda task: None)
    with worker_of(first):
        assert schedules_of(test) == ["0 9 * * *", "30 17 * * *"]
    with worker_of(second), worker_of(first):  # the old code restarts
        assert schedules_of(test) == ["0 10 * * *"]
    with renamed.worker(threads=2, lease="1h"):
        assert schedules_of(test) == ["0 10 * * *"]  # another service of the app may still have the task
        test.advance("11m")
        until(lambda: schedules_of(test) == [])


def test_schedules_fire_without_a_call_and_when_defined_late(flowfabric_app: TestApp) -> None:
    app, times = App("never-opened.db"), []

    def note(task: Task) -> None:
        assert task.scheduled_for
        times.append(task.scheduled_for.timetz())

    app.cron("0 9 * * *")(app.task(name="early")(note))
    flowfabric_app.advance("1d")
    app.cron("30 17 * * *")(app.task(name="late")(note))
    flowfabric_app.advance("1d")
    utc = datetime.UTC
    assert sorted(times) == [datetime.time(9, tzinfo=utc)] * 2 + [datetime.time(17, 30, tzinfo=utc)]


EXPRESSIONS = """
* * * * *|*/60 */24 * * *|0/5 8-17/3 1,15 jan-DEC mon-sun|0 0 29 2 *|0 0 30 2 mon|0 0 * * 7|0 0 * sept tuesday|@daily
every 90s|every 2920d|CRON_TZ=Asia/Tokyo 0 9 * * *|TZ="Europe/Berlin" @hourly|0 0 * * 1/2|0 0 31 2,3 *
at nine|* * * *|* * * * * *|60 * * * *|* 24 * * *|* * 0 * *|* * * 13 *|* * * * 8|*/0 * * * *|22-2 * * * *|1,,2 * * * *
0 0 30 2 *|0 0 ? * *|0 0 L * *|H * * * *|0 0 * ja *|@reboot|every 0s|every 2921d|every 1h30m|every|CRON_TZ=CET @daily
CRON_TZ=Mars/Olympus @daily|CRON_TZ= @daily|*-5 * * * *|0 0 * * mon-
"""


def test_an_expression_is_rejected_where_it_is_defined_exactly_if_the_server_rejects_it(test: TestApp) -> None:
    def is_accepted(call: Any, *args: Any, **fields: Any) -> bool:
        try:
            call(*args, **fields)
        except Exception as problem:
            assert getattr(problem, "field", "") in ("expression", "zone"), problem
            return False
        return True

    expressions = EXPRESSIONS.strip().replace("\n", "|").split("|")
    here = {one for one in expressions if is_accepted(test.cron, one)}
    there = {
        one
        for one in expressions
        if is_accepted(test.client.call, "put_schedule", name="s", execution_kind="t", expression=one)
    }
    assert here == there
    assert (len(expressions), len(here)) == (40, 15)
    with pytest.raises(BadValue, match="zone: 'Europe/Berln' is not an IANA time zone"):
        test.cron("@daily", zone="Europe/Berln")
