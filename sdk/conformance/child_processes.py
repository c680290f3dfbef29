"""Starts drivers so that a kill reaches them, and waits for processes with a deadline."""

import os
import subprocess
import sys

DEADLINE_S = 120  # for a process to start, respond or exit on a busy machine


def driver_launch(command: list[str], settings: dict[str, str]) -> tuple[list[str], dict[str, str]]:
    """Returns the command and the environment that start a driver as a direct child.

    On Windows, a virtual environment's python.exe is a launcher that starts the interpreter as its own child, and
    that child can outlive a kill. Like `multiprocessing`, this starts the interpreter with the launcher's variable.
    """
    environment = os.environ | settings
    if sys.platform == "win32" and sys.prefix != sys.base_prefix and is_this_python(command[0]):
        interpreter = getattr(sys, "_base_executable", sys.executable)
        return [interpreter, *command[1:]], environment | {"__PYVENV_LAUNCHER__": sys.executable}
    return command, environment


def is_this_python(program: str) -> bool:
    return os.path.exists(program) and os.path.samefile(program, sys.executable)


def wait_for_exit(process: subprocess.Popen[bytes]) -> int:
    """Returns the exit status. At the deadline, kills the process and raises TimeoutExpired."""
    try:
        return process.wait(DEADLINE_S)
    finally:
        process.kill()  # does nothing if the process has exited
