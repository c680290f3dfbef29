"""The machine that a deployment runs on: its folder, ports, containers and proxies, and how long it waits for them."""

import contextlib
import os
import signal
import socket
import time

from distance.proxy import Proxy

from .container import Container


def clean_environment():
    """The user's own settings must not lead a program to another store."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("FF", "FLOWFABRIC", "PG"))}
    return inherited | {"PATH": f"{os.environ['PATH']}:/usr/sbin"}


class Machine(contextlib.ExitStack):
    def __init__(self, folder, patience_s):
        super().__init__()
        self.folder = folder
        self.patience_s = patience_s

    def reserve_port(self):
        """The socket stays bound without listening, so the kernel doesn't reassign the port during a restart."""
        holder = self.enter_context(socket.socket())
        holder.bind(("127.0.0.1", 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return holder.getsockname()[1]

    def start(self, name, command, is_up, environment=None, stop_signal=signal.SIGKILL):
        container = Container(name, self.folder, command, clean_environment() | (environment or {}))
        self.callback(container.stop, stop_signal)
        self.wait_until(lambda: container.check_running() or is_up(), f"{name} to start")
        return container

    def start_proxy(self, *args):
        return self.enter_context(contextlib.closing(Proxy(*args)))

    def wait_until(self, condition, description, interval_s=0.1):
        deadline = time.monotonic() + self.patience_s
        while not condition():
            assert time.monotonic() < deadline, f"gave up waiting for {description}"
            time.sleep(interval_s)
