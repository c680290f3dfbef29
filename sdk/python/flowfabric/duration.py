"""Lengths of time: "90s", "1h30m", a number of seconds, or a timedelta."""

import re
from datetime import timedelta

from .errors import BadValue

Duration = str | float | timedelta

UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000}
PART = re.compile(r"(\d+(?:\.\d+)?)(ms|[smhdw])")
LONGEST_MS = 100 * 366 * UNITS_MS["d"]


def milliseconds(value: Duration, field: str, *, may_be_negative: bool = False) -> int:
    """Converts a `Duration` to milliseconds. Use this function to check the options of a library that wraps the SDK.

    Args:
        value: The duration.
        field: The name of the option, for the error message.
        may_be_negative: Whether a negative duration counts as 0 instead of being rejected.

    Raises:
        BadValue: The value is not a duration between 0 and 100 years.
    """
    if isinstance(value, str):
        parts = PART.findall(value)
        if not parts or "".join(number + unit for number, unit in parts) != value:
            raise BadValue(
                field, f"{value!r} is not a valid duration", 'use a value such as "90s", "10m", "1h30m" or "3d"'
            )
        total = sum(float(number) * UNITS_MS[unit] for number, unit in parts)
    elif isinstance(value, timedelta):
        total = value.total_seconds() * 1000
    elif isinstance(value, int | float) and not isinstance(value, bool):
        total = value * 1000
    else:
        raise BadValue(
            field, f"{value!r} is not a valid duration", 'use a string such as "90s", seconds or a timedelta'
        )
    if may_be_negative and total < 0:
        return 0
    if not 0 <= total <= LONGEST_MS:
        raise BadValue(field, f"{value!r} is out of range", "use a duration between 0 and 100 years")
    return round(total)
