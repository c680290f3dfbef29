"""Scheduled tasks across a DST transition."""

import pytest
from flowfabric import App, AsyncTask, BadValue, FlowFabricError, Task, TestApp

app = App("never-opened.db")
began: list[str] = []


@app.cron("0 9 * * 1-5", zone="Europe/Berlin")
def report(task: Task) -> None:
    began.append(f"report {test.now:%a %H:%M}")


@app.cron("@daily")
@app.task(retries=1)
async def clean(task: AsyncTask, days: int = 30) -> int:
    began.append(f"clean {test.now:%a %H:%M}")
    return days


test = TestApp(app, start="2027-03-26T07:30:00Z")  # a Friday; clocks change on Sunday


def test_they_begin_when_clocks_say_so() -> None:
    with test:
        test.advance(days=3)
        assert clean.run(7) == 7  # the task is unchanged
    assert began[:-1] == [
        "report Fri 08:00",
        "clean Sat 00:00",
        "clean Sun 00:00",
        "clean Mon 00:00",
        "report Mon 07:00",
    ]


def test_what_cannot_be_planned() -> None:
    other = App("never-opened.db")
    with pytest.raises(BadValue, match=r"passes no arguments .*: give every parameter a default value"):

        @other.cron("@daily")
        @other.task()
        def needs(task: Task, what: str) -> None: ...

    other.tasks.clear()

    with pytest.raises(BadValue, match="expression: 'at nine' is not a valid cron expression"):

        @other.cron("at nine")
        def unclear(task: Task) -> None: ...


def test_decorators_in_the_wrong_order() -> None:
    other = App("never-opened.db")
    with pytest.raises(FlowFabricError, match=r"report is already a task.*put it above @app\.task"):

        @other.task()
        @other.cron("@daily")
        def report(task: Task) -> None: ...


def test_relative_days_and_the_forms_of_other_schedulers() -> None:
    other = App("never-opened.db")
    for expression in ("0 0 L,l-30 * *", "0 0 l-28 2 *", "0 0 * * fri#2,5L,7#l"):
        other.cron(expression)
    for expression, message in {
        "0 0 l-31 * *": "day of month",
        "0 0 l-29 2 *": "does not exist",
        "0 0 * * fri#6": "day of week",
        "0 0 * * 8L": "day of week",
        "0 30 9 * * 1": r'use "30 9 \* \* 1"',
        "every 30 minutes": 'use "every 30m"',
        "@every 5m": 'use "every 5m"',
    }.items():
        with pytest.raises(BadValue, match=message):
            other.cron(expression)
