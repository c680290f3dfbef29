"""Reports failed attempts to the log, to Sentry and to the app's hooks, once the server has recorded them."""

import inspect
import logging
import threading
import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from ..._telemetry.log_context import log_fields
from ..._telemetry.sentry_events import active_sentry, capture_failed_run, without_sentry_events
from ...context import StepInfo
from ...errors import StepFailed
from ...hooks import FailedAttempt, Hooks, log_hook_error
from ..execution.pool import Pool
from ..machine.history import Fields
from .failure import members_of, reason_of

if TYPE_CHECKING:
    from ..aio.event_loop import EventLoop

log = logging.getLogger("flowfabric")


class Reports:
    """The hooks for one run are called in order. A slow hook delays neither other runs nor any log record."""

    def __init__(self, hooks: Hooks, pool: Pool, event_loop: Callable[[], EventLoop]) -> None:
        self._hooks = hooks
        self.start_report: Callable[..., None] = pool.run  # an inline test sets these two
        self.observer: Callable[[Fields, FailedAttempt], None] | None = None
        self._event_loop = event_loop
        self.count = 0  # of all reports so far
        self._lock = threading.Lock()
        self._latest: dict[str, threading.Event] = {}  # by run ID, and set when that report is done

    def report_failure(
        self,
        claim: Fields,
        step: StepInfo | None,
        problem: BaseException,
        is_permanent: bool,
        sentry_scope: Any = None,
        *,
        has_traceback: bool = True,
    ) -> None:
        """Reports an attempt of a step, or of the run itself if `step` is None. This does not block."""
        failed_steps = (member.step for member in members_of(problem) if isinstance(member, StepFailed))
        failure = FailedAttempt(
            run_id=claim["run"],
            task=claim["task"],
            step=step.name if step else next(failed_steps, None),
            exception=problem,
            final=is_permanent and step is None,
            will_retry=not is_permanent,
            attempt=step.attempt if step else claim.get("attempt", 0),
        )
        if self.observer:
            self.observer(claim, failure)
        done = threading.Event()
        with self._lock:
            self.count += 1
            previous, self._latest[failure.run_id] = self._latest.get(failure.run_id), done

        def report() -> None:
            try:
                log_failure(failure, step is not None, log_fields(claim, failure.step), has_traceback)
                if failure.final and (sentry := active_sentry()):
                    capture_failed_run(sentry, sentry_scope, failure)
            finally:
                if previous:
                    previous.wait()
                self._call_hooks(failure)
                with self._lock:
                    if self._latest[failure.run_id] is done:
                        del self._latest[failure.run_id]
                done.set()

        self.start_report(report)

    def wait(self, timeout_s: float) -> None:
        """Lets reports finish before the process exits."""
        deadline = time.monotonic() + timeout_s
        with self._lock:
            unfinished = list(self._latest.values())
        for done in unfinished:
            done.wait(max(0, deadline - time.monotonic()))

    def _call_hooks(self, failure: FailedAttempt) -> None:
        for hook in self._hooks.on_failure:
            try:
                returned = hook(failure)
                if inspect.isawaitable(returned):
                    self._await(returned)
            except BaseException as problem:
                log_hook_error(hook, problem)

    def _await(self, awaitable: Awaitable[object]) -> None:
        """An async hook runs on the loop of the async tasks, so it can use the same clients."""
        import asyncio

        async def outcome() -> BaseException | None:
            try:
                await awaitable
            except (Exception, SystemExit) as problem:  # SystemExit would stop the loop
                return problem
            return None

        if problem := asyncio.run_coroutine_threadsafe(outcome(), self._event_loop().loop).result():
            raise problem


def log_failure(failure: FailedAttempt, is_step: bool, extra: dict[str, str | None], has_traceback: bool) -> None:
    then = "and will be retried" if failure.will_retry else "permanently"
    problem = failure.exception
    with without_sentry_events():
        log.log(
            logging.ERROR if failure.final else logging.WARNING,
            "%srun %s of task %s failed %s: %s",
            f"step {failure.step!r} of " if is_step else "",
            failure.run_id,
            failure.task,
            then,
            reason_of(problem).partition("\n")[0],
            exc_info=(type(problem), problem, problem.__traceback__) if has_traceback else None,
            extra=extra,
        )
