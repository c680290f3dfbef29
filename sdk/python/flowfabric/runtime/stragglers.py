"""Functions that are still running although their attempt has timed out or was cancelled.

Python cannot interrupt a thread. So that such a function does not overlap with its own retry, or with the next holder
of a limit whose slot it had, the worker holds that work back until the function returns or the grace period is over.
"""

import logging
import threading
import time
from collections.abc import Callable, Collection, Iterator

from .history import StepId

log = logging.getLogger("flowfabric")

POLL_S = 0.02
MIN_DELAY_S = 0.1
WARN_S = 60.0  # for this long after the grace period, work that overlaps with the function still causes a warning


class Straggler:
    def __init__(
        self, run_id: str, step_id: StepId | None, limits: Collection[str], is_running: Callable[[], bool]
    ) -> None:
        self.run_id = run_id
        self.step_id = step_id  # None stands for the whole task function
        self.is_running = is_running
        self._since = time.monotonic()
        # The function occupies one slot of each limit, so it holds back one holder. The values tell whether that holder
        # has given up.
        self.next_holders: dict[str, Callable[[], bool]] = dict.fromkeys(limits, lambda: True)

    def age_s(self) -> float:
        return time.monotonic() - self._since

    def blocks(
        self, run_id: str, step_id: StepId | None, limits: Collection[str], has_given_up: Callable[[], bool]
    ) -> bool:
        if run_id == self.run_id and step_id is None:
            return self.step_id is None
        shared = [name for name in limits if name in self.next_holders and self.next_holders[name]()]
        self.next_holders.update(dict.fromkeys(shared, has_given_up))
        return bool(shared) or (run_id, step_id) == (self.run_id, self.step_id)


class Stragglers:
    def __init__(self, grace_s: float) -> None:
        self.current: list[Straggler] = []
        self._grace_s = grace_s
        self._lock = threading.Lock()

    def add(self, straggler: Straggler) -> None:
        with self._lock:
            self.current = [*filter(self._is_remembered, self.current), straggler]

    def pauses(
        self, run_id: str, step_id: StepId | None, limits: Collection[str], has_given_up: Callable[[], bool]
    ) -> Iterator[float]:
        """Yields the seconds to sleep, for as long as this run or step is held back."""
        with self._lock:
            self.current = list(filter(self._is_remembered, self.current))
            blocking = [other for other in self.current if other.blocks(run_id, step_id, limits, has_given_up)]
        for straggler in blocking:
            while straggler.is_running() and straggler.age_s() < self._grace_s and not has_given_up():
                yield POLL_S
            if straggler.is_running() and not has_given_up():
                log.warning(
                    "a timed-out or cancelled function of run %s is still running after %g s, so run %s continues "
                    "concurrently with it. Give blocking calls a timeout of their own.",
                    straggler.run_id,
                    self._grace_s,
                    run_id,
                )

    def retry_delay_ms(self, run_id: str) -> int:
        """For how long to release a run whose earlier attempt is still running, or 0.

        The delays double, because each claim uses a little of the run's timeout.
        """
        earlier = [one for one in self.current if one.run_id == run_id and one.is_running()]
        age_s = min((one.age_s() for one in earlier if one.step_id is None), default=self._grace_s)
        return round(1000 * max(MIN_DELAY_S, min(age_s, self._grace_s - age_s))) if age_s < self._grace_s else 0

    def _is_remembered(self, straggler: Straggler) -> bool:
        return straggler.is_running() and straggler.age_s() < self._grace_s + WARN_S
