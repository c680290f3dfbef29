"""Finds where two logs of a saga diverge."""

from dataclasses import dataclass

from lockstep import Entry
from sagas import TOP, Saga

END = Entry("", "end")


@dataclass
class Side:
    """One release's log, and the index at which it diverges from the other release's."""

    log: list[Entry]
    index: int

    @property
    def entry(self):
        return self.log[self.index] if self.index < len(self.log) else END


@dataclass
class Difference:
    saga: Saga
    old: Side
    new: Side

    def __str__(self):
        return f"seed {self.saga.seed}: `{self.old.entry}` became `{self.new.entry}`"

    def describe(self):
        lines = [str(self), str(self.saga)]
        for name, side in ("before", self.old), ("now", self.new):
            lines += [f"{name}:", *(f"{'>' * (i == side.index):2}{entry}" for i, entry in enumerate(side.log))]
        return "\n".join(lines)


def count_comparable_entries(saga: Saga, log: list[Entry]) -> int | None:
    """Returns where this release's log may leave the last release's, if the run fails directly after a cleanup step.

    CHANGELOG.md: an automatic retry never follows a compensation, because it would continue the undone work. That
    includes the steps of a `finally` block that the error passes through, which Python recognizes without a mark.
    """
    if Entry(TOP, "status", value="failed") not in log:
        return None
    outcomes = [entry for entry in log if (entry.run, entry.kind) == (TOP, "outcome")]
    for index, throw in enumerate(outcomes):
        if throw.value != "thrown":
            continue
        later = outcomes[index + 1 :]
        if later and all(entry.value == "done" and saga.places[entry.node].is_handler for entry in later):
            return log.index(later[-1]) + 1
        if index and outcomes[index - 1].value == "done" and saga.places[outcomes[index - 1].node].node["cleanup"]:
            return log.index(throw) + 1
    return None


def find_differences(saga, logs):
    """Returns the first difference of each run, or else the first in the order between the runs."""
    logs = [log[: count_comparable_entries(saga, logs[1])] for log in logs]

    def first_of(run):
        indexes = ([i for i, entry in enumerate(log) if run in ("", entry.run)] + [len(log)] for log in logs)
        for pair in zip(*indexes, strict=False):
            old, new = (Side(log, index) for log, index in zip(logs, pair, strict=True))
            if old.entry != new.entry:
                return [Difference(saga, old, new)]
        return []

    runs = sorted({entry.run for log in logs for entry in log})
    return [difference for run in runs for difference in first_of(run)] or first_of("")
