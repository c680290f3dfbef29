"""A small HTTP/1.1 client for one socket. It is several times faster than http.client.

The methods that do I/O are generators, which yield only when a non-blocking socket is not ready. `complete` runs them
on a blocking socket, and `async_io.acomplete` on an event loop, so sync and async callers share the code and the
connections.
"""

import math
import socket
from collections.abc import Callable, Generator, Mapping
from typing import Literal, NamedTuple

type Transfer[T] = Generator[Literal["read", "write"], None, T]

RECEIVE = 1 << 16
MAX_HEAD = 1 << 16  # also for a chunk's size line, and for all trailers
MAX_INTERIM_RESPONSES = 100
DIGITS = {10: b"0123456789", 16: b"0123456789abcdefABCDEF"}
MAX_SENDALL = 1 << 20  # its timeout applies to the whole call, and would end a long upload that is progressing


class Request(NamedTuple):
    method: str
    path: str
    body: bytes = b""
    waiting_ms: int = 0  # how long the server may wait before it responds
    is_stream: bool = False  # the body of a successful response is left for Connection.read_part
    is_retry: bool = False  # an earlier attempt failed
    deadline: float = math.inf  # when to stop waiting for a silent server, in the time of `time.monotonic`
    meanwhile: Callable[[], None] | None = None  # called on each attempt, while the server works on the request
    can_merge: bool = False  # a submission that an async caller may send in a batch with concurrent ones


class Response(NamedTuple):
    status: int
    retry_after_s: float | None  # the Retry-After header; 0 if it is a date
    body: bytes


def complete[T](transfer: Transfer[T]) -> T:
    try:
        next(transfer)
    except StopIteration as finished:
        result: T = finished.value
        return result
    raise TimeoutError("the socket is not ready")


def wanted_readiness(problem: OSError, otherwise: Literal["read", "write"]) -> Literal["read", "write"]:
    """Raises the error unless it means "not yet". The names are compared because ssl is slow to import."""
    name = type(problem).__name__
    if name == "BlockingIOError":
        return otherwise
    if name in ("SSLWantReadError", "SSLWantWriteError"):
        return "read" if name == "SSLWantReadError" else "write"
    raise problem


class Connection:
    """After an OSError, it is unknown whether the server has processed the request."""

    def __init__(
        self, opened: socket.socket, host: str, headers: Mapping[str, str] | None = None, prefix: str = ""
    ) -> None:
        self._prefix = prefix
        self._socket = opened
        self._unread = b""
        self._timeout_s = -1.0
        self._is_chunked = False
        lines = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        self._head = f" HTTP/1.1\r\nHost: {host}\r\nContent-Type: application/json\r\n{lines}Content-Length: "
        self.is_over = False
        self.is_reused = False

    def call(self, operation: str, body: bytes, timeout_s: float) -> Response:
        self.set_timeout(timeout_s)
        return complete(self.exchange(Request("POST", f"/v1/ops/{operation}", body)))

    def get(self, path: str, timeout_s: float) -> Response:
        self.set_timeout(timeout_s)
        return complete(self.exchange(Request("GET", path)))

    def set_timeout(self, timeout_s: float) -> None:
        """0 makes the socket non-blocking."""
        if timeout_s != self._timeout_s:
            self._socket.settimeout(timeout_s)
            self._timeout_s = timeout_s

    def exchange(self, request: Request) -> Transfer[Response]:
        head = f"{request.method} {self._prefix}{request.path}{self._head}{len(request.body)}\r\n\r\n"
        try:
            yield from self._send(head.encode() + request.body)
        except TimeoutError:
            raise
        except OSError:
            response = yield from self._read_response(request)  # a 413 is sent before the whole request has arrived
            self.is_over = True
            return response
        if request.meanwhile:
            request.meanwhile()
        return (yield from self._read_response(request))

    def read_part(self) -> Transfer[bytes]:
        """The next part of a streamed body. At its end, the result is empty or the connection is reset."""
        if self._is_chunked:
            return (yield from self._read_chunk())
        part, self._unread = self._unread, b""
        return part or (yield from self._receive())

    def peer(self) -> socket.socket:
        return self._socket

    def hang_up(self) -> None:
        """A thread that is waiting for a response gets an OSError."""
        self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._socket.close()

    def _read_response(self, request: Request) -> Transfer[Response]:
        for _ in range(MAX_INTERIM_RESPONSES + 1):  # such as 103 Early Hints from a proxy
            head = (yield from self._read_until(b"\r\n\r\n")).lower()
            status = int(head[9:12]) if head[9:12].isdigit() else 0
            if not head.startswith(b"http/1.") or status < 100 or status == 101:
                raise ConnectionError("the response is not HTTP")
            if status >= 200:
                break
        else:
            raise ConnectionError(f"the server sent more than {MAX_INTERIM_RESPONSES} interim responses")
        self.is_over = (b"close" in head and value_of(b"connection", head) == b"close") or head.startswith(b"http/1.0")
        self._is_chunked = b"chunked" in head and value_of(b"transfer-encoding", head) == b"chunked"
        if (request.is_stream and status == 200) or status in (204, 304):
            return Response(status, None, b"")
        body = yield from self._read_body(head)
        if status < 400 or not (retry_after := value_of(b"retry-after", head)):
            return Response(status, None, body)
        return Response(status, float(retry_after) if retry_after.isdigit() else 0.0, body)

    def _read_body(self, head: bytes) -> Transfer[bytes]:
        if self._is_chunked:
            chunks: list[bytes] = []
            while chunk := (yield from self._read_chunk()):
                chunks.append(chunk)
            return b"".join(chunks)
        if (length := value_of(b"content-length", head)) or b"\r\ncontent-length:" in head:
            return (yield from self._read(parse_length(length, 10)))
        self.is_over = True  # the body ends with the connection
        parts, self._unread = [self._unread], b""
        while part := (yield from self._receive(may_end=True)):
            parts.append(part)
        return b"".join(parts)

    def _read_chunk(self) -> Transfer[bytes]:
        line = yield from self._read_until(b"\r\n")
        if size := parse_length(line.partition(b";")[0].rstrip(), 16):
            chunk = yield from self._read(size + 2)
            if not chunk.endswith(b"\r\n"):
                raise ConnectionError(f"a chunk of the response is longer than its declared {size} bytes")
            return chunk[:size]
        self._unread = b"\r\n" + self._unread  # an empty line follows, after any trailers
        yield from self._read_until(b"\r\n\r\n")
        return b""

    def _read_until(self, end: bytes) -> Transfer[bytes]:
        while (at := self._unread.find(end, 0, MAX_HEAD)) < 0:
            if len(self._unread) >= MAX_HEAD:
                raise ConnectionError(f"the headers of the response exceed {MAX_HEAD} bytes")
            self._unread += yield from self._receive()
        text, self._unread = self._unread[: at + len(end)], self._unread[at + len(end) :]
        return text

    def _read(self, size: int) -> Transfer[bytes]:
        parts = [self._unread]
        left = size - len(self._unread)
        while left > 0:
            parts.append((yield from self._receive()))
            left -= len(parts[-1])
        whole = b"".join(parts)
        self._unread = whole[size:]
        return whole[:size]

    def _send(self, data: bytes) -> Transfer[None]:
        if self._timeout_s and len(data) <= MAX_SENDALL:
            self._socket.sendall(data)
            return
        unsent = memoryview(data)
        while unsent:
            try:
                unsent = unsent[self._socket.send(unsent) :]
                continue
            except OSError as problem:
                readiness = wanted_readiness(problem, "write")
            yield readiness

    def _receive(self, may_end: bool = False) -> Transfer[bytes]:
        while True:
            try:
                if (data := self._socket.recv(RECEIVE)) or may_end:
                    return data
                raise ConnectionResetError("the connection was closed")
            except OSError as problem:
                readiness = wanted_readiness(problem, "read")
            yield readiness


def parse_length(text: bytes, base: int) -> int:
    """`int` alone would accept signs, underscores and a prefix."""
    if not 0 < len(text) <= 20 or text.strip(DIGITS[base]):
        raise ConnectionError(f"the response has an invalid length: {text[:40]!r}")
    return int(text, base)


def value_of(name: bytes, head: bytes) -> bytes:
    """The value of a header in a lower-case head, or nothing. A regular expression takes several times as long."""
    return head.partition(b"\r\n%s:" % name)[2].partition(b"\r")[0].strip()
