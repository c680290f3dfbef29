"""When a run may start: the options `start_at` and `expires`."""

import datetime
from typing import NamedTuple

from ..duration import Duration, milliseconds
from ..errors import BadValue

EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)


class Expiry(NamedTuple):
    """A time in milliseconds since the Unix epoch, or else a duration from when the run is due."""

    ms: int
    is_time: bool


def read_time(value: object, field: str) -> int:
    if not isinstance(value, datetime.datetime):
        raise BadValue(field, f"expected a datetime, got {value!r}", "use the delay option for a duration")
    if value.utcoffset() is None:
        raise BadValue(field, f"{value} has no time zone", "add one, such as tzinfo=datetime.timezone.utc")
    rounded_up = -((EPOCH - value) // datetime.timedelta(milliseconds=1))
    return max(1, rounded_up)  # the server reads 0 as absent


def utc_time(time_ms: int) -> datetime.datetime:
    return EPOCH + datetime.timedelta(milliseconds=time_ms)


def read_expiry(expires: Duration | datetime.datetime) -> Expiry:
    if isinstance(expires, datetime.datetime):
        return Expiry(read_time(expires, "expires"), is_time=True)
    if not (duration_ms := milliseconds(expires, "expires")):
        raise BadValue("expires", f"{expires!r} is shorter than 1 ms", 'use a duration such as "10m"')
    return Expiry(duration_ms, is_time=False)
