"""Sends `suspend` together with the command that opens a run's only wait, so that both share a commit.

The worker hasn't seen the wait's result yet. So the command names the wait, and the server suspends the run only if
that wait is open and there is no news. Otherwise the invocation continues as if it hadn't sent the command.
"""

import functools
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any, Protocol

from ..._definition.step_limits import MAX_STEPS
from .driver import Driver
from .history import Fields, History
from .operations import FunctionStep, Operation


class Host(Protocol):
    def group_commands(self) -> AbstractContextManager[None]: ...
    def may_suspend_early(self, invocation: Any) -> bool: ...
    def note_suspended(self, invocation: Any) -> None: ...


class Invocation(Protocol):
    """The part of an invocation that this module uses."""

    barriers: int
    deferred_losses: list[Callable[[], None]] | None
    driver: Driver | None
    executing: set[FunctionStep]
    history: History
    is_ended: bool
    is_live: bool
    is_suspended: bool
    unanswered: int

    @property
    def host(self) -> Host: ...
    def count_pending(self) -> int: ...
    def is_sending_call(self) -> bool: ...
    def patience_s(self) -> float: ...
    def send_request(self, kind: str, fields: Fields, on_result: Callable[[Fields], None]) -> None: ...
    def start(self, operation: Operation) -> None: ...


def is_lone_wait(run: Invocation, operation: Operation) -> bool:
    """Whether the run would be suspended as soon as the server has opened this operation's step."""
    if operation.kind == "step" or len(operation.step_ids) != 1 or run.count_pending() != 1:
        return False
    if run.unanswered or run.executing or run.is_sending_call() or not (run.is_live and run.driver):
        return False
    return not (run.driver.has_timeouts() or run.patience_s()) and run.host.may_suspend_early(run)


def start_and_suspend(run: Invocation, operation: Operation) -> None:
    with run.host.group_commands():
        run.start(operation)
        if run.unanswered != 1:  # the run is paused
            return
        run.barriers += 1
        run.deferred_losses = []
        fields = {
            "name": operation.id[0],
            "key": operation.id[1],
            "after": run.history.seen,
            "children": operation.children_needed() or MAX_STEPS,
            "known_steps": len(run.history.steps),
        }
        run.send_request("suspend", fields, functools.partial(receive_result, run))


def receive_result(run: Invocation, result: Fields) -> None:
    """A server that doesn't accept the name returns an error."""
    losses, run.deferred_losses = run.deferred_losses, None
    run.barriers -= 1
    if "stay" in result or "error" in result:
        for lose in losses or ():
            lose()
    else:
        run.is_ended = run.is_suspended = True
        run.host.note_suspended(run)
