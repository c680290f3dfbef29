"""A signal or a request as `Task.receive` returns it."""

from collections.abc import Awaitable, Callable
from typing import Any

from .errors import BadValue
from .runtime.calls.inbox import Inbox
from .runtime.calls.requests import RequestSteps
from .runtime.calls.task_calls import Pending


class TaskMessage:
    """A signal or a request, as returned by `Task.receive`. The caller of a request waits until you reply or reject.

    Attributes:
        name: The name of the signal or request.
        value: The value that the caller sent.
    """

    def __init__(self, value: Any, inbox: Inbox, perform: Callable[[Pending], object]) -> None:
        self.name: str = inbox.message_name
        self.value: Any = value
        self._inbox = inbox
        self._perform = perform

    def __repr__(self) -> str:
        return f"TaskMessage({self.name!r}, {self.value!r})"

    def reply(self, value: object = None) -> None:
        """Return a value to the caller of a request. See `TaskRequest.reply`.

        Raises:
            BadValue: The message is a signal, or the value is too large or cannot be stored as JSON.
        """
        self._perform(request_of(self._inbox).reply(value))

    def reject(self, reason: str) -> None:
        """Raise `RequestRejected` with this reason in the caller of a request. The task continues."""
        self._perform(request_of(self._inbox).reject(reason))


class AsyncTaskMessage:
    """A signal or a request, as returned by `AsyncTask.receive`.

    Attributes:
        name: The name of the signal or request.
        value: The value that the caller sent.
    """

    def __init__(self, value: Any, inbox: Inbox, perform: Callable[[Pending], Awaitable[object]]) -> None:
        self.name: str = inbox.message_name
        self.value: Any = value
        self._inbox = inbox
        self._perform = perform

    def __repr__(self) -> str:
        return f"AsyncTaskMessage({self.name!r}, {self.value!r})"

    async def reply(self, value: object = None) -> None:
        """Return a value to the caller of a request. See `TaskMessage.reply`."""
        await self._perform(request_of(self._inbox).reply(value))

    async def reject(self, reason: str) -> None:
        """Raise `RequestRejected` with this reason in the caller of a request. The task continues."""
        await self._perform(request_of(self._inbox).reject(reason))


def request_of(inbox: Inbox) -> RequestSteps:
    if inbox.request is None:
        problem = f"{inbox.message_name!r} is a signal, so it cannot be answered"
        raise BadValue("message", problem, "list the name in requests=, and send it with run.request")
    return inbox.request
