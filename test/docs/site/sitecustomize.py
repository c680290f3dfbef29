"""Loaded by every Python process that a page starts. Records which source files the process executes."""

import os
import sys
from typing import Any

EXECUTED = os.environ["DOCS_EXECUTED"]  # a directory that gets an empty file for each example file that has run
WORKSPACE = os.path.realpath(os.path.dirname(EXECUTED))


def record_execution(event: str, arguments: tuple[Any, ...]) -> None:
    if event != "exec":
        return
    source = getattr(arguments[0], "co_filename", "")
    if source.endswith(".py") and os.path.realpath(source).startswith(WORKSPACE):
        with open(os.path.join(EXECUTED, os.path.basename(source)), "a"):
            pass


sys.addaudithook(record_execution)
