"""The options start_at, expires and signal_key, under the test clock."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from flowfabric import BadValue, FailedRun, RunExpired, Task, TestApp

NOW = datetime(2031, 5, 6, tzinfo=UTC)
HOUR = timedelta(hours=1)


@pytest.fixture
def app() -> Iterator[TestApp]:
    with TestApp(start=NOW) as test_app:
        yield test_app


def test_a_started_run_outlives_its_expiry_and_a_throttled_one_does_not(app: TestApp) -> None:
    app.limit("single", open=1)
    reported: list[str] = []

    @app.task(limits=["single"])
    def nap(task: Task) -> str:
        task.sleep("nap", "5h")
        return "rested"

    @nap.after_failure
    def report(task: Task, failed: FailedRun) -> None:
        reported.append(failed.status)

    first, second = nap.submit_many(nap.options(start_at=NOW + n * HOUR, expires="1h").call() for n in (1, 2))
    app.advance("59m")
    assert first.describe().status == "scheduled"
    app.advance("2h")
    assert (first.describe().started_at, first.describe().expires_at) == (NOW + HOUR, None)
    assert (second.describe().status, second.describe().expires_at) == ("throttled", NOW + 3 * HOUR)
    app.advance("1m")
    with pytest.raises(RunExpired, match="expired before it started"):
        second.result()
    second.retry()
    app.advance("10h")
    assert (first.result(), second.result(), reported) == ("rested", "rested", ["timed_out"])


def test_children_start_and_expire_and_resume_with_their_parent(app: TestApp) -> None:
    @app.task
    def child(task: Task) -> int:
        return 1

    @app.task
    def parent(task: Task, is_served: bool) -> int:
        if is_served:
            return task.run("late", child.options(start_at=NOW - HOUR, expires=NOW).call())
        return sum(task.all("unserved", [child.options(queue="unserved", start_at=NOW + HOUR, expires="1h").call()]))

    run, unserved = parent.submit(True), parent.submit(False)
    app.advance("3h")
    assert (unserved.describe().status, unserved.describe().finished_at) == ("failed", NOW + 2 * HOUR)
    assert run.describe().status == "failed"
    run.retry()
    assert run.result(120) == 1


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"start_at": NOW.replace(tzinfo=None)}, "start_at"),
        ({"start_at": "1h"}, "start_at"),
        ({"delay": "1s"}, "start_at"),
        ({"debounce": "1s"}, "start_at"),
        ({"expires": NOW.replace(tzinfo=None) + HOUR}, "expires"),
        ({"expires": NOW}, "expires"),
        ({"expires": 0}, "expires"),
        ({"expires": "soon"}, "expires"),
    ],
)
def test_invalid_options(options: dict[str, Any], field: str) -> None:
    @TestApp().task
    def job(task: Task) -> None: ...

    with pytest.raises(BadValue) as raised:
        job.options(start_at=NOW).options(**options)
    assert raised.value.field == field


def test_a_signal_key_lasts_seven_days(app: TestApp) -> None:
    @app.task
    def order(task: Task) -> int:
        return task.signal("paid", int)

    keyed, longest = order.options(key="k" * 256), "é" * 128
    first = keyed.signal_with_start("paid", 1, signal_key=longest)
    app.advance(timedelta(days=7, milliseconds=-1))
    assert (keyed.signal_with_start("paid", 2, signal_key=longest).id, first.result()) == (first.id, 1)
    app.advance("1ms")
    assert keyed.signal_with_start("paid", 3, signal_key=longest).result() == 3
    invalid: Any
    for invalid in ("", longest + "x", "a\0", "\ud800", 7):
        with pytest.raises(BadValue, match="signal_key"):
            keyed.signal_with_start("paid", signal_key=invalid)
    assert len(list(app.runs())) == 2
