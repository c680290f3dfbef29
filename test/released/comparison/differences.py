"""Finds where two logs of a saga diverge, and which of those places no known difference explains."""

import itertools
from dataclasses import dataclass

from lockstep import Entry
from sagas import Saga
from setups import Options, Setup

REQUEST = "cancel requested"
END = Entry("", "end")


def is_within(run, ancestor):
    return f"{run}/".startswith(f"{ancestor}/")


def origins(run):
    """The IDs of the nodes that created the run's ancestors and the run."""
    return [part.partition(".")[0] for part in run.split("/")]


@dataclass
class Side:
    """One release's log, and the index at which it diverges from the other release's."""

    saga: Saga
    log: list[Entry]
    index: int

    @property
    def entry(self):
        return self.log[self.index] if self.index < len(self.log) else END

    @property
    def before(self):
        return self.log[: self.index]

    @property
    def is_request(self):
        return self.entry.value == REQUEST

    @property
    def is_cancelled(self):
        return (self.entry.kind, self.entry.value) == ("status", "cancelled")

    def raised_at(self):
        """The nodes that raised the request anywhere in the log."""
        return [self.saga.places[entry.node].node for entry in self.log if entry.value == REQUEST]

    def is_ordinary(self, entry):
        place = self.saga.places[entry.node]
        return not place.is_handler and not place.node["cleanup"]

    def keeps_working(self, run):
        """Whether the run or a descendant calls an ordinary step from here on."""
        calls = (entry for entry in self.log[self.index :] if entry.kind == "call")
        return any(is_within(entry.run, run) and self.is_ordinary(entry) for entry in calls)

    def since_request(self, run):
        """The run's entries from the first that raised the request up to here."""
        entries = (entry for entry in self.before if entry.run == run)
        return list(itertools.dropwhile(lambda entry: entry.value != REQUEST, entries))

    def has_declined(self, run):
        """Whether the run has saved an ordinary step since it received the request."""
        return any(entry.value == "done" and self.is_ordinary(entry) for entry in self.since_request(run))


@dataclass
class Difference:
    setup: Setup  # of the new side
    options: Options
    saga: Saga
    run: str  # empty if each run did the same, but the order between the runs differs
    old: Side
    new: Side

    @property
    def origin(self):
        return origins(self.run)[-1]

    def follows_from(self, cause):
        """Whether an ancestor diverged first in either log, or the run sees the outcome of a child that diverged."""
        if is_within(self.run, cause.run):
            return cause.old.index < self.old.index or cause.new.index < self.new.index
        node = self.old.entry.node
        is_same_wait = node and node == self.new.entry.node
        return is_same_wait and cause.origin == self.saga.places[node].node.get("child", node)

    def __str__(self):
        return f"seed {self.saga.seed}: `{self.old.entry}` became `{self.new.entry}`"

    def describe(self):
        lines = [str(self), str(self.saga)]
        for name, side in ("before", self.old), ("now", self.new):
            lines += [f"{name}:", *(f"{'>' * (i == side.index):2}{entry}" for i, entry in enumerate(side.log))]
        return "\n".join(lines)


def find_differences(setup, options, saga, logs):
    """Returns the first difference of each run."""

    def first_of(run):
        indexes = ([i for i, entry in enumerate(log) if run in ("", entry.run)] + [len(log)] for log in logs)
        for pair in zip(*indexes, strict=False):
            old, new = (Side(saga, log, index) for log, index in zip(logs, pair, strict=True))
            if old.entry != new.entry:
                return [Difference(setup, options, saga, run, old, new)]
        return []

    runs = sorted({entry.run for log in logs for entry in log})
    return [difference for run in runs for difference in first_of(run)] or first_of("")


def unexplained(differences, rules):
    causes = [each for each in differences if any(rule(each) for rule in rules)]
    for cause in causes:  # grows as consequences are found
        causes.extend([each for each in differences if each not in causes and each.follows_from(cause)])
    return [each for each in differences if each not in causes]
