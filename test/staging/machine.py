"""The machine that a deployment runs on: its folder, containers and proxies, and how long it waits for them."""

import contextlib
import os
import signal

from distance.proxy import Proxy
from servers import until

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

    def start(self, name, command, is_up, environment=None, stop_signal=signal.SIGKILL, cwd=None):
        container = Container(name, self.folder, command, clean_environment() | (environment or {}), cwd)
        self.callback(container.stop, stop_signal)
        self.wait_until(lambda: container.check_running() or is_up(), f"{name} to start")
        return container

    def start_daemon(self, name, daemon, environment=None, stop_signal=signal.SIGKILL):
        """Runs a server of test/servers in a container."""
        environment = daemon.environment | (environment or {})
        return self.start(name, daemon.command, daemon.is_up, environment, stop_signal, self.folder / daemon.folder)

    def start_proxy(self, *args):
        return self.enter_context(contextlib.closing(Proxy(*args)))

    def wait_until(self, condition, description):
        until(condition, description, self.patience_s)
