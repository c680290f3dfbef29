"""Tells whether the task function has read the signal that a wait in an asyncio task received.

The loser of `asyncio.wait` stays open unless it is cancelled, so it can take a signal that the function never sees.
"""

import asyncio
from collections.abc import Callable, Generator
from types import CodeType
from typing import Any

signal_waits: set[CodeType] = set()  # the code of the waits of `AsyncTask`, whose module imports this one


class SignalBranch(asyncio.Task[Any]):
    """An asyncio task that only waits for a signal. Learning that the signal has arrived counts as reading it."""

    is_read = False
    has_lost_race = False  # `asyncio.wait` has stopped waiting for it
    awaited_again: asyncio.Event | None = None  # exists once its wait has given way to a later one

    def remove_done_callback(self, fn: Callable[..., object], /) -> int:
        self.has_lost_race |= not super().done()
        return super().remove_done_callback(fn)

    def add_done_callback(self, fn: Callable[..., object], /, **options: Any) -> None:
        if self.awaited_again:
            self.awaited_again.set()
        super().add_done_callback(fn, **options)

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
