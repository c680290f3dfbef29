"""Stops the server that an older SDK started for a file, so that this SDK can start its own.

Existing clients keep working, because their next calls reach the new server, which is backward compatible.
"""

import json
import os
import signal
import socket
import struct
import time
from pathlib import Path

from .._transport.connection import Connection
from ..version import VERSION

ANSWER_S = 10.0


def find_older_server(connection: Connection) -> int | None:
    """The process ID of the server, if it is older than this SDK and an SDK has started it."""
    version = str(json.loads(connection.call("capabilities", b"{}", ANSWER_S).body).get("version", ""))
    server: int = struct.unpack("3i", connection.peer().getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
    return server if number_of(version) < number_of(VERSION) and is_kept(server) else None


def stop_server(server: int) -> None:
    """Hold the lock for starting a server meanwhile, or the older programs start their version again."""
    os.kill(server, signal.SIGTERM)
    over = time.monotonic() + ANSWER_S
    while command_line(server) and time.monotonic() < over:
        time.sleep(0.01)


def number_of(version: str) -> list[int]:
    return [int(part) for part in version.split(".") if part.isdigit()]


def is_kept(server: int) -> bool:
    """Whether an SDK started it: with --users, or, up to release 6aa13a2f, as a child of keeper.py."""
    try:
        parent = int(Path(f"/proc/{server}/stat").read_text().rpartition(")")[2].split()[1])
    except OSError:
        return False
    return b"\0--users\0" in command_line(server) or b"keeper.py" in command_line(parent)


def command_line(pid: int) -> bytes:
    """Empty once the process has exited, even if nothing has reaped it."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""
