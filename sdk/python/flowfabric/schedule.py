"""A stored schedule."""

import dataclasses
import datetime


@dataclasses.dataclass(frozen=True)
class Schedule:
    """A schedule, as `App.schedules` lists it.

    Attributes:
        name: The schedule's name.
        cron: Its cron expression or interval.
        zone: The IANA time zone of the expression.
        task: The name of the task that it runs.
        paused: Whether an operator has paused it.
        next_at: When the next run starts, including its jitter, or `None` after the schedule's last time.
    """

    name: str
    cron: str
    zone: str
    task: str
    paused: bool
    next_at: datetime.datetime | None
