"""The interface between an invocation and the code that runs its task function: `threads` or `branches`."""

from collections.abc import Collection
from typing import Protocol

from .operations import Operation


class Driver(Protocol):
    """Runs the task function on threads or on an event loop."""

    def notify(self) -> None:
        """Something has changed, so `advance` must be called once the function has settled."""

    def patience_s(self, branch: object = None) -> float:
        """How much longer to wait for this branch, or any, while it is busy with something other than an operation."""
        ...

    def replay_patience_s(self) -> float:
        """How much longer to wait for a branch to reach a wait that an earlier invocation has opened."""
        ...

    def is_handling_request(self, owed: Collection[object]) -> bool:
        """Whether cleanup may still follow, although none is open. The `owed` branches have yet to get the request."""
        ...

    def is_unaware_of_request(self, operation: Operation) -> bool:
        """Whether the operation's branch hasn't caught the request, which another branch may still be raising."""
        ...

    def has_ended_branch(self, operation: Operation) -> bool:
        """Whether the branch that waited for the operation has exited with its error."""
        ...

    def has_other_branches(self) -> bool: ...

    def has_timeouts(self) -> bool:
        """Whether the function has timers of its own, which a suspension may have to save."""
        ...

    def save_timeouts(self) -> bool:
        """Called before a suspension. Returns True if it has opened sleeps for the function's own timers."""
        ...
