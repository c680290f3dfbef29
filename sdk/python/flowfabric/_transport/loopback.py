"""Connects to an embedded server over loopback TCP, which takes the place of the Unix socket on macOS and Windows."""

import hmac
import json
import os
import socket

from .connection import Connection


def connect_loopback(address_file: str, timeout_s: float) -> Connection:
    """Any user can take the port of a server that has exited, so the peer must first prove that it knows the token."""
    with open(address_file, "rb") as file:
        content = file.read()
    try:
        address = json.loads(content)
        port, token = int(address["port"]), str(address["token"])
    except (ValueError, KeyError, TypeError):
        raise ConnectionRefusedError(f"{address_file} does not contain an address") from None
    challenge = os.urandom(16).hex()
    proof = hmac.new(token.encode(), challenge.encode(), "sha256").hexdigest()
    opened = socket.create_connection(("127.0.0.1", port), timeout_s)
    try:
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        response = Connection(opened, "localhost").get(f"/v1/proof/{challenge}", timeout_s)
        if not hmac.compare_digest(response.body, f'{{"proof":"{proof}"}}'.encode()):
            raise ConnectionRefusedError(f"port {port} belongs to another program")
    except BaseException:
        opened.close()
        raise
    return Connection(opened, "localhost", {"FlowFabric-Local-Token": token})
