"""The event loop on which async tasks run, and the hook that tells when one of them has settled.

asyncio runs everything that a task function does, including gather and TaskGroup, as callbacks that go through
`loop.call_soon` with the function's context variables. The hook attributes each callback to its invocation that way.
"""

import asyncio
import contextlib
import contextvars
import sys
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, ThreadPoolExecutor
from typing import Any, Protocol

from ...context import running_step
from ...errors import FlowFabricError
from .loop import at_work
from .signal_branch import SignalBranch, is_signal_wait
from .task_groups import spawning_group

HOOKED = ("call_soon", "call_later", "call_at", "create_task", "run_in_executor")
TIMEOUT_CALLBACKS = {"_release_waiter", "_on_timeout", "_timeout"}  # of wait_for, asyncio.timeout and AnyIO
STOP_S = 0.1  # lets cancelled tasks unwind


class Observer(Protocol):
    def note_callback(self, callback: Callable[..., object]) -> None: ...
    def note_timeout(self, timer: asyncio.TimerHandle, callback: Callable[..., object], args: Any) -> None: ...
    def note_task_group(self, group: object) -> None: ...
    def handled_error(self) -> BaseException | None: ...


observer: contextvars.ContextVar[Observer | None] = contextvars.ContextVar("flowfabric.observer", default=None)
# The exception that was being handled when the current asyncio task was created.
inherited_error: contextvars.ContextVar[BaseException | None] = contextvars.ContextVar("flowfabric.error", default=None)


class Hook:
    """Installed once on each loop, however many workers use that loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.users = 0
        self.call_soon = loop.call_soon
        self._replaced = {name: vars(loop)[name] for name in HOOKED if name in vars(loop)}
        timers = observe_timeouts(loop.call_later), observe_timeouts(loop.call_at)
        hooks = self._call_soon, *timers, observe_branches(loop), observe_threads(loop)
        vars(loop).update(zip(HOOKED, hooks, strict=True))

    def remove(self, loop: asyncio.AbstractEventLoop) -> None:
        for name in HOOKED:
            del vars(loop)[name]
        vars(loop).update(self._replaced)

    def _call_soon(
        self, callback: Callable[..., object], *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.Handle:
        owner = observer.get() if context is None else context.get(observer)
        if owner is None:
            return self.call_soon(callback, *args, context=context)
        handle = self.call_soon(call_without_exiting, callback, args, context=context)
        if (running_step.get() if context is None else context.get(running_step)) is None:
            owner.note_callback(callback)
        return handle


def call_without_exiting(callback: Callable[..., object], args: tuple[Any, ...]) -> None:
    """asyncio stores a SystemExit as the outcome of the asyncio task that raised it, and then stops the whole loop."""
    try:  # noqa: SIM105 (contextlib.suppress is several times slower)
        callback(*args)
    except SystemExit:
        pass


def observe_timeouts(schedule: Callable[..., asyncio.TimerHandle]) -> Callable[..., asyncio.TimerHandle]:
    def observed(when: float, callback: Callable[..., object], *args: Any, **options: Any) -> asyncio.TimerHandle:
        timer = schedule(when, callback, *args, **options)
        owner = observer.get()
        if owner and running_step.get() is None and getattr(callback, "__name__", "") in TIMEOUT_CALLBACKS:
            owner.note_timeout(timer, callback, args)
        return timer

    return observed


def observe_branches(loop: asyncio.AbstractEventLoop) -> Callable[..., asyncio.Task[Any]]:
    create_task = loop.create_task

    def observed(coro: Any, **options: Any) -> asyncio.Task[Any]:
        owner, token = observer.get(), None
        if owner and running_step.get() is None:
            if (group := spawning_group(sys._getframe(1))) is not None:
                owner.note_task_group(group)
            if (handled := owner.handled_error()) is not None:
                token = inherited_error.set(handled)
        try:
            return SignalBranch(coro, loop=loop, **options) if is_signal_wait(coro) else create_task(coro, **options)
        finally:
            if token:
                inherited_error.reset(token)

    return observed


def observe_threads(loop: asyncio.AbstractEventLoop) -> Callable[..., Any]:
    """Cancelling a step does not stop a call that it has passed to a thread, so the step counts as still running."""
    run_in_executor = loop.run_in_executor

    def observed(executor: Executor | None, func: Callable[..., Any], *args: Any) -> Any:
        step = running_step.get()
        if step is None or (executor and type(executor) is not ThreadPoolExecutor):  # others may pickle the call
            return run_in_executor(executor, func, *args)

        def call() -> Any:
            step._threads.add(call)
            try:
                return func(*args)
            finally:
                step._threads.discard(call)

        return run_in_executor(executor, call)

    return observed


hooks: dict[asyncio.AbstractEventLoop, Hook] = {}
hooks_lock = threading.Lock()


class EventLoop:
    """Uses the program's loop, or else runs its own in a thread."""

    def __init__(self, given: asyncio.AbstractEventLoop | None) -> None:
        if given and not hasattr(given, "__dict__"):
            problem = f"the event loop {type(given).__name__} is not supported"
            raise FlowFabricError(problem, code="config", field="loop", advice="use asyncio's own loop or uvloop")
        self.loop = given or asyncio.new_event_loop()
        self._is_own = given is None
        self._inbox: deque[Callable[[], object]] = deque()
        self._is_draining = False
        self._context = contextvars.Context()
        with hooks_lock:
            self._hook = hooks[self.loop] = hooks.get(self.loop) or Hook(self.loop)
            self._hook.users += 1
            at_work.add(self.loop)
        if self._is_own:
            threading.Thread(target=self._run, name="flowfabric-loop", daemon=True).start()

    def call_unobserved(self, callback: Callable[..., object], *args: Any) -> None:
        """On the loop's thread only. The callback runs after all callbacks that are already scheduled."""
        self._hook.call_soon(callback, *args, context=self._context)

    def call_later(self, delay_s: float, callback: Callable[[], object]) -> asyncio.TimerHandle:
        return self.loop.call_later(delay_s, callback, context=self._context)

    def submit(self, callback: Callable[[], object]) -> None:
        """Thread-safe. Callbacks that arrive together wake the loop only once."""
        self._inbox.append(callback)
        if not self._is_draining:
            self._is_draining = True
            with contextlib.suppress(RuntimeError):  # the program has closed its loop
                self.loop.call_soon_threadsafe(self._drain, context=self._context)

    def wait_for_submitted(self, timeout_s: float) -> None:
        """Blocks another thread until the submitted callbacks have run, and their asyncio tasks have started."""
        has_run = threading.Event()
        self.submit(lambda: self.call_unobserved(has_run.set))
        has_run.wait(timeout_s)

    def stop(self) -> None:
        with hooks_lock:
            self._hook.users -= 1
            if not self._hook.users:
                hooks.pop(self.loop).remove(self.loop)
                at_work.discard(self.loop)
        if self._is_own:
            self.submit(lambda: self.call_later(STOP_S, self._exit))

    def _drain(self) -> None:
        self._is_draining = False
        for _ in range(len(self._inbox)):
            try:
                self._inbox.popleft()()
            except BaseException:
                self.call_unobserved(self._drain)  # the loop reports the error, and the other callbacks still run
                raise

    def _exit(self) -> None:
        self._is_own = False
        self.loop.stop()

    def _run(self) -> None:
        while self._is_own:  # task code can stop the loop, or raise KeyboardInterrupt
            with contextlib.suppress(SystemExit, KeyboardInterrupt):
                self.loop.run_forever()
        self.loop.close()
