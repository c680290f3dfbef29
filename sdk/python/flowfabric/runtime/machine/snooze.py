"""Ends an invocation whose task function or step has raised `Snooze`. These functions need the run's lock."""

from .ending import end_after_steps
from .invocation import Invocation
from .operations import FunctionStep


def send_snooze(run: Invocation, delay_ms: int) -> None:
    run.is_suspended = True
    run.end("snooze", {"delay_ms": max(delay_ms, run.snooze_ms), "unused": run.unused_steps()})


def snooze_from_step(run: Invocation, step: FunctionStep, delay_ms: int) -> None:
    """The step gets no outcome, so the task function is suspended where it waits for the step."""
    if run.is_ended or step not in run.executing:
        run.end_execution(step)
        return
    run.snooze_ms = max(run.snooze_ms, delay_ms)
    run.cut_off(step)
    if run.drained or step.is_closed:  # another ending came first, or the function has cancelled the step
        run.notify()
    else:
        end_after_steps(run, lambda: send_snooze(run, delay_ms))
