"""The numbers of connections and event streams that a server accepts.

usage: connections.py configured | default_streams | default_connections
"""

import contextlib
import os
import resource
import socket
import sys
import tempfile
from pathlib import Path

from servers import isolate_home, serving, until

SPARE_FILES = 500  # for everything that the test and the server open besides the connections
PING, EVENTS = "/healthz", "/v1/events/completions"
# The path that each connection requests, the limit, the status above it, and the server's settings.
GROUPS = {
    "configured": [
        (PING, 40, 503, {"FF_MAX_CONNECTIONS": "40"}),
        (EVENTS, 30, 429, {"FF_MAX_EVENT_STREAMS": "30"}),
    ],
    "default_streams": [(EVENTS, 10_000, 429, {})],
    "default_connections": [(PING, 20_000, 503, {})],
}


def request(port: int, path: str, stack: contextlib.ExitStack) -> tuple[socket.socket, int]:
    """Returns the status, and the connection, which stays open until the stack is closed."""
    connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), 300))
    connection.sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
    return connection, int(connection.recv(4096).split()[1])


def check_limit(port: int, path: str, limit: int, status_above: int) -> None:
    with contextlib.ExitStack() as stack:
        accepted = []

        def is_accepted() -> bool:
            connection, status = request(port, path, stack)
            assert status in (200, status_above), status
            if status == 200:
                accepted.append(connection)
            return status == 200

        assert all(is_accepted() for _ in range(limit - 1)), f"only {len(accepted)} were accepted"
        until(is_accepted)  # the server may not have noticed yet that the readiness probe has disconnected
        assert not is_accepted(), f"{limit + 1} were accepted"
        accepted.pop().close()
        until(is_accepted)


def check_below_limit(port: int, path: str, count: int) -> None:
    with contextlib.ExitStack() as stack:
        statuses = {request(port, path, stack)[1] for _ in range(count)}
    assert statuses == {200}, statuses


def main() -> None:
    rows = GROUPS[sys.argv[1]]
    _, available = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (available, available))
    for path, limit, status_above, settings in rows:
        with tempfile.TemporaryDirectory() as folder:
            isolate_home(folder)
            os.environ.update(settings)
            with serving("memory:", Path(folder)) as server:
                if limit <= available - SPARE_FILES:
                    check_limit(server.port, path, limit, status_above)
                else:
                    check_below_limit(server.port, path, available - SPARE_FILES)
                    print(f"SKIP: `ulimit -Hn` allows only {available - SPARE_FILES} of {limit} connections")
            for name in settings:
                del os.environ[name]
        print(f"ok {path} {limit}")


if __name__ == "__main__":
    main()
