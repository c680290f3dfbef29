"""Run.stream, Run.astream and Run.token. The test plays the worker, so that it decides when each event is emitted."""

import asyncio
import contextlib
import itertools
import json
import random
import socket
import threading
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from conftest import tcp_address
from flowfabric import App, BadValue, FlowFabricError, StreamEvent, TestApp
from flowfabric._client.run_stream import StreamCursor
from flowfabric._transport.connection import Connection, Request, complete


class Relay:
    """Forwards bytes between the SDK and the server until `cut` is called."""

    def __init__(self, server_port: int) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.sent = b""
        self._sockets: list[socket.socket] = []
        threading.Thread(target=self._accept, args=(server_port,), daemon=True).start()

    def cut(self, *more: socket.socket) -> None:
        for end in [*more, *self._sockets]:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def _accept(self, server_port: int) -> None:
        with contextlib.suppress(OSError), self.listener:
            while True:
                client, server = self.listener.accept()[0], socket.create_connection(("127.0.0.1", server_port))
                self._sockets += [client, server]
                threading.Thread(target=self._copy, args=(client, server, True), daemon=True).start()
                threading.Thread(target=self._copy, args=(server, client, False), daemon=True).start()

    def _copy(self, source: socket.socket, target: socket.socket, is_request: bool) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(4096):
                if is_request:
                    self.sent += data
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


class Writer:
    def __init__(self, server: TestApp) -> None:
        self.url, token = tcp_address(server).values()
        self.relay = Relay(int(self.url.rpartition(":")[2]))
        App.stand_in = None  # only its HTTP server is needed
        self.app = App(f"http://127.0.0.1:{self.relay.listener.getsockname()[1]}", token=token)
        self.run = self.app.remote("answer").options(queue="answer").submit()
        self._client = server.client
        [claimed] = self._post("claim", request_id="1", lease_ms=600_000, queues=["answer"])["runs"]
        self._lease = claimed["lease"]

    def command(self, kind: str, **fields: Any) -> None:
        [result] = self._post("commands", commands=[{"type": kind, "lease": self._lease, **fields}])["results"]
        assert "error" not in result

    def _post(self, route: str, **fields: Any) -> Any:
        return self._client.request("POST", f"/v1/worker/{route}", json.dumps({"worker": "w", **fields}).encode())


@pytest.fixture
def writer(flowfabric_app: TestApp) -> Iterator[Writer]:
    writer = Writer(flowfabric_app)
    yield writer
    writer.relay.cut(writer.relay.listener)


@pytest.fixture(params=["sync", "async"])
def next_event(request: pytest.FixtureRequest, writer: Writer) -> Iterator[Callable[[], StreamEvent | None]]:
    if request.param == "sync":
        events = writer.run.stream()
        yield lambda: next(events, None)
        return
    loop, aevents = asyncio.new_event_loop(), writer.run.astream()

    async def read() -> StreamEvent | None:
        return await anext(aevents, None)

    yield lambda: loop.run_until_complete(read())
    loop.close()


def test_reading_resumes_after_a_lost_connection(writer: Writer, next_event: Callable[[], StreamEvent | None]) -> None:
    large = "ü\n\n" * 5000
    writer.command("emit", values=["Hel"], name="llm", key="1")
    assert next_event() == StreamEvent(1, "llm", "1", "Hel", False, 0)
    writer.relay.cut()
    writer.command("fail_step", name="llm", key="1", error={"type": "E", "message": "m"}, retries=1, retry_after_ms=1)
    writer.command("emit", values=[large], name="llm", key="1", attempt=1)
    assert next_event() == StreamEvent(2, "llm", "1", None, True, 1)
    assert next_event() == StreamEvent(3, "llm", "1", large, False, 0)
    writer.command("emit", values=[{"done": True}])
    writer.command("finish", value=None)
    assert (next_event(), next_event()) == (StreamEvent(4, None, "", {"done": True}, False, 0), None)
    assert b"/stream?verify=true&after=1-" in writer.relay.sent
    assert not writer.app.client._busy


def test_missing_events_are_an_error(writer: Writer) -> None:
    with pytest.raises(FlowFabricError, match="stream_diverged"):
        next(writer.run.stream(after=1))
    with pytest.raises(FlowFabricError, match=r"a failover lost them, or .* reached its size limit"):
        list(StreamCursor("1.2", 0).parse(b'event: end\ndata: {"status":"completed","truncated":true}\n\n'))


def test_after_and_leaving_early(writer: Writer) -> None:
    writer.command("emit", values=[1, 2, 3])
    events = writer.run.stream(after="1")
    assert next(events).value == 2
    events.close()

    async def give_up() -> None:
        reading = asyncio.ensure_future(anext(writer.run.astream(after=3)))
        while b"&after=3 " not in writer.relay.sent:
            await asyncio.sleep(0.01)
        reading.cancel()
        await asyncio.wait([reading])

    asyncio.run(give_up())
    assert not writer.app.client._busy
    writer.run.cancel()
    assert [[event.value for event in writer.run.stream(after)] for after in (None, 2, 3)] == [[1, 2, 3], [3], []]
    for after in (-1, "1&token=x", 1.5, True):
        with pytest.raises(BadValue, match="is not the id of an event"):
            next(writer.run.stream(after))


def test_a_token_opens_one_run_until_it_expires(writer: Writer, flowfabric_app: TestApp) -> None:
    def status_of(run_id: str, token: str) -> int:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"{writer.url}/v1/runs/{run_id}/stream?token={token}", timeout=60) as response:
                return int(response.status)
        except urllib.error.HTTPError as problem:
            return problem.code

    other = writer.app.remote("other").submit()
    short, usual = asyncio.run(writer.run.atoken("1m")), writer.run.token()
    writer.run.cancel()
    assert (status_of(writer.run.id, short), status_of(other.id, short)) == (200, 401)
    flowfabric_app.advance("2m")
    assert (status_of(writer.run.id, short), status_of(writer.run.id, usual)) == (401, 200)


def test_events_do_not_depend_on_how_the_bytes_arrive() -> None:
    values = ["a\n\nb", {"data": ":"}, None, "é"]
    data = [json.dumps({"id": n, "value": value}, ensure_ascii=False) for n, value in enumerate(values, 1)]
    blocks = [f"id: {n}\ndata: {line}" for n, line in enumerate(data, 1)]
    text = "\n\n".join([": keep-alive", *blocks, "retry: 1000", 'event: end\ndata: {"status":"failed"}', ""]).encode()
    generator = random.Random(43)
    for _ in range(200):
        cuts = [0, *sorted(generator.sample(range(len(text)), 12)), len(text)]
        cursor = StreamCursor("1.2", 0)
        parts = [text[start:end] for start, end in itertools.pairwise(cuts)]
        assert [event.value for part in parts for event in cursor.parse(part)] == values
        assert cursor.has_ended
    with pytest.raises(FlowFabricError, match="token_expired"):
        list(StreamCursor("1.2", 0).parse(b'event: failure\ndata: {"code":"token_expired"}\n\n'))


def test_a_stream_that_a_proxy_sends_in_chunks() -> None:
    near, far = socket.socketpair()
    with near, far:
        far.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n")
        connection = Connection(near, "localhost")
        connection.set_timeout(60)
        assert complete(connection.exchange(Request("GET", "/", is_stream=True))).status == 200
        assert complete(connection.read_part()) == b"ab"
        far.sendall(b"1\r\nc\r\n0\r\n\r\n")
        assert [complete(connection.read_part()) for _ in range(2)] == [b"c", b""]
