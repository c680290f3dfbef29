"""Decides how many runs a worker claims beyond its free slots, so that short tasks can share claims and commits."""

MAX_RUNS = 64
SHORT_S = 0.01  # the longest average time in a slot for which claiming ahead pays
MAX_WAIT_S = 0.1  # after which a run returns to its queue, where another worker can take it
GATHER_S = 0.005  # how long endings wait for each other
WEIGHT = 0.05  # of the latest task in the average


class ClaimAhead:
    def __init__(self) -> None:
        self._average_s = 0.0
        self._streak = 0  # tasks since claiming ahead last turned out to be wrong

    def note_task(self, seconds: float) -> None:
        self._average_s += (min(seconds, 2 * MAX_WAIT_S) - self._average_s) * WEIGHT
        self._streak = self._streak + 1 if self._average_s < SHORT_S else 0

    def reset(self) -> None:
        """A run has waited too long, or holds the permit of a limit."""
        self._streak = 0

    def count(self, slots: int) -> int:
        if not (self._streak and self._average_s):
            return 0
        return min(MAX_RUNS, self._streak // 4, int(slots * MAX_WAIT_S / 2 / self._average_s))
