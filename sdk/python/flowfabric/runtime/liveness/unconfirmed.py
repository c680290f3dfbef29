"""Log lines and progress that the server has not confirmed yet, in memory that the worker shares with its renewer.

If the worker dies, the renewer sends them. A sync task can therefore continue without waiting for their commit.
"""

import mmap
import struct
import threading

from .running_steps import SHARED_BYTES, TABLE_BYTES

END = struct.Struct("=I")  # at TABLE_BYTES, the offset after the last record
HEAD = struct.Struct("=?I")  # whether the command is unconfirmed, and the length of its text
FIRST = TABLE_BYTES + END.size


class Unconfirmed:
    """The worker's side. The memory is reused whenever every command has been confirmed."""

    def __init__(self, memory: mmap.mmap) -> None:
        self._memory = memory
        self._lock = threading.Lock()
        self._end = FIRST
        self._count = 0

    def add(self, text: str) -> int:
        """Returns the record to pass to `confirm`, or 0 if the memory is full."""
        data = text.encode()
        with self._lock:
            record, end = self._end, self._end + HEAD.size + len(data)
            if end > SHARED_BYTES:
                return 0
            self._memory[record:end] = HEAD.pack(True, len(data)) + data
            self._count += 1
            self._set_end(end)
        return record

    def confirm(self, record: int) -> None:
        with self._lock:
            self._memory[record] = False
            self._count -= 1
            if not self._count:
                self._set_end(FIRST)

    def _set_end(self, end: int) -> None:
        self._end = end
        self._memory[TABLE_BYTES:FIRST] = END.pack(end)


def read_unconfirmed(memory: mmap.mmap) -> list[str]:
    """The renewer's side, once the worker has died or is frozen."""
    commands, record, (end,) = [], FIRST, END.unpack_from(memory, TABLE_BYTES)
    while record < end:
        is_unconfirmed, length = HEAD.unpack_from(memory, record)
        record += HEAD.size + length
        if is_unconfirmed:
            commands.append(memory[record - length : record].decode())
    return commands
