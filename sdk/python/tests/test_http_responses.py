"""Our HTTP client reads seeded random responses as h11 does, however the bytes are divided."""

import os
import random

import pytest
from flowfabric._transport.connection import MAX_HEAD, Connection

h11 = pytest.importorskip("h11")

BAD_LENGTHS = ["-1", "-0", "+2", "1_0", "0x2", "2 2", "", "g"]


class ScriptedSocket:
    def __init__(self, data, chance=None):
        self.data, self.chance = data, chance

    def recv(self, size):
        size = self.chance.choice([1, 2, 7, size]) if self.chance else size
        part, self.data = self.data[:size], self.data[size:]
        return part

    def sendall(self, data):
        pass

    def settimeout(self, seconds):
        pass


def random_chunks(chance, body):
    text = ""
    while body:
        size = chance.randint(1, len(body))
        declared = chance.choice([f"{size:x}", f"{size:X} ", f"0{size:x};a=b"] * 30 + BAD_LENGTHS)
        text, body = f"{text}{declared}\r\n{body[:size]}{chance.choice([''] * 30 + ['xx'])}\r\n", body[size:]
    return text + "0\r\n" + chance.randint(0, 2) * "Trailer: value\r\n" + "\r\n"


def random_response(chance):
    body = "".join(chance.choices(["{}", "\r\n", "0", "HTTP/1.1 "], k=chance.randint(0, 12)))
    headers = chance.sample(["Via: chunked close", "X-Content-Length: 1", "Connection: Close", "Retry-After: 3"], k=2)
    framing = chance.choice(["length", "length", "chunks", "chunks", "close"])
    if framing == "length":
        headers.append(f"content-LENGTH:{chance.choice([len(body), f' 0{len(body)} '] * 15 + BAD_LENGTHS)}")
    elif framing == "chunks":
        headers.append("Transfer-Encoding: Chunked")
        body = random_chunks(chance, body)
    chance.shuffle(headers)
    status = chance.choice([200, 200, 404, 503, *([204, 304] if framing == "close" else [])])
    interim = chance.choices(["100 Continue", "103 Early Hints\r\nLink: </a>"], k=chance.choice([0, 0, 1, 2]))
    text = "".join(f"HTTP/1.1 {head}\r\n\r\n" for head in [*interim, "\r\n".join([f"{status} Text", *headers])]) + body
    return text[: chance.randrange(len(text)) if chance.random() < 0.2 else None].encode()


def read_with_h11(data):
    connection = h11.Connection(h11.CLIENT)
    connection.send(h11.Request(method="GET", target="/", headers=[("Host", "localhost")]))
    connection.receive_data(data)
    connection.receive_data(b"")
    status, body = None, b""
    try:
        while not isinstance(event := connection.next_event(), h11.EndOfMessage):
            status, body = getattr(event, "status_code", status), body + getattr(event, "data", b"")
    except h11.RemoteProtocolError:
        return None
    return status, body


def read_with_sdk(data, chance=None):
    try:
        response = Connection(ScriptedSocket(data, chance), "localhost").get("/", 1)
    except ConnectionError:
        return None
    return response.status, response.body


def test_responses_are_read_as_h11_reads_them():
    chance, accepted = random.Random(int(os.environ.get("FF_SEED", "1"))), 0
    for _ in range(3000):
        data = random_response(chance)
        result = read_with_sdk(data, chance)
        assert result == read_with_h11(data), data
        accepted += result is not None
    assert 1000 < accepted < 2700


@pytest.mark.parametrize(("size", "expected"), [(MAX_HEAD, (200, b"{}")), (MAX_HEAD + 1, None)])
def test_the_headers_are_bounded(size, expected):
    assert read_with_sdk(b"HTTP/1.1 200 OK\r\nX: ".ljust(size - 4, b"x") + b"\r\n\r\n{}") == expected


@pytest.mark.parametrize(("count", "expected"), [(100, (200, b"")), (101, None)])
def test_interim_responses_are_bounded(count, expected):
    assert read_with_sdk(b"HTTP/1.1 100 Continue\r\n\r\n" * count + b"HTTP/1.1 200 OK\r\n\r\n") == expected
