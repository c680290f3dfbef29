"""Compares calendars with two independent implementations, over leap years and DST transitions."""

import itertools
import os
import subprocess
from collections.abc import Iterable
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

cronsim = pytest.importorskip("cronsim")
rrule = pytest.importorskip("dateutil.rrule")

# Local times that the transitions of these zones skip or repeat, on a first, second or last Saturday or Sunday.
NIGHTS = [
    ("Europe/Berlin", "30 2"),
    ("Europe/Berlin", "15 *"),
    ("America/New_York", "30 1,2"),
    ("Australia/Lord_Howe", "15,45 1,2"),
    ("America/Santiago", "30 0,23"),
]


def assert_same_times(expression: str, start: datetime, expected: Iterable[datetime], count: int) -> None:
    options = ["--zone", str(start.tzinfo), "--from", f"@{int(start.timestamp()) * 1000}", "-n", str(count)]
    environment = {**os.environ, "TZDIR": "/usr/share/zoneinfo"}  # the rules that Python reads
    output = subprocess.check_output([os.environ["FF"], "schedule", "next", expression, *options], env=environment)
    times = [line.split()[1] for line in output.decode().splitlines()]
    assert times == [time.isoformat() for time in itertools.islice(expected, count)], expression


@pytest.mark.parametrize(("zone", "time"), NIGHTS)
def test_transitions_match_cronsim(zone: str, time: str) -> None:
    start = datetime(2023, 1, 3, tzinfo=ZoneInfo(zone))
    for days in ("L * *", "* * 0L", "* * 0#1", "* * 0#2", "* * 6#1", "* * 0#5", "L * 5#3", "1,L 2,3,10 *"):
        assert_same_times(f"{time} {days}", start, cronsim.CronSim(f"{time} {days}", start), 400)


@pytest.mark.parametrize("year", [1995, 2095])  # 2000 is a leap year, and 2100 is not
def test_every_relative_day_matches_dateutil(year: int) -> None:
    start = datetime(year, 1, 1, tzinfo=ZoneInfo("Pacific/Auckland"))
    rules = {f"L-{before} * *": {"bymonthday": -1 - before} for before in range(31)}
    for weekday, nth in itertools.product(range(8), (1, 2, 3, 4, 5, -1)):
        rules[f"* * {weekday}#{'L' if nth < 0 else nth}"] = {"byweekday": rrule.weekdays[weekday - 1](nth)}
    for days, rule in rules.items():
        assert_same_times(f"0 9 {days}", start, rrule.rrule(rrule.MONTHLY, start, byhour=9, **rule), 120)
