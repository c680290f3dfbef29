"""RFC 3339 times as other languages write them."""

import datetime

import pytest
from flowfabric import Task, TestApp

UTC = datetime.UTC


@pytest.mark.parametrize(
    ("text", "microseconds"),
    [
        ("10:20:30Z", 0),
        ("10:20:30.1Z", 100_000),
        ("10:20:30.12z", 120_000),
        ("10:20:30.123456789Z", 123_456),
        ("12:20:30.1234+02:00", 123_400),
    ],
)
def test_fractions_and_offsets(text: str, microseconds: int) -> None:
    expected = datetime.datetime(2030, 1, 2, 10, 20, 30, microseconds, UTC)
    with TestApp(start=f"2030-01-02T{text}") as app:

        @app.task
        def matches(task: Task, at: datetime.datetime, time: datetime.time) -> bool:
            return at == expected and time == expected.timetz()

        assert abs(app.now - expected) < datetime.timedelta(milliseconds=1)
        assert matches.run(f"2030-01-02t{text}", text)
