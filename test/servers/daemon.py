"""Starts, awaits and stops one server process."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

from .polling import TIMEOUT_S, until


class Daemon:
    """A server that can be restarted. Changes to its attributes take effect at the next start."""

    process: subprocess.Popen[bytes]  # of the latest start
    stop_signal = signal.SIGTERM

    def __init__(self, command: list[str], folder: Path, log: Path, is_up: Callable[[], object]) -> None:
        self.command = command
        self.folder = folder  # the working directory
        self.log = log
        self.is_up = is_up
        self.environment: dict[str, str] = {}  # in addition to os.environ
        self._log_offset = 0

    def launch(self) -> None:
        """Starts the process without waiting for it."""
        with self.log.open("ab") as log:
            self._log_offset = log.tell()
            environment = os.environ | self.environment
            self.process = subprocess.Popen(
                self.command, cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def start(self) -> None:
        """Returns when the server is up. Otherwise stops the process and raises an error that includes the log."""

        def is_up() -> object:
            assert self.process.poll() is None, f"exit status {self.process.returncode}"
            return self.is_up()

        self.launch()
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self._end_process)
            try:
                until(is_up, "the server")
            except AssertionError as error:
                raise RuntimeError(f"{self.command} did not start ({error}):\n{self.output()[-4000:]}") from error
            on_failure.pop_all()

    def output(self) -> str:
        """Returns the log since the latest start."""
        return self.log.read_bytes()[self._log_offset :].decode(errors="replace")

    def stop(self) -> None:
        """Sends `stop_signal` and waits for the exit. Does nothing if the server isn't running."""
        if hasattr(self, "process"):
            self._end_process()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait(TIMEOUT_S)

    def _end_process(self) -> None:
        try:
            self.process.send_signal(self.stop_signal)
            self.process.wait(TIMEOUT_S)
        finally:
            self.kill()


@contextlib.contextmanager
def running[AnyDaemon: Daemon](daemon: AnyDaemon) -> Iterator[AnyDaemon]:
    daemon.start()
    try:
        yield daemon
    finally:
        daemon.stop()


@contextlib.contextmanager
def paused(daemon: Daemon) -> Iterator[None]:
    daemon.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        daemon.process.send_signal(signal.SIGCONT)
