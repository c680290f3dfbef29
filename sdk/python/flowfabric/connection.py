"""HTTP/1.1 over one socket, as far as calls of operations need it: several times as quick as http.client."""

import socket
from collections.abc import Mapping
from typing import NamedTuple

RECEIVE = 1 << 16


class Response(NamedTuple):
    status: int
    retry_after_s: float | None  # the Retry-After header; 0 if it is a date
    body: bytes


class Connection:
    def __init__(
        self, opened: socket.socket, host: str, headers: Mapping[str, str] | None = None, prefix: str = ""
    ) -> None:
        self._prefix = prefix.encode()
        self._socket = opened
        self._unread = b""
        self._timeout_s = -1.0
        lines = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        self._head = f" HTTP/1.1\r\nHost: {host}\r\nContent-Type: application/json\r\n{lines}Content-Length: ".encode()
        self.is_over = False

    def call(self, operation: str, body: bytes, timeout_s: float) -> Response:
        """OSError: nobody knows whether it has happened."""
        request = b"POST %s/v1/ops/%s%s%d\r\n\r\n%s" % (self._prefix, operation.encode(), self._head, len(body), body)
        return self._exchange(request, timeout_s)

    def get(self, path: str, timeout_s: float) -> Response:
        return self._exchange(b"GET %s%s%s0\r\n\r\n" % (self._prefix, path.encode(), self._head), timeout_s)

    def _exchange(self, request: bytes, timeout_s: float) -> Response:
        if timeout_s != self._timeout_s:
            self._socket.settimeout(timeout_s)
            self._timeout_s = timeout_s
        try:
            self._socket.sendall(request)
        except TimeoutError:
            raise
        except OSError:
            response = self._read_response()  # a 413 is sent before the whole request has arrived
            self.is_over = True
            return response
        return self._read_response()

    def _read_response(self) -> Response:
        head = self._read_until(b"\r\n\r\n").lower()
        status = int(head[9:12]) if head[9:12].isdigit() else 0
        if not head.startswith(b"http/1.") or not status:
            raise ConnectionError("the response is not HTTP")
        self.is_over = value_of(b"connection", head) == b"close" or head.startswith(b"http/1.0")
        try:
            body = self._read_body(head)
        except ValueError:
            raise ConnectionError("the response has an invalid length") from None
        if status < 400 or not (retry_after := value_of(b"retry-after", head)):
            return Response(status, None, body)
        return Response(status, float(retry_after) if retry_after.isdigit() else 0.0, body)

    def _read_body(self, head: bytes) -> bytes:
        if value_of(b"transfer-encoding", head) == b"chunked":
            return self._read_chunks()
        if length := value_of(b"content-length", head):
            return self._read(int(length))
        self.is_over = True  # a proxy's error page, which ends with the connection and is of no use here
        return b""

    def peer(self) -> socket.socket:
        return self._socket

    def hang_up(self) -> None:
        """Whoever waits for an answer gets an OSError."""
        self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._socket.close()

    def _read_chunks(self) -> bytes:
        """As a proxy may send them."""
        parts = []
        while size := int(self._read_until(b"\r\n").partition(b";")[0], 16):
            parts.append(self._read(size))
            self._read(2)
        while self._read_until(b"\r\n") != b"\r\n":
            pass
        return b"".join(parts)

    def _read_until(self, end: bytes) -> bytes:
        while (at := self._unread.find(end)) < 0:
            self._receive()
        text, self._unread = self._unread[: at + len(end)], self._unread[at + len(end) :]
        return text

    def _read(self, size: int) -> bytes:
        parts = [self._unread]
        left = size - len(self._unread)
        while left > 0:
            self._unread = b""
            self._receive()
            parts.append(self._unread)
            left -= len(self._unread)
        whole = b"".join(parts)
        self._unread = whole[size:]
        return whole[:size]

    def _receive(self) -> None:
        data = self._socket.recv(RECEIVE)
        if not data:
            raise ConnectionResetError("the connection was closed")
        self._unread += data


def value_of(name: bytes, head: bytes) -> bytes:
    """Of a header, in a head of small letters; empty when it is not there. Patterns take several times as long."""
    return head.partition(b"\r\n%s:" % name)[2].partition(b"\r")[0].strip()
