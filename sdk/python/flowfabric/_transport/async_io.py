"""Waits for sockets on an event loop. Only async callers import this module, because asyncio is slow to import."""

import asyncio
import collections
import concurrent.futures
import select
import socket
import threading
from collections.abc import Callable

from .._util.forks import begin_anew_in_children
from .connection import Connection, Transfer

OPENING_THREADS = 8
POLL_S = 0.01


async def acomplete[T](connection: Connection, transfer: Transfer[T], timeout_s: float) -> T:
    """Like `complete`. The timeout applies to each wait, as a socket's does."""
    connection.set_timeout(0)
    while True:
        try:
            readiness = next(transfer)
        except StopIteration as finished:
            result: T = finished.value
            return result
        await wait_until_ready(connection.peer(), readiness == "write", timeout_s)


async def wait_until_ready(peer: socket.socket, is_writing: bool, timeout_s: float) -> None:
    loop = asyncio.get_running_loop()
    ready: asyncio.Future[bool] = loop.create_future()
    add, remove = (loop.add_writer, loop.remove_writer) if is_writing else (loop.add_reader, loop.remove_reader)

    def wake(is_ready: bool) -> None:
        if not ready.done():
            ready.set_result(is_ready)

    descriptor = peer.fileno()
    try:
        add(descriptor, wake, True)
    except NotImplementedError:  # the default event loop on Windows
        await poll_until_ready(peer, is_writing, loop.time() + timeout_s)
        return
    timer = loop.call_later(timeout_s, wake, False)
    try:
        if not await ready:
            raise TimeoutError("timed out")
    finally:
        timer.cancel()
        remove(descriptor)


async def poll_until_ready(peer: socket.socket, is_writing: bool, deadline: float) -> None:
    while not any(select.select([] if is_writing else [peer], [peer] if is_writing else [], [], 0)):
        if asyncio.get_running_loop().time() > deadline:
            raise TimeoutError("timed out")
        await asyncio.sleep(POLL_S)


Opening = tuple[Callable[[], Connection], "concurrent.futures.Future[Connection]"]


class Opener:
    """Opens connections in a few short-lived threads, because resolving a name or starting a server blocks."""

    def __init__(self) -> None:
        self.begin_anew()
        begin_anew_in_children(self)

    def begin_anew(self) -> None:
        self._lock = threading.Lock()
        self._queue: collections.deque[Opening] = collections.deque()
        self._threads = 0

    async def open(
        self, connect: Callable[[], Connection], release: Callable[[Connection], None], timeout_s: float
    ) -> Connection:
        """Calls `release` with a connection that opens after the caller has given up."""
        opened: concurrent.futures.Future[Connection] = concurrent.futures.Future()
        with self._lock:
            self._queue.append((connect, opened))
            if self._threads < OPENING_THREADS:
                threading.Thread(target=self._open_queued, name="flowfabric-connect", daemon=True).start()
                self._threads += 1
        waiter = asyncio.wrap_future(opened)
        try:
            if not (await asyncio.wait([waiter], timeout=timeout_s))[0]:
                raise TimeoutError("timed out")
            return waiter.result()
        except BaseException:
            waiter.cancel()
            if not opened.cancel():
                opened.add_done_callback(lambda late: None if late.exception() else release(late.result()))
            raise

    def _open_queued(self) -> None:
        while True:
            with self._lock:
                if not self._queue:
                    self._threads -= 1
                    return
                connect, opened = self._queue.popleft()
            if opened.set_running_or_notify_cancel():
                try:
                    opened.set_result(connect())
                except Exception as problem:
                    opened.set_exception(problem)


opener = Opener()
