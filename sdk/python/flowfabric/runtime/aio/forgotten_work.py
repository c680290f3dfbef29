"""The steps and children that an async task function has started or prepared, but not awaited when it returns."""

import asyncio
import inspect
from collections.abc import Collection, Coroutine
from typing import Any, cast

from ...errors import CancelAsked, FlowFabricError, StepFailed
from ..failures.failure import members_of, timed_out_wait
from ..machine.invocation import Invocation
from ..machine.operations import Operation
from .lineage import Lineage
from .task_groups import awaiting_frames

MIN_PRUNED_CALLS = 64


class ForgottenWork:
    returned: asyncio.Future[None] | None = None  # exists once the function has returned; done when the work is

    def __init__(self, invocation: Invocation, lineage: Lineage) -> None:
        self._invocation = invocation
        self._lineage = lineage
        self._calls: list[tuple[Coroutine[Any, Any, Any], str, object]] = []  # with the method and the step's name
        self._prune_at = MIN_PRUNED_CALLS
        self._active: dict[object, set[str]] = {}  # the names of the operations that each branch has opened
        self._outlived: set[object] = set()  # branches that began a wait before the function returned
        self._paused: set[object] = set()  # those that were in `asyncio.sleep` after the function returned
        self._looping: set[object] = set()  # those that then repeated a name, as a heartbeat does
        self._failed: list[asyncio.Task[Any]] = []

    def note_call(self, coroutine: Coroutine[Any, Any, Any], method: str, name: object) -> None:
        if len(self._calls) > self._prune_at:
            self._calls = [call for call in self._calls if is_unstarted(call[0])]
            self._prune_at = max(MIN_PRUNED_CALLS, 2 * len(self._calls))
        self._calls.append((coroutine, method, name))

    def note_operation(self, operation: Operation) -> None:
        """Called for the operations of every branch but the function's own."""
        branch, name = operation.branch, operation.id[0]
        names = self._active.setdefault(branch, set())
        if self.returned is None:
            if operation.kind in ("sleep", "signal"):
                self._outlived.add(branch)
        elif name in names and (operation.kind == "sleep" or branch in self._paused):
            self._looping.add(branch)
        names.add(name)

    def note_done(self, branch: asyncio.Task[Any]) -> None:
        """The errors of background work that has nothing to do with the run are left to asyncio."""
        if has_unobserved_error(branch) and not self.is_loser(branch):
            members = members_of(cast(Any, branch)._exception)
            is_of_run = branch in self._active or any(isinstance(one, StepFailed | CancelAsked) for one in members)
            if is_of_run and not all(map(timed_out_wait, members)):
                self._failed.append(branch)
        self._active.pop(branch, None)
        for branches in self._outlived, self._paused, self._looping:
            branches.discard(branch)

    def advance(self, waiting: Collection[Operation], is_busy: bool) -> bool:
        """Called with the invocation's lock when the branches have settled. Returns whether the work has finished.

        `is_busy` means that a branch is sending a call, or has steps and is awaiting something else.
        """
        if is_busy:
            self._paused.update(filter(is_in_asyncio_sleep, self._active))
        operations = [operation for operation in waiting if not operation.is_closed]
        unwanted = [operation for operation in operations if self._is_unwanted(operation)]
        if len(unwanted) == len(operations) and not is_busy:
            return True
        for operation in unwanted:  # their branches must not start more work in the meantime
            self._invocation.abandon(operation)
        return False

    def stop_unwanted(self, waiting: Collection[Operation]) -> None:
        """Called instead of `advance` once the work has finished, while the run still waits for children."""
        self.advance(waiting, is_busy=True)

    def wanted_branches(self) -> list[Any]:
        return [branch for branch in self._active if not self.is_loser(branch)]

    def is_loser(self, branch: object) -> bool:
        """Once the function has returned, such a branch starts nothing more."""
        return branch in self._looping or self._invocation.is_lenient() or self._lineage.is_loser(branch)

    def stops_branch(self, operation: Operation) -> bool:
        """Whether the operation's branch must not continue after it."""
        if self.returned is None or operation.has_cancel_record:
            return False
        return self.is_loser(operation.branch) and (self._invocation.is_lenient() or not operation.has_cleanup_option)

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

    def _is_unwanted(self, operation: Operation) -> bool:
        """An attempt that is in progress is saved first."""
        return self._is_outlived(operation) or (operation.is_interruptible and self.stops_branch(operation))

    def _is_outlived(self, operation: Operation) -> bool:
        """A wait for a message, or a timer that was running at the return, could keep the run open forever."""
        if operation.kind not in ("sleep", "signal"):
            return False
        if operation.branch in self._outlived or self._invocation.is_lenient():
            return True
        return operation.kind == "signal" and not operation.is_approval


def is_in_asyncio_sleep(branch: Any) -> bool:
    return any(frame.f_code is asyncio.sleep.__code__ for frame in awaiting_frames(branch.get_coro()))


def is_unstarted(coroutine: Coroutine[Any, Any, Any]) -> bool:
    return inspect.iscoroutine(coroutine) and inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED


def has_unobserved_error(branch: asyncio.Task[Any]) -> bool:
    """asyncio has no public way to ask this, because `exception()` marks the error as observed."""
    return bool(getattr(branch, "_log_traceback", False))
