"""After a fork, locks may be held by threads that are gone, and connections are the parent's."""

import os
import weakref
from typing import Protocol


class BeginsAnew(Protocol):
    def begin_anew(self) -> None: ...


known: weakref.WeakSet[BeginsAnew] = weakref.WeakSet()


def begin_anew_in_children(thing: BeginsAnew) -> None:
    known.add(thing)


def all_begin_anew() -> None:
    for thing in list(known):
        thing.begin_anew()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=all_begin_anew)
