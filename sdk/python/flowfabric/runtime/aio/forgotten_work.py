"""The steps and children that an async task function has started or prepared, but not awaited when it returns."""

import asyncio
import inspect
from collections.abc import Collection, Coroutine
from typing import Any, cast

from ...errors import CancelAsked, FlowFabricError, StepFailed
from ..failures.failure import members_of, timed_out_wait
from ..machine.invocation import Invocation
from ..machine.operations import Operation

MIN_PRUNED_CALLS = 64


class ForgottenWork:
    returned: "asyncio.Future[None] | None" = None  # exists once the function has returned; done when the work is

    def __init__(self, invocation: Invocation) -> None:
        self._invocation = invocation
        self._calls: list[tuple[Coroutine[Any, Any, Any], str, object]] = []  # with the method and the step's name
        self._prune_at = MIN_PRUNED_CALLS
        self._active: set[object] = set()  # branches that have opened an operation
        self._outlived: set[object] = set()  # those that began a wait before the function returned
        self._failed: list[asyncio.Task[Any]] = []

    def note_call(self, coroutine: Coroutine[Any, Any, Any], method: str, name: object) -> None:
        if len(self._calls) > self._prune_at:
            self._calls = [call for call in self._calls if is_unstarted(call[0])]
            self._prune_at = max(MIN_PRUNED_CALLS, 2 * len(self._calls))
        self._calls.append((coroutine, method, name))

    def note_operation(self, operation: Operation) -> None:
        """Called for the operations of every branch but the function's own."""
        self._active.add(operation.branch)
        if self.returned is None and operation.kind in ("sleep", "signal"):
            self._outlived.add(operation.branch)

    def note_done(self, branch: "asyncio.Task[Any]") -> None:
        """The errors of background work that has nothing to do with the run are left to asyncio."""
        if has_unobserved_error(branch):
            members = members_of(cast(Any, branch)._exception)
            is_of_run = branch in self._active or any(isinstance(one, StepFailed | CancelAsked) for one in members)
            if is_of_run and not all(map(timed_out_wait, members)):
                self._failed.append(branch)
        self._active.discard(branch)
        self._outlived.discard(branch)

    def advance(self, waiting: Collection[Operation], is_busy: bool) -> bool:
        """Called with the invocation's lock when the branches have settled. Returns whether the work has finished.

        `is_busy` means that a branch with steps is awaiting something else.
        """
        operations = [operation for operation in waiting if not operation.is_closed]
        losers = [operation for operation in operations if self._is_outlived(operation)]
        if len(losers) == len(operations) and not is_busy:
            return True
        for operation in losers:  # their branches must not start more work in the meantime
            self._invocation.abandon(operation)
        return False

    def active_branches(self) -> Collection[Any]:
        return self._active

    def raise_problem(self) -> None:
        unstarted = [call for call in self._calls if is_unstarted(call[0])]
        if self._invocation.is_lenient():
            return
        for coroutine, _, _ in unstarted:
            coroutine.close()
        for branch in filter(has_unobserved_error, self._failed):
            branch.result()
        for _, method, name in unstarted:
            problem = f"task.{method}({name!r}) was never awaited"
            advice = "add `await`, or close the coroutine if you don't need it"
            raise FlowFabricError(problem, code="config", field=str(name), advice=advice)

    def _is_outlived(self, operation: Operation) -> bool:
        """A wait for a message, or a timer that was running at the return, could keep the run open forever."""
        if operation.kind not in ("sleep", "signal"):
            return False
        if operation.branch in self._outlived or self._invocation.is_lenient():
            return True
        return operation.kind == "signal" and not operation.is_approval


def is_unstarted(coroutine: Coroutine[Any, Any, Any]) -> bool:
    return inspect.iscoroutine(coroutine) and inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED


def has_unobserved_error(branch: "asyncio.Task[Any]") -> bool:
    """asyncio has no public way to ask this, because `exception()` marks the error as observed."""
    return bool(getattr(branch, "_log_traceback", False))
