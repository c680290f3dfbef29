"""The parent process of `python -m flowfabric work`. It starts the worker processes and replaces them.

A single worker has this parent if it is recycled or cannot restart itself (restarter.py). The pair then behaves like
one process: they share the terminal, signals reach the worker, and each of the two ends with the other.
"""

import contextlib
import math
import os
import signal
import socket
import subprocess
import sys
import time
from collections import deque
from typing import Any

from ..liveness.probes import ProbeServer, ProbeState, combine_states, health_address, listen
from ..renewer import FROZEN_SIGNAL
from .supervised import (
    DRAINING,
    EXITING,
    IDLE,
    PROBE_STATE,
    REPEAT_S,
    REPLACED_SUFFIX,
    REPORTS,
    STARTED,
    say,
    work_command,
)

CHECK_S = 0.25
EXIT_S = 5.0  # for exit handlers; an abandoned call on another thread can keep a process from exiting
UNREADY_AFTER_CRASH_S = 30.0  # or a rollout would accept code that keeps crashing between two probes
FROZEN_STATUS = FROZEN_SIGNAL if sys.platform == "win32" else -FROZEN_SIGNAL
FORWARDED = ("SIGHUP", "SIGQUIT", "SIGABRT", "SIGUSR1", "SIGUSR2", "SIGALRM", "SIGBREAK")  # to a single worker
SI_KERNEL = 0x80  # on Linux, the origin of a signal from the keyboard


class WorkerProcess:
    def __init__(self, words: list[str], probe_state: ProbeState | None) -> None:
        self.probe_state = probe_state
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
                source, target = (end.detach() for end in socket.socketpair())
                until_started.callback(os.close, target)
                os.set_blocking(source, False)
                os.set_inheritable(target, True)
                options["close_fds"] = False  # the program may use others that the command has inherited
            self._reports = opened.enter_context(open(source, "rb", buffering=0))
            environment = {**os.environ, REPORTS: f"{os.getpid()} {target}"}
            if probe_state:
                environment[PROBE_STATE] = probe_state.source
                if sys.platform != "win32":
                    os.set_inheritable(int(probe_state.source), True)
                    until_started.callback(os.set_inheritable, int(probe_state.source), False)
            self.process = subprocess.Popen(work_command(words), env=environment, **options)
            self._opened = opened.pop_all()

    def note_replaced(self) -> None:
        self.is_replaced = True
        with contextlib.suppress(OSError):  # the process may have exited
            if sys.platform == "win32":
                open(f"{self._reports.name}{REPLACED_SUFFIX}", "wb").close()
            else:
                with socket.socket(fileno=os.dup(self._reports.fileno())) as reports:
                    reports.shutdown(socket.SHUT_WR)

    def poll(self) -> int | None:
        status = self.process.poll()
        if sys.platform == "win32":
            self._reports.seek(len(self.events))  # under Wine, reads stay at the end of the file even if it grows
        self.events += self._reports.read(100) or b""
        if status is not None:
            self._opened.close()
        elif EXITING in self.events:
            self._kill_at = min(self._kill_at, time.monotonic() + EXIT_S)
            if time.monotonic() >= self._kill_at:
                self.process.kill()
        return status


class Signals:
    """Catches signals, so that the supervisor can handle them between its other work."""

    def __init__(self, names: list[str]) -> None:
        numbers = {getattr(signal, name) for name in names if hasattr(signal, name)}
        self._numbers = {number for number in numbers if signal.getsignal(number) is not signal.SIG_IGN}  # as by nohup
        self._numbers.add(signal.SIGTERM)
        self._caught: deque[tuple[int, bool]] = deque()
        for number in self._numbers:
            signal.signal(number, self._note)

    def wait(self, seconds: float) -> list[tuple[int, bool]]:
        """Returns the signals that have arrived, each with whether the workers have received it too."""
        if sys.platform == "linux":
            numbers = {*self._numbers, signal.SIGCHLD}
            mask = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
            info = signal.sigtimedwait(numbers, 0 if self._caught else seconds)
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            if info and info.si_signo in self._numbers:  # after Ctrl-Z, Python can return an uninitialized result
                self._caught.append((info.si_signo, info.si_code == SI_KERNEL and info.si_signo == signal.SIGINT))
        elif not self._caught:
            time.sleep(seconds)
        return [self._caught.popleft() for _ in range(len(self._caught))]

    def _note(self, number: int, _frame: object) -> None:
        self._caught.append((number, sys.platform == "win32" and number != signal.SIGTERM))


class Supervisor:
    def __init__(self, words: list[str], count: int, health_addr: str | None) -> None:
        self._words = words
        self._count = count
        self._signals = Signals(["SIGINT", *(FORWARDED if count == 1 else ())])
        self._running: list[WorkerProcess] = []
        self._statuses: list[int] = []
        self._is_stopping = False
        self._unready_until = 0.0
        address = health_address(health_addr)
        self._probe_server = ProbeServer(listen(address), self._probe_state) if address else None

    def run(self) -> int:
        """Until SIGTERM. If a process cannot start its worker, all of them stop."""
        for _ in range(self._count):
            self._start_process()
        while self._running:
            self._handle_signals(CHECK_S)
            for worker in list(self._running):
                self._check(worker)
            if os.getpid() == 1:
                self._reap_orphans()
        status = max(self._statuses, default=0)
        return die_of(-status) if status < 0 and self._count == 1 else status

    def _probe_state(self) -> str:
        states = [worker.probe_state.read() for worker in list(self._running) if worker.probe_state]
        if time.monotonic() < self._unready_until:
            states = ["starting" if state == "ready" else state for state in states]
        return "draining" if self._is_stopping else combine_states(states)

    def _start_process(self) -> None:
        self._handle_signals(0)
        if not self._is_stopping:
            self._running.append(WorkerProcess(self._words, ProbeState() if self._probe_server else None))

    def _check(self, worker: WorkerProcess) -> None:
        status = worker.poll()
        if status is None:
            # A process with a long run may overlap with its replacement, but such processes must not pile up.
            if DRAINING in worker.events and not worker.is_replaced and len(self._running) < 2 * self._count:
                worker.note_replaced()
                self._start_process()
            return
        self._running.remove(worker)
        if worker.is_replaced:
            return
        if IDLE in worker.events:
            self._statuses.append(status)
            return
        is_planned = DRAINING in worker.events or EXITING in worker.events
        self._handle_signals(REPEAT_S if sys.platform == "win32" and not is_planned else 0)  # Ctrl-C reaches it first
        if status == FROZEN_STATUS and not self._is_stopping:
            say("a worker process was frozen past a timeout, starting a replacement")
        elif is_planned and not self._is_stopping:
            pass
        elif self._is_stopping or self._count == 1 or (status >= 0 and STARTED not in worker.events):
            self._statuses.append(status)
            if not self._is_stopping:
                self._is_stopping = True
                self._forward(signal.SIGTERM)
        else:
            cause = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
            self._unready_until = time.monotonic() + UNREADY_AFTER_CRASH_S
            say(f"a worker process {cause}, starting a replacement")
        self._start_process()

    def _handle_signals(self, wait_s: float) -> None:
        for number, is_shared in self._signals.wait(wait_s):
            self._is_stopping |= number in (signal.SIGTERM, signal.SIGINT)
            if not is_shared:
                self._forward(number)

    def _forward(self, number: int) -> None:
        for worker in self._running:
            worker.process.send_signal(number)

    def _reap_orphans(self) -> None:
        """Process 1 of a container inherits them, such as the subprocesses of a killed task."""
        if sys.platform == "linux":
            workers = {worker.process.pid for worker in self._running}
            with contextlib.suppress(ChildProcessError):
                while (child := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)) is not None:
                    if child.si_pid in workers:
                        return
                    os.waitpid(child.si_pid, 0)


def die_of(number: int) -> int:
    """Ends this process as its worker ended. Returns an exit status for process 1, which ignores its own signals."""
    if sys.platform != "win32":
        import resource

        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # a second core dump could overwrite the worker's
        with contextlib.suppress(OSError):  # SIGKILL has no handler
            signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
    return 128 + number
