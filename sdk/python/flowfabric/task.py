"""The first argument of a task function: steps, waits and child runs."""

import datetime
import sys
import threading
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Literal, NoReturn, ParamSpec, TypeVar, cast, overload

from ._codec.signature import return_type
from ._definition.definition import check_flag, positive_ms
from ._definition.events import subject_of
from ._definition.limits import check_limit_names
from ._definition.start_window import utc_time
from ._definition.step_limits import check_undoes
from .call import Call
from .context import running_step
from .duration import Duration
from .errors import StepFailed
from .message import TaskMessage
from .request import TaskRequest
from .retries import Backoff
from .runtime.calls.inbox import Inbox, MessageNames
from .runtime.calls.requests import RequestSteps
from .runtime.calls.task_calls import Calls, Pending, StepOptions, signal_value
from .runtime.execution.session import Session
from .runtime.execution.threads import Threads
from .runtime.machine.history import Step

P = ParamSpec("P")
R = TypeVar("R")
K = TypeVar("K")
T = TypeVar("T", bound="BaseTask")

NO_OPTIONS = StepOptions()


class Child[R]:
    """A child run, as returned by `Task.start`.

    Attributes:
        id: The child run's ID.
    """

    def __init__(self, run_id: str, wait: Callable[[], R]) -> None:
        self.id = run_id
        self._wait = wait

    def __repr__(self) -> str:
        return f"Child({self.id!r})"

    def result(self) -> R:
        """Suspend the run until the child has finished, and return the child's result.

        Raises:
            StepFailed: The child failed, was cancelled or expired.
            FlowFabricError: The child is detached.
        """
        return self._wait()


class BaseTask:
    """The members that are the same in `Task` and `AsyncTask`."""

    _options = NO_OPTIONS

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._claim = claim = calls.session.invocation.claim
        self.id: str = claim["run"]
        self.attempt: int = claim.get("attempt", 0)
        self.retries_left: int | None = claim.get("retries_left", 0)
        self.created_at: datetime.datetime | None = utc_time(claim["created_at"])

    @property
    def key(self) -> str | None:
        """The key that the run was submitted with, or `None`."""
        return self._claim.get("key") or None

    @property
    def tags(self) -> dict[str, str]:
        """The run's tags."""
        return dict(self._claim.get("tags", {}))

    @property
    def subject(self) -> str:
        """The subject of the event that started the run, or from `Handler.options`. Empty if the run has none."""
        return subject_of(self.tags)

    @property
    def scheduled_for(self) -> datetime.datetime | None:
        """The time, in UTC, for which a schedule created the run. It is `None` if the run was submitted another way."""
        time_ms = self._claim.get("scheduled_for")
        return datetime.datetime.fromtimestamp(time_ms / 1000, datetime.UTC) if time_ms else None

    def options(
        self: T,
        *,
        key: str | int | None = None,
        retries: int | None = None,
        backoff: Backoff | Sequence[Duration] | None = None,
        no_retry: Collection[type[BaseException]] | None = None,
        retry_on: Collection[type[BaseException]] | None = None,
        timeout: Duration | None = None,
        limits: Collection[str] | None = None,
        cleanup: bool | None = None,
        at_most_once: bool | None = None,
        undoes: Collection[str] | None = None,
        undoes_all: Collection[str] | None = None,
    ) -> T:
        """Return a copy of this object whose calls use these options, as in `task.options(key=i).step(…)`.

        Args:
            key: Distinguishes calls that have the same name, at most 256 bytes. It applies to steps, waits, child runs
                and charges. The other options, except `cleanup`, apply only to steps.
            retries: The number of retries. Defaults to the task's `retries`.
            backoff: The delays between attempts, as a `Backoff` or a list. Defaults to the task's `backoff`.
            no_retry: Exception classes that fail the step at once. Defaults to the task's `no_retry`.
            retry_on: The only exception classes that are retried. Defaults to the task's `retry_on`, except in a step
                that undoes other steps.
            timeout: The time limit for one attempt, which then fails with `TimeoutError`. An async function is
                cancelled. A sync function runs to its end, and its result is dropped. Defaults to no limit.
            limits: The names of up to four concurrency and rate limits. Each attempt waits for a slot in all of them.
            cleanup: If `True`, the step, wait or child run never raises `CancelRequested`, and keeps its retries after
                a cancellation request. Cleanup in `finally` and in `except CancelRequested` needs this option.
            at_most_once: If `True`, the step's start is saved before its function is called, and the step is never
                retried automatically. If it is interrupted, it raises `StepFailed` with the `error_type`
                `"StepInterrupted"`. This costs one more write.
            undoes: In an `after_failure` handler, the names of up to 32 steps or children of the failed run that this
                step reverses. They have this step's key. A retry of the failed run executes them again, with new
                idempotency keys. If the run never started, the step returns `None` without calling the function.
                Otherwise, the function must do nothing if there is nothing to undo. Without `retries`, the step gets at
                least 30. An empty list declares that a step in a handler or an `except` block undoes nothing.
            undoes_all: Like `undoes`, but for the steps or children of these names with any key, as in a loop or
                `task.all`. The two options can have 32 names in total.

        Raises:
            BadValue: An option is invalid.
        """
        old = self._options
        is_same_retry = retries is None and backoff is None and no_retry is None and retry_on is None
        changed = object.__new__(type(self))  # copy.copy takes longer than all the rest
        changed.__dict__.update(self.__dict__)
        changed._options = StepOptions(
            old.key if key is None else str(key),
            old.retry if is_same_retry else old.retry.updated(retries, backoff, no_retry, retry_on),
            old.timeout_ms if timeout is None else positive_ms(timeout, "timeout"),
            old.limits if limits is None else check_limit_names(limits),
            old.cleanup if cleanup is None else check_flag(cleanup, "cleanup"),
            old.at_most_once if at_most_once is None else check_flag(at_most_once, "at_most_once"),
            old.undoes if undoes is None else check_undoes(undoes, "undoes"),
            old.undoes_all if undoes_all is None else check_undoes(undoes_all, "undoes_all"),
        )
        return changed

    def emit(self, value: object) -> None:
        """Append an item to the run's stream, which `Run.stream` and browsers can follow. This call never blocks.

        Outside a step, a stream item is identified by its position and appears once, however often the function is
        invoked. Concurrent branches must therefore emit inside steps. If a step that has emitted items runs again,
        readers first get a reset. They also get a reset if a retry of the run emits different items outside steps.

        Args:
            value: At most 64 KiB of JSON.

        Raises:
            BadValue: The value is too large or cannot be stored as JSON.
        """
        self._calls.emit(value)

    def expose(self, name: str, value: object) -> None:
        """Set a value that `Run.value` can read without a worker. This call never blocks, and is not a step.

        The value is stored before the next step or reply is saved, and a replay never brings back an older value.
        Values survive `continue_as_new`, and a fresh retry clears them.

        Args:
            name: At most 128 bytes. A run can have 100 names.
            value: At most 64 KiB of JSON.

        Raises:
            BadValue: The name is invalid or one too many, or the value is too large or cannot be stored as JSON.
        """
        self._calls.expose(name, value)

    def continue_as_new(self, /, *args: Any, **kwargs: Any) -> NoReturn:
        """Restart the run with these arguments and no saved steps. This call never returns.

        The run keeps its ID, key, stream and unread signals. Its unfinished attached children are cancelled. The call
        raises an exception that you must let propagate.

        Raises:
            BadValue: The arguments do not match the task function's signature or cannot be stored as JSON.
        """
        raise self._calls.continue_as_new(args, kwargs)


class Task(BaseTask):
    """The first argument of a task function. It runs steps, waits and child runs for the current run.

    The function is invoked again from the top after each wait, retry or crash. Saved steps and finished waits then
    return their stored outcomes. They are identified by name, so each name can be used once per invocation. In a loop,
    add a key with `options(key=…)`.

    Attributes:
        id: The run's ID. It is the same on every attempt.
        attempt: The index of the current attempt. It starts at 0 and increases when the whole task is retried or its
            worker crashes.
        retries_left: How many more attempts can follow a failure of this one, so it is 0 in the last attempt. A crash
            doesn't lower it, and a manual retry restores it.
        created_at: When the run was created, in UTC.
    """

    def __init__(self, session: Session, budget: Mapping[str, int]) -> None:
        super().__init__(Calls(session, budget))
        self._thread = threading.get_ident()

    def step(self, name: str, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Call `function(*args, **kwargs)`, save its result and return it.

        Later invocations return the saved result without calling the function. A step runs at least once: it runs again
        if it raises an exception or times out and has retries left, or if the worker is lost before the result is
        saved. Make its side effects idempotent, for example with `current_step().idempotency_key`.

        Args:
            name: Identifies the step within the run, at most 128 bytes. If you rename a step, unfinished runs execute
                it again.
            function: The function to call. It cannot contain steps or waits. Its result, at most 16 MiB of JSON, is
                converted back according to its return annotation. If a part of it cannot be stored as JSON, the step
                still completes, and using that part raises `BadValue`.

        Raises:
            StepFailed: The function raised an exception and has no retries left, or its result cannot be saved. Later
                invocations raise the same error.
            FlowFabricError: The name or key is invalid or was already used, or the run already has 10,000 steps. The
                function is not called.
        """
        if saved := self._replay(name, "step"):
            return cast(R, saved.step_result(return_type(function), f"step {name}"))
        pending = self._calls.step(self._options, name, function, args, kwargs)
        self._calls.session.check_step_transaction(name)
        return cast(R, self._wait(pending))

    def now(self, name: str) -> datetime.datetime:
        """Return the store's time in UTC, which follows the test clock. It is saved as a step.

        Args:
            name: The step's name. Use `options(key=…)` in a loop.
        """
        return cast(datetime.datetime, self._wait(self._calls.now(self._options.key, name)))

    def sleep(self, name: str, length: Duration | datetime.datetime) -> None:
        """Suspend the run for a duration or until a point in time. A suspended run occupies no worker.

        Args:
            name: Identifies the sleep within the run. The wake-up time is saved when the sleep is first reached.
            length: A duration, or the `datetime` to wake up at. A naive `datetime` is in the worker's local time.
                A negative duration or a past time ends the sleep at once.

        Raises:
            BadValue: The duration is invalid.
        """
        self._wait(self._calls.sleep(self._options.key, name, length))

    @overload
    def signal(self, name: str, /, *, timeout: Duration | None = None) -> Any: ...
    @overload
    def signal(self, name: str, kind: type[R], /, *, timeout: Duration | None = None) -> R: ...
    @overload
    def signal(self, name: str, kind: object, /, *, timeout: Duration | None = None) -> Any: ...  # a union, a Literal
    def signal(self, name: str, kind: Any = Any, /, *, timeout: Duration | None = None) -> Any:
        """Suspend the run until `Run.signal` sends a signal with this name, and return the signal's value.

        A signal that was sent earlier is returned immediately. Signals with the same name are received in order.

        Args:
            name: The name of the signal. It also identifies the wait within the run.
            kind: The type to convert the value to, such as a dataclass. By default, you get the plain JSON value.
            timeout: How long to wait. Defaults to no limit.

        Raises:
            TimeoutError: No signal arrived within `timeout`.
            BadValue: The value does not match `kind`. If this error leaves the task, the signal is set aside and the
                run keeps waiting.
        """
        if saved := self._replay(name, "signal"):
            return signal_value(saved, kind)
        return self._wait(self._calls.signal(self._options.key, name, kind, timeout))

    @overload
    def listen(self, name: str, /, *, subject: str | None = None, timeout: Duration | None = None) -> Any: ...
    @overload
    def listen(
        self, name: str, kind: type[R], /, *, subject: str | None = None, timeout: Duration | None = None
    ) -> R: ...
    @overload
    def listen(
        self, name: str, kind: object, /, *, subject: str | None = None, timeout: Duration | None = None
    ) -> Any: ...
    def listen(
        self, name: str, kind: Any = Any, /, *, subject: str | None = None, timeout: Duration | None = None
    ) -> Any:
        """Suspend the run until `App.publish` publishes an event with this name and subject, and return its value.

        You get the oldest match that was published since the run was created, and that the run has not taken yet. Every
        listening run gets the event. Events are stored for 7 days, or up to 90 for the run's own subject.

        Args:
            name: The name of the event. It also identifies the wait within the run, so use `options(key=…)` in a loop.
            kind: The type to convert the value to, such as a dataclass. By default, you get the plain JSON value.
            subject: Defaults to the run's `subject`. Pass `""` for events without a subject.
            timeout: How long to wait. Defaults to no limit.

        Raises:
            TimeoutError: No event was published within `timeout`.
            BadValue: An argument is invalid, or the value does not match `kind`. If the latter error leaves the task,
                the run skips the event and keeps waiting.
        """
        return self._wait(self._calls.listen(self._options.key, name, kind, subject, timeout))

    @overload
    def signals(self, name: str, /) -> list[Any]: ...
    @overload
    def signals(self, name: str, kind: type[R], /) -> list[R]: ...
    @overload
    def signals(self, name: str, kind: object, /) -> list[Any]: ...
    def signals(self, name: str, kind: Any = Any, /) -> list[Any]:
        """Return all unread signals with this name, oldest first, without waiting. The list may be empty.

        The list is saved as a step, so use `options(key=…)` in a loop.

        Args:
            name: The name of the signals.
            kind: The type to convert each value to. A value that does not match is skipped and reported in the run's
                log.
        """
        return cast(list[Any], self._wait(self._calls.signals(self._options.key, name, kind)))

    @overload
    def request(self, name: str, /, *, timeout: Duration | None = None) -> TaskRequest[Any]: ...
    @overload
    def request(self, name: str, kind: type[R], /, *, timeout: Duration | None = None) -> TaskRequest[R]: ...
    @overload
    def request(self, name: str, kind: object, /, *, timeout: Duration | None = None) -> TaskRequest[Any]: ...
    def request(self, name: str, kind: Any = Any, /, *, timeout: Duration | None = None) -> TaskRequest[Any]:
        """Suspend the run until `Run.request` sends a request with this name, and return it so that you can reply.

        Requests with the same name are taken in order. Use `options(key=…)` in a loop.

        Args:
            name: The name of the request. It also identifies the wait within the run.
            kind: The type to convert the request's value to. A request that does not match is rejected, and the run
                keeps waiting. By default, you get the plain JSON value.
            timeout: How long to wait. Defaults to no limit.

        Raises:
            TimeoutError: No request arrived within `timeout`.
        """
        steps = RequestSteps(self._calls, name, self._options.key, kind)
        wait = self._replay(steps.wait_name, "signal") or self._wait(steps.take(timeout))
        value = self._wait(steps.decode(wait))
        return TaskRequest(value, steps, lambda reply: self._replay(steps.reply_name, "step") or self._wait(reply))

    def receive(
        self, name: str, /, *, signals: MessageNames = (), requests: MessageNames = (), timeout: Duration | None = None
    ) -> TaskMessage:
        """Return the oldest unread signal or request with one of these names, and suspend the run until there is one.

        Unlike a race, this keeps the order of messages with different names. List 1 to 32 names in total, and use
        `options(key=…)` in a loop.

        Args:
            name: Identifies the wait within the run.
            signals: A list of names, or a mapping from names to types, such as `{"add": Item, "clear": Any}`.
            requests: The same for requests. A request that does not match its type is rejected, and the run keeps
                waiting.
            timeout: How long to wait. With 0, you still get an unread message. Defaults to no limit.

        Raises:
            TimeoutError: No message arrived within `timeout`.
            BadValue: A signal does not match its type. If you don't catch this, the signal is set aside.
        """
        inbox = Inbox(self._calls, name, self._options.key, signals, requests)
        wait = self._replay(name, "signal") or self._wait(inbox.take(timeout))

        def answer(reply: Pending) -> object:
            return (inbox.request and self._replay(inbox.request.reply_name, "step")) or self._wait(reply)

        return TaskMessage(self._wait(inbox.decode(wait)), inbox, answer)

    def approval(
        self, name: str, question: str, *, timeout: Duration | None = None, approvers: Iterable[str] | None = None
    ) -> bool:
        """Suspend the run until a person answers a question. Return `True` if it was approved and `False` if not.

        The answer can come from `Run.approve`, `Run.reject`, the command line or the console.

        Args:
            name: Identifies the approval within the run.
            question: The text that the approver sees, at most 4,096 bytes.
            timeout: How long to wait. Defaults to no limit.
            approvers: Accept an answer only from these, such as `["group:finance", "user:ada@example.com",
                "token:bot"]`. By default, any caller that may signal the run can answer.

        Raises:
            TimeoutError: No answer arrived within `timeout`.
        """
        return bool(self._wait(self._calls.approval(self._options.key, name, question, timeout, approvers)))

    def run(self, name: str, call: Call[R]) -> R:
        """Start a child run, suspend the run until the child has finished, and return the child's result.

        Args:
            name: Identifies the child within the run. Later invocations reuse the child instead of starting another.
            call: The child's task and arguments, such as `resize.call(photo)`.

        Raises:
            StepFailed: The child failed, was cancelled or expired.
        """
        return cast(R, self._wait(self._calls.run(self._options.key, name, call)))

    def start(self, name: str, call: Call[R], *, detached: bool = False) -> Child[R]:
        """Start a child run without waiting for it, and return its handle.

        Args:
            name: Identifies the child within the run. Later invocations reuse the child instead of starting another.
            call: The child's task and arguments, such as `resize.call(photo)`.
            detached: If `True`, the child continues when this run finishes or is cancelled, and you cannot wait for its
                result. By default, an unfinished child is cancelled then.
        """
        key, calls = self._options.key, self._calls
        run_id = self._wait(calls.start(key, name, call, detached))
        return Child(run_id, lambda: self._wait(calls.child_result(key, name, call, detached)))

    @overload
    def all(  # type: ignore[overload-overlap]
        self,
        name: str,
        calls: Mapping[K, Call[R]],
        *,
        concurrency: int | None = None,
        return_exceptions: Literal[False] = False,
    ) -> dict[K, R]: ...
    @overload
    def all(  # type: ignore[overload-overlap]
        self, name: str, calls: Mapping[K, Call[R]], *, concurrency: int | None = None, return_exceptions: bool
    ) -> dict[K, R | StepFailed]: ...
    @overload
    def all(
        self,
        name: str,
        calls: Iterable[Call[R]],
        *,
        concurrency: int | None = None,
        return_exceptions: Literal[False] = False,
    ) -> list[R]: ...
    @overload
    def all(
        self, name: str, calls: Iterable[Call[R]], *, concurrency: int | None = None, return_exceptions: bool
    ) -> list[R | StepFailed]: ...
    def all(self, name: str, calls: Any, *, concurrency: int | None = None, return_exceptions: bool = False) -> Any:
        """Start child runs in parallel, wait for all of them and return their results.

        Any worker can run a child. Each child counts as one step, and later invocations reuse it instead of starting
        another.

        Args:
            name: Identifies this group of children within the run.
            calls: A dict of `Call` objects, such as `{photo: resize.call(photo) for photo in photos}`, or any other
                iterable of them. The keys of a dict identify its children, and other children are matched by their
                inputs. A started child that a later invocation omits is still awaited, and its failure is raised.
            concurrency: The maximum number of unfinished children at any time. Defaults to no limit.
            return_exceptions: If `True`, the entry of a failed child is its `StepFailed`, and nothing is raised.

        Returns:
            A dict with the same keys if `calls` is a dict, and otherwise a list in the same order.

        Raises:
            StepFailed: A child failed, was cancelled or expired. It is raised after all children have finished.
            BadValue: `calls` does not consist of `Call` objects, or two keys become the same string in JSON. It also
                fails the run if a new input replaces that of a started child.
        """
        outcome = self._wait(self._calls.all(self._options.key, name, calls, concurrency, return_exceptions))
        return self._wait(outcome) if isinstance(outcome, Pending) else outcome

    def progress(self, percent: float | None = None, message: str | None = None) -> None:
        """Report the run's progress, which `ff get` and the console show. A replay never moves it backwards.

        Args:
            percent: A number from 0 to 100. A fraction is rounded down. A number outside that range is clamped, and NaN
                is ignored, with a warning.
            message: A short description of the current work.
        """
        self._calls.progress(percent, message, is_lasting=True)

    def log(self, *values: object) -> None:
        """Write a line to the run's log, which `ff logs` and the console show. Values are formatted as by `print`.

        Outside a step, a line is not written again when the run resumes after a wait. Inside a step, it is written each
        time the step runs.
        """
        self._calls.log(values, is_lasting=True)

    def charge(self, unit: str, amount: int) -> int:
        """Add to the run's usage of a unit, such as tokens or cents, and return the total so far.

        Each charge is saved as a step, so later invocations do not count it again. Call it outside steps.

        Args:
            unit: What is being counted. A unit that is not in the task's `budget` has no limit.
            amount: An integer of 0 or more.

        Raises:
            BudgetExceeded: The total is over the task's `budget`. The charge is still recorded.
            BadValue: `amount` is not an integer of 0 or more.
        """
        return int(
            self._wait(self._calls.charge(self._options.key, unit, amount, threading.get_ident() != self._thread))
        )

    def _replay(self, name: str, kind: str) -> Step | None:
        """A shortcut for saved steps, which a long-lived run goes through in every invocation."""
        if "history" not in self._claim or type(name) is not str:
            return None
        if threading.get_ident() != self._thread or running_step.get() or sys.exc_info()[1] is not None:
            return None
        invocation = self._calls.session.invocation
        with invocation.lock:
            return invocation.replay((name, self._options.key), kind)

    def _wait(self, pending: Pending) -> Any:
        if pending.operation:
            if self._options.cleanup or self._options.declares_undo():
                self._options.apply_to(pending.operation)
            threads = Threads.of(self._calls.session, self._thread)
            threads.perform(pending.operation, pending.call, is_repeatable=pending.is_repeatable)
        return pending.outcome()
