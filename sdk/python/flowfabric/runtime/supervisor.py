"""The parent process of `python -m flowfabric work`. It starts the worker processes and replaces them.

Even a single worker has this parent, because a frozen process cannot replace itself. The pair then behaves like one
process: signals reach the worker, and each of the two ends with the other.
"""

import contextlib
import math
import os
import signal
import subprocess
import sys
import threading
import time
from typing import Any

from .renewer import FROZEN_SIGNAL

REPORTS = "FLOWFABRIC_REPORTS"  # in a worker process: its supervisor's pid, and the pipe or file for its reports
STARTED = b"s"
DRAINING = b"d"  # start the replacement now, but let this process finish its runs
EXITING = b"e"  # replace this process when it has exited
CHECK_S = 0.1
EXIT_S = 5.0  # for exit handlers; an abandoned call on another thread can keep a process from exiting
REPEAT_S = 0.5  # a terminal signals both processes, and the supervisor passes its signal on
PR_SET_PDEATHSIG = 1
FROZEN_STATUS = FROZEN_SIGNAL if sys.platform == "win32" else -FROZEN_SIGNAL
FORWARDED = ("SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2")  # to a single worker, whose program may handle them


def say(line: str) -> None:
    """Uses one write, because print writes the newline separately and other processes can write in between."""
    sys.stderr.write(f"flowfabric: {line}\n")


class Supervised:
    """A worker process's link to its supervisor."""

    def __init__(self) -> None:
        supervisor, _, self._target = os.environ.pop(REPORTS).partition(" ")
        self._interrupted_at = -math.inf
        if sys.platform != "win32":
            os.set_inheritable(int(self._target), False)
        if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
            signal.signal(signal.SIGINT, self._interrupt)
        die_with(int(supervisor))

    def report(self, event: bytes) -> None:
        with contextlib.suppress(OSError):
            if sys.platform == "win32":
                with open(self._target, "ab") as file:
                    file.write(event)
            else:
                os.write(int(self._target), event)

    def _interrupt(self, _number: int, _frame: object) -> None:
        previous, self._interrupted_at = self._interrupted_at, time.monotonic()
        if self._interrupted_at - previous > REPEAT_S:
            raise KeyboardInterrupt


def die_with(supervisor: int) -> None:
    def wait_and_die() -> None:
        if sys.platform == "win32":
            import _winapi

            with contextlib.suppress(OSError):  # it has already exited
                handle = _winapi.OpenProcess(_winapi.SYNCHRONIZE, False, supervisor)
                _winapi.WaitForSingleObject(handle, _winapi.INFINITE)
        else:
            while os.getppid() == supervisor:
                time.sleep(CHECK_S * 5)
        os._exit(1)

    if sys.platform == "linux":  # the kernel can also end a process that is frozen
        with contextlib.suppress(ImportError, OSError, AttributeError):
            import ctypes

            if ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, int(signal.SIGKILL)) == 0 and os.getppid() == supervisor:
                return
    threading.Thread(target=wait_and_die, name="flowfabric-supervisor", daemon=True).start()


class WorkerProcess:
    def __init__(self, words: list[str]) -> None:
        self.events = b""
        self.is_replaced = False
        self._kill_at = math.inf
        with contextlib.ExitStack() as opened, contextlib.ExitStack() as until_started:
            options: dict[str, Any] = {}
            if sys.platform == "win32":  # a process cannot inherit a descriptor
                import tempfile

                folder = opened.enter_context(tempfile.TemporaryDirectory(prefix="flowfabric-"))
                target = source = os.path.join(folder, "reports")
                open(source, "wb").close()
            else:
                source, target = os.pipe()
                until_started.callback(os.close, target)
                os.set_blocking(source, False)
                os.set_inheritable(target, True)
                options["close_fds"] = False  # the program may use others that the command has inherited
            self._reports = opened.enter_context(open(source, "rb", buffering=0))
            environment = {**os.environ, REPORTS: f"{os.getpid()} {target}"}
            self.process = subprocess.Popen([*python_command(), "-m", "flowfabric", *words], env=environment, **options)
            self._opened = opened.pop_all()

    def poll(self) -> int | None:
        status = self.process.poll()
        self.events += self._reports.read(100) or b""
        if status is not None:
            self._opened.close()
        elif EXITING in self.events:
            self._kill_at = min(self._kill_at, time.monotonic() + EXIT_S)
            if time.monotonic() >= self._kill_at:
                self.process.kill()
        return status


def python_command() -> list[str]:
    """Keeps the interpreter's options, such as -u."""
    before = sys.orig_argv[1 : len(sys.orig_argv) - len(sys.argv)]
    is_plain = before[-1:] == ["-m"] and before.count("-m") == 1
    return [sys.executable, *(before[:-1] if is_plain else ())]


class Supervisor:
    def __init__(self, words: list[str], count: int) -> None:
        self._words = words
        self._count = count
        self._running: list[WorkerProcess] = []
        self._statuses: list[int] = []
        self._stop_signal = 0

    def run(self) -> int:
        """Until SIGTERM. If a process cannot start its worker, all of them stop."""
        signal.signal(signal.SIGTERM, self._stop)
        if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
            signal.signal(signal.SIGINT, self._stop)
        for name in FORWARDED if self._count == 1 else ():
            if (number := getattr(signal, name, None)) and signal.getsignal(number) is signal.SIG_DFL:
                signal.signal(number, self._forward)
        for _ in range(self._count):
            self._start_process()
        while self._running:
            time.sleep(CHECK_S)
            for worker in list(self._running):
                self._check(worker)
        status = max(self._statuses, default=0)
        if status < 0 and self._count == 1 and sys.platform != "win32":
            with contextlib.suppress(OSError):  # SIGKILL has no handler
                signal.signal(-status, signal.SIG_DFL)
            os.kill(os.getpid(), -status)
            return 128 - status  # process 1 of a container ignores the signal
        return status

    def _start_process(self) -> None:
        if not self._stop_signal:
            self._running.append(worker := WorkerProcess(self._words))
            if self._stop_signal:
                worker.process.terminate()

    def _check(self, worker: WorkerProcess) -> None:
        status = worker.poll()
        is_planned = DRAINING in worker.events or (status is not None and EXITING in worker.events)
        if is_planned and not worker.is_replaced:
            worker.is_replaced = True
            self._start_process()
        if status is None:
            return
        self._running.remove(worker)
        if worker.is_replaced:
            return
        if sys.platform == "win32":
            time.sleep(REPEAT_S)  # Ctrl-C may have reached the worker first
        has_started = STARTED in worker.events
        if status == FROZEN_STATUS and not self._stop_signal:
            say("a worker process was frozen past a timeout, starting a replacement")
        elif self._stop_signal or self._count == 1 or (status >= 0 and not has_started):
            self._statuses.append(status)
            if not self._stop_signal:
                self._stop(signal.SIGTERM)
        else:
            cause = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
            say(f"a worker process {cause}, starting a replacement")
        self._start_process()

    def _stop(self, number: int, _frame: object = None) -> None:
        self._stop_signal = number
        if number == signal.SIGTERM or sys.platform != "win32":
            self._forward(number)

    def _forward(self, number: int, _frame: object = None) -> None:
        for worker in list(self._running):
            worker.process.send_signal(number)
