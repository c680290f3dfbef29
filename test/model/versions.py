"""The two versions of the application, and the part of the model for deploys (guides/workers.md)."""

from typing import NamedTuple

HANDLER = "batch.after_failure"
RESTART_WINDOW = 600_000  # for which a subscription outlasts the newest workers


class Version(NamedTuple):
    queue: str
    retention_hours: int
    max_open: int
    history: bool
    subscriptions: dict[str, tuple[str, ...]]  # the events that start each task

    def defines(self, task: str) -> bool:
        return task in ("batch", HANDLER, *self.subscriptions)

    def subscribers(self, event: str) -> set[str]:
        return {task for task, events in self.subscriptions.items() if event in events}


# Version 2 renames `ship` and subscribes to `refund`. Its subscribers have a new parameter.
VERSIONS = {
    1: Version("old", 6, 2, True, {"job": ("start",), "mail": ("order",), "ship": ("order",)}),
    2: Version("new", 12, 1, False, {"job": ("start",), "mail": ("order", "refund"), "send": ("order", "refund")}),
}


class Fleet:
    """At most one worker of each version."""

    def __init__(self) -> None:
        self.workers: dict[int, bool] = {}  # whether the version's worker serves only the queue `default`
        self.registered: set[int] = set()
        self.version = 1
        self.rolled_back_at = 0

    def toggle(self, version: int, only_default: bool, now: int) -> None:
        if self.workers.pop(version, None) is None:
            self.workers[version] = only_default
        self.registered.add(version)
        previous, self.version = self.version, max(self.workers, default=self.version)
        if self.version < previous:
            self.rolled_back_at = now

    def version_of(self, task: str) -> int:
        """A task that the current version lacks keeps its last definition."""
        return next(number for number in (self.version, *VERSIONS) if VERSIONS[number].defines(task))

    def queue_of(self, task: str) -> str:
        return VERSIONS[self.version_of(task)].queue

    def has_worker_of(self, queue: str | None) -> bool:
        return queue in (VERSIONS[number].queue for number, only_default in self.workers.items() if not only_default)

    def serves(self, task: str, names_queue: bool) -> bool:
        if not any(VERSIONS[number].defines(task) for number in self.workers):
            return False
        skips_default = names_queue or task != HANDLER
        versions = [number for number, only_default in self.workers.items() if not (only_default and skips_default)]
        return any(VERSIONS[number].defines(task) for number in versions)

    def subscribers(self, event: str, now: int) -> list[str]:
        current, newest = VERSIONS[self.version].subscribers(event), VERSIONS[max(VERSIONS)].subscribers(event)
        # Exception: reference/worker-behavior.md#newest-workers-stop
        may_be_restarting = now < self.rolled_back_at + RESTART_WINDOW
        return sorted(newest if may_be_restarting and current <= newest else current)
