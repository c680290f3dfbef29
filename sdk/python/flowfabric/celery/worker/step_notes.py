"""Tells the main process which steps a prefork process is executing, so that it can report them and time them out.

All processes share one datagram socket. A note is the lease, a method of `SupervisedSteps` and its arguments.
"""

import contextlib
import itertools
import json
import os
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any

from ...runtime.execution.session import Session
from ...runtime.isolation.overdue_steps import stop_overdue_step
from ..store import Fields, to_text

MAX_NOTE_BYTES = 1 << 16


class StepNotes:
    """The step tracker of a pool process."""

    def __init__(self, connection: socket.socket, find_session: Callable[[str], Session | None]) -> None:
        self._connection = connection
        self._find_session = find_session
        self._numbers = itertools.count(1)
        self._leases: dict[int, str] = {}
        self._timers: dict[int, threading.Timer] = {}

    def add(self, lease: str, name: str, key: str, attempt: int, started_after: int, timeout_ms: int | None) -> int:
        entry = next(self._numbers)
        self._leases[entry] = lease
        text = to_text([name, key, attempt, started_after, timeout_ms])
        self._send(entry, "note_start", lease, os.getpid(), entry, text)
        return entry

    def supervise(self, entry: int, is_cleanup: bool, timeout_fields: Fields) -> None:
        self._send(entry, "note_terms", entry, is_cleanup, to_text(timeout_fields))
        if timeout_fields and (session := self._find_session(self._leases[entry])):
            timeout_s = min(timeout_fields["took_ms"] / 1000, threading.TIMEOUT_MAX)
            arguments = session, entry, lambda seconds: self._send(entry, "kill_after", entry, seconds)
            timer = self._timers[entry] = threading.Timer(timeout_s, stop_overdue_step, arguments)
            timer.daemon = True
            timer.start()

    def remove(self, entry: int) -> None:
        if timer := self._timers.pop(entry, None):
            timer.cancel()
        self._send(entry, "note_end", entry)
        del self._leases[entry]

    def _send(self, entry: int, *note: object) -> None:
        with contextlib.suppress(OSError, KeyError):  # the worker has exited, or the step has finished
            self._connection.send(to_text([self._leases[entry], *note]).encode())


def read_notes(connection: socket.socket) -> Iterator[list[Any]]:
    """Ends at an empty datagram."""
    while data := connection.recv(MAX_NOTE_BYTES):
        yield json.loads(data)
