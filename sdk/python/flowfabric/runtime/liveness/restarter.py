"""Restarts a frozen worker under its own process ID, so that a single worker needs no supervisor.

Process managers pause, measure and profile the process that they started, so that process should run the tasks. But no
Python code can call exec while a task holds the GIL. A native thread therefore runs a fixed series of libc calls,
linked with makecontext(3). It blocks on a pipe until renewer.py writes to it, and then executes the command again.
"""

import contextlib
import ctypes
import os
import signal
import sys
from typing import Any

assert sys.platform == "linux"

STACK_BYTES = 1 << 16

thread_memory: list[object] = []  # the native thread uses these objects for as long as the process lives


class Context(ctypes.Structure):
    """The start of glibc's ucontext_t on x86-64 and AArch64, with room for the rest."""

    _fields_ = (
        ("flags", ctypes.c_ulong),
        ("successor", ctypes.c_void_p),
        ("stack", ctypes.c_void_p),
        ("stack_flags", ctypes.c_int),
        ("stack_size", ctypes.c_size_t),
        ("rest", ctypes.c_char * 8192),
    )


def start_restarter(command: list[str]) -> list[int]:
    """Returns the renewer's ends of two pipes, or an empty list if this system needs a supervisor.

    A byte on the first pipe restarts the process. The second has the numbers of the signals that it has caught.
    """
    libc = ctypes.CDLL(None)
    is_known_layout = os.uname().machine in ("x86_64", "aarch64") and sys.maxsize > 2**32
    if not (is_known_layout and hasattr(libc, "gnu_get_libc_version") and hasattr(libc, "makecontext")):
        return []
    request_reader, request_writer = os.pipe()
    environment = [f"{name}={value}" for name, value in os.environ.items()]
    fail = prepare_call(libc, None, "_exit", 1)
    execute = prepare_call(libc, fail, "execve", os.fsencode(command[0]), c_strings(command), c_strings(environment))
    enter_folder = prepare_call(libc, execute, "chdir", os.getcwdb())
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())  # a signal must not end the wait
    try:
        wait = prepare_call(libc, enter_folder, "read", request_reader, (ctypes.c_char * 1)(), ctypes.c_size_t(1))
        error = libc.pthread_create(ctypes.byref(ctypes.c_ulong()), None, libc.setcontext, ctypes.byref(wait))
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    reap_earlier_children()
    return [] if error else [request_writer, record_signals()]


def prepare_call(libc: ctypes.CDLL, successor: Context | None, function: str, *arguments: object) -> Context:
    """Returns a context that calls the function with the current signal mask, and then continues with `successor`."""
    context, stack = Context(), ctypes.create_string_buffer(STACK_BYTES)
    libc.getcontext(ctypes.byref(context))
    context.successor = successor and ctypes.addressof(successor)
    context.stack, context.stack_size = ctypes.addressof(stack), STACK_BYTES
    libc.makecontext(ctypes.byref(context), libc[function], len(arguments), *arguments)
    thread_memory.append((context, stack, arguments))
    return context


def c_strings(strings: list[str]) -> Any:
    return (ctypes.c_char_p * (len(strings) + 1))(*map(os.fsencode, strings))


def record_signals() -> int:
    """Python writes to this pipe even while it is frozen, so a restart cannot swallow a SIGTERM."""
    reader, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
    os.register_at_fork(after_in_child=lambda: signal.set_wakeup_fd(-1))
    return reader


def reap_earlier_children() -> None:
    """After a restart, the process is still the parent of its previous renewer and isolated processes."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
