"""Drives the invocation of an async task, whose branches are the asyncio tasks that its function creates.

The function has settled when none of its callbacks is left in the loop's queue. The queue is first in, first out. So if
a check is queued after the function's latest callback, and no other callback has been added when the check runs, the
function has settled. This is exact, and involves neither sleeps nor a fixed number of loop turns.

Everything here runs on the loop's thread, except `notify`.
"""

import asyncio
import contextvars
import inspect
import logging
import sys
import time
from collections.abc import Callable, Collection, Coroutine
from typing import Any

from .._telemetry.log_context import log_fields
from ..errors import CancelAsked
from .cancellation import is_caused_by_request
from .event_loop import EventLoop, inherited_error, observer
from .failure import is_final, members_of
from .operations import FunctionStep, Operation
from .pool import django_cleanup
from .session import Session
from .signal_branch import SignalBranch
from .step_attempt import StepAttempt, StepCall
from .task_groups import CancelAskedInGroup, TaskGroups, awaiting_frames, is_in_group_exit

log = logging.getLogger("flowfabric")

BUSY_S = 5.0  # how long a branch that awaits something other than `task` can postpone a suspension
COORDINATING_MODULES = {"asyncio.locks", "asyncio.queues", "asyncio.taskgroups", "asyncio.tasks"}

warned_tasks: set[tuple[str, str]] = set()


class Branches:
    is_finished = False  # the function has returned, and has left nothing behind to cancel
    _groups: TaskGroups | None = None
    _first_receiver: Operation | None = None  # of a cancellation request
    _unaware: set[object] | None = None  # the other branches at that time and their descendants, until they receive it
    _outer_error: BaseException | None = None  # the program's loop may itself run in an `except` block

    def __init__(self, session: Session, loop: EventLoop) -> None:
        self._session = session
        self._invocation = session.invocation
        self._loop = loop
        self._root: asyncio.Task[None] | None = None
        self._branches: set[asyncio.Task[Any]] = set()
        self._waiting: dict[asyncio.Future[None], Operation] = {}
        self._spared: dict[Any, bool] = {}  # branches that outlast a TaskGroup's cancel; True if owed the request
        self._signals: dict[Operation, SignalBranch] = {}  # waits that have received their signals
        self._timeouts: list[asyncio.TimerHandle] = []
        self._callbacks = 0  # how many the function has scheduled so far
        self._is_starting = True
        self._is_checking = False
        self._is_unwinding = False
        self._timer: asyncio.TimerHandle | None = None
        self._busy_since: float | None = None

    def start(self, run: Callable[["Branches"], Coroutine[Any, Any, None]]) -> None:
        with self._invocation.lock:
            self._invocation.driver = self
        contextvars.Context().run(self._create_root, run)

    def _create_root(self, run: Callable[["Branches"], Coroutine[Any, Any, None]]) -> None:
        observer.set(self)
        self._outer_error = sys.exc_info()[1]
        self._root = self._loop.loop.create_task(run(self))
        self._is_starting = False

    def is_in_branch(self) -> bool:
        return asyncio.current_task() is not self._root

    async def perform(self, operation: Operation, call: StepCall | None = None, *, is_repeatable: bool = False) -> None:
        """Waits for the operation's outcome. If it is a step, its function runs in an asyncio task of its own."""
        invocation = self._invocation
        if invocation.is_ended:
            self._warn_if_dropped(operation)
            await asyncio.sleep(0)  # a loop that swallows the cancellation must not block other runs
            raise asyncio.CancelledError
        outcome: asyncio.Future[None] = self._loop.loop.create_future()
        execution = StepExecution(self._session, self._loop, call) if call else None

        def wake() -> None:
            if operation.is_closed and not outcome.done():
                outcome.set_result(None)
            elif execution and not operation.is_closed:
                self._loop.submit(execution.start)

        operation.wake, operation.branch = wake, asyncio.current_task()
        with invocation.lock:
            invocation.open(operation, is_repeatable=is_repeatable, handled=self.handled_error())
        if self._spared:
            self._resume_cancelling(operation)
        self._busy_since = None
        while True:
            self._waiting[outcome] = operation
            self._check_soon()
            try:
                await outcome
                break
            except asyncio.CancelledError:
                if not self._handle_cancel(operation, execution):
                    raise
            finally:
                del self._waiting[outcome]
            outcome = self._loop.loop.create_future()
        if operation.has_cancel_record:
            self._note_receiver(operation)
            if execution:
                execution.cancel()  # it has outlasted the grace period
            if self._spared.get(operation.branch):
                self._spared[operation.branch] = False
                operation.error = CancelAskedInGroup(invocation.cancel_reason or "")

    def handled_error(self) -> BaseException | None:
        handled = sys.exc_info()[1]
        return inherited_error.get() if handled is self._outer_error else handled

    # ---- cancellation ----

    def note_task_group(self, group: object) -> None:
        self._groups = self._groups or TaskGroups()
        self._groups.add(group)

    def has_other_branches(self) -> bool:
        return not self.is_finished

    def replay_patience_s(self) -> float:
        """A task function that raises the request passes it on to every branch, however late."""
        return 0

    def is_handling_request(self, owed: Collection[Any]) -> bool:
        """The task function may be awaiting something else between two cleanup steps."""
        return self.patience_s(self._root) > 0 or not all(branch.done() for branch in owed)

    def _note_receiver(self, operation: Operation) -> None:
        if self._unaware is None:
            self._first_receiver = operation
            self._unaware = {branch for branch in self._branches if branch is not self._root}
        self._unaware.discard(operation.branch)

    def is_unaware_of_request(self, operation: Operation) -> bool:
        first = self._first_receiver
        if first is None or operation.branch not in (self._unaware or ()):
            return False
        receiver: Any = first.branch
        return not receiver.done() or self.has_ended_branch(first)

    def has_ended_branch(self, operation: Operation) -> bool:
        return is_caused_by_request(getattr(operation.branch, "_exception", None))  # `exception()` marks it as seen

    def _handle_cancel(self, operation: Operation, execution: "StepExecution | None") -> bool:
        """The operation's branch was cancelled. Returns True if the branch keeps waiting."""
        invocation = self._invocation
        errors = self._groups.errors() if self._groups else []
        keeps_running = False
        with invocation.lock:
            if invocation.is_ended:
                pass
            elif not errors or operation.is_closed:
                invocation.abandon(operation)
            elif self._spare(operation, errors):
                return True
            else:
                keeps_running = bool(execution and execution.is_in_thread())
                is_permanent = any(is_final(member) for error in errors for member in members_of(error))
                invocation.interrupt(operation, keeps_running=keeps_running, is_final=is_permanent)
        if execution and not keeps_running:
            execution.cancel()
        return False

    def _spare(self, operation: Operation, errors: list[BaseException]) -> bool:
        """A TaskGroup interrupts no cleanup. If a request stopped the group, its other branches get that request."""
        invocation = self._invocation
        if invocation.is_withdrawn(operation):  # by an earlier version of the SDK
            return False
        is_asked = any(isinstance(member, CancelAsked) for error in errors for member in members_of(error))
        awaits_request = is_asked and invocation.pass_on_cancellation(operation)
        if awaits_request or operation.is_cleanup:
            self._spared[operation.branch] = awaits_request
        return awaits_request or operation.is_cleanup

    def _resume_cancelling(self, operation: Operation) -> None:
        """A spared branch is cancelled once it continues with ordinary work."""
        branch: Any = operation.branch
        if branch not in self._spared or operation.is_cleanup:
            return
        if not branch.cancelling():  # it has left the `async with` block of the group
            del self._spared[branch]
        elif not (self._spared[branch] or operation.has_cancel_record):
            del self._spared[branch]
            with self._invocation.lock:
                self._invocation.interrupt(operation, keeps_running=False, is_final=False)
            raise asyncio.CancelledError

    def _cancel_idle_spared(self) -> bool:
        """A spared branch that waits for a queue or a lock would never end."""
        if any(operation.is_cleanup or operation.branch in self._spared for operation in self._waiting.values()):
            return False
        idle = [branch for branch in self._spared if branch.done() or not self._is_busy(branch)]
        for branch in idle:
            del self._spared[branch]
        return any([branch.cancelling() and not is_in_group_exit(branch) and branch.cancel() for branch in idle])

    def note_signal(self, wait: Operation | None) -> None:
        branch = asyncio.current_task()
        callbacks = getattr(branch, "_callbacks", None) or ()
        is_watched = any(callback != self._branches.discard for callback, _ in callbacks)
        if wait and isinstance(branch, SignalBranch) and not is_watched:
            self._signals[wait] = branch

    # ---- telling when the function has settled ----

    def note_callback(self, callback: Callable[..., object]) -> None:
        self._callbacks += 1
        branch = getattr(callback, "__self__", None)
        if isinstance(branch, asyncio.Task) and branch not in self._branches:
            self._branches.add(branch)
            if self._unaware and asyncio.current_task(self._loop.loop) in self._unaware:
                self._unaware.add(branch)
            if self._callbacks > 1:  # the first callback starts the root, which `note_return` discards
                branch.add_done_callback(self._branches.discard, context=contextvars.Context())
        if not self._is_starting or self._invocation.is_ended:  # `perform` requests the first check
            self._check_soon()

    def note_timeout(self, timer: asyncio.TimerHandle) -> None:
        if len(self._timeouts) > 2 * len(self._branches):
            self._timeouts = [other for other in self._timeouts if not other.cancelled()]
        self._timeouts.append(timer)

    def notify(self) -> None:
        if not self.is_finished:
            self._loop.submit(self._check_soon)

    def _check_soon(self) -> None:
        if self._invocation.is_ended:
            self._loop.call_unobserved(self._unwind)
        elif not self._is_checking:
            self._is_checking = True
            self._loop.call_unobserved(self._check, self._callbacks)

    def _check(self, callbacks: int) -> None:
        self._is_checking = False
        if callbacks != self._callbacks:
            self._check_soon()
            return
        if self._timer:
            self._timer.cancel()
        if self._groups:
            if self._spared and self._cancel_idle_spared():
                self._check_soon()
                return
            self._groups.note_settled()
        with self._invocation.lock:
            delay_s = self._invocation.advance()
        self._timer = self._loop.call_later(delay_s, self._check_soon) if delay_s else None
        if delay_s == 0:
            self._check_soon()

    def patience_s(self, branch: Any = None) -> float:
        if not any(map(self._is_busy, [branch] if branch else self._branches)):
            return 0
        now = time.monotonic()
        self._busy_since = self._busy_since or now
        return max(0, self._busy_since + BUSY_S - now)

    def _is_busy(self, branch: "asyncio.Task[Any]") -> bool:
        """Whether the branch awaits something outside the invocation, such as a socket or `asyncio.sleep`."""
        awaited = getattr(branch, "_fut_waiter", None)
        if awaited is None or awaited in self._waiting or awaited in self._branches:
            return False
        callbacks = [getattr(callback, "__qualname__", "") for callback, _ in getattr(awaited, "_callbacks", ()) or ()]
        if type(awaited).__name__ == "_GatheringFuture" or any(name.startswith("shield.") for name in callbacks):
            return False
        module = function = ""
        for frame in awaiting_frames(branch.get_coro()):
            module, function = frame.f_globals.get("__name__", ""), frame.f_code.co_name
            if module == "anyio._backends._asyncio" and function in ("receive", "send"):
                return True  # its sockets wait for an asyncio.Event
        return module not in COORDINATING_MODULES or function == "sleep"

    # ---- ending ----

    def _unwind(self) -> None:
        """Cancels the function and the branches that wait for operations, once."""
        if self._is_unwinding:
            return
        self._is_unwinding = True
        if self._timer:
            self._timer.cancel()
        if self._invocation.is_suspended and not all(timer.cancelled() for timer in self._timeouts):
            self._warn_once(
                "was suspended inside asyncio.wait_for or asyncio.timeout, whose timer is lost and restarts when the "
                "run resumes. Pass timeout= to the wait, or race it against task.sleep."
            )
        if self._invocation.is_suspended and self._busy_since and any(map(self._is_busy, self._branches)):
            self._warn_once(
                f"was suspended while a branch had been awaiting something other than task for {BUSY_S:g} s. "
                "Move that code into a step."
            )
        for outcome, operation in self._waiting.items():
            if not outcome.cancelled():
                self._warn_if_dropped(operation)
        for branch in dict.fromkeys([self._root, *(operation.branch for operation in self._waiting.values())]):
            if isinstance(branch, asyncio.Task):
                branch.cancel()

    def _warn_if_dropped(self, operation: Operation) -> None:
        if self._invocation.has_returned and isinstance(operation, FunctionStep):
            self._warn_once(
                f"returned before its step {operation.id[0]!r} had finished, so the step was abandoned. "
                "Await the step, or cancel it if you don't need it."
            )

    def note_return(self) -> None:
        """The function has returned, so only the branches that it left behind are cancelled."""
        if self._root:
            self._branches.discard(self._root)
        self._root = None
        self._invocation.unread_signals = [wait for wait, branch in self._signals.items() if not branch.is_read]
        self.is_finished = not (self._branches or self._waiting or self._timer) and self._invocation.is_idle()

    def _warn_once(self, message: str) -> None:
        name = self._session.definition.name
        if (name, message) not in warned_tasks:
            warned_tasks.add((name, message))
            run = self._invocation
            log.warning("run %s of task %s %s", run.run_id, name, message, extra=log_fields(run.claim))


class StepExecution:
    """Executes the attempts of one step. Their callbacks do not count as the task function's, so timers and signals are
    delivered while a step runs.
    """

    def __init__(self, session: Session, loop: EventLoop, call: StepCall) -> None:
        self._session = session
        self._loop = loop
        self._call = call
        self._context = contextvars.copy_context()
        self._attempt: StepAttempt | None = None
        self._cancellable: asyncio.Task[None] | None = None

    def start(self) -> None:
        if not self._call.operation.is_closed:
            self._attempt = attempt = StepAttempt(self._session, self._call)
            self._cancellable = self._context.run(self._loop.loop.create_task, self._execute(attempt))

    def cancel(self) -> None:
        """A sync function cannot be interrupted, so it runs to its end."""
        if self._attempt:
            self._attempt.abandon()
        if self._attempt and self._cancellable:
            self._attempt.drop_result()
        if self._cancellable:
            self._cancellable.cancel()

    def is_in_thread(self) -> bool:
        return self._attempt is not None and self._cancellable is None

    def _time_out(self, attempt: StepAttempt) -> None:
        attempt.time_out()
        if self._cancellable:
            self._cancellable.cancel()

    async def _execute(self, attempt: StepAttempt) -> None:
        call = self._call
        for seconds in attempt.pauses():
            await asyncio.sleep(seconds)
        if attempt.is_unwanted():
            return
        timeout_ms = attempt.timeout_ms
        timer = timeout_ms and self._loop.call_later(timeout_ms / 1000, lambda: self._time_out(attempt))
        try:
            with attempt:
                if inspect.iscoroutinefunction(call.function):
                    value = await call.function(*call.args, **call.kwargs)
                else:
                    value = await self._call_in_thread(attempt)
        except BaseException as problem:  # even SystemExit only fails the step
            attempt.fail(problem)
        else:
            attempt.complete(value)
        finally:
            if timer:
                timer.cancel()

    async def _call_in_thread(self, attempt: StepAttempt) -> Any:
        call, context = self._call, contextvars.copy_context()
        returned: asyncio.Future[tuple[Any, BaseException | None]] = self._loop.loop.create_future()

        def work() -> None:
            outcome: tuple[Any, BaseException | None]
            try:
                outcome = context.run(call.function, *call.args, **call.kwargs), None
            except BaseException as problem:
                outcome = None, problem
            self._loop.submit(lambda: None if returned.done() else returned.set_result(outcome))

        task, self._cancellable = self._cancellable, None
        self._session.services.pool.run(work)
        value, problem = await returned
        if problem:
            raise problem
        if not inspect.isawaitable(value) or attempt.is_unwanted():
            return value
        self._cancellable = task
        return await value


async def close_old_django_connections() -> None:
    """Django's async ORM runs on one shared thread, whose connection Django checks only after a request."""
    cleanup, asgiref = django_cleanup(), sys.modules.get("asgiref.sync")
    if cleanup and asgiref:
        await asgiref.sync_to_async(cleanup)()
