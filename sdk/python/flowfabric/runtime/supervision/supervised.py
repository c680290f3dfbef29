"""The link from a worker process of `python -m flowfabric work` to its supervisor (supervisor.py)."""

import contextlib
import math
import os
import select
import signal
import sys
import threading
import time

from ..liveness.probes import ProbeState

REPORTS = "FLOWFABRIC_REPORTS"  # in a worker process: its supervisor's pid, and the socket or file for its reports
PROBE_STATE = "FLOWFABRIC_PROBE_STATE"  # in a worker process whose supervisor serves probes
STARTED = b"s"
DRAINING = b"d"  # start the replacement now, but let this process finish its runs
EXITING = b"e"  # replace this process when it has exited
IDLE = b"i"  # this process exits because of --exit-when-idle, and needs no replacement
REPLACED_SUFFIX = ".replaced"  # on Windows, this file beside the reports shows that the replacement has started
CHECK_S = 0.5
REPEAT_S = 0.5  # a signal to the process group arrives twice, because the supervisor passes it on
PR_SET_PDEATHSIG = 1


def say(line: str) -> None:
    """Uses one write, because print writes the newline separately and other processes can write in between."""
    sys.stderr.write(f"flowfabric: {line}\n")


def interpreter_options() -> list[str] | None:
    """The options of `python OPTIONS -m flowfabric`, such as -u. None if another program runs the command."""
    words = sys.orig_argv[1 : len(sys.orig_argv) - len(sys.argv) + 1]
    module = getattr(sys.modules["__main__"].__spec__, "name", "")
    is_plain = module == "flowfabric.__main__" and words[-2:] == ["-m", "flowfabric"] and words.count("-m") == 1
    return words[:-2] if is_plain and all(not word.endswith(".py") for word in words) else None


def work_command(words: list[str]) -> list[str]:
    return [sys.executable, *(interpreter_options() or ()), "-m", "flowfabric", *words]


def is_observed() -> bool:
    return interpreter_options() is None or sys.gettrace() is not None


def prepare_restart(words: list[str]) -> list[int]:
    """Lets this process do without a supervisor, if possible. Returns the result of `start_restarter`.

    Process 1 of a container needs the supervisor, which reaps the subprocesses of killed tasks.
    """
    if sys.platform == "linux" and os.getpid() != 1 and not is_observed():
        with contextlib.suppress(ImportError, OSError):  # Python may lack ctypes, or be linked statically
            from ..liveness.restarter import start_restarter

            return start_restarter(work_command(words))
    return []


def must_keep_process() -> bool:
    """A debugger or profiler observes only this process, and systemd accepts notifications only from it."""
    return is_observed() or "NOTIFY_SOCKET" in os.environ or "LISTEN_PID" in os.environ


class Supervised:
    def __init__(self) -> None:
        supervisor, _, self._target = os.environ.pop(REPORTS).partition(" ")
        self.probe_state = ProbeState(os.environ.pop(PROBE_STATE)) if PROBE_STATE in os.environ else None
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

    def is_replaced(self) -> bool:
        if sys.platform == "win32":
            return os.path.exists(self._target + REPLACED_SUFFIX)
        poll = select.poll()
        poll.register(int(self._target), select.POLLIN)
        return bool(poll.poll(0))

    def _interrupt(self, _number: int, _frame: object) -> None:
        if time.monotonic() - self._interrupted_at > REPEAT_S:
            self._interrupted_at = time.monotonic()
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
                time.sleep(CHECK_S)
        os._exit(1)

    if sys.platform == "linux":  # the kernel can also end a process that is frozen
        with contextlib.suppress(ImportError, OSError, AttributeError):
            import ctypes

            if ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, int(signal.SIGKILL)) == 0 and os.getppid() == supervisor:
                return
    threading.Thread(target=wait_and_die, name="flowfabric-supervisor", daemon=True).start()
