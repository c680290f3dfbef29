"""A relay on 127.0.0.1 that records the SQL of each round trip to PostgreSQL."""

import contextlib
import re
import select
import socket
import socketserver
import threading
from collections.abc import Iterator

from distance.statements import parse_postgres

RoundTrip = list[str]
# Timers send these, so their number depends on the elapsed time.
PERIODIC = re.compile(r'pg_notify|pg_stat_activity|pg_locks|^SELECT ARRAY|"task_stats"')


class Transcript:
    """Follows the messages that a client sends on one connection."""

    def __init__(self, trips: list[RoundTrip], *, keeps_periodic: bool = False) -> None:
        self._trips = trips
        self._keeps_periodic = keeps_periodic
        self._statements: RoundTrip = []
        self._prepared: dict[bytes, str] = {}
        self._unread = b""

    def feed(self, data: bytes) -> None:
        self._unread += data
        while self._unread and (end := parse_postgres(self._unread, 0)[0]) <= len(self._unread):
            kind, strings = self._unread[:1], self._unread[5:end].split(b"\0", 2)
            self._unread = self._unread[end:]
            if kind == b"P":  # Parse
                self._prepared[strings[0]] = strings[1].decode()
            elif kind == b"B":  # Bind
                self._statements.append(self._prepared[strings[1]])
            elif kind == b"Q":  # Query
                self._statements.append(strings[0].decode())
            if kind in b"QSH":  # after Query, Sync or Flush, the client waits for the response
                if self._keeps_periodic or not any(map(PERIODIC.search, self._statements)):
                    self._trips.append(self._statements)
                self._statements = []


@contextlib.contextmanager
def recording(port: int, trips: list[RoundTrip], *, keeps_periodic: bool = False) -> Iterator[int]:
    """Appends to `trips`, and yields the relay's port."""

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            transcript = Transcript(trips, keeps_periodic=keeps_periodic)
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as database:
                targets = {self.request: database, database: self.request}
                for each in targets:
                    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while data := (source := select.select(targets, [], [])[0][0]).recv(1 << 16):
                    if source is self.request:
                        transcript.feed(data)
                    targets[source].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as listener:
        threading.Thread(target=listener.serve_forever).start()
        try:
            yield listener.server_address[1]
        finally:
            listener.shutdown()
