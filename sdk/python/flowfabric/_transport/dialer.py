"""Opens sockets to a server's URL, through the proxy if one applies, and sets up TLS."""

import os
import socket
from typing import TYPE_CHECKING

from ..errors import FlowFabricError
from .connection import Connection
from .https_proxy import proxy_for
from .urls import ServerUrl

if TYPE_CHECKING:
    import ssl

STANDARD_PORTS = {"http": 80, "https": 443}
CONNECT_S = 10.0


class Dialer:
    def __init__(self, url: ServerUrl) -> None:
        self._url = url
        self._port = url.port or STANDARD_PORTS[url.scheme]
        self._tls = tls_context() if url.scheme == "https" else None
        self._proxy = proxy_for(url.host, self._port) if self._tls else None

    def connect(self, headers: dict[str, str], timeout_s: float) -> Connection:
        url = self._url
        opened = self._open_socket(min(timeout_s, CONNECT_S))
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._tls:
            try:
                opened = self._tls.wrap_socket(opened, server_hostname=url.host)
            except OSError as problem:
                self._reject_tls_misconfiguration(problem)
                raise
        host = url.authority(None if self._port == STANDARD_PORTS[url.scheme] else self._port)
        return Connection(opened, host, headers, url.prefix)

    def _open_socket(self, timeout_s: float) -> socket.socket:
        try:
            if self._proxy:
                return self._proxy.open_tunnel(self._url.authority(self._port), timeout_s)
            return socket.create_connection((self._url.host, self._port), timeout_s)
        except OSError as problem:
            if self._url.port:
                raise
            raise ConnectionError(f"{problem}; for ff-server's default port, add :9090") from problem

    def _reject_tls_misconfiguration(self, problem: OSError) -> None:
        """Unlike an OSError, a FlowFabricError is not retried."""
        reason = getattr(problem, "reason", "")
        if reason == "CERTIFICATE_VERIFY_FAILED":
            message = f"the TLS certificate of {self._url} is not trusted ({getattr(problem, 'verify_message', '')})"
            advice = "set FF_TLS_CA to the PEM file of its certificate authority"
        elif reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            message, advice = f"{self._url} does not use TLS", "use an http:// URL"
        else:
            return
        raise FlowFabricError(message, code="transport", field="store", advice=advice) from None


def tls_context() -> ssl.SSLContext:
    """Trusts the system's certificate authorities and those in FF_TLS_CA."""
    import ssl  # slow to import, and often not needed

    context = ssl.create_default_context()
    if authorities := os.environ.get("FF_TLS_CA"):
        try:
            context.load_verify_locations(authorities)
        except OSError as problem:
            message = f"cannot load certificates from FF_TLS_CA={authorities} ({problem.strerror})"
            advice = "set it to a readable PEM file, or unset it"
            raise FlowFabricError(message, code="config", field="FF_TLS_CA", advice=advice) from None
    return context
