"""What a worker still does for a run after losing its lease.

It reports when the run's steps have stopped, because the `after_failure` handler must not overtake them. If the cause
was a timeout, it also reports the failed attempt to the log and the hooks.
"""

import contextlib
import logging
import threading
import time
import weakref

from ..._transport.client import HungUp
from ...errors import FlowFabricError
from ..dispatch.job import Job
from ..execution.session import Session
from ..machine.history import Fields
from ..machine.invocation import Invocation
from ..protocol.link import Link

log = logging.getLogger("flowfabric")

POLL_S = 0.02
FIRST_RESULT_WAIT_S = 2.0  # until steps are cancelled without knowing whether a handler awaits them
REASON_WAIT_MS = 5000  # a local timer can expire before the server's
AFTER_ALL_STEPS = 2**31 - 1
TIME_LIMITS = {"timeout_retrying": "timeout", "timeout": "timeout", "deadline": "deadline"}  # by reason


class Settlement:
    def __init__(self, run: Invocation, job: Job | None, interval_s: float, delays_stop: bool) -> None:
        self._run = run
        self._job = job
        self._interval_s = interval_s
        self._due = 0.0
        self._deadline = time.monotonic() + run.host.grace_s
        self.is_final = False
        self._delays_stop = delays_stop

    def undoable_task(self) -> str:
        """The run's task, if a stopping worker waits for the run. Only the server knows of an ancestor's handler."""
        is_awaited = self._job and time.monotonic() < self._job.undoable_until
        return self._run.claim.get("task", "") if self._delays_stop or is_awaited else ""

    def report_if_due(self) -> None:
        run, now = self._run, time.monotonic()
        with run.lock:
            if self.is_final:
                return
            self.is_final = now >= self._deadline or not self._has_running_steps()
            if self.is_final or now >= self._due:
                self._due = now + self._interval_s
                fields = {"running": [*run.unsaved.values()], "final": self.is_final}
                run.send_command("settle", fields, self._receive_result)

    def _receive_result(self, result: Fields) -> None:
        self._run.log_warnings(result)
        if self._job and self._job.undoable_until:
            self._job.undoable_until = self._deadline if result.get("awaited") else 0.0

    def warn_if_abandoned(self) -> None:
        run = self._run
        with run.lock:
            is_abandoned = not self.undoable_task() and has_running_calls(run, self._job)
        if is_abandoned:
            log.warning(
                "the worker is stopping without the result of a step of run %s, so a retry can repeat the step; "
                "use the step's idempotency key",
                run.claim["run"],
            )

    def _has_running_steps(self) -> bool:
        run, job = self._run, self._job
        if job and (job.needs_process or (may_be_undone(run, job) and job.is_lost_without_steps())):
            return True
        return bool(run.unanswered) or has_running_calls(run, job)


def has_running_calls(run: Invocation, session: Session | None) -> bool:
    if any(step.began for step in run.executing):
        return True
    return bool(session and session.services.stragglers.has_step_of(session))


def may_be_undone(run: Invocation, session: Session) -> bool:
    return bool(session.definition.failure_handler) or "parent" in run.claim


class LostLeases:
    def __init__(self, link: Link, worker_id: str, lease_ms: int) -> None:
        self._link = link
        self._worker_id = worker_id
        self._interval_s = lease_ms / 3000
        self._settlements: list[Settlement] = []  # one thread reports them while there are any
        self._writing: weakref.WeakSet[Invocation] = weakref.WeakSet()  # runs that were lost with open histories
        self._lock = threading.Lock()
        self._is_stopped = False

    def add(self, run: Invocation, job: Job | None) -> None:
        """The caller may hold the run's lock."""
        if run.open_histories:
            with self._lock:
                self._writing.add(run)
        if job and run.is_lost and may_be_undone(run, job):
            job.undoable_until = time.monotonic() + min(FIRST_RESULT_WAIT_S, run.host.grace_s)
        if run.loss_reason is not None:
            report_timeout(run, run.loss_reason)
        elif job and job.timeout_ms():
            run.host.pool.run(lambda: report_timeout(run, self._ask_for_reason(run)))
        self._start_settlement(run, job, delays_stop=bool(job and job.definition.failure_handler))

    def add_ending(self, run: Invocation, job: Job | None) -> None:
        """Call this before the lease ends, so that no undo overtakes a call that is still running."""
        if has_running_calls(run, job):
            run.send_command("settle", None, lambda _result: None)
            self.continue_ending(run, job)

    def continue_ending(self, run: Invocation, job: Job | None) -> None:
        """Sends the reports that follow the first `settle` of an invocation that is ending."""
        self._start_settlement(run, job, delays_stop=False)  # a call that timed out may never return

    def _start_settlement(self, run: Invocation, job: Job | None, *, delays_stop: bool) -> None:
        with self._lock:
            self._settlements.append(Settlement(run, job, self._interval_s, delays_stop))
            if len(self._settlements) == 1:
                run.host.pool.run(self._report_until_settled)

    def wait_for_undoable_steps(self, deadline: float) -> list[str]:
        """Waits for the steps whose results a handler needs. Returns the tasks that still have such steps running."""
        while True:
            tasks = [task for one in list(self._settlements) if (task := one.undoable_task())]
            if not tasks or time.monotonic() >= deadline:
                return tasks
            time.sleep(POLL_S)

    def wait_for_histories(self, deadline: float) -> list[str]:
        """Returns the tasks whose agents have not finished writing."""
        with self._lock:
            runs = list(self._writing)
        while any(run.open_histories for run in runs) and time.monotonic() < deadline:
            time.sleep(POLL_S)
        return [run.claim.get("task", "") for run in runs if run.open_histories]

    def stop(self) -> None:
        """The handlers of runs whose steps are still running start when those leases expire."""
        self._is_stopped = True
        for settlement in list(self._settlements):
            settlement.warn_if_abandoned()
        self._report()

    def _report_until_settled(self) -> None:
        while self._report() and not self._is_stopped:
            time.sleep(POLL_S)

    def _report(self) -> bool:
        """Returns whether settlements remain."""
        for settlement in list(self._settlements):
            settlement.report_if_due()
        with self._lock:
            self._settlements = [one for one in self._settlements if not one.is_final]
            return bool(self._settlements)

    def _ask_for_reason(self, run: Invocation) -> str:
        watched = {"lease": run.lease, "after": AFTER_ALL_STEPS, "cancel_seen": True}
        body = {"worker": self._worker_id, "wait_ms": REASON_WAIT_MS, "runs": [watched]}
        with contextlib.suppress(HungUp, FlowFabricError):
            for event in self._link.request("events", body, REASON_WAIT_MS).get("events", ()):
                if event["type"] == "lost":
                    return str(event.get("reason", ""))
        return ""


def report_timeout(run: Invocation, reason: str) -> None:
    if limit := TIME_LIMITS.get(reason):
        problem = TimeoutError(f"the run exceeded its {limit}")
        run.host.reports.report_failure(run.claim, None, problem, reason != "timeout_retrying", has_traceback=False)
