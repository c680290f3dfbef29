"""A worker's liveness and readiness probes.

A healthy step can hold the GIL, so the worker's state is in shared memory, and another process can answer for the
worker. That process is the supervisor if there is one. Otherwise, the renewer shares the worker's listening socket.
"""

import contextlib
import json
import mmap
import os
import re
import signal
import socket
import struct
import sys
import threading
import time
import weakref
from collections.abc import Callable, Collection

from ...errors import BadValue, FlowFabricError
from .lease_file import open_anonymous_file

Address = tuple[str, int]

CONNECTED_UNTIL = struct.Struct("d")  # at offset 0, in the time of `time.monotonic`
FLAGS = {"draining": 8, "frozen": 9, "unauthorized": 10, "starting": 11}  # their offsets, in order of precedence
STATE_BYTES = 12
ACCEPT_S = 0.25
REQUEST_S = 5.0
MAX_REQUEST_BYTES = 16_384


def health_address(option: str | None) -> Address | None:
    address = option or os.environ.get("FF_WORKER_HEALTH_ADDR") or "none"
    if address == "none":
        return None
    match = re.fullmatch(r"(?:\[(.+)\]|([^:]*)):([0-9]+)", str(address))
    if not match or not 1 <= int(match[3]) <= 65535:
        advice = "use HOST:PORT or :PORT, with a port from 1 to 65535"
        raise BadValue("health_addr", f"{address!r} is not a valid address", advice)
    return match[1] or match[2], int(match[3])


def listen(address: Address) -> socket.socket:
    is_dual_stack = not address[0] and socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if is_dual_stack or ":" in address[0] else socket.AF_INET
    try:
        listener = socket.create_server(address, family=family, dualstack_ipv6=is_dual_stack)
    except OSError as problem:
        advice = 'give each worker its own address, or "none"'
        raise FlowFabricError(f"health_addr: {problem}", code="config", field="health_addr", advice=advice) from None
    if sys.platform != "win32":
        os.register_at_fork(after_in_child=listener.close)  # a fork may outlive the worker
    return listener


class ProbeState:
    def __init__(self, source: str = "") -> None:
        """`source` is that of another process's state: an inherited descriptor, or a name on Windows."""
        if sys.platform == "win32":
            self.source = source or f"flowfabric-probes-{os.urandom(16).hex()}"
            self._memory = mmap.mmap(-1, STATE_BYTES, tagname=self.source)
        else:
            descriptor = int(source or open_anonymous_file("flowfabric-probes"))
            weakref.finalize(self, os.close, descriptor)
            os.set_inheritable(descriptor, False)
            os.ftruncate(descriptor, STATE_BYTES)
            self.source = str(descriptor)
            self._memory = mmap.mmap(descriptor, STATE_BYTES)
        if not source:
            self.set("starting", True)

    def set(self, flag: str, value: bool) -> None:
        self._memory[FLAGS[flag]] = value

    def note_contact(self, lease_ms: int) -> None:
        self._memory[: CONNECTED_UNTIL.size] = CONNECTED_UNTIL.pack(time.monotonic() + lease_ms / 1000)
        self.set("unauthorized", False)

    def read(self) -> str:
        """Returns "ready", or the reason why the worker isn't."""
        for flag, offset in FLAGS.items():
            if self._memory[offset]:
                return flag
        return "ready" if time.monotonic() <= CONNECTED_UNTIL.unpack_from(self._memory)[0] else "server"


def combine_states(states: Collection[str]) -> str:
    """One ready process is enough, so that replacing another doesn't make the supervisor unready."""
    return next((state for state in ("frozen", "ready", "unauthorized", "server") if state in states), "starting")


def response_for(path: bytes, state: str) -> tuple[str, dict[str, str]]:
    if path not in (b"/healthz", b"/readyz"):
        return "404 Not Found", {}
    if path == b"/healthz" and state != "frozen":
        return "200 OK", {"status": "ok"}
    if state == "ready":
        return "200 OK", {"status": "ready"}
    return "503 Service Unavailable", {"status": "not_ready", "reason": state}


class ProbeServer:
    """Avoids `http.server`, which is slow to import and would add megabytes to every renewer."""

    def __init__(self, listener: socket.socket, read_state: Callable[[], str]) -> None:
        self.listener = listener
        self._read_state = read_state
        self._stopped = threading.Event()
        listener.settimeout(ACCEPT_S)  # `accept` then takes a connection only once this process can run Python code
        self._thread = threading.Thread(target=self._accept_all, name="flowfabric-probes", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._stopped.set()
        self._thread.join()
        self.listener.close()

    def _accept_all(self) -> None:
        if sys.platform != "win32":
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())  # a supervisor's main thread awaits them
        while not self._stopped.is_set():
            try:
                threading.Thread(target=self._respond, args=(self.listener.accept()[0],), daemon=True).start()
            except TimeoutError:
                pass
            except (OSError, RuntimeError):  # the process is out of descriptors or threads
                self._stopped.wait(ACCEPT_S)

    def _respond(self, connection: socket.socket) -> None:
        with connection, contextlib.suppress(OSError):
            connection.settimeout(REQUEST_S)
            request = b""
            while b"\r\n\r\n" not in request:
                if len(request) > MAX_REQUEST_BYTES or not (part := connection.recv(MAX_REQUEST_BYTES)):
                    return
                request += part
            method, _, target = request.partition(b" ")
            status, fields = response_for(re.split(rb"[ ?]", target)[0], self._read_state())
            body = json.dumps(fields, separators=(",", ":"))
            headers = f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\nConnection: close\r\n"
            connection.sendall(f"HTTP/1.1 {status}\r\n{headers}\r\n{'' if method == b'HEAD' else body}".encode())
