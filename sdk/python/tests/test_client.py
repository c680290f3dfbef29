"""Calls to a server that is unreachable."""

import contextlib
import socket
import ssl
import subprocess
import threading
from pathlib import Path

import pytest
from flowfabric import FlowFabricError, ServerAway
from flowfabric._embedded.location import Url
from flowfabric._transport.client import Client, HungUp
from flowfabric._transport.connection import Connection, Response
from flowfabric._transport.responses import answer_of, error_of, read_json
from flowfabric.runtime.protocol.link import Link


class Nowhere:
    name = "nowhere"

    def __init__(self) -> None:
        self.tries = 0

    def connect(self, timeout_s: float) -> Connection:
        self.tries += 1
        raise ConnectionRefusedError("refused")


def test_a_server_that_is_away_is_waited_for() -> None:
    place = Nowhere()
    with pytest.raises(ServerAway, match="cannot reach nowhere"):
        Client(place, patience_s=1).call("submit")
    assert place.tries > 1


def test_without_a_server_a_worker_waits_until_it_is_stopped() -> None:
    class Stopped(Nowhere):
        def connect(self, timeout_s: float) -> Connection:
            if self.tries == 1:
                link.close()
            return super().connect(timeout_s)

    place = Stopped()
    link = Link(place)
    link.client.patience_s = 0
    with pytest.raises(HungUp):
        link.request("commands", {})
    assert place.tries == 2


def test_answers() -> None:
    assert answer_of(read_json(200, b'"Updated"')) == ("Updated", {})
    assert answer_of(read_json(200, b'{"Created": {"id": 1}}')) == ("Created", {"id": 1})
    assert answer_of(read_json(200, b'{"now_ms": 1}')) == ("Ok", {"now_ms": 1})


def test_errors_name_everything_once() -> None:
    refused = {"code": "invalid_input", "detail": "tags: no text", "context": {"field": "tags"}}
    assert str(error_of(refused, 400)) == "invalid_input: tags: no text"
    refused["detail"] = "no text"
    assert str(error_of(refused, 400)) == "invalid_input: tags: no text"
    assert error_of({"error": "payload_too_large"}, 413).code == "payload_too_large"
    assert "token=" in error_of({"error": "unauthorized"}, 401).advice
    assert error_of({}, 502).code == "http_502"
    assert "upgrade ff-server" in str(error_of({"error": "no such route"}, 404))


def answers(*parts: bytes) -> Connection:
    """Returns a connection whose peer sends these parts and then closes."""
    near, far = socket.socketpair()

    def speak() -> None:
        far.recv(1000)
        for part in parts:
            far.sendall(part)
        far.close()

    threading.Thread(target=speak, daemon=True).start()
    return Connection(near, "localhost")


@pytest.mark.parametrize("status", [502, 503, 504])
def test_a_server_that_is_away_behind_a_proxy_is_waited_for(status: int) -> None:
    said = [
        b"HTTP/1.1 %d Away\r\nConnection: close\r\nContent-Length: 6\r\n\r\n<html>" % status,
        b'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 9\r\n\r\n"Created"',
    ]

    class Proxy(Nowhere):
        def connect(self, timeout_s: float) -> Connection:
            return answers(said.pop(0))

    assert Client(Proxy()).call("save_step").outcome == "Created"


def test_answers_as_proxies_send_them() -> None:
    head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    response = answers(head, b"3;x=y\r\nabc\r", b"\n1\r\nd\r\n0\r\n\r\n").call("ping", b"{}", 5)
    assert response == (200, None, b"abcd")
    full = answers(b"HTTP/1.1 503 Full\r\nretry-after: 1\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{", b"}")
    assert full.call("ping", b"{}", 5) == (503, 1, b"{}")
    assert full.is_over
    for cut in (b"", b"HTTP/1.1 200", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{", b"220 mail.example\r\n\r\n"):
        with pytest.raises(ConnectionError):
            answers(cut).call("ping", b"{}", 5)


def test_a_call_that_lost_its_races_is_made_again(monkeypatch: pytest.MonkeyPatch) -> None:
    said = [Response(500, None, b'{"code":"retry_exhausted"}'), Response(200, None, b'"Completed"')]
    monkeypatch.setattr(Client, "_exchange", lambda *_: said.pop(0))
    Client(Nowhere()).call("complete")
    assert not said


def test_tls_that_another_try_would_not_change(tmp_path: Path) -> None:
    key, certificate = tmp_path / "key", tmp_path / "certificate"
    make = [
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-subj",
        "/CN=x",
    ]
    subprocess.run([*make, "-keyout", key, "-out", certificate], check=True, stderr=subprocess.DEVNULL)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    def serve(has_tls: bool) -> None:
        with contextlib.suppress(OSError):
            near = listening.accept()[0]
            if has_tls:
                context.wrap_socket(near, server_side=True)
            else:
                near.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
                near.recv(1000)

    with socket.create_server(("127.0.0.1", 0)) as listening:
        client = Client(Url(f"https://127.0.0.1:{listening.getsockname()[1]}"))
        for has_tls, said in (
            (True, "is not trusted .*: set FF_TLS_CA"),
            (False, "does not use TLS: use an http:// URL"),
        ):
            threading.Thread(target=serve, args=(has_tls,), daemon=True).start()
            with pytest.raises(FlowFabricError, match=said):
                client.call("ping")
