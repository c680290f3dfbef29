"""Decides whether an invocation on a stopping worker may start another step."""

import logging
import math
import time
from collections.abc import Collection
from typing import NamedTuple

log = logging.getLogger("flowfabric")

RECENT_STEPS = 5
MARGIN = 1.25  # the next step may take a little longer than the recent ones


class StopNotice(NamedTuple):
    deadline: float  # the end of the grace period, in the time of `time.monotonic`
    has_successor: bool  # another live worker can claim the run

    def rules_out_step(self, run_id: str, recent_steps_ms: Collection[int], is_cleaning_up: bool) -> bool:
        """Cleanup stays here if it fits, because the error that caused it may not occur again on another worker."""
        if self.has_successor and not is_cleaning_up:
            return True
        missing_s = MARGIN * max(recent_steps_ms, default=0) / 1000 - (self.deadline - time.monotonic())
        if missing_s > 0 and not self.has_successor:
            message = (
                "run %s stays queued until another worker takes it, because its next step may outlast the grace "
                "period. To start such a step, raise grace by at least %d s or set use_full_grace."
            )
            log.warning(message, run_id, math.ceil(missing_s))
        return missing_s > 0
