"""Reads a run's stream of server-sent events, and resumes after the last item when a connection is lost."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import AsyncGenerator, Generator, Iterator
from typing import TYPE_CHECKING

from .._encryption.keyring import NO_KEYS, Keyring
from .._transport.client import Client
from .._transport.connection import Connection, Request, complete
from .._transport.reconnect import backoff_delays
from .._transport.responses import error_of
from ..errors import FlowFabricError

if TYPE_CHECKING:
    from ..descriptions import StreamEvent


class StreamCursor:
    """The position in a stream, and the parser of one connection's bytes."""

    def __init__(self, run_id: str, after: int, keys: Keyring = NO_KEYS) -> None:
        self.has_ended = False
        self._keys = keys
        self._run_id = run_id
        self._after = str(after)  # later ID-DIGEST, with which the server detects items that a failover lost
        self._unparsed = b""
        self._delays = backoff_delays()

    def next_request(self) -> Request:
        self._unparsed = b""  # the start of an event that the server sends again
        return Request("GET", f"/v1/runs/{self._run_id}/stream?verify=true&after={self._after}", is_stream=True)

    def next_delay_s(self) -> float:
        return next(self._delays)

    def parse(self, part: bytes) -> Iterator[StreamEvent]:
        from ..descriptions import read_event  # slow to import

        *blocks, self._unparsed = (self._unparsed + part).split(b"\n\n")
        for block in blocks:
            lines = [line.partition(b":") for line in block.split(b"\n")]
            kind = next((value.strip() for name, _, value in lines if name == b"event"), b"message")
            data = b"\n".join(value for name, _, value in lines if name == b"data")
            if kind == b"end":
                self.has_ended = True
                if json.loads(data).get("truncated"):
                    raise FlowFabricError(
                        f"events are missing, because a failover lost them, or the stream of run {self._run_id} or a "
                        "late result reached its size limit",
                        code="retention_limit_exceeded",
                        advice="use the run's result; if the stream is large, emit less or split the work into runs",
                    )
            elif kind == b"failure":
                raise error_of(json.loads(data), 400)
            elif kind == b"message" and data:
                fields = json.loads(data)
                fields["value"] = self._keys.decrypt(fields.get("value"), "event")
                event = read_event(fields)
                self._after = next((value.strip().decode() for name, _, value in lines if name == b"id"), str(event.id))
                self._delays = backoff_delays()
                yield event


def read_part(client: Client, connection: Connection) -> bytes:
    return client.wait_for_run(lambda: complete(connection.read_part()))


def read_stream(client: Client, cursor: StreamCursor) -> Generator[StreamEvent]:
    while True:
        connection = client.send(cursor.next_request()).connection
        try:
            with contextlib.suppress(OSError):
                while not cursor.has_ended and (part := read_part(client, connection)):
                    yield from cursor.parse(part)
        finally:
            client.discard(connection)
        if cursor.has_ended:
            return
        time.sleep(cursor.next_delay_s())


async def aread_stream(client: Client, cursor: StreamCursor) -> AsyncGenerator[StreamEvent]:
    import asyncio

    from .._transport.async_io import acomplete

    while True:
        connection = (await client.asend(cursor.next_request())).connection
        try:
            with contextlib.suppress(OSError):
                while not cursor.has_ended and (
                    part := await client.await_for_run(acomplete(connection, connection.read_part(), client.timeout_s))
                ):
                    for event in cursor.parse(part):
                        yield event
                    await asyncio.sleep(0)  # a long backlog never makes the socket wait
        finally:
            client.discard(connection)
        if cursor.has_ended:
            return
        await asyncio.sleep(cursor.next_delay_s())
