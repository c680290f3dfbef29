"""Functions that are still running although their attempt has timed out or was cancelled.

Python cannot interrupt a thread. So that such a function does not overlap with its own retry, or with the next holder
of a limit whose slot it had, the worker holds that work back until the function returns or the grace period is over.
So that such functions do not pile up, each one beyond the number of slots occupies a slot. If nothing can replace
the process, the slot is freed after the grace period, because the worker would otherwise stop permanently.
"""

import logging
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Protocol

from ..dispatch.claims import Slots
from ..machine.history import StepId

log = logging.getLogger("flowfabric")

POLL_S = 0.02
MIN_DELAY_S = 0.1
MAX_OVERDUE_CALLS = 1000
WARN_S = 60.0  # for this long after the grace period, work that overlaps with the function still causes a warning


class Owner(Protocol):
    """The session that has abandoned a function."""

    def abandoned_slots(self) -> Slots | None: ...


class Straggler:
    def __init__(
        self, owner: Owner, run_id: str, step_id: StepId | None, limits: Collection[str], is_running: Callable[[], bool]
    ) -> None:
        self.owner = owner
        self.run_id = run_id
        self.step_id = step_id  # None stands for the whole task function
        self.is_running = is_running
        self._since = time.monotonic()
        # The function occupies one slot of each limit, so it holds back one holder. The values tell whether that holder
        # has given up.
        self.next_holders: dict[str, Callable[[], bool]] = dict.fromkeys(limits, lambda: True)
        self._most_holders: dict[str, int] = {}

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

    def delays(self, run_id: str, step_id: StepId | None, holders: Mapping[str, int]) -> bool:
        """A released run frees its slot in a limit, so it cannot wait as the next holder. Instead, the worker stays one
        below the highest number of holders that the server has allowed it.
        """
        if run_id == self.run_id and step_id is None:
            return self.step_id is None
        shared = [name for name in holders if name in self.next_holders and self.next_holders[name]()]
        self._most_holders.update((name, max(holders[name], self._most_holders.get(name, 0))) for name in shared)
        is_full = any(holders[name] == self._most_holders[name] for name in shared)
        return is_full or (run_id, step_id) == (self.run_id, self.step_id)


def count_calls(stragglers: Collection[Straggler]) -> Counter[Slots | None]:
    calls: Counter[Slots | None] = Counter()
    steps = Counter(one.owner for one in stragglers if one.step_id)
    for owner in {one.owner for one in stragglers}:
        calls[owner.abandoned_slots()] += max(1, steps[owner])  # a task function that waits for its step is one call
    return calls


class Stragglers:
    def __init__(self, grace_s: float) -> None:
        self.current: list[Straggler] = []  # those that can still hold back work
        self.max_overdue = MAX_OVERDUE_CALLS  # how many calls stop counting toward the slots after the grace period
        self._all: list[Straggler] = []
        self._grace_s = grace_s
        self._lock = threading.Lock()

    def add(self, straggler: Straggler) -> None:
        with self._lock:
            self.current = [*self.current, straggler]
            self._all.append(straggler)
        self.count()

    def count(self) -> int:
        """Returns how many are still running, and updates the slots that they occupy."""
        with self._lock:
            affected = {slots for one in self._all if (slots := one.owner.abandoned_slots())}
            self._all = [one for one in self._all if one.is_running()]
            self.current = [one for one in self.current if one.is_running() and one.age_s() < self._grace_s + WARN_S]
            calls = count_calls(self._all)
            overdue = count_calls([one for one in self._all if one.age_s() >= self._grace_s])
            for slots in affected:
                slots.abandoned, slots.overdue = calls[slots], min(overdue[slots], self.max_overdue)
            return len(self._all)

    def has_step_of(self, owner: Owner) -> bool:
        return any(one.owner is owner and one.step_id and one.is_running() for one in self.current)

    def pauses(
        self, run_id: str, step_id: StepId | None, limits: Collection[str], has_given_up: Callable[[], bool]
    ) -> Iterator[float]:
        """Yields the seconds to sleep, for as long as this run or step is held back."""
        self.count()
        with self._lock:
            blocking = [other for other in self.current if other.blocks(run_id, step_id, limits, has_given_up)]
        for straggler in blocking:
            while straggler.is_running() and straggler.age_s() < self._grace_s and not has_given_up():
                yield POLL_S
            if straggler.is_running() and not has_given_up():
                self._warn_of_overlap(straggler, run_id)

    def delay_ms(self, run_id: str, step_id: StepId | None, holders: Mapping[str, int]) -> int:
        """For how long to release a run that has a timeout, because waiting on this worker would use that timeout up.

        `holders` has the number of this worker's runs in each of the run's limits. The delays double, because each
        claim costs a little of the timeout.
        """
        self.count()
        with self._lock:
            blocking = [other for other in self.current if other.delays(run_id, step_id, holders)]
        if ages_s := [age_s for other in blocking if (age_s := other.age_s()) < self._grace_s]:
            return round(1000 * max(MIN_DELAY_S, min(min(ages_s), self._grace_s - min(ages_s))))
        for straggler in blocking:
            self._warn_of_overlap(straggler, run_id)
        return 0

    def _warn_of_overlap(self, straggler: Straggler, run_id: str) -> None:
        log.warning(
            "a timed-out or cancelled function of run %s is still running after %g s, so run %s continues "
            "concurrently with it. Give blocking calls a timeout of their own.",
            straggler.run_id,
            self._grace_s,
            run_id,
        )
