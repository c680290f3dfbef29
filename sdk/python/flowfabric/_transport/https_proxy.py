"""Tunnels to an https server through the proxy that HTTPS_PROXY and NO_PROXY select."""

import base64
import os
import socket
import urllib.parse
from typing import NamedTuple

from ..errors import FlowFabricError

MAX_RESPONSE_BYTES = 16_384


class Proxy(NamedTuple):
    host: str
    port: int
    authorization: str  # a whole header line, or empty

    def open_tunnel(self, authority: str, timeout_s: float) -> socket.socket:
        try:
            return self._request_tunnel(authority, timeout_s)
        except OSError as problem:
            message = f"the proxy {self.host}:{self.port} opened no tunnel to {authority} ({problem})"
            raise ConnectionError(f"{message}; to connect directly, add the host to NO_PROXY") from problem

    def _request_tunnel(self, authority: str, timeout_s: float) -> socket.socket:
        tunnel = socket.create_connection((self.host, self.port), timeout_s)
        try:
            tunnel.sendall(f"CONNECT {authority} HTTP/1.1\r\nHost: {authority}\r\n{self.authorization}\r\n".encode())
            head = b""  # nothing follows it, because in TLS the client speaks first
            while b"\r\n\r\n" not in head and len(head) < MAX_RESPONSE_BYTES and (data := tunnel.recv(4096)):
                head += data
            if not head.startswith(b"HTTP/1.") or head[9:10] != b"2":
                status = head[9:12]
                raise ConnectionError(f"HTTP {status.decode()}" if status.isdigit() else "no valid response to CONNECT")
        except BaseException:
            tunnel.close()
            raise
        return tunnel


def setting(name: str) -> str:
    """As in curl, the lower-case variable wins."""
    return (os.environ.get(name.lower()) or os.environ.get(name) or "").strip()


def proxy_for(host: str, port: int) -> Proxy | None:
    url = setting("HTTPS_PROXY")
    if not url or any(is_excluded(host, port, entry) for entry in setting("NO_PROXY").replace(",", " ").split()):
        return None
    try:
        parts = urllib.parse.urlsplit(url if "://" in url else f"http://{url}")
        proxy_port = parts.port or 80
    except ValueError:
        parts, proxy_port = None, 0
    if not parts or parts.scheme != "http" or not parts.hostname:
        problem = "HTTPS_PROXY must have the form http://[USER:PASSWORD@]HOST[:PORT]"
        advice = f"to connect directly, add {host} to NO_PROXY"
        raise FlowFabricError(problem, code="config", field="HTTPS_PROXY", advice=advice)
    if parts.username is None:
        return Proxy(parts.hostname, proxy_port, "")
    credentials = base64.b64encode(urllib.parse.unquote_to_bytes(f"{parts.username}:{parts.password or ''}"))
    return Proxy(parts.hostname, proxy_port, f"Proxy-Authorization: Basic {credentials.decode()}\r\n")


def is_excluded(host: str, port: int, entry: str) -> bool:
    """An entry of NO_PROXY is `*`, a network, or a host or domain with an optional port."""
    if "/" in entry:
        import ipaddress  # slow to import, and rarely needed

        try:
            return ipaddress.ip_address(host) in ipaddress.ip_network(entry, strict=False)
        except ValueError:
            return False
    entry = entry.lower()
    if entry.count(":") == 1 or "]:" in entry:
        entry, _, only_port = entry.rpartition(":")
        if only_port != str(port):
            return False
    domain = entry.strip("[]").lstrip("*.")
    return entry == "*" or host == domain or host.endswith(f".{domain}")
