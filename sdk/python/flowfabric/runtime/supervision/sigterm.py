"""A worker catches SIGTERM, but the processes that its tasks fork do not: multiprocessing ends them with it."""

import os
import signal
import threading
import types
from collections.abc import Callable

Catcher = Callable[[int, types.FrameType | None], None]

catchers: list[Catcher] = []  # one at most
forking = threading.local()


def catch(catcher: Catcher) -> None:
    """Unless the program has a handler of its own, or this is not its main thread."""
    if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        catchers[:] = [catcher]
        signal.signal(signal.SIGTERM, catcher)


def release(catcher: Catcher) -> None:
    if catcher in catchers:
        if signal.getsignal(signal.SIGTERM) == catcher:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
        catchers.clear()


def block() -> None:
    """Python forgets what a child has caught before it begins. Not on the main thread: Ctrl-C may cut unblock short."""
    if catchers and threading.current_thread() is not threading.main_thread():
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def unblock() -> None:
    if (mask := vars(forking).pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def begin_child() -> None:
    if catchers:
        release(catchers[0])
    unblock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=begin_child)
