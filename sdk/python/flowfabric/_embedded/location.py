"""The server's location: a URL, or a socket next to a file."""

import os
import socket
import sys
from typing import Protocol

from .._transport.connection import Connection
from .._transport.urls import parse_url
from ..errors import FlowFabricError


class InUse(ConnectionError):
    """The embedded server cannot open its store, perhaps only for a moment."""

    def __init__(self, problem: str, advice: str) -> None:
        super().__init__(problem)
        self.advice = advice


class Place(Protocol):
    name: str

    def connect(self, timeout_s: float) -> Connection:
        """Returns an open connection. Raises OSError if the server is unavailable."""
        ...

    def terms(self) -> dict[str, str]:
        """Returns the value that another process passes to place_from."""
        ...


def is_portable() -> bool:
    """Whether the engine works without /proc and Unix sockets. Test builds for Linux can imitate such a system."""
    return sys.platform != "linux" or os.environ.get("FF_OS_BACKEND") == "portable"


class Url:
    def __init__(self, url: str, token: str | None = None) -> None:
        parsed = parse_url(url)
        self.name = str(parsed)
        from .._transport.dialer import Dialer  # an embedded server does not need it

        self._dialer = Dialer(parsed)
        self._url = url
        self._token = (token or os.environ.get("FF_API_TOKEN") or "").strip()
        if not self._token.isascii() or not self._token.isprintable():
            problem = "the API token contains a line break or a character that is not printable ASCII"
            raise FlowFabricError(problem, code="config", field="token", advice="check token= or FF_API_TOKEN")
        self._headers = {"Authorization": f"Bearer {self._token}"} if self._token else {}

    def connect(self, timeout_s: float) -> Connection:
        return self._dialer.connect(self._headers, timeout_s)

    def terms(self) -> dict[str, str]:
        return {"url": self._url, "token": self._token}


class Owner:
    """The process that owns a file. This class never starts one."""

    def __init__(self, file: str) -> None:
        self.name = self.path = file

    def connect(self, timeout_s: float) -> Connection:
        return connect_file(self.path, timeout_s)

    def terms(self) -> dict[str, str]:
        return {"file": self.path}


class Loopback:
    """The same on macOS and Windows. The file is read for each connection, because a new server has a new port."""

    def __init__(self, address_file: str) -> None:
        self.name = address_file

    def connect(self, timeout_s: float) -> Connection:
        from .._transport.loopback import connect_loopback  # hmac is slow to import

        return connect_loopback(self.name, timeout_s)

    def terms(self) -> dict[str, str]:
        return {"address_file": self.name}


def place_from(terms: dict[str, str]) -> Place:
    if "address_file" in terms:
        return Loopback(terms["address_file"])
    return Owner(terms["file"]) if "file" in terms else Url(terms["url"], terms["token"])


def connect_file(path: str, timeout_s: float) -> Connection:
    """Connects to the socket of the process that owns the file. Only the file's user can reach it."""
    folder = os.open(os.path.dirname(path), os.O_PATH | os.O_DIRECTORY)  # an address holds a path of 107 bytes
    opened = socket.socket(socket.AF_UNIX)
    try:
        opened.settimeout(timeout_s)
        opened.connect(f"/proc/self/fd/{folder}/{os.path.basename(path)}.sock")
    except BaseException:
        opened.close()
        raise
    finally:
        os.close(folder)
    return Connection(opened, "localhost")
