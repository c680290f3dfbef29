"""Server URLs: ports, path prefixes, certificate authorities, proxies and passwords. Every server is on loopback."""

import asyncio
import contextlib
import http.server
import json
import socket
import ssl
import subprocess
import threading
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, FlowFabricError, ServerAway
from flowfabric._transport.exchange import call_operation


class Mock(http.server.ThreadingHTTPServer):
    """Records its requests. It acts as a server, and as a proxy that tunnels only to `tunnel_to`."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        super().__init__(("127.0.0.1", 0), Responder)
        self.tunnel_to: Mock | None = None
        self.requests: list[tuple[str, str | None]] = []  # the method and path, and the credentials
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)


class Responder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Mock

    def respond(self, status: int, body: object = None) -> None:
        credentials = self.headers["Authorization"] or self.headers["Proxy-Authorization"]
        self.server.requests.append((f"{self.command} {self.path}", credentials))
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        content = json.dumps(body).encode() if body else b""
        self.wfile.write(b"HTTP/1.1 %d Mock\r\nContent-Length: %d\r\n\r\n%s" % (status, len(content), content))

    def do_POST(self) -> None:
        self.respond(200, {"now_ms": 7})

    def do_CONNECT(self) -> None:
        self.close_connection = True
        target = self.server.tunnel_to
        self.respond(200 if target else 403)
        if target:
            with socket.create_connection(("127.0.0.1", target.server_port)) as upstream:
                threading.Thread(target=relay, args=(upstream, self.connection), daemon=True).start()
                relay(self.connection, upstream)


def relay(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)


Serve = Callable[..., Mock]


@pytest.fixture
def serve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Serve]:
    for name in ("HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy", "FF_TLS_CA"):
        monkeypatch.delenv(name, raising=False)
    with contextlib.ExitStack() as servers:

        def start(tls: bool = False) -> Mock:
            context = None
            if tls:
                key, certificate = tmp_path / "key.pem", tmp_path / "ca.pem"
                command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mock"
                options = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate]
                subprocess.run([*command.split(), *options], check=True, stderr=subprocess.DEVNULL)
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                context.load_cert_chain(certificate, key)
                monkeypatch.setenv("FF_TLS_CA", str(certificate))
            server = servers.enter_context(Mock(context))
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            servers.callback(server.shutdown)
            return server

        yield start


@pytest.fixture
def closed_port() -> Iterator[int]:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


def call(url: str) -> None:
    client = App(url, token="secret").client
    client.patience_s = 0
    with contextlib.closing(client):
        assert client.call("server_time_ms").body == {"now_ms": 7}


CALL = ("POST /v1/ops/server_time_ms", "Bearer secret")


def test_a_path_prefix(serve: Serve) -> None:
    server = serve()
    call(f"http://127.0.0.1:{server.server_port}/jobs/api/")
    assert server.requests == [("POST /jobs/api/v1/ops/server_time_ms", "Bearer secret")]


@pytest.mark.parametrize(("scheme", "port"), [("http", 80), ("https", 443)])
@pytest.mark.usefixtures("serve")
def test_a_url_without_a_port(monkeypatch: pytest.MonkeyPatch, scheme: str, port: int) -> None:
    addresses = set()

    def reject_connection(address: tuple[str, int], _timeout_s: float) -> socket.socket:
        addresses.add(address)
        raise ConnectionRefusedError("refused")

    monkeypatch.setattr(socket, "create_connection", reject_connection)
    with pytest.raises(ServerAway, match=r"refused; .* add :9090"):
        call(f"{scheme}://flows.invalid")
    assert addresses == {("flows.invalid", port)}


def test_an_async_call_over_tls(serve: Serve) -> None:
    with contextlib.closing(App(f"https://127.0.0.1:{serve(tls=True).server_port}").client) as client:
        answer = asyncio.run(client.aperform(call_operation("server_time_ms", padding="x" * (8 << 20))))
    assert answer.body == {"now_ms": 7}


def test_ff_tls_ca(serve: Serve, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    url = f"https://127.0.0.1:{serve(tls=True).server_port}"
    call(url)
    monkeypatch.delenv("FF_TLS_CA")
    with pytest.raises(FlowFabricError, match=r"is not trusted .*: set FF_TLS_CA"):
        call(url)
    monkeypatch.setenv("FF_TLS_CA", str(tmp_path / "missing.pem"))
    with pytest.raises(FlowFabricError, match=r"cannot load certificates from FF_TLS_CA=.*missing\.pem"):
        call(url)


@pytest.mark.parametrize(
    ("no_proxy", "is_used"),
    [
        ("", True),
        ("example.test, 127.0.0.1:1", True),
        ("a.test,127.0.0.1", False),
        ("127.0.0.0/8", False),
        ("*", False),
    ],
)
def test_https_proxy(serve: Serve, monkeypatch: pytest.MonkeyPatch, no_proxy: str, is_used: bool) -> None:
    server, proxy = serve(tls=True), serve()
    proxy.tunnel_to = server
    monkeypatch.setenv("HTTPS_PROXY", f"http://ann:p%40ss@127.0.0.1:{proxy.server_port}")
    monkeypatch.setenv("NO_PROXY", no_proxy)
    call(f"https://127.0.0.1:{server.server_port}")
    assert server.requests == [CALL]
    assert proxy.requests == [(f"CONNECT 127.0.0.1:{server.server_port}", "Basic YW5uOnBAc3M=")] * is_used


def test_a_failing_proxy_fails_the_call(serve: Serve, monkeypatch: pytest.MonkeyPatch, closed_port: int) -> None:
    server, rejecting = serve(tls=True), serve()
    for port, cause in ((rejecting.server_port, "HTTP 403"), (closed_port, "refused")):
        monkeypatch.setenv("https_proxy", f"127.0.0.1:{port}")
        with pytest.raises(ServerAway, match=f"the proxy 127.0.0.1:{port} .*{cause}.*NO_PROXY") as caught:
            call(f"https://127.0.0.1:{server.server_port}")
        assert "add :9090" not in str(caught.value)
    assert server.requests == []


@pytest.mark.parametrize(
    "store",
    [
        "mysql://127.0.0.1/shop?password=hunter2",
        "mysql://127.0.0.1/shop?password=a@hunter2",
        "jdbc:mysql://127.0.0.1/shop?user=app&password=hunter2",
        "redis:hunter2@127.0.0.1",
        "http://app:1/hunter2@127.0.0.1",
        "https://app:hunter2#x@127.0.0.1",
        "http://127.0.0.1:1/?token=hunter2",
        "app:hunter2@127.0.0.1/shop",
        "user=app password=hunter2",
        Path("mysql://app:hunter2@127.0.0.1/shop"),
        b"postgres://app:hunter2@127.0.0.1/shop",
    ],
    ids=range(11),
)
def test_no_error_shows_a_password(store: Any) -> None:
    with pytest.raises(FlowFabricError, match=r"is not the URL|not a file name|unknown store|got bytes") as caught:
        App(store).count_runs()
    assert caught.value.field == "store"
    assert "hunter2" not in "".join(traceback.format_exception(caught.value))


def test_a_file_name_may_contain_a_colon_and_an_at_sign(tmp_path: Path) -> None:
    App(tmp_path / "shop:a@b.db").task(name="order")(lambda task: None).submit()
    assert (tmp_path / "shop:a@b.db").exists()


def test_an_unsupported_proxy_is_not_bypassed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", "socks5://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", "other.example")
    with pytest.raises(FlowFabricError, match=r"add ff\.example to NO_PROXY"):
        App("https://ff.example")
    App("https://other.example")
