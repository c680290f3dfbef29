"""The list of leases that a worker shares with its renewer, as a file in memory.

The renewer reads the file before each heartbeat, so it does not have to wake up when a run starts or ends. The file is
a series of checksummed records that ends with an empty one. Each record adds and drops leases, in a single write.
"""

import binascii
import json
import os
import struct
import sys
import time
from collections.abc import Collection

HEAD = struct.Struct("II")  # the length and the checksum
END = HEAD.pack(0, 0)
READ_ATTEMPTS = 100


def open_anonymous_file(name: str) -> int:
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    import tempfile

    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())


class LeaseFile:
    def __init__(self) -> None:
        self.path = ""  # only on Windows, where the renewer cannot inherit a descriptor
        if sys.platform == "win32":
            import tempfile

            self.path = os.path.join(tempfile.gettempdir(), f"flowfabric-leases-{os.urandom(16).hex()}")
            self.descriptor = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_BINARY | os.O_TEMPORARY)
        else:
            self.descriptor = open_anonymous_file("flowfabric-leases")
        self.count = 0
        self._end = 0

    def append(self, added: Collection[str], dropped: Collection[str]) -> None:
        content = json.dumps([list(added), list(dropped)]).encode()
        record = HEAD.pack(len(content), binascii.crc32(content)) + content
        if sys.platform == "win32":
            os.lseek(self.descriptor, self._end, os.SEEK_SET)
            os.write(self.descriptor, record + END)
        else:
            os.pwrite(self.descriptor, record + END, self._end)
        self._end += len(record)
        self.count += len(added) + len(dropped)

    def replace(self, leases: Collection[str]) -> None:
        self._end = self.count = 0
        self.append(leases, ())

    def close(self) -> None:
        os.close(self.descriptor)


def read_file(file: int | str) -> bytes:
    """`file` is the descriptor, or the path on Windows."""
    if sys.platform == "win32":
        with open(os.open(str(file), os.O_RDONLY | os.O_BINARY | os.O_TEMPORARY), "rb") as opened:
            return opened.read()
    return os.pread(int(file), os.fstat(int(file)).st_size, 0)


def read_leases(file: int | str) -> list[str]:
    leases: set[str] = set()
    for _ in range(READ_ATTEMPTS):
        data = read_file(file) + END
        leases, at = set(), 0
        while at + HEAD.size <= len(data):
            length, checksum = HEAD.unpack_from(data, at)
            content = data[at + HEAD.size : at + HEAD.size + length]
            if not length:
                return list(leases)
            if binascii.crc32(content) != checksum:  # the worker is writing
                break
            added, dropped = json.loads(content)
            leases.update(added)
            leases.difference_update(dropped)
            at += HEAD.size + length
        time.sleep(0.001)
    return list(leases)
