"""Tells a cancellation that a failing task group causes from one that the program asked for.

Neither asyncio nor AnyIO has a public way to inspect a group, so this reads private attributes.
"""

import asyncio
import contextlib
import gc
import inspect
import math
import sys
from collections.abc import Iterator
from types import FrameType
from typing import Any

from ...errors import CancelAsked

GROUP_MODULE = "asyncio.taskgroups"
ANYIO_MODULE = "anyio._backends._asyncio"


class CancelAskedInGroup(CancelAsked, asyncio.CancelledError):
    """The request, in a branch that its TaskGroup has cancelled because of it. Handlers of either class run."""


class TaskGroups:
    """The groups of one invocation."""

    def __init__(self) -> None:
        self._groups: set[Any] = set()

    def add(self, group: object) -> None:
        self._groups.add(group)

    def errors(self) -> list[BaseException]:
        """Why groups have begun to cancel their branches since the function last settled."""
        errors = [error for group in self._groups if is_aborting(group) for error in errors_of(group)]
        return [error for error in errors if isinstance(error, CancelAsked) or not is_cancelled_error(error)]

    def note_settled(self) -> None:
        self._groups = {group for group in self._groups if is_active(group)}


def spawning_group(caller: FrameType) -> object | None:
    """The group that calls `loop.create_task`. Older versions of AnyIO call it through `asyncio.create_task`."""
    if caller.f_code is asyncio.create_task.__code__:
        caller = caller.f_back or caller
    return caller.f_locals.get("self") if is_group_frame(caller, "_spawn") else None


def is_group_frame(frame: FrameType, anyio_method: str) -> bool:
    module = frame.f_globals.get("__name__")
    if module == ANYIO_MODULE:
        return frame.f_code.co_name == anyio_method and type(frame.f_locals.get("self")).__name__ == "TaskGroup"
    return module == GROUP_MODULE


def shield_from_anyio(is_needed: bool = True) -> contextlib.AbstractContextManager[object]:
    """AnyIO repeats a cancellation on every turn of the loop, so a branch that keeps waiting would never settle."""
    if is_needed and ANYIO_MODULE in sys.modules and sys.modules["anyio"].current_effective_deadline() == -math.inf:
        scope: contextlib.AbstractContextManager[object] = sys.modules["anyio"].CancelScope(shield=True)
        return scope
    return contextlib.nullcontext()


def is_aborting(group: Any) -> bool:
    return bool(getattr(group, "_aborting", False) or getattr(group, "_exceptions", None))


def is_cancelled_error(error: BaseException) -> bool:
    return isinstance(error, asyncio.CancelledError)


def is_active(group: Any) -> bool:
    """A group that has no branches left is added again with its next one."""
    return bool(getattr(group, "_tasks", None)) and not is_aborting(group)


def errors_of(group: Any) -> list[BaseException]:
    """An error of the `async with` block itself is only an argument of `__aexit__` until the branches have finished."""
    errors: list[BaseException] = list(getattr(group, "_errors", None) or getattr(group, "_exceptions", ()))
    if not errors and (parent := getattr(group, "_parent_task", None)):
        for frame in awaiting_frames(parent.get_coro()):
            if frame.f_code.co_name == "__aexit__" and frame.f_locals.get("self") is group:
                return list(filter(None, [frame.f_locals.get("exc")]))
    return errors


def is_in_group_exit(branch: asyncio.Task[Any]) -> bool:
    return any(is_group_frame(frame, "__aexit__") for frame in awaiting_frames(branch.get_coro()))


def awaiting_frames(awaitable: Any) -> Iterator[FrameType]:
    """The frames of a suspended coroutine and of what it awaits, outermost first."""
    while True:
        if type(awaitable).__name__ in ("async_generator_asend", "async_generator_athrow"):
            awaitable = next(filter(inspect.isasyncgen, gc.get_referents(awaitable)), None)  # it has no such attribute
        prefix = "ag" if inspect.isasyncgen(awaitable) else "cr"
        if not (frame := getattr(awaitable, f"{prefix}_frame", None)):
            return
        yield frame
        awaitable = getattr(awaitable, f"{prefix}_await")
