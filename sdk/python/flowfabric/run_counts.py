"""The number of runs with each status."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class RunCounts:
    """The result of `App.count_runs`.

    Attributes:
        by_status: The number of runs with each status. Statuses without runs are omitted.
        more: The statuses whose count is a lower bound, because the server stopped counting.
    """

    by_status: dict[str, int]
    more: list[str]
