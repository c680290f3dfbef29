"""Lets any thread have a function called in Celery's main loop."""

import contextlib
import logging
import queue
import socket
import time
from collections.abc import Callable
from typing import Any

log = logging.getLogger("flowfabric")

TURN_S = 0.01  # after which the loop gets to its timers and to a shutdown


class MainLoop:
    """Celery either has an event loop, its hub, or calls `wait` through the transport."""

    def __init__(self, hub: Any) -> None:
        self._hub = hub
        self._calls: queue.SimpleQueue[Callable[[], object]] = queue.SimpleQueue()
        self._sockets = socket.socketpair() if hub else None
        self._is_awake = False

    def post(self, function: Callable[[], object]) -> None:
        self._calls.put(function)
        if not self._is_awake:
            self._wake_hub()

    def post_if_idle(self, function: Callable[[], object] = lambda: None) -> None:
        """For a periodic call, which must not pile up while the loop is blocked."""
        if self._calls.empty():
            self.post(function)

    def register(self) -> None:
        if self._sockets:
            self._hub.add_reader(self._sockets[0], self._on_readable, self._sockets[0])

    def wait(self, timeout_s: float | None) -> None:
        try:
            function = self._calls.get(timeout=timeout_s)
        except queue.Empty:
            raise TimeoutError from None
        call(function)

    def close(self) -> None:
        for end in self._sockets or ():
            end.close()

    def _wake_hub(self) -> None:
        if self._sockets:
            self._is_awake = True
            with contextlib.suppress(OSError):  # the worker has stopped
                self._sockets[1].send(b"\0")

    def _on_readable(self, reader: socket.socket) -> None:
        reader.recv(256)
        deadline = time.monotonic() + TURN_S
        try:
            while not self._calls.empty() and time.monotonic() < deadline:
                call(self._calls.get())
        finally:
            self._is_awake = False
            if not self._calls.empty():
                self._wake_hub()


def call(function: Callable[[], object]) -> None:
    """An exception that reaches Celery's loop stops the worker."""
    try:
        function()
    except Exception:
        log.exception("unexpected error in the worker's main loop")
