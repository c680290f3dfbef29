"""Valkey or Redis, and a minimal client."""

import re
import socket
from pathlib import Path
from typing import Any, BinaryIO

from .daemon import Daemon
from .host import HOST, free_port, program
from .polling import TIMEOUT_S


def read_reply(stream: BinaryIO) -> Any:
    line = stream.readline()
    kind, text = line[:1], line[1:-2]
    if kind == b"*":
        return [read_reply(stream) for _ in range(int(text))]
    if kind == b"$":
        return stream.read(int(text) + 2)[:-2] if int(text) >= 0 else None
    if kind not in (b"+", b":"):
        raise RuntimeError(f"Valkey replied {line!r}")
    return int(text) if kind == b":" else text


class Valkey(Daemon):
    """A durable server. `settings` are command-line options, which override the defaults."""

    def __init__(self, work: Path, *settings: str, port: int = 0, name: str = "valkey-server") -> None:
        self.port = port or free_port()
        self.url = f"valkey://{HOST}:{self.port}"
        folder = work / f"valkey-{self.port}"
        folder.mkdir()
        command = [program(name), "--bind", HOST, "--port", str(self.port)]
        command += ["--appendonly", "yes", "--appendfsync", "always", *settings]
        super().__init__(command, folder, folder / "log", lambda: self.ask("PING").startswith("+PONG"))

    def ask(self, command: str) -> str:
        """Returns the raw reply to an inline command."""
        with socket.create_connection((HOST, self.port), TIMEOUT_S) as connection:
            connection.sendall(f"{command}\r\n".encode())
            return connection.recv(65536).decode()

    def call(self, *command: str | bytes | int) -> Any:
        """Returns the parsed reply, and raises an error reply."""
        words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
        request = b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        with socket.create_connection((HOST, self.port), TIMEOUT_S) as connection, connection.makefile("rb") as stream:
            connection.sendall(request)
            return read_reply(stream)

    def read_info(self) -> dict[str, str]:
        return dict(re.findall(r"(\w+):(\S+)", self.call("INFO").decode()))

    def disconnect_clients(self) -> None:
        """Closes the engines' connections, as a firewall or an idle timeout does."""
        self.call("CLIENT", "KILL", "TYPE", "normal")
