"""The steps that a worker is executing, in memory that it shares with its renewer.

Noting a start takes no system call and wakes no process, so a short step stays cheap. The renewer reads the table a
few times a second. The table also holds the worker's pulse, which stops if a task freezes the process.
"""

import itertools
import math
import mmap
import os
import struct
import sys
import time
import weakref
from typing import Any, NamedTuple

from .lease_file import open_anonymous_file

MAX_ENTRIES = 10_000  # in one heartbeat
ENTRY_BYTES = 1024
ENTRY = struct.Struct("=ddIIIH993s")  # follows one byte that is 1 while the entry is in use
TABLE_BYTES = ENTRY_BYTES * (MAX_ENTRIES + 1)  # only the pages that have been used take memory
SHARED_BYTES = TABLE_BYTES + (1 << 18)  # the rest belongs to unconfirmed.py
PULSE = 0  # the offset of a byte that keeps changing
FROZEN = 1  # the offset of a byte that is 1 while the renewer sends no heartbeats, because the pulse has stopped
NO_ENTRY = 0  # the offset of the header, so no entry has it


class Start(NamedTuple):
    """Times are those of `time.monotonic`, which all processes of a machine share."""

    lease: str
    name: str  # empty for the task function, which is listed only if the run has a timeout
    key: str
    attempt: int
    started_after: int
    began: float
    deadline: float
    pid: int  # of the isolated process that executes the step, or 0

    def fields(self) -> dict[str, Any]:
        step = {"name": self.name, "key": self.key, "attempt": self.attempt, "started_after": self.started_after}
        return {"lease": self.lease, **step, "took_ms": round((time.monotonic() - self.began) * 1000)}


def map_table(source: int | str) -> mmap.mmap:
    """`source` is a descriptor, or the name of the shared memory on Windows."""
    if sys.platform == "win32":
        return mmap.mmap(-1, SHARED_BYTES, tagname=str(source))
    return mmap.mmap(int(source), SHARED_BYTES)


class RunningSteps:
    """The worker's side. It needs no lock, because each entry belongs to one caller at a time."""

    def __init__(self) -> None:
        self.source: int | str
        if sys.platform == "win32":
            self.source = f"flowfabric-steps-{os.urandom(16).hex()}"
        else:
            self.source = open_anonymous_file("flowfabric-steps")
            self._close_source = weakref.finalize(self, os.close, self.source)
            os.ftruncate(self.source, SHARED_BYTES)
        self._table = map_table(self.source)
        self._free: list[int] = []
        self._unused = itertools.count(ENTRY_BYTES, ENTRY_BYTES)

    def add(
        self, lease: str, name: str, key: str, attempt: int, started_after: int, timeout_ms: int | None, pid: int = 0
    ) -> int:
        """Returns the entry to pass to `remove`."""
        try:
            entry = self._free.pop()
        except IndexError:
            if (entry := next(self._unused)) >= TABLE_BYTES:
                return NO_ENTRY
        text, now = "\0".join((lease, name, key)).encode(), time.monotonic()
        deadline = math.inf if timeout_ms is None else now + timeout_ms / 1000
        ENTRY.pack_into(self._table, entry + 1, now, deadline, attempt, started_after, pid, len(text), text)
        self._table[entry] = 1
        return entry

    def extend(self, entry: int, seconds: float) -> None:
        """Avoids `pack_into`, which first clears the bytes that the renewer may be reading."""
        began, deadline, *others = ENTRY.unpack_from(self._table, entry + 1)
        self._table[entry + 1 : entry + 1 + ENTRY.size] = ENTRY.pack(began, deadline + seconds, *others)

    def remove(self, entry: int) -> None:
        if entry:
            self._table[entry] = 0
            self._free.append(entry)

    def is_frozen(self) -> bool:
        return bool(self._table[FROZEN])

    def beat(self) -> None:
        self._table[PULSE] = (self._table[PULSE] + 1) % 256

    def close(self) -> None:
        """The memory stays mapped, because abandoned calls may still return."""
        if sys.platform != "win32":
            self._close_source()


def read_starts(table: mmap.mmap) -> list[Start]:
    """The renewer's side."""
    starts = []
    for entry in range(ENTRY_BYTES, TABLE_BYTES, ENTRY_BYTES):
        if not table[entry]:
            if is_past_the_end(table, entry):
                break
            continue
        data = table[entry : entry + ENTRY_BYTES]
        if data[0] and data == table[entry : entry + ENTRY_BYTES] and table[entry]:  # or else it has just changed
            began, deadline, attempt, started_after, pid, length, text = ENTRY.unpack_from(data, 1)
            lease, name, key = text[:length].decode().split("\0")
            starts.append(Start(lease, name, key, attempt, started_after, began, deadline, pid))
    return starts


def is_past_the_end(table: mmap.mmap, entry: int) -> bool:
    """Entries are first used in order, and a removed one keeps its start time."""
    return table[entry + 1 : entry + 9] == bytes(8)
