"""Which branch of an async task created which, and which of them the task function has stopped waiting for."""

import asyncio
from collections.abc import Callable, Iterator
from typing import Any

AS_COMPLETED = ("as_completed.", "_AsCompletedIterator.")  # it never removes its callbacks


class Origin:
    has_lost_race = False

    def __init__(self, branch: asyncio.Task[Any], parent: Origin | None, timeouts: int) -> None:
        self.branch = branch
        self.parent = parent
        self.timeouts = timeouts  # how many the task function had received

    def add_done_callback(self, callback: Callable[..., object], /, **options: Any) -> None:
        self.has_lost_race = getattr(callback, "__qualname__", "").startswith(AS_COMPLETED)
        type(self.branch).add_done_callback(self.branch, callback, **options)

    def remove_done_callback(self, callback: Callable[..., object], /) -> int:
        self.has_lost_race = True
        return type(self.branch).remove_done_callback(self.branch, callback)


class Lineage:
    timeouts = 0  # of waits, which the task function itself has received

    def __init__(self) -> None:
        self._origins: dict[object, Origin] = {}

    def add(self, branch: Any, parent: object) -> None:
        """A race shows only in the callbacks of its branches. A subclass would bypass the loop's task factory."""
        origin = self._origins[branch] = Origin(branch, self._origins.get(parent), self.timeouts)
        branch.add_done_callback, branch.remove_done_callback = origin.add_done_callback, origin.remove_done_callback

    def remove(self, branch: Any) -> None:
        if origin := self._origins.pop(branch, None):
            del branch.add_done_callback, branch.remove_done_callback
            origin.parent = None

    def is_loser(self, branch: object) -> bool:
        return any(origin.has_lost_race or origin.timeouts < self.timeouts for origin in self._ancestry(branch))

    def ancestors(self, branch: object) -> set[object]:
        """Includes the branch itself, but not the task function."""
        return {origin.branch for origin in self._ancestry(branch)}

    def _ancestry(self, branch: object) -> Iterator[Origin]:
        origin = self._origins.get(branch)
        while origin and origin.branch in self._origins:
            yield origin
            origin = origin.parent
