"""A request as the task that has taken it sees it."""

from collections.abc import Awaitable, Callable

from .runtime.calls.requests import RequestSteps
from .runtime.calls.task_calls import Pending


class TaskRequest[V]:
    """A request from `Run.request`, as returned by `Task.request`. Its caller waits until you reply or reject.

    Attributes:
        value: The value that the caller sent.
    """

    def __init__(self, value: V, steps: RequestSteps, perform: Callable[[Pending], object]) -> None:
        self.value = value
        self._steps = steps
        self._perform = perform

    def __repr__(self) -> str:
        return f"TaskRequest({self.value!r})"

    def reply(self, value: object = None) -> None:
        """Return a value to the caller. The reply is saved as a step, and a second reply or rejection has no effect.

        Args:
            value: At most 64 KiB of JSON.

        Raises:
            BadValue: The value is too large or cannot be stored as JSON.
        """
        self._perform(self._steps.reply(value))

    def reject(self, reason: str) -> None:
        """Raise `RequestRejected` with this reason in the caller. The task continues."""
        self._perform(self._steps.reject(reason))


class AsyncTaskRequest[V]:
    """A request from `Run.request`, as returned by `AsyncTask.request`.

    Attributes:
        value: The value that the caller sent.
    """

    def __init__(self, value: V, steps: RequestSteps, perform: Callable[[Pending], Awaitable[object]]) -> None:
        self.value = value
        self._steps = steps
        self._perform = perform

    def __repr__(self) -> str:
        return f"AsyncTaskRequest({self.value!r})"

    async def reply(self, value: object = None) -> None:
        """Return a value to the caller. See `TaskRequest.reply`."""
        await self._perform(self._steps.reply(value))

    async def reject(self, reason: str) -> None:
        """Raise `RequestRejected` with this reason in the caller. The task continues."""
        await self._perform(self._steps.reject(reason))
