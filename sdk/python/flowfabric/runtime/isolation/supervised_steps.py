"""The steps that another process is executing. The worker keeps their time, and reports them if that process dies."""

import json
import math
import time
from typing import NamedTuple

from ...context import StepInfo
from ..execution.step_attempt import timeout_error
from ..liveness.running_steps import RunningSteps
from ..machine.history import Fields
from ..machine.invocation import Invocation

RESPOND_S = 1.0  # past a step's timeout, if the process is too frozen to protect its other steps


class RunningStep(NamedTuple):
    info: StepInfo
    entry: int
    started_after: int
    began: float
    timeout_ms: int | None
    timeout_fields: Fields  # of the fail_step command
    is_cleanup: bool = False
    deadline: float = math.inf
    kill_at: float = math.inf  # set once the deadline has passed

    def running_entry(self) -> Fields:
        step = {"name": self.info.name, "key": self.info.key, "attempt": self.info.attempt}
        return {**step, "started_after": self.started_after, "took_ms": round((time.monotonic() - self.began) * 1000)}


class SupervisedSteps:
    """The process identifies each attempt by a number."""

    def __init__(self, running_steps: RunningSteps) -> None:
        self._running_steps = running_steps
        self._steps: dict[int, RunningStep] = {}

    def note_start(self, lease: str, pid: int, number: int, text: str) -> None:
        name, key, attempt, started_after, timeout_ms = json.loads(text)
        entry = self._running_steps.add(lease, name, key, attempt, started_after, timeout_ms, pid)
        info = StepInfo(name, key, attempt, "")
        self._steps[number] = RunningStep(info, entry, started_after, time.monotonic(), timeout_ms, {})

    def note_terms(self, number: int, is_cleanup: bool, text: str) -> None:
        if step := self._steps.get(number):
            end = time.monotonic() + (step.timeout_ms or math.inf) / 1000
            self._steps[number] = step._replace(is_cleanup=is_cleanup, deadline=end, timeout_fields=json.loads(text))

    def kill_after(self, number: int, seconds: float) -> None:
        if step := self._steps.get(number):
            self._steps[number] = step._replace(kill_at=time.monotonic() + seconds)

    def note_end(self, number: int) -> None:
        if step := self._steps.pop(number, None):
            self._running_steps.remove(step.entry)

    def note_unsaved(self, run: Invocation) -> bool:
        """Adds the running steps to the run's unsaved steps. Returns whether the run has any."""
        with run.lock:
            run.note_unsaved([step.running_entry() for step in list(self._steps.values())])
            return bool(run.unsaved)

    def has_cleanup(self) -> bool:
        return any(step.is_cleanup for step in list(self._steps.values()))

    def take_new_overdue(self) -> list[int]:
        """Returns the numbers of the steps that have just passed their timeouts."""
        now = time.monotonic()
        numbers = [number for number, step in self._steps.items() if step.kill_at == math.inf and now >= step.deadline]
        for number in numbers:
            self.kill_after(number, RESPOND_S)
        return numbers

    def must_kill(self) -> bool:
        return any(time.monotonic() >= step.kill_at for step in self._steps.values())

    def overdue(self) -> list[RunningStep]:
        return [step for step in self._steps.values() if time.monotonic() >= step.deadline]

    def report_death(self, run: Invocation, overdue: list[RunningStep]) -> list[Fields]:
        """Fails the overdue steps. Returns the others, for the field `running` of the lease's last command."""
        for step in overdue:
            report_timeout(run, step)
        return [step.running_entry() for step in self._steps.values() if step not in overdue]

    def clear(self, run: Invocation) -> None:
        """The process no longer executes the run."""
        if self._steps:
            self.note_unsaved(run)
            for number in list(self._steps):
                self.note_end(number)


def report_timeout(run: Invocation, step: RunningStep) -> None:
    info = step.info

    def recorded(result: Fields) -> None:
        if (state := result.get("step", {}).get("state", "completed")) != "completed":
            problem = timeout_error(info.name, step.timeout_ms or 0)
            run.host.reports.report_failure(run.claim, info, problem, state == "failed")

    with run.lock:
        if not run.is_ended:
            run.send_command("fail_step", {"name": info.name, "key": info.key, **step.timeout_fields}, recorded)
