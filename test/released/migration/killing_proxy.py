"""A TCP proxy on 127.0.0.1 that kills a program with SIGKILL at one of its requests to the database."""

import contextlib
import selectors
import socket
import subprocess
from collections.abc import Callable


def run_through_proxy(start: Callable[[int], subprocess.Popen[bytes]], database_port: int, last_request: int) -> int:
    """`start` starts the program with the proxy's port. Returns the number of its requests once it has exited.

    A request is the data of one read. The database receives request number `last_request`, and the program is killed
    before it gets the response. With 0, the program isn't killed.
    """
    requests = 0
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        selector = stack.enter_context(selectors.DefaultSelector())
        selector.register(listener, selectors.EVENT_READ)
        process = stack.enter_context(start(listener.getsockname()[1]))
        stack.callback(process.kill)

        def accept() -> None:
            client = stack.enter_context(listener.accept()[0])
            database = stack.enter_context(socket.create_connection(("127.0.0.1", database_port)))
            for source, receiver in (client, database), (database, client):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                selector.register(source, selectors.EVENT_READ, (source, receiver, source is client))

        def relay(source: socket.socket, receiver: socket.socket) -> bool:
            """Returns whether there was data."""
            with contextlib.suppress(OSError):
                if data := source.recv(1 << 20):
                    receiver.sendall(data)
                    return True
                receiver.shutdown(socket.SHUT_WR)
            selector.unregister(source)
            return False

        while process.poll() is None:
            for key, _ in selector.select(0.02):
                if not key.data:
                    accept()
                    continue
                source, receiver, is_request = key.data
                requests += relay(source, receiver) and is_request
                if requests == last_request > 0:
                    process.kill()
                    process.wait()
                    break
    return requests
