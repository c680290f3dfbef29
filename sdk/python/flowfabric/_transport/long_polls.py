"""Bounds the connections that calls use while they wait for results.

Up to a limit, each waiting call has a connection of its own and makes long polls. The other calls take turns on a few
shared connections, and make short polls so that a slow run does not hide the results of the others.
"""

import contextlib
import math
import sys
import threading
import weakref
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import asyncio

MAX_DEDICATED = 1024
SHARED = 32
SHORT_POLL_MS = 100


def dedicated_limit() -> int:
    """A quarter of the file descriptors that the process may open."""
    if sys.platform == "win32":
        return MAX_DEDICATED
    import resource

    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return MAX_DEDICATED if descriptors == resource.RLIM_INFINITY else min(descriptors // 4, MAX_DEDICATED)


class LongPolls:
    """Each event loop has its own turns, because a blocked loop cannot release the turns that its calls hold."""

    def __init__(self) -> None:
        self.dedicated = threading.Semaphore(dedicated_limit())
        self.thread_turns = threading.Semaphore(SHARED)
        self.turnstile = threading.Lock()  # keeps a thread from taking back the turn that it has just released
        self.loop_turns: weakref.WeakValueDictionary[object, asyncio.Semaphore] = weakref.WeakValueDictionary()


class Waiter:
    """One waiting call. Use it in a `with` statement, and pass it to `Client.perform`."""

    def __init__(self, polls: LongPolls) -> None:
        self.deadline = math.inf  # from the call's timeout, in the time of `time.monotonic`
        self._polls = polls
        self._is_dedicated = False

    def __enter__(self) -> Waiter:
        return self

    def __exit__(self, *_: object) -> None:
        if self._is_dedicated:
            self._polls.dedicated.release()

    def poll_ms(self, wanted_ms: int) -> int:
        """Returns how long the next request may wait. Takes a dedicated connection if one is free."""
        self._is_dedicated = self._is_dedicated or self._polls.dedicated.acquire(blocking=False)
        return wanted_ms if self._is_dedicated else min(wanted_ms, SHORT_POLL_MS)

    @contextlib.contextmanager
    def turn(self) -> Iterator[None]:
        with contextlib.ExitStack() as held:
            if not self._is_dedicated:
                with self._polls.turnstile:
                    held.enter_context(self._polls.thread_turns)
            yield

    @contextlib.asynccontextmanager
    async def aturn(self) -> AsyncIterator[None]:
        import asyncio

        if self._is_dedicated:
            yield
            return
        async with self._polls.loop_turns.setdefault(asyncio.get_running_loop(), asyncio.Semaphore(SHARED)):
            yield
