"""Runs a program as a container would, so that it can be frozen or killed together with all its descendants.

Run as a script, this file is the container's init process. It adopts daemons such as an embedded engine, and kills
everything when the program exits or the test dies.
"""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
STOP_TIMEOUT_S = 120


def list_descendants(pid):
    children = []
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(OSError):
                children += map(int, Path(f"/proc/{pid}/task/{thread}/children").read_text().split())
    return children + [descendant for child in children for descendant in list_descendants(child)]


def send_signal(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Container:
    def __init__(self, name, folder, command, environment, cwd=None):
        self.name = name
        self.log_path = folder / f"{name}.log"
        with self.log_path.open("ab") as log:
            self._init = subprocess.Popen(
                [sys.executable, "-I", "-S", __file__, *map(str, command)],
                cwd=cwd or folder,
                env=environment,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                start_new_session=True,
            )
        with self._init.stdout as output:
            line = output.readline()
        assert line, f"{name} did not start:\n{self.log_path.read_text()}"
        self._pid = int(line)

    def check_running(self):
        status = self._init.poll()
        assert status is None, f"{self.name} exited with status {status}:\n{self.log_path.read_text()[-2000:]}"

    def list_processes(self):
        return list_descendants(self._init.pid)

    def signal_program(self, number):
        if self._init.poll() is None:
            send_signal([self._pid], number)

    @contextlib.contextmanager
    def frozen(self):
        send_signal(self.list_processes(), signal.SIGSTOP)
        try:
            yield
        finally:
            send_signal(self.list_processes(), signal.SIGCONT)

    def stop(self, number=signal.SIGTERM):
        """Returns the exit status."""
        self.signal_program(number)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._init.wait(STOP_TIMEOUT_S)
        self.kill()
        return self._init.returncode

    def kill(self):
        self._init.stdin.close()
        self._init.wait()


def kill_descendants():
    pids = list_descendants(os.getpid())
    send_signal(pids, signal.SIGSTOP)  # so that no process can report the death of another
    send_signal(pids, signal.SIGKILL)


def run_init(command):
    def kill_when_input_closes():
        os.read(0, 1)
        kill_descendants()

    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    program = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    threading.Thread(target=kill_when_input_closes, daemon=True).start()
    print(program.pid, flush=True)
    status = program.wait()
    with contextlib.suppress(ChildProcessError):
        while True:
            kill_descendants()
            os.wait()
    return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(run_init(sys.argv[1:]))
