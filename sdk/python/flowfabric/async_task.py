"""The first argument of a task function that is an `async def`: the same calls as `Task`, awaited."""

import asyncio
import datetime
import functools
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, Literal, ParamSpec, TypeVar, cast, overload

from .call import Call
from .duration import Duration
from .errors import StepFailed, TaskEnded
from .message import AsyncTaskMessage
from .request import AsyncTaskRequest
from .runtime.aio.branches import Branches
from .runtime.aio.signal_branch import signal_waits
from .runtime.calls.awaited_answer import GuardedCall
from .runtime.calls.inbox import Inbox, MessageNames
from .runtime.calls.requests import RequestSteps
from .runtime.calls.task_calls import Pending, Withdrawn
from .task import BaseTask, Task

P = ParamSpec("P")
R = TypeVar("R")
K = TypeVar("K")


class AsyncChild[R]:
    """A child run, as returned by `AsyncTask.start`.

    Attributes:
        id: The child run's ID.
    """

    def __init__(self, run_id: str, wait: Callable[[], Awaitable[R]]) -> None:
        self.id = run_id
        self._wait = wait

    def __repr__(self) -> str:
        return f"AsyncChild({self.id!r})"

    async def result(self) -> R:
        """Wait until the child has finished, and return its result. Cancelling this call does not cancel the child.

        Raises:
            StepFailed: The child failed, was cancelled or expired.
            FlowFabricError: The child is detached.
        """
        return await self._wait()


class AsyncTask(BaseTask):
    """The first argument of an `async def` task. It has the same members as `Task`.

    Await every method except `options`, `emit`, `expose` and `continue_as_new`. Use `asyncio.gather`, `asyncio.wait` or
    a `TaskGroup` to run steps and waits concurrently. Cancelling a step or wait withdraws it, so later invocations do
    not start it again. Before the run completes, it finishes the steps and children that you have neither awaited nor
    cancelled. It fails if one of those fails, or if the coroutine of such a call was never started.

    The run is suspended when every branch is waiting. Suspending raises `asyncio.CancelledError` in the task, which you
    must let propagate. Steps and waits in `finally` blocks do not start then. The timers of `asyncio.wait_for` and
    `asyncio.timeout` are saved, so they keep running.

    Attributes:
        id: The run's ID. It is the same on every attempt.
        attempt: The index of the current attempt, starting at 0.
        retries_left: As in `Task`.
        created_at: As in `Task`.
    """

    def __init__(self, task: Task, branches: Branches) -> None:
        super().__init__(task._calls)
        self._branches = branches

    @overload
    async def step(self, name: str, function: Callable[P, Awaitable[R]], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    @overload
    async def step(self, name: str, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    async def step(self, name: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        """Call `function(*args, **kwargs)`, save its result and return it. See `Task.step`.

        An async function is awaited on the event loop, and any other function runs in a thread. A step runs at least
        once, and later invocations reuse its saved result.

        Raises:
            StepFailed: The function raised an exception and has no retries left, or its result cannot be saved.
        """
        return await self._wait(self._calls.step(self._options, name, function, args, kwargs))

    async def now(self, name: str) -> datetime.datetime:
        """Return the store's time in UTC, saved as a step. See `Task.now`."""
        return cast(datetime.datetime, await self._wait(self._calls.now(self._options.key, name)))

    async def sleep(self, name: str, length: Duration | datetime.datetime) -> None:
        """Wait durably for a duration or until a `datetime`, while other branches continue. See `Task.sleep`."""
        await self._wait(self._calls.sleep(self._options.key, name, length))

    @overload
    async def signal(self, name: str, /, *, timeout: Duration | None = None) -> Any: ...
    @overload
    async def signal(self, name: str, kind: type[R], /, *, timeout: Duration | None = None) -> R: ...
    @overload
    async def signal(self, name: str, kind: object, /, *, timeout: Duration | None = None) -> Any: ...
    async def signal(self, name: str, kind: Any = Any, /, *, timeout: Duration | None = None) -> Any:
        """Wait for a signal with this name, and return its value converted to `kind`. See `Task.signal`.

        Raises:
            TimeoutError: No signal arrived within `timeout`.
        """
        pending, _ = await self._receive(lambda key: self._calls.signal(key, name, kind, timeout))
        value = self._read(pending)
        self._branches.note_signal(pending.operation)
        return value

    @overload
    async def listen(self, name: str, /, *, subject: str | None = None, timeout: Duration | None = None) -> Any: ...
    @overload
    async def listen(
        self, name: str, kind: type[R], /, *, subject: str | None = None, timeout: Duration | None = None
    ) -> R: ...
    @overload
    async def listen(
        self, name: str, kind: object, /, *, subject: str | None = None, timeout: Duration | None = None
    ) -> Any: ...
    async def listen(
        self, name: str, kind: Any = Any, /, *, subject: str | None = None, timeout: Duration | None = None
    ) -> Any:
        """Wait for a published event, and return its value converted to `kind`. See `Task.listen`.

        Raises:
            TimeoutError: No event was published within `timeout`.
        """
        pending, _ = await self._receive(lambda key: self._calls.listen(key, name, kind, subject, timeout))
        value = self._read(pending)
        self._branches.note_signal(pending.operation)
        return value

    @overload
    async def signals(self, name: str, /) -> list[Any]: ...
    @overload
    async def signals(self, name: str, kind: type[R], /) -> list[R]: ...
    @overload
    async def signals(self, name: str, kind: object, /) -> list[Any]: ...
    async def signals(self, name: str, kind: Any = Any, /) -> list[Any]:
        """Return all unread signals with this name, oldest first, without waiting for more. See `Task.signals`."""
        return cast(list[Any], await self._wait(self._calls.signals(self._options.key, name, kind)))

    @overload
    async def request(self, name: str, /, *, timeout: Duration | None = None) -> AsyncTaskRequest[Any]: ...
    @overload
    async def request(self, name: str, kind: type[R], /, *, timeout: Duration | None = None) -> AsyncTaskRequest[R]: ...
    @overload
    async def request(
        self, name: str, kind: object, /, *, timeout: Duration | None = None
    ) -> AsyncTaskRequest[Any]: ...
    async def request(self, name: str, kind: Any = Any, /, *, timeout: Duration | None = None) -> AsyncTaskRequest[Any]:
        """Wait for a request with this name, and return it so that you can reply. See `Task.request`.

        Raises:
            TimeoutError: No request arrived within `timeout`.
        """
        pending, key = await self._receive(lambda key: RequestSteps(self._calls, name, key, kind).take(timeout))
        steps = RequestSteps(self._calls, name, key, kind)
        value = await self._wait(steps.decode(self._read(pending)))
        self._branches.note_signal(pending.operation)
        return AsyncTaskRequest(value, steps, self._wait)

    async def receive(
        self, name: str, /, *, signals: MessageNames = (), requests: MessageNames = (), timeout: Duration | None = None
    ) -> AsyncTaskMessage:
        """Wait for the oldest signal or request with one of these names, and return it. See `Task.receive`.

        Raises:
            TimeoutError: No message arrived within `timeout`.
        """
        inbox = Inbox(self._calls, name, self._options.key, signals, requests)
        pending, _ = await self._receive(lambda key: inbox.with_key(key).take(timeout))
        value = await self._wait(inbox.decode(self._read(pending)))
        self._branches.note_signal(pending.operation)
        return AsyncTaskMessage(value, inbox, self._wait)

    async def approval(
        self, name: str, question: str, *, timeout: Duration | None = None, approvers: Iterable[str] | None = None
    ) -> bool:
        """Wait until a person answers the question, and return whether it was approved. See `Task.approval`.

        Raises:
            TimeoutError: No answer arrived within `timeout`.
            FlowFabricError: The call is used as a condition, without `await`.
        """
        return bool(await self._wait(self._calls.approval(self._options.key, name, question, timeout, approvers)))

    async def run(self, name: str, call: Call[R]) -> R:
        """Start a child run and return its result. See `Task.run`.

        Raises:
            StepFailed: The child failed, was cancelled or expired.
        """
        return cast(R, await self._wait(self._calls.run(self._options.key, name, call)))

    async def start(self, name: str, call: Call[R], *, detached: bool = False) -> AsyncChild[R]:
        """Start a child run without waiting for it to finish, and return its handle. See `Task.start`."""
        key, calls = self._options.key, self._calls
        run_id = await self._wait(calls.start(key, name, call, detached))
        return AsyncChild(run_id, lambda: self._wait(calls.child_result(key, name, call, detached)))

    @overload
    async def all(  # type: ignore[overload-overlap]
        self,
        name: str,
        calls: Mapping[K, Call[R]],
        *,
        concurrency: int | None = None,
        return_exceptions: Literal[False] = False,
    ) -> dict[K, R]: ...
    @overload
    async def all(  # type: ignore[overload-overlap]
        self, name: str, calls: Mapping[K, Call[R]], *, concurrency: int | None = None, return_exceptions: bool
    ) -> dict[K, R | StepFailed]: ...
    @overload
    async def all(
        self,
        name: str,
        calls: Iterable[Call[R]],
        *,
        concurrency: int | None = None,
        return_exceptions: Literal[False] = False,
    ) -> list[R]: ...
    @overload
    async def all(
        self, name: str, calls: Iterable[Call[R]], *, concurrency: int | None = None, return_exceptions: bool
    ) -> list[R | StepFailed]: ...
    async def all(
        self, name: str, calls: Any, *, concurrency: int | None = None, return_exceptions: bool = False
    ) -> Any:
        """Start child runs in parallel and return their results as a dict or a list. See `Task.all`.

        Raises:
            StepFailed: A child failed, was cancelled or expired. It is raised after all children have finished.
        """
        outcome = await self._wait(self._calls.all(self._options.key, name, calls, concurrency, return_exceptions))
        return await self._wait(outcome) if isinstance(outcome, Pending) else outcome

    async def progress(self, percent: float | None = None, message: str | None = None) -> None:
        """Report the run's progress as a percentage, a message or both. See `Task.progress`."""
        await self._post(lambda: self._calls.progress(percent, message))

    async def log(self, *values: object) -> None:
        """Write a line to the run's log, which `ff logs` and the console show. See `Task.log`."""
        await self._post(lambda: self._calls.log(values))

    async def charge(self, unit: str, amount: int) -> int:
        """Add to the run's usage of a unit, and return the total so far. See `Task.charge`.

        Raises:
            BudgetExceeded: The total is over the task's `budget`. The charge is still recorded.
        """
        return int(await self._wait(self._calls.charge(self._options.key, unit, amount, self._branches.is_in_branch())))

    async def _wait(self, pending: Pending) -> Any:
        if pending.operation:
            if self._options.cleanup or self._options.declares_undo():
                self._options.apply_to(pending.operation)
            await self._branches.perform(pending.operation, pending.call, is_repeatable=pending.is_repeatable)
        return self._read(pending)

    async def _receive(self, new_wait: Callable[[str], Pending]) -> tuple[Pending, str]:
        """Waits for a message, and returns the finished wait with its key. See race_losers.py."""
        key = self._options.key
        while True:
            pending = new_wait(key)
            assert pending.operation
            self._options.apply_to(pending.operation)
            if await self._branches.receive(pending.operation):
                return pending, key
            key += "#again"

    def _read(self, pending: Pending) -> Any:
        try:
            return pending.outcome()
        except Withdrawn as problem:
            raise TimeoutError(str(problem)) from None

    async def _post(self, post: Callable[[], None]) -> None:
        """This does not wait for the server, because the time that takes must not decide a race."""
        await asyncio.sleep(0)
        try:
            post()
        except TaskEnded:
            raise asyncio.CancelledError from None


def guarded(method: Callable[..., Any]) -> Any:
    return functools.update_wrapper(GuardedCall(method), method)


class GuardedAsyncTask(AsyncTask):
    """The class that task functions receive. The methods of `AsyncTask` stay coroutine functions, as mocks expect."""

    step = guarded(AsyncTask.step)
    sleep = guarded(AsyncTask.sleep)
    approval = guarded(AsyncTask.approval)
    run = guarded(AsyncTask.run)
    start = guarded(AsyncTask.start)
    all = guarded(AsyncTask.all)


signal_waits.add(AsyncTask.listen.__code__)
signal_waits.add(AsyncTask.signal.__code__)
signal_waits.add(AsyncTask.request.__code__)
signal_waits.add(AsyncTask.receive.__code__)
