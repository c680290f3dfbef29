"""Forks the pool's processes from a copy of the worker that has run `worker_init`, but has started no threads.

Forking the worker itself later would copy locks that its threads hold, and the pipes that reveal its death.
"""

import contextlib
import itertools
import os
import signal
import socket
import subprocess
from collections.abc import Callable
from multiprocessing.connection import Connection, Pipe, wait
from typing import Any

from billiard import context
from billiard.process import current_process

from ...runtime.isolation.process_tree import kill_tree
from ..store import Fields


class ForkedProcess:
    """A process as the worker sees it. The fork server is its parent, and reports its ID and then its exit status."""

    def __init__(self, reports: Connection) -> None:
        self._reports = reports
        self.pid: int = reports.recv()
        self.returncode: Any = None

    def poll(self, timeout: float | None = 0) -> int | None:
        if self.returncode is None and self._reports.poll(timeout):
            self.returncode = -signal.SIGKILL  # if the fork server has died
            with self._reports, contextlib.suppress(EOFError, OSError):
                self.returncode = self._reports.recv()
        return None if self.returncode is None else int(self.returncode)

    def wait(self, timeout: float | None = None) -> int:
        if (status := self.poll(timeout)) is None:
            raise subprocess.TimeoutExpired("pool process", timeout or 0)
        return status


class ForkServer:
    """Uses billiard like Celery's pool, so that after-fork hooks run and `current_process()` has an index."""

    def __init__(self, main: Callable[[socket.socket, Fields], None]) -> None:
        self._main = main
        self._children: dict[Any, Connection] = {}
        self._numbers = itertools.count(1)
        self._worker_end, self._server_end = socket.socketpair()
        self._process = context.ForkProcess(target=self._serve, name="ForkServer")
        self._process.start()
        self._server_end.close()

    def fork(self, terms: Fields, connection: socket.socket) -> ForkedProcess:
        reports, other_end = Pipe()
        with other_end:
            socket.send_fds(self._worker_end, [b"f"], [connection.fileno(), other_end.fileno()])
            reports.send(terms)
        return ForkedProcess(reports)

    def is_alive(self) -> bool:
        return bool(self._process.is_alive())

    def stop(self) -> None:
        with self._worker_end, contextlib.suppress(OSError):
            self._worker_end.shutdown(socket.SHUT_RDWR)
        self._process.join()

    # ---- the rest runs in the fork server ----

    def _serve(self) -> None:
        self._worker_end.close()
        self._wakeups = socket.socketpair()
        self._wakeups[1].setblocking(False)
        signal.set_wakeup_fd(self._wakeups[1].fileno())
        for number in (signal.SIGCHLD, signal.SIGINT, signal.SIGTERM, signal.SIGQUIT, signal.SIGHUP):
            signal.signal(number, lambda *_: None)  # the worker decides when to stop
        while True:
            if self._server_end in wait([self._server_end, self._wakeups[0]]):
                descriptors = socket.recv_fds(self._server_end, 1, 2)[1]
                if not descriptors:
                    break
                self._start_child(*descriptors)
            else:
                self._wakeups[0].recv(1024)
                self._report_exits()
        for child in self._children:  # the worker was killed
            kill_tree(child.pid)

    def _start_child(self, channel_descriptor: int, reports_descriptor: int) -> None:
        reports = Connection(reports_descriptor)
        with socket.socket(fileno=channel_descriptor) as channel:
            name, arguments = f"ForkPoolWorker-{next(self._numbers)}", (channel, reports.recv())
            child: Any = context.ForkProcess(target=self._run_child, args=arguments, name=name)
            child.index = min({*range(len(self._children) + 1)} - {other.index for other in self._children})
            self._children[child] = reports
            child.start()

    def _report_exits(self) -> None:
        for child in [child for child in self._children if child.exitcode is not None]:
            with self._children.pop(child) as reports, contextlib.suppress(OSError):
                reports.send(child.exitcode)
            child.join()

    def _run_child(self, channel: socket.socket, terms: Fields) -> None:
        os.setsid()  # before the worker learns the ID, because it kills the process's group
        self._children[current_process()].send(os.getpid())
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        for inherited in (self._server_end, *self._wakeups):
            inherited.close()
        for reports in self._children.values():
            reports.close()
        channel.set_inheritable(False)
        channel.setblocking(True)
        self._main(channel, terms)
