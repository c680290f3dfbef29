"""The socket between a worker and one of its isolated processes. A message is a tuple that starts with its kind."""

import contextlib
import marshal
import socket
import struct
import threading
from collections.abc import Callable
from typing import Any

Message = tuple[Any, ...]

LENGTH = struct.Struct("Q")
READ_BYTES = 1 << 16


def encode(*messages: Message) -> bytes:
    """Both ends are the same interpreter. Unlike pickle, marshal handles values that are nested over 500 deep."""
    content = marshal.dumps(messages)
    return LENGTH.pack(len(content)) + content


class Reader:
    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._buffer = bytearray()

    def read(self) -> list[Message] | None:
        """Waits for at most the socket's timeout. Returns None once the other end has closed."""
        try:
            data = self._connection.recv(READ_BYTES)
        except (TimeoutError, BlockingIOError):
            return []
        except OSError:
            return None
        if not data:
            return None
        buffer = self._buffer
        buffer += data
        messages: list[Message] = []
        while len(buffer) >= LENGTH.size and len(buffer) >= (end := LENGTH.size + LENGTH.unpack_from(buffer)[0]):
            messages += marshal.loads(buffer[LENGTH.size : end])
            del buffer[:end]
        return messages


class Writer:
    """Never blocks, because a process that holds its GIL reads nothing and must not stall the worker."""

    def __init__(self, connection: socket.socket, in_background: Callable[[Callable[[], object]], None]) -> None:
        self._connection = connection.dup()  # with a timeout of its own
        self._connection.setblocking(False)
        self._in_background = in_background
        self._lock = threading.Lock()
        self._backlog: list[bytes] | None = None  # exists while a thread is writing in the background

    def write(self, data: bytes) -> None:
        with self._lock:
            if self._backlog is not None:
                self._backlog.append(data)
                return
            try:
                sent = self._connection.send(data)
            except BlockingIOError:
                sent = 0
            except OSError:  # the reader notices that the process is gone
                return
            if sent < len(data):
                self._backlog = [data[sent:]]
                self._in_background(self._write_backlog)

    def close(self) -> None:
        with self._lock:
            with contextlib.suppress(OSError):
                self._connection.shutdown(socket.SHUT_RDWR)  # wakes the thread in the background
            if self._backlog is None:
                self._connection.close()

    def _write_backlog(self) -> None:
        import selectors

        with contextlib.suppress(OSError), selectors.DefaultSelector() as selector:
            selector.register(self._connection, selectors.EVENT_WRITE)
            while True:
                with self._lock:
                    if not self._backlog:
                        self._backlog = None
                        return
                    data, self._backlog = memoryview(b"".join(self._backlog)), []
                while data:
                    selector.select()
                    with contextlib.suppress(BlockingIOError):
                        data = data[self._connection.send(data) :]
        with self._lock:
            self._backlog = None
            self._connection.close()
