"""Checks a schedule where it is defined, without a connection. The server checks it again (src/base/time/cron.c)."""

import re
from typing import NamedTuple

from ..errors import BadValue

MONTHS = "january february march april may june july august september october november december"
DAYS = "sunday monday tuesday wednesday thursday friday saturday"
SHORTCUTS = {"@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"}
ZONE_PREFIX = re.compile(r"""\s*(?:CRON_)?TZ=(["']?)(\S*?)\1(?:\s+|$)""")
INTERVAL = re.compile(r"(\d+)([smhd])", re.ASCII)
ITEM = re.compile(r"(?:\*|(\w+)(?:-(\w+))?)(?:/(\d+))?", re.ASCII)
LAST_DAY = re.compile(r"L(?:-0*([12]?\d|30))?", re.ASCII | re.IGNORECASE)
NTH_WEEKDAY = re.compile(r"(\w+)(?:#0*[1-5]|#?L)", re.ASCII | re.IGNORECASE)
FOREIGN_INTERVAL = re.compile(r"@?every ([1-9]\d*) ?([smhd]|(?:sec|second|min|minute|hour|day)s?)", re.ASCII)
UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": 86_400}
MAX_INTERVAL_S = 2920 * 86_400
MAX_BYTES = 256
MONTH_DAYS = (31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)


class Field(NamedTuple):
    name: str
    low: int
    high: int
    names: str = ""


FIELDS = (
    Field("minute", 0, 59),
    Field("hour", 0, 23),
    Field("day of month", 1, 31),
    Field("month", 1, 12, MONTHS),
    Field("day of week", 0, 7, DAYS),
)


def check_schedule(expression: str, zone: str) -> None:
    check_zone(zone)
    if not isinstance(expression, str) or len(expression.encode(errors="replace")) > MAX_BYTES:
        raise invalid(expression, f"expected a string of up to {MAX_BYTES} bytes")
    prefix = ZONE_PREFIX.match(expression)
    if prefix:
        check_zone(prefix[2] or prefix[0])
        if zone not in ("", "UTC", prefix[2]):
            raise BadValue("zone", f"{zone!r} conflicts with {prefix[2]!r} in the expression", "set only one of them")
    words = expression[prefix.end() if prefix else 0 :].split()
    suggest_equivalent(expression, words)
    if words[:1] == ["every"]:
        interval = INTERVAL.fullmatch(" ".join(words[1:]))
        if not interval or not 1 <= int(interval[1]) * UNITS_S[interval[2]] <= MAX_INTERVAL_S:
            raise invalid(expression, "an interval is a whole number followed by s, m, h or d, from 1s to 2920d")
    elif len(words) == len(FIELDS):
        _, _, days, months, _ = (read_field(expression, word, field) for word, field in zip(words, FIELDS, strict=True))
        is_either_day = not words[2].startswith("*") and not words[4].startswith("*")
        if not is_either_day and all(min(days) > MONTH_DAYS[month - 1] for month in months):
            raise invalid(expression, "that date does not exist")
    elif len(words) != 1 or words[0] not in SHORTCUTS:
        raise invalid(expression, "expected 5 fields (minute, hour, day of month, month, day of week)")


def suggest_equivalent(expression: str, words: list[str]) -> None:
    """Rejects the forms of other schedulers that have a simple translation."""
    interval = FOREIGN_INTERVAL.fullmatch(" ".join(words))
    if len(words) == len(FIELDS) + 1 and words[0] == "0":
        advice = f'if its first field is the seconds, use "{" ".join(words[1:])}"'
        raise invalid(expression, "expected 5 fields, got 6", advice)
    if interval and interval[0] != (equivalent := f"every {interval[1]}{interval[2][0]}"):
        raise invalid(expression, "this form of interval is not supported", f'use "{equivalent}"')


def read_field(expression: str, text: str, field: Field) -> set[int]:
    values: set[int] = set()
    for item in text.split(","):
        if field.name == "day of month" and (last := LAST_DAY.fullmatch(item)):
            values.add(int(last[1] or 0) + 1)  # it exists in the same months as this day
            continue
        if field.names == DAYS and (nth := NTH_WEEKDAY.fullmatch(item)) and 0 <= read_value(nth[1], field) <= 7:
            continue
        found = ITEM.fullmatch(item)
        low, high = field.low, field.high
        if found and found[1]:
            low = read_value(found[1], field)
            high = read_value(found[2], field) if found[2] else field.high if found[3] else low
            high = 7 if field.names == DAYS and high == 0 and low > 0 else high
        if not found or not field.low <= low <= high <= field.high or int(found[3] or 1) < 1:
            raise invalid(expression, f"{item!r} is not a valid {field.name} ({field.low} to {field.high})")
        values.update(range(low, high + 1, int(found[3] or 1)))
    return values


def read_value(text: str, field: Field) -> int:
    """Returns -1 if the text is neither a number nor one of the field's names."""
    if text.isdecimal():
        return int(text)
    names = enumerate(field.names.split(), field.low)
    return next((value for value, name in names if len(text) >= 3 and name.startswith(text.lower())), -1)


def check_zone(zone: str) -> None:
    if zone in ("", "UTC", "Etc/UTC"):
        return
    is_abbreviation = not isinstance(zone, str) or ("/" not in zone and zone == zone.upper())
    # The server has its own copy of the time zone data, so a machine without any leaves the check to the server.
    if is_abbreviation or (not is_known_zone(zone) and is_known_zone("Europe/Berlin")):
        raise BadValue("zone", f"{zone!r} is not an IANA time zone", 'use a value such as "Europe/Berlin" or "UTC"')


def is_known_zone(zone: str) -> bool:
    import zoneinfo  # slow to import, and often not needed

    try:
        zoneinfo.ZoneInfo(zone)
    except (KeyError, ValueError, OSError):
        return False
    return True


def invalid(expression: object, cause: str, advice: str = "") -> BadValue:
    advice = advice or 'use a value such as "0 9 * * mon-fri", "@daily" or "every 90s"'
    return BadValue("expression", f"{expression!r} is not a valid cron expression: {cause}", advice)
