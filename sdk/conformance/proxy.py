"""An HTTP proxy between a driver and the server. It keeps its port when the server restarts, and it injects faults."""

import contextlib
import io
import json
import random
import re
import socket
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from typing import NamedTuple

CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)


class Fault(NamedTuple):
    status: int | None  # None cuts the connection
    after_server: bool  # the server handles the request, and its response is dropped


FAULTS = [Fault(status, after_server) for status in (429, 500, 502, 503, None) for after_server in (False, True)]

# Chooses the fault, if any, for a request. The argument is the last part of its path, such as "claim" or "commands".
Plan = Callable[[str], Fault | None]
# Changes an HTTP message without changing its length.
Edit = Callable[[bytes], bytes]


def unchanged(message: bytes) -> bytes:
    return message


def seeded_plan(seed: int, one_in: int) -> Plan:
    """Fails every other request until each kind of fault has been used, and then one request in `one_in`.

    The response to the first request of each route is lost too, because a worker uses some routes only once.
    """

    def draws() -> Iterator[Fault | None]:
        generator = random.Random(seed)
        for fault in generator.sample(FAULTS, len(FAULTS)):  # a worker that batches its commands sends few requests
            yield from (fault, None)
        deck: list[Fault | None] = [*FAULTS, *[None] * (len(FAULTS) * (one_in - 1))]
        while True:
            generator.shuffle(deck)
            yield from deck

    sequence = draws()
    seen: set[str] = set()

    def choose(operation: str) -> Fault | None:
        if operation in seen:
            return next(sequence)
        seen.add(operation)
        return Fault(502, after_server=True)

    return choose


class Proxy:
    def __init__(self) -> None:
        self.server = 0  # the server's current port
        self.plan: Plan = lambda _operation: None
        self.requests: Counter[str] = Counter()  # by operation
        self.commands: Counter[str] = Counter()  # by type, whether in a batch or as a low-level operation
        self.workers: set[str] = set()  # the ids that have registered
        self.connections: set[socket.socket] = set()  # those that the client or the server still has open
        self.injected: Counter[Fault] = Counter()
        self.edit_request: Edit = unchanged
        self.edit_response: Edit = unchanged
        self._lock = threading.Lock()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        cut(self._listener)
        self._listener.close()

    def close_clients(self) -> None:
        """On Windows, this ends pending reads, so the server's connections close as if the clients had hung up."""
        for client in list(self.connections):
            with contextlib.suppress(OSError):
                socket.close(client.detach())  # close() would wait for the reader

    def _accept(self) -> None:
        with contextlib.suppress(OSError):  # the listener was closed
            while True:
                client = self._listener.accept()[0]
                self.connections.add(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        try:
            self._forward_requests(client)
        finally:
            self.connections.remove(client)

    def _forward_requests(self, client: socket.socket) -> None:
        """Forwards requests. Responses have their own thread, so that a client can hang up during a long poll."""
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server)) as server:
            pending: list[Fault] = []  # replaces the next response
            responses = threading.Thread(target=forward_responses, args=(self, server, client, pending), daemon=True)
            responses.start()
            with contextlib.suppress(OSError), client.makefile("rb") as stream:
                while request := read_message(stream):
                    fault = self._choose_fault(request)
                    if fault and not fault.after_server:
                        inject(fault, client)
                        continue
                    if fault:
                        pending.append(fault)
                    server.sendall(self.edit_request(request))
            server.shutdown(socket.SHUT_WR)  # the server closes its end after it has read the last request
            responses.join()

    def _choose_fault(self, request: bytes) -> Fault | None:
        operation = request.split(b" ", 2)[1].rpartition(b"/")[2].decode()
        body = request.partition(b"\r\n\r\n")[2]
        with self._lock:
            self.requests[operation] += 1
            if operation in ("commands", "apply_commands"):
                self.commands.update(command["type"] for command in json.loads(body).get("commands") or ())
            elif operation in ("heartbeat", "renew_worker") and json.loads(body).get("stopping"):
                self.commands["stopping"] += 1
            elif operation == "register":
                self.workers.add(json.loads(body)["worker"])
            else:
                self.commands[operation] += 1
            fault = self.plan(operation)
            if fault:
                self.injected[fault] += 1
        return fault


def forward_responses(proxy: Proxy, server: socket.socket, client: socket.socket, pending: list[Fault]) -> None:
    with contextlib.suppress(OSError), server.makefile("rb") as stream:
        while response := read_message(stream):
            if pending:
                inject(pending.pop(), client)
            else:
                client.sendall(proxy.edit_response(response))
    cut(client)


def read_message(stream: io.BufferedIOBase) -> bytes:
    """One request or response. Empty when the connection has closed."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        line = stream.readline()
        if not line:
            return b""
        head += line
    length = CONTENT_LENGTH.search(head)
    size = int(length[1]) if length else 0
    body = stream.read(size)
    return head + body if len(body) == size else b""


def inject(fault: Fault, client: socket.socket) -> None:
    if fault.status is None:
        cut(client)
        return
    page = b"<html><h1>Error %d</h1></html>" % fault.status
    client.sendall(b"HTTP/1.1 %d Injected\r\nContent-Length: %d\r\n\r\n%s" % (fault.status, len(page), page))


def cut(connection: socket.socket) -> None:
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
