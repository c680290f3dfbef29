"""The options for isolated tasks and for recycling processes."""

import re
import threading
from typing import NamedTuple

from ..errors import BadValue
from .limits import check_count

SIZE = re.compile(r"(\d+(?:\.\d+)?) ?(?:([KMGT])(i?))?B?", re.IGNORECASE)
MIN_MEMORY_BYTES = 1_000_000  # catches a number of kilobytes, which is Celery's unit

importing = threading.Event()  # set while an isolated process imports the app


class ProcessOptions(NamedTuple):
    module: str | None = None
    max_runs: int | None = None
    max_memory_bytes: int | None = None


def check_isolation(isolation: object) -> bool:
    """Returns whether the task is isolated."""
    if isolation not in (None, "process"):
        raise BadValue("isolation", f"{isolation!r} is not a kind of isolation", 'use "process", or omit the option')
    return isolation is not None


def check_process_options(module: str | None, max_runs: int | None, max_memory: str | int | None) -> ProcessOptions:
    return ProcessOptions(
        None if module is None else check_module(module),
        None if max_runs is None else check_count(max_runs, "max_runs_per_process", 100),
        None if max_memory is None else size_in_bytes(max_memory, "max_memory_per_process"),
    )


def check_module(module: object) -> str:
    if not isinstance(module, str) or not re.fullmatch(r"[^:/]+(?<!\.py):.+", module):
        raise BadValue("module", f"{module!r} does not have the form MODULE:APP", 'use a value such as "shop:app"')
    if module.startswith("__main__:"):
        advice = 'use the name of the file, such as "shop:app" for shop.py'
        raise BadValue("module", f"another process cannot import {module!r}", advice)
    return module


def size_in_bytes(size: object, field: str) -> int:
    advice = 'use a value such as "500MB" or "2GiB", or a number of bytes'
    match = SIZE.fullmatch(str(size)) if isinstance(size, str | int) else None
    if not match:
        raise BadValue(field, f"{size!r} is not a valid size", advice)
    number, prefix, is_binary = match.groups()
    total: float = float(number) * (1024 if is_binary else 1000) ** " KMGT".index((prefix or " ").upper())
    if not MIN_MEMORY_BYTES <= total < 2**63:
        raise BadValue(field, f"{size!r} is out of range, because the minimum is 1MB", advice)
    return round(total)
