"""Finds a Python interpreter to start. Under uWSGI, mod_wsgi or PyInstaller, sys.executable is another program."""

import os
import re
import sys

INTERPRETER_NAME = re.compile(r"(platform-)?(python|pypy)[\d.]*[a-z]?(\.exe)?", re.IGNORECASE)


def find_interpreter() -> str | None:
    if getattr(sys, "frozen", False):
        return None
    installed = os.path.join(sys.base_exec_prefix, "bin", f"python{sys.version_info[0]}.{sys.version_info[1]}")
    for program in (sys.executable or "", installed):
        if INTERPRETER_NAME.fullmatch(os.path.basename(program)) and os.access(program, os.X_OK):
            return program
    return None
