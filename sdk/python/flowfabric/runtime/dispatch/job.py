"""A claimed run or batch, as the dispatcher tracks it."""

from typing import Protocol

from ..execution.session import Session
from ..machine.history import Step
from ..machine.invocation import Invocation
from .claims import Slots, Source


class Job(Session):
    """A session with its slot."""

    source: Source
    slots: Slots
    unfinished = 1  # runs
    loans = 0  # threads or branches that are waiting for another run
    has_slot = False
    is_isolated = False
    runs_alone = False  # it has crashed a worker before, and could take other runs with it
    needs_process = False  # an isolated job keeps its slot until its process is idle or dead

    def lend(self, is_lent: bool) -> None:
        """Begins or ends one loan of the slot. Needs the dispatcher's lock."""
        had_loans = bool(self.loans)
        self.loans += 1 if is_lent else -1
        if self.has_slot:
            self.slots.used += had_loans - bool(self.loans)

    def free_slot_if_done(self) -> None:
        """Needs the dispatcher's lock."""
        if self.has_slot and not self.unfinished and not self.needs_process:
            self.has_slot = False
            self.slots.used -= not self.loans

    def abandoned_slots(self) -> Slots | None:
        return None if self.is_isolated else self.slots


class Executor(Protocol):
    """Executes a worker's isolated jobs, and passes each to `Dispatcher.finish_isolated` once its code has stopped."""

    isolates_crashes: bool  # whether the worker outlives a job that kills its own process

    def run(self, job: Job) -> None:
        """This must not block."""

    def kill(self, job: Job) -> None:
        """The job has lost its lease."""

    def kill_busy(self) -> None:
        """The worker is about to release its runs."""

    def stop(self, timeout_s: float) -> None: ...


class IsolatedRun(Invocation):
    """Stands in for an invocation in an isolated process, so that the worker notices when its lease is lost.

    The process watches for all other events itself. They are noted here only so that the server does not repeat them.
    """

    def receive_steps(self, steps: list[Step], *, is_refresh: bool = False) -> None:
        self.reported = max([self.reported, *(step.seq for step in steps)])

    def receive_cancel(self, reason: str) -> None:
        self.cancel_reason = reason
