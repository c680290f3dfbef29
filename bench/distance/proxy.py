"""The network between engines and their database: a TCP proxy on 127.0.0.1 that delays, counts and drops traffic.

The proxy has its own process, so that the caller's threads don't add to the delay. It exits with the caller.
"""

import asyncio
import contextlib
import multiprocessing
import selectors
import signal
import socket
import time
from dataclasses import dataclass
from multiprocessing.connection import Connection
from typing import Any

from .statements import PARSERS, count_statements

KEEPALIVE_S = 60  # until the database notices that a silent connection is dead


class Proxy:
    """`protocol` is "postgres" or "valkey", or empty to count no statements. Use a proxy from one thread.

    Data that contains `uncounted` is relayed without counting its statements.
    """

    def __init__(self, target_port: int, protocol: str = "", delay_ms: float = 0, *, uncounted: bytes = b"") -> None:
        spawn = multiprocessing.get_context("spawn")
        self._control, remote = spawn.Pipe()
        with remote, socket.create_server(("127.0.0.1", 0)) as listener:
            self.port: int = listener.getsockname()[1]
            relay = Relay(target_port, protocol, uncounted)
            self._process = spawn.Process(target=serve, args=(relay, listener, remote))
            self._process.start()
        self.set_delay(delay_ms)

    def close(self) -> None:
        self._process.kill()
        self._process.join()
        self._control.close()

    def set_delay(self, round_trip_ms: float) -> None:
        self._call("set_delay", round_trip_ms)

    def redirect(self, target_port: int | None) -> None:
        """Closes the open connections. New ones go to another port, or are closed too if there is none."""
        self._call("redirect", target_port)

    def silence(self) -> None:
        """Drops all data on the open connections without closing them. New connections work."""
        self._call("silence")

    def count_connections(self) -> int:
        return int(self._call("count_connections"))

    def take_statement_count(self) -> int:
        """Returns the number of statements since the last call."""
        return int(self._call("take_statement_count"))

    def count_response_bytes(self) -> int:
        return int(self._call("count_response_bytes"))

    def measure_statement_rate(self, seconds: float) -> float:
        started = time.monotonic()
        self.take_statement_count()
        time.sleep(seconds)
        return self.take_statement_count() / (time.monotonic() - started)

    def _call(self, method: str, *args: object) -> Any:
        self._control.send((method, args))
        return self._control.recv()


@dataclass(eq=False)
class Link:
    client: asyncio.StreamWriter
    database: asyncio.StreamWriter
    is_silent: bool = False

    def deliver(self, receiver: asyncio.StreamWriter, data: bytes) -> None:
        """Empty data is the end of the stream."""
        if self.is_silent or receiver.is_closing():
            return
        if data:
            receiver.write(data)
        else:
            receiver.close()


class Relay:
    """The part of a Proxy that runs in the child process."""

    def __init__(self, target_port: int | None, protocol: str, uncounted: bytes = b"") -> None:
        self._target_port = target_port
        self._uncounted = uncounted
        self._parser = PARSERS[protocol] if protocol else None
        self._one_way_s = 0.0
        self._statements = self._response_bytes = 0
        self._links: dict[Link, asyncio.Future[Any]] = {}

    def set_delay(self, round_trip_ms: float) -> None:
        self._one_way_s = round_trip_ms / 2 / 1000

    def redirect(self, target_port: int | None) -> None:
        self._target_port = target_port
        for link in self._links:
            link.client.transport.abort()
            link.database.transport.abort()

    def silence(self) -> None:
        for link in self._links:
            link.is_silent = True
            asyncio.get_running_loop().call_later(KEEPALIVE_S, link.database.close)

    def count_connections(self) -> int:
        return len(self._links)

    def take_statement_count(self) -> int:
        count, self._statements = self._statements, 0
        return count

    def count_response_bytes(self) -> int:
        return self._response_bytes

    async def accept(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        with contextlib.closing(client), contextlib.suppress(OSError):
            if self._target_port is None:
                return
            client.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses, database = await asyncio.open_connection("127.0.0.1", self._target_port)
            link = Link(client, database)
            self._links[link] = asyncio.gather(
                self._copy(link, requests, database), self._copy(link, responses, client)
            )
            await self._links[link]
            del self._links[link]
            database.close()

    async def _copy(self, link: Link, source: asyncio.StreamReader, receiver: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        due, incomplete = 0.0, b""
        while True:
            try:
                data = await source.read(1 << 20)
            except OSError:
                data = b""
            due = max(loop.time() + self._one_way_s, due + 1e-6)  # stays in order when the delay shrinks
            loop.call_at(due, link.deliver, receiver, data)
            if not data:
                return await asyncio.sleep(due - loop.time())
            if receiver is link.client:
                self._response_bytes += len(data)
            if self._parser and receiver is link.database:
                count, incomplete = count_statements(self._parser, incomplete + data)
                if not self._uncounted or self._uncounted not in data:
                    self._statements += count


def serve(relay: Relay, listener: socket.socket, control: Connection) -> None:
    def execute_command() -> None:
        try:
            method, args = control.recv()
            control.send(getattr(relay, method)(*args))
        except (EOFError, OSError):
            signal.raise_signal(signal.SIGKILL)

    signal.signal(signal.SIGINT, signal.SIG_IGN)
    loop = asyncio.SelectorEventLoop(selectors.SelectSelector())  # epoll's timeouts are whole milliseconds
    server = loop.run_until_complete(asyncio.start_server(relay.accept, sock=listener))
    loop.add_reader(control.fileno(), execute_command)
    loop.run_until_complete(server.serve_forever())
