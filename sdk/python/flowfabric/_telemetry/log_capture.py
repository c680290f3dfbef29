"""Copies `print` output and `logging` records to the log of the run, for tasks with `capture_logs`.

A handler on the root logger would turn `logging.basicConfig` into a no-op, and a proxy for `sys.stdout` would see each
record a second time. So this wraps the two functions instead, once the first such task runs.
"""

import builtins
import contextlib
import functools
import inspect
import io
import logging
import sys
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from ..context import running_task
from ..errors import TaskEnded

FORMATTER = logging.Formatter("%(levelname)s %(name)s: %(message)s")  # no time, so a replayed line is the same line
in_handler: ContextVar[bool] = ContextVar("flowfabric.in_log_handler", default=False)


def is_finalizing() -> bool:
    """A finalizer can interrupt the SDK while it holds a lock, and its output does not belong to the run."""
    frame = inspect.currentframe()
    while frame and frame.f_code.co_name != "__del__" and frame.f_globals.get("__name__") != "weakref":
        frame = frame.f_back
    return frame is not None


def current_writer() -> Callable[[str], None] | None:
    running = running_task.get()
    if running and running.write_log and not in_handler.get() and not is_finalizing():
        return running.write_log
    return None


@functools.cache
def capture_print_and_logging() -> None:
    original_print, call_handlers = builtins.print, logging.Logger.callHandlers

    @functools.wraps(original_print)
    def print_and_capture(*values: object, **options: Any) -> None:
        write = current_writer()
        if not write or not any(options.get("file") is stream for stream in (None, sys.stdout, sys.stderr)):
            original_print(*values, **options)
            return
        text = io.StringIO()
        original_print(*values, **{**options, "file": text})
        original_print(text.getvalue(), **{**options, "end": ""})
        with contextlib.suppress(TaskEnded):
            write(text.getvalue())

    @functools.wraps(call_handlers)
    def call_handlers_and_capture(logger: logging.Logger, record: logging.LogRecord) -> None:
        write = current_writer()
        if not write:
            call_handlers(logger, record)
            return
        token = in_handler.set(True)  # a handler may print the record
        try:
            call_handlers(logger, record)
            if record.name.partition(".")[0] != "flowfabric":
                with contextlib.suppress(TaskEnded, Exception):  # the handlers report a record that is malformed
                    write(FORMATTER.format(record) + "\n")
        finally:
            in_handler.reset(token)

    builtins.print = print_and_capture
    logging.Logger.callHandlers = call_handlers_and_capture  # type: ignore[method-assign, assignment]
