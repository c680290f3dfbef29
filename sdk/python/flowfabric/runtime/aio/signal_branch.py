"""Tells whether the task function has read the signal that a wait in an asyncio task received.

The loser of `asyncio.wait` stays open unless it is cancelled, so it can take a signal that the function never sees.
"""

import asyncio
from collections.abc import Generator
from types import CodeType
from typing import Any

signal_waits: set[CodeType] = set()  # the code of the waits of `AsyncTask`, whose module imports this one


class SignalBranch(asyncio.Task[Any]):
    """An asyncio task that only waits for a signal. Learning that the signal has arrived counts as reading it."""

    is_read = False

    def done(self) -> bool:
        self.is_read |= super().done()
        return super().done()

    def result(self) -> Any:
        self.is_read |= super().done()
        return super().result()

    def __await__(self) -> Generator[Any, None, Any]:
        value = yield from super().__await__()
        self.is_read = True
        return value


def is_signal_wait(coroutine: object) -> bool:
    return getattr(coroutine, "cr_code", None) in signal_waits
