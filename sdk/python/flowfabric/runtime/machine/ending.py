"""Ends an invocation before its function has returned, at a boundary between steps.

A step that is cut off runs again, so every such ending goes through `end_after_steps`. Only `end` and `release` don't
wait. They are for runs that execute no step, or whose time is up.
"""

import logging
from collections.abc import Callable, Sequence

from ..._telemetry.log_context import log_fields
from .history import Fields, StepId
from .invocation import Invocation

log = logging.getLogger("flowfabric")


def end_after_steps(run: Invocation, end_run: Callable[[], object], limit_s: float | None = None) -> None:
    """Starts no more work, and calls `end_run` once the executing steps have reported or `limit_s` has passed.

    This needs the run's lock, and does not block. `end_run` is called with the lock, unless the invocation is over.
    """
    if run.is_ended:
        return
    drained = run.drain()
    if drained is None:
        end_run()
        return

    def wait_and_end() -> None:
        drained.wait(limit_s)
        with run.lock:
            if not run.is_ended:
                end_run()

    run.host.pool.run(wait_and_end)


def end(run: Invocation, kind: str, fields: Fields) -> None:
    with run.lock:
        if not run.is_ended:
            run.end(kind, fields)


def release(runs: Sequence[Invocation], delay_ms: int = 0) -> None:
    for run in runs:
        end(run, "release", {"delay_ms": delay_ms})


def reject(
    run: Invocation, problem: BaseException, reason: str, wait: StepId | None = None, limit_s: float | None = None
) -> None:
    """The input or the value of `wait` cannot be decoded. The server knows whether another version of the task could.

    This needs the run's lock.
    """

    def report(result: Fields) -> None:
        run.check_ending(result)
        if result.get("action") == "failed":
            run.host.reports.report_failure(run.claim, None, problem, True)
        elif "action" in result:
            log_rejection(run, problem, wait, result["action"])

    fields = {"message": reason, **({"name": wait[0], "key": wait[1]} if wait else {})}
    end_after_steps(run, lambda: run.end("reject", fields, None, report), limit_s)


def log_rejection(run: Invocation, problem: BaseException, wait: StepId | None, action: str) -> None:
    wait_name, step = (wait[0], run.history.steps.get(wait)) if wait else ("", None)
    if wait_name.startswith("request ") or (step and step.request):
        log.warning("run %s cannot decode a request: %.2000s", run.run_id, problem, extra=log_fields(run.claim))
        return
    then = "The run waits for a worker with another version of the task"
    if action == "set_aside":
        then = f"The {'event' if wait_name.startswith('event ') else 'signal'} was set aside"
    message = "run %s of task %s cannot decode a value: %s. %s."
    log.warning(message, run.run_id, run.claim["task"], problem, then, extra=log_fields(run.claim))
