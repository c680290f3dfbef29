"""Opens sockets to a server's URL: chooses the port if the URL has none, tries the proxy, and sets up TLS."""

import json
import os
import socket
from typing import TYPE_CHECKING, NamedTuple

from ..errors import FlowFabricError
from .connection import Connection
from .https_proxy import Proxy, proxy_for
from .urls import ServerUrl

if TYPE_CHECKING:
    import ssl

SERVER_PORT = 9090  # what a URL without a port has always meant, so it is tried first
STANDARD_PORTS = {"http": 80, "https": 443}
CONNECT_S = 10.0
PROBE_S = 3.0  # for each route, while there are others to try


class Route(NamedTuple):
    port: int
    proxy: Proxy | None


class Dialer:
    """Thread-safe: the list of routes is replaced, never changed in place."""

    def __init__(self, url: ServerUrl) -> None:
        self._url = url
        self._tls = tls_context() if url.scheme == "https" else None
        ports = [url.port] if url.port else [SERVER_PORT, STANDARD_PORTS[url.scheme]]
        self._unverified_ports = set(ports[1:])  # another service may listen there
        self._routes: list[Route] = []
        for port in ports:
            if self._tls and (proxy := proxy_for(url.host, port)):
                self._routes.append(Route(port, proxy))
            self._routes.append(Route(port, None))

    def connect(self, headers: dict[str, str], timeout_s: float) -> Connection:
        """The first route that works fixes the port, and is tried first from then on."""
        routes = self._routes
        timeout_s = min(timeout_s, CONNECT_S if len(routes) == 1 else PROBE_S)
        problems: list[tuple[Route, OSError]] = []
        for route in routes:
            try:
                if route.port in self._unverified_ports:
                    self._verify(route, timeout_s)
                connection = self._open(route, headers, timeout_s)
            except OSError as problem:
                problems.append((route, problem))
                continue
            self._unverified_ports.discard(route.port)
            self._routes = [route, *(other for other in routes if other != route and other.port == route.port)]
            return connection
        raise self._failure(problems)

    def working_url(self) -> ServerUrl:
        """The URL with the port that `connect` has chosen."""
        port = self._routes[0].port
        return self._url._replace(port=None if port == STANDARD_PORTS[self._url.scheme] else port)

    def _open(self, route: Route, headers: dict[str, str], timeout_s: float) -> Connection:
        url = self._url
        if route.proxy:
            opened = route.proxy.open_tunnel(url.authority(route.port), timeout_s)
        else:
            opened = socket.create_connection((url.host, route.port), timeout_s)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._tls:
            opened = self._tls.wrap_socket(opened, server_hostname=url.host)
        host = url.authority(None if route.port == STANDARD_PORTS[url.scheme] else route.port)
        return Connection(opened, host, headers, url.prefix)

    def _verify(self, route: Route, timeout_s: float) -> None:
        """Checks, without sending the token, that FlowFabric is what listens there."""
        connection = self._open(route, {}, timeout_s)
        try:
            body = json.loads(connection.get("/readyz", timeout_s).body)
        except ValueError:
            body = None
        finally:
            connection.close()
        if not isinstance(body, dict) or not (
            (body.get("status") == "ready" and "backend" in body)
            or (body.get("status") == "not_ready" and "reason" in body)
        ):
            raise ConnectionError("the response is not from FlowFabric")

    def _failure(self, problems: list[tuple[Route, OSError]]) -> Exception:
        """A TLS misconfiguration is reported at once, because retrying would not help."""
        for route, problem in problems:
            if route.port in self._unverified_ports:
                continue  # it may be another service, while the server on the first port is restarting
            reason = getattr(problem, "reason", "")
            address = self._url._replace(port=route.port)
            if reason == "CERTIFICATE_VERIFY_FAILED":
                message = f"the TLS certificate of {address} is not trusted ({getattr(problem, 'verify_message', '')})"
                advice = "set FF_TLS_CA to the PEM file of its certificate authority"
                return FlowFabricError(message, code="transport", field="store", advice=advice)
            if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
                return FlowFabricError(
                    f"{address} does not use TLS", code="transport", field="store", advice="use an http:// URL"
                )
        if len(problems) == 1:
            return problems[0][1]
        return ConnectionError(
            "; ".join(f"port {route.port}{' via proxy' if route.proxy else ''}: {why}" for route, why in problems)
        )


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
