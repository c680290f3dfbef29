"""What surrounds a call of a task function or a step's function: a Sentry scope, a span and the app's middleware."""

import sys
import time
from typing import Any

from ..._telemetry.sentry_events import active_sentry, set_run_tags
from ..._telemetry.tracing import API, ActiveSpan, load_tracing
from ...context import StepInfo
from ...hooks import Activity, MiddlewareStack, Outcome, log_hook_error
from .session import Session

LONG_WAIT_MS = 5 * 60_000


def is_observed(session: Session) -> bool:
    return bool(session.services.hooks.middleware) or API in sys.modules or "sentry_sdk" in sys.modules


class Observation:
    """Begins when it is created. An error in Sentry or OpenTelemetry is logged, and never reaches the task."""

    _sentry_block: Any = None
    _span: ActiveSpan | None = None
    _stack: MiddlewareStack | None = None

    def __init__(self, session: Session, step: StepInfo | None) -> None:
        try:
            if step is None and (sentry := active_sentry()):
                self._sentry_block = sentry.isolation_scope()
                session.sentry_scope = self._sentry_block.__enter__()
                set_run_tags(session.sentry_scope, session.run_id(), session.definition.name)
            if API in sys.modules and session.has_span(step is not None):
                self._span = start_span(session, step)
        except Exception as problem:
            log_hook_error(Observation, problem)

    def enter_middleware(self, session: Session, step: StepInfo | None) -> None:
        """If this raises, the caller must skip the function and still call `end`."""
        if middleware := session.services.hooks.middleware:
            self._stack = MiddlewareStack(middleware, activity_of(session, step))
            self._stack.enter()

    def end(self, outcome: Outcome, problem: BaseException | None) -> None:
        failure = problem if outcome == "failed" else None
        if self._stack:
            self._stack.leave(outcome, failure)
        try:
            if self._span:
                self._span.end(outcome, failure)
            if self._sentry_block:
                self._sentry_block.__exit__(None, None, None)
        except Exception as error:
            log_hook_error(Observation, error)


def activity_of(session: Session, step: StepInfo | None) -> Activity:
    claim, task, run_id = session.invocation.claim, session.definition.name, session.run_id()
    tags: dict[str, str] = dict(claim.get("tags", ())) if run_id else {}
    if step:
        return Activity("step", task, run_id, step.name, step.attempt, tags)
    return Activity("invocation", task, run_id, None, claim.get("attempt", 0), tags)


def start_span(session: Session, step: StepInfo | None) -> ActiveSpan | None:
    tracing, claim, task = load_tracing(), session.invocation.claim, session.definition.name
    if not tracing.has_provider() and (step or "trace" not in claim):
        return None
    attributes: dict[str, object] = {"flowfabric.task": task}
    if run_id := session.run_id():
        attributes["flowfabric.run_id"] = run_id
    if attempt := step.attempt if step else claim.get("attempt"):
        attributes["flowfabric.attempt"] = attempt
    if step:
        if step.key:
            attributes["flowfabric.step_key"] = step.key
        return tracing.start_step(step.name, attributes)
    submitters = {run.claim["trace"]: None for run in session.runs if "trace" in run.claim}
    is_linked = len(submitters) > 1 or (bool(submitters) and follows_long_wait(session))
    return tracing.start_invocation(task, attributes, submitters, is_linked)


def follows_long_wait(session: Session) -> bool:
    """A claim has no timestamps, so every sleep and signal wait counts as long, and the run's age comes from its ID."""
    invocation = session.invocation
    claim = invocation.claim
    if "history" in claim:
        with invocation.lock:
            if any(step.kind in ("sleep", "signal") for step in invocation.history.steps.values()):
                return True
    if claim.get("retried"):
        return True
    if "parent" in claim and "history" not in claim and not claim.get("attempt"):
        return False  # a child's ID has the time of its oldest ancestor, which says nothing about its first invocation
    uuid = invocation.run_id.rpartition(".")[2]
    return uuid[14:15] == "7" and time.time() * 1000 - int(uuid[:8] + uuid[9:13], 16) > LONG_WAIT_MS
