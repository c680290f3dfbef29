"""Forms and administers a Valkey Cluster on 127.0.0.1, for the shards benchmark and for staging."""

import re
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, BinaryIO

HOST = "127.0.0.1"
SLOTS = 16384
MIGRATED_KEYS = 500
MIGRATE_TIMEOUT_MS = 60_000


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


@dataclass(frozen=True)
class Node:
    port: int
    bus_port: int

    @property
    def options(self) -> list[str]:
        """The command-line options that make a server this node."""
        address = ["--bind", HOST, "--port", str(self.port), "--cluster-port", str(self.bus_port)]
        return [*address, "--cluster-enabled", "yes", "--save", "", "--appendonly", "yes", "--appendfsync", "always"]

    def call(self, *command: str | bytes | int) -> Any:
        words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
        request = b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        with socket.create_connection((HOST, self.port)) as connection, connection.makefile("rb") as stream:
            connection.sendall(request)
            return read_reply(stream)

    def read_info(self) -> dict[str, str]:
        return dict(re.findall(r"(\w+):(\S+)", self.call("INFO").decode()))

    def read_id(self) -> bytes:
        return bytes(self.call("CLUSTER", "MYID"))

    def meet(self, other: "Node") -> None:
        self.call("CLUSTER", "MEET", HOST, other.port, other.bus_port)

    def is_serving(self) -> bool:
        return b"cluster_state:ok" in self.call("CLUSTER", "INFO")


def assign_slots(primaries: Sequence[Node]) -> None:
    """Gives each primary an equal range, as `valkey-cli --cluster create` does."""
    for index, node in enumerate(primaries):
        first, end = SLOTS * index // len(primaries), SLOTS * (index + 1) // len(primaries)
        node.call("CLUSTER", "ADDSLOTSRANGE", first, end - 1)
        node.call("CLUSTER", "SET-CONFIG-EPOCH", index + 1)


def migrate_slot(slot: int, source: Node, target: Node) -> None:
    def set_slot(node: Node, state: str, other: Node) -> None:
        """By default, the command fails if a replica takes more than two seconds to confirm it."""
        node.call("CLUSTER", "SETSLOT", slot, state, other.read_id(), "TIMEOUT", MIGRATE_TIMEOUT_MS)

    set_slot(target, "IMPORTING", source)
    set_slot(source, "MIGRATING", target)
    while keys := source.call("CLUSTER", "GETKEYSINSLOT", slot, MIGRATED_KEYS):
        source.call("MIGRATE", HOST, target.port, "", 0, MIGRATE_TIMEOUT_MS, "KEYS", *keys)
    for node in target, source:
        set_slot(node, "NODE", target)
