"""Tracks which of an invocation's conversations run at the same time."""

import contextlib
import weakref
from collections.abc import Iterator
from typing import Any

from .. import AsyncTask
from .steps import async_task


class Conversation:
    """One call of an agent or a graph. `caller` identifies the tool that made the call, if any."""

    def __init__(self, context: Any, caller: str = "", *, may_have_hooks: bool = True) -> None:
        self.context = context
        self.caller = caller
        self.may_have_hooks = may_have_hooks
        self._registry = registries.setdefault(async_task(), Registry())
        self._registry.open.add(self)
        for seen in self._registry.watchers.values():
            seen.append(self)

    def close(self) -> None:
        self._registry.open.discard(self)


class Registry:
    def __init__(self) -> None:
        self.open: weakref.WeakSet[Conversation] = weakref.WeakSet()
        self.watchers: dict[int, list[Conversation]] = {}


registries: weakref.WeakKeyDictionary[AsyncTask, Registry] = weakref.WeakKeyDictionary()


@contextlib.contextmanager
def watching_conversations() -> Iterator[list[Conversation]]:
    """The list collects every conversation that is open at some time during the block."""
    registry = registries.setdefault(async_task(), Registry())
    seen = list(registry.open)
    registry.watchers[id(seen)] = seen
    try:
        yield seen
    finally:
        del registry.watchers[id(seen)]
