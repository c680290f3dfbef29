"""Drives the invocation of an async task, whose branches are the asyncio tasks that its function creates.

The function has settled when none of its callbacks is left in the loop's queue. The queue is first in, first out. So if
a check is queued after the function's latest callback, and no other callback has been added when the check runs, the
function has settled. This is exact, and involves neither sleeps nor a fixed number of loop turns.

Everything here runs on the loop's thread, except `notify`.
"""

import asyncio
import contextvars
import logging
import sys
import time
from collections.abc import Callable, Collection, Coroutine
from typing import Any

from ..._telemetry.log_context import log_fields
from ...errors import CancelAsked
from ...failure_annotations import blame_saved_result
from ..calls.task_calls import undecodable_signal
from ..execution.pool import django_cleanup
from ..execution.session import Session
from ..execution.step_attempt import StepCall
from ..failures.failure import is_final, mark_as_timeout_of, members_of
from ..machine.cancellation import is_caused_by_request
from ..machine.ending import end_after_steps, release
from ..machine.operations import FunctionStep, Listen, Operation
from .event_loop import EventLoop, inherited_error, observer
from .forgotten_work import ForgottenWork
from .lineage import Lineage
from .race_losers import RaceLosers
from .signal_branch import SignalBranch
from .step_execution import POLL_S, StepExecution
from .task_groups import (
    ANYIO_MODULE,
    CancelAskedInGroup,
    TaskGroups,
    awaiting_frames,
    is_in_group_exit,
    shield_from_anyio,
)
from .timeouts import Timeouts

log = logging.getLogger("flowfabric")

BUSY_S = 5.0  # how long a branch that awaits something other than `task` can postpone a suspension
COORDINATING_MODULES = {"asyncio.locks", "asyncio.queues", "asyncio.taskgroups", "asyncio.tasks"}

warned_tasks: set[tuple[str, str]] = set()


class Branches:
    is_finished = False  # the function has returned, and has left nothing behind to cancel
    _due: list[StepExecution] | None = None  # collects the steps to start while `advance` holds the lock
    _groups: TaskGroups | None = None
    _timeouts: Timeouts | None = None
    _losers: RaceLosers | None = None
    _forgotten: ForgottenWork | None = None
    _lineage: Lineage | None = None
    _listens: dict[tuple[str, str | None], Listen] | None = None  # the oldest open one, by name and subject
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
        self._callbacks = 0  # how many the function has scheduled so far
        self._is_starting = True
        self._is_checking = False
        self._is_unwinding = False
        self._timer: asyncio.TimerHandle | None = None
        self._busy_since: float | None = None

    def start(self, run: Callable[[Branches], Coroutine[Any, Any, None]]) -> None:
        with self._invocation.lock:
            self._invocation.driver = self
        contextvars.Context().run(self._create_root, run)

    def _create_root(self, run: Callable[[Branches], Coroutine[Any, Any, None]]) -> None:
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
            elif execution and (not operation.is_closed or execution.is_awaited()):
                if self._due is None:
                    self._loop.submit(execution.start)
                else:
                    self._due.append(execution)

        operation.wake, operation.branch = wake, asyncio.current_task()
        with invocation.lock:
            if (handled := self.handled_error()) is not None:
                self._session.check_cleanup(operation, handled)
            if self._losers and self._losers.displace(operation):
                end_after_steps(invocation, invocation.restart)
            invocation.open(operation, is_repeatable=is_repeatable, handled=handled)
        if type(operation) is Listen:
            self._warn_of_race_loser(operation)
        if operation.branch is not self._root:
            self.forgotten_work().note_operation(operation)
        if self._timeouts:
            self._timeouts.note_operation(operation, {self._root, *self.lineage().ancestors(operation.branch)})
        if self._spared:
            self._resume_cancelling(operation)
        self._busy_since = None
        while True:
            self._waiting[outcome] = operation
            self._check_soon()
            try:
                with shield_from_anyio(operation.branch in self._spared):
                    await outcome
                if not (self._forgotten and self._forgotten.stops_branch(operation)):
                    break
            except asyncio.CancelledError:
                if execution and self._is_beside_invalid_value(execution):
                    await self._finish_attempt(execution)
                    raise
                if not self._handle_cancel(operation, execution):
                    raise
            finally:
                del self._waiting[outcome]
            outcome = self._loop.loop.create_future()
        if self._lineage and operation.kind == "signal":
            step = invocation.history.steps.get(operation.id)
            if step and step.state == "timed_out":
                self._note_timed_out(operation.branch)
        if operation.has_cancel_record:
            self._note_receiver(operation)
            if execution:
                execution.cancel()  # it has outlasted the grace period
            if self._spared.get(operation.branch):
                self._spared[operation.branch] = False
                operation.error = CancelAskedInGroup(invocation.cancel_reason or "")

    def handled_error(self) -> BaseException | None:
        """Exceptions aren't chained across asyncio tasks, so a branch's own error would hide an inherited request."""
        handled, inherited = sys.exc_info()[1], inherited_error.get()
        return inherited if handled is self._outer_error or is_caused_by_request(inherited) else handled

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

    def _handle_cancel(self, operation: Operation, execution: StepExecution | None) -> bool:
        """The operation's branch was cancelled. Returns True if the branch keeps waiting."""
        invocation = self._invocation
        errors = self._groups.errors() if self._groups else []
        keeps_running, delay_s = False, 0.0
        with invocation.lock:
            if invocation.is_ended:
                delay_s = self._time_for_late_result_s(operation)
            elif not errors or operation.is_closed:
                invocation.abandon(operation)
            elif self._spare(operation, errors):
                return True
            else:
                keeps_running = bool(execution and execution.is_in_thread())
                is_permanent = any(is_final(member) for error in errors for member in members_of(error))
                invocation.interrupt(operation, keeps_running=keeps_running, is_final=is_permanent)
        if execution and not keeps_running:
            execution.cancel(delay_s)
        return False

    def _time_for_late_result_s(self, operation: Operation) -> float:
        session = self._session
        if not self._invocation.is_lost:
            return session.steps_spared_until - time.monotonic()
        return min(session.services.grace_s, session.time_left_s()) if operation.is_marked else 0

    def _is_beside_invalid_value(self, execution: StepExecution) -> bool:
        """Whether a TaskGroup cancels a running coroutine only because a sender's value could not be decoded."""
        errors = [member for error in (self._groups.errors() if self._groups else ()) for member in members_of(error)]
        if not errors or self._invocation.is_ended or execution.operation.is_cleanup or execution.is_in_thread():
            return False
        return execution.operation in self._invocation.executing and all(undecodable_signal([one]) for one in errors)

    async def _finish_attempt(self, execution: StepExecution) -> None:
        """The run will continue, so the group waits for the step. The resources around the group stay open for it."""
        invocation, operation = self._invocation, execution.operation
        with invocation.lock:
            invocation.interrupt(operation, keeps_running=True, is_final=False)
        try:
            with shield_from_anyio():
                await execution.wait(self._session.services.grace_s)
        finally:
            with invocation.lock:
                if is_unfinished := operation in invocation.executing:
                    invocation.cut_off(operation)
            if is_unfinished:
                execution.cancel()

    def _spare(self, operation: Operation, errors: list[BaseException]) -> bool:
        """A TaskGroup interrupts no cleanup. If a request stopped the group, its other branches get that request."""
        invocation = self._invocation
        if invocation.is_withdrawn(operation):  # by an earlier version of the SDK
            return False
        is_asked = any(isinstance(member, CancelAsked) for error in errors for member in members_of(error))
        awaits_request = False
        if is_asked and invocation.cancellation:
            invocation.cancellation.owe(operation.branch)
            awaits_request = True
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
        if wait and isinstance(branch, SignalBranch) and not self._is_awaited(branch):
            self._signals[wait] = branch

    async def receive(self, wait: Operation) -> bool:
        """Performs a wait for a message. Returns False if it has given way to a later wait, and must be repeated."""
        branch = asyncio.current_task()
        if not isinstance(branch, SignalBranch):
            await self.perform(wait)
            return True
        self._losers = losers = self._losers or RaceLosers(self._invocation, self._is_awaited)
        losers.add(wait, branch)
        await self.perform(wait)
        return not await losers.must_wait_again(wait, branch)

    def _warn_of_race_loser(self, wait: Listen) -> None:
        """The oldest open wait gets an event. Only a branch that does nothing but listen is known to have lost."""
        self._listens = self._listens or {}
        oldest = self._listens.setdefault((wait.id[0], wait.subject), wait)
        if oldest.is_closed or (self._losers and self._losers.is_displaced(oldest)):
            self._listens[wait.id[0], wait.subject] = wait
        elif oldest.is_started and not (wait.id in self._invocation.history.steps or self._is_awaited(oldest.branch)):
            self._warn_once(
                f"listens for the {wait.id[0]} while an earlier listen for it is still open. The earlier one gets "
                "the next event. Cancel the loser of a race, or pass timeout= to task.listen instead."
            )

    def _is_awaited(self, branch: object) -> bool:
        callbacks = getattr(branch, "_callbacks", None) or ()
        return branch is self._root or any(callback != self._note_done for callback, _ in callbacks)

    # ---- telling when the function has settled ----

    def note_callback(self, callback: Callable[..., object]) -> None:
        self._callbacks += 1
        branch = getattr(callback, "__self__", None)
        if isinstance(branch, asyncio.Task) and branch not in self._branches:
            self._branches.add(branch)
            if self._unaware and asyncio.current_task(self._loop.loop) in self._unaware:
                self._unaware.add(branch)
            if self._callbacks > 1:  # the first callback starts the root, which `note_return` discards
                branch.add_done_callback(self._note_done, context=contextvars.Context())
                if parent := asyncio.current_task(self._loop.loop):  # a step's own asyncio task has none
                    self.lineage().add(branch, parent)
        if not self._loop.loop.is_running():
            self._release_if_cancelled(branch)
        if not self._is_starting or self._invocation.is_ended:  # `perform` requests the first check
            self._check_soon()

    def _note_done(self, branch: asyncio.Task[Any]) -> None:
        self._branches.discard(branch)
        if self._forgotten:
            self._forgotten.note_done(branch)
        if self._lineage:
            self._lineage.remove(branch)

    def lineage(self) -> Lineage:
        self._lineage = self._lineage or Lineage()
        return self._lineage

    def _note_timed_out(self, branch: object) -> None:
        if branch is self._root:
            self.lineage().timeouts += 1

    def note_timeout(self, timer: asyncio.TimerHandle, callback: Callable[..., object], args: Any) -> None:
        self._timeouts = self._timeouts or Timeouts(self._invocation, self._loop.loop, self._note_timed_out)
        self._timeouts.add(timer, callback, args)

    def has_timeouts(self) -> bool:
        return bool(self._timeouts and self._timeouts.has_timers())

    def save_timeouts(self) -> bool:
        return bool(self._timeouts and self._timeouts.save())

    def notify(self) -> None:
        if not self.is_finished:
            self._loop.submit(self._check_news)

    def _check_news(self) -> None:
        """A waiting function has settled if no check is queued, because each of its callbacks queues one."""
        if self._waiting and not (self._is_checking or self._invocation.is_ended):
            self._check(self._callbacks)
        else:
            self._check_soon()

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
        due: list[StepExecution] = []
        with self._invocation.lock:
            if self._timeouts and not self._invocation.is_ended:
                self._timeouts.update(self._is_busy)
            if self._forgotten and self._forgotten.returned and self._has_finished_forgotten_work(self._forgotten):
                return
            self._due = due
            try:
                delay_s = self._invocation.advance()
            finally:
                self._due = None
        self._is_starting = True  # a step's own asyncio task opens no operations, so it needs no check
        try:
            for execution in due:
                execution.start()
        finally:
            self._is_starting = False
        if delay_s is None and self._forgotten and self._forgotten.returned:
            delay_s = self.patience_s() or None
        self._timer = self._loop.call_later(delay_s, self._check_soon) if delay_s else None
        if delay_s == 0:
            self._check_soon()

    def patience_s(self, branch: Any = None) -> float:
        if not any(map(self._is_busy, [branch] if branch else self._branches)):
            return 0
        now = time.monotonic()
        self._busy_since = self._busy_since or now
        return max(0, self._busy_since + BUSY_S - now)

    def _is_busy(self, branch: asyncio.Task[Any]) -> bool:
        """Whether the branch awaits something outside the invocation, such as a socket or `asyncio.sleep`."""
        awaited = getattr(branch, "_fut_waiter", None)
        if awaited is None or awaited in self._waiting or awaited in self._branches:
            return False
        if self._forgotten and awaited is self._forgotten.returned:
            return False
        callbacks = [getattr(callback, "__qualname__", "") for callback, _ in getattr(awaited, "_callbacks", ()) or ()]
        if type(awaited).__name__ == "_GatheringFuture" or any(name.startswith("shield.") for name in callbacks):
            return False
        module = function = ""
        for frame in awaiting_frames(branch.get_coro()):
            module, function = frame.f_globals.get("__name__", ""), frame.f_code.co_name
            if module == ANYIO_MODULE and function in ("receive", "send"):
                return True  # its sockets wait for an asyncio.Event
        if (module, function) == (ANYIO_MODULE, "__aexit__"):
            return False
        return module not in COORDINATING_MODULES or function == "sleep"

    # ---- ending ----

    def _release_if_cancelled(self, branch: object) -> None:
        """`asyncio.run` cancels every asyncio task after its loop has stopped, which is not a failure of the run."""
        awaited = getattr(branch, "_fut_waiter", None)
        if awaited is not None and awaited.cancelled() and not self._invocation.is_ended:
            release(self._session.runs)
            self._invocation.lose()

    def _unwind(self) -> None:
        """Cancels the function and the branches that wait for operations, once."""
        if self._is_unwinding:
            return
        self._is_unwinding = True
        if self._timer:
            self._timer.cancel()
        self._cancel_unless_undoable()

    def _is_undoable_call(self) -> bool:
        if not self._invocation.is_lost or self._waiting or (self._forgotten and self._forgotten.returned):
            return False
        with self._invocation.lock:  # the thread that noticed the loss sets `undoable_until` while it holds the lock
            return time.monotonic() < self._session.undoable_until and self._session.is_lost_without_steps()

    def _cancel_unless_undoable(self) -> None:
        if self._is_undoable_call():
            self._loop.call_later(POLL_S, self._cancel_unless_undoable)
            return
        if self._invocation.is_suspended and self._busy_since and any(map(self._is_busy, self._branches)):
            self._warn_once(
                f"was suspended while a branch had been awaiting something other than task for {BUSY_S:g} s. "
                "Move that code into a step."
            )
        for outcome, operation in self._waiting.items():
            if not (outcome.cancelled() or (operation.is_closed and operation.position is not None)):
                self._warn_if_dropped(operation)
        waiting = [operation.branch for operation in self._waiting.values()]
        for branch in dict.fromkeys([self._root, *waiting, *(self._losers.parked if self._losers else ())]):
            if isinstance(branch, asyncio.Task):
                branch.cancel()

    def _warn_if_dropped(self, operation: Operation) -> None:
        is_loser = self._lineage and self._lineage.is_loser(operation.branch)
        if self._invocation.has_returned and isinstance(operation, FunctionStep) and not is_loser:
            self._warn_once(
                f"had finished before a background branch reached its step {operation.id[0]!r}, so the step did not "
                "run. Await the branch, or cancel it if you don't need it."
            )

    def forgotten_work(self) -> ForgottenWork:
        self._forgotten = self._forgotten or ForgottenWork(self._invocation, self.lineage())
        return self._forgotten

    async def finish_forgotten_work(self) -> None:
        """The function has returned. Raises the error of a branch that it has not observed."""
        if len(self._branches) > 1 and not self._invocation.is_ended:
            returned = self.forgotten_work().returned = self._loop.loop.create_future()
            self._check_soon()
            await returned
        if self._forgotten and not self._invocation.is_ended:
            self._forgotten.raise_problem()

    def _has_finished_forgotten_work(self, work: ForgottenWork) -> bool:
        if not work.returned or self._invocation.is_ended:
            return False
        if work.returned.done():
            work.stop_unwanted(self._waiting.values())
            return False
        is_busy = any(map(self.patience_s, work.wanted_branches()))
        if not is_busy and self._invocation.is_sending_call():
            is_busy = not all(work.is_loser(branch) for branch in self._branches if branch is not self._root)
        if is_finished := work.advance(self._waiting.values(), is_busy):
            work.returned.set_result(None)
        return is_finished

    def note_error(self, problem: BaseException) -> None:
        """asyncio turns the cancellation by its timer into this error, which another attempt would raise again."""
        saved = self._timeouts and self._timeouts.last_fired
        for member in members_of(problem) if saved else ():
            is_timeout = isinstance(member, TimeoutError)
            if saved and is_timeout and isinstance(member.__cause__ or member.__context__, asyncio.CancelledError):
                mark_as_timeout_of(member, saved)
                blame_saved_result(member, saved)  # so that a manual retry waits again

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


async def close_old_django_connections() -> None:
    """Django's async ORM runs on one shared thread, whose connection Django checks only after a request."""
    cleanup, asgiref = django_cleanup(), sys.modules.get("asgiref.sync")
    if cleanup and asgiref:
        await asgiref.sync_to_async(cleanup)()
