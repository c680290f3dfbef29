"""Sends concurrent async submissions in one request, so that `asyncio.gather` costs little more than `submit_many`."""

import asyncio
import contextvars
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from ..errors import FlowFabricError
from .connection import Request
from .responses import is_outage

type Send = Callable[[Request], Awaitable[Any]]  # `Client.asend`

MAX_RUNS = 100  # as for runs with keys in `submit_many`
MAX_BYTES = 64 << 10  # of one submission; a larger one gains little


class Waiting(NamedTuple):
    request: Request
    response: asyncio.Future[Any]  # None tells the caller to send its own request


class Merger:
    """Exists while a client has submissions in flight on an event loop."""

    def __init__(self, send: Send, loop: asyncio.AbstractEventLoop) -> None:
        self.callers = 0
        self._send = send
        self._loop = loop
        self._waiting: list[Waiting] = []
        self._senders: set[asyncio.Task[None]] = set()  # the loop holds only weak references

    def add(self, request: Request) -> asyncio.Future[Any]:
        """The submissions of one iteration of the loop share a batch."""
        if not self._waiting:
            self._loop.call_soon(self._flush, context=contextvars.Context())
        self._waiting.append(Waiting(request, self._loop.create_future()))
        return self._waiting[-1].response

    def _flush(self) -> None:
        waiting, self._waiting = [one for one in self._waiting if not one.response.done()], []
        for first in range(0, len(waiting), MAX_RUNS):
            self._start_sender(waiting[first : first + MAX_RUNS])

    def _start_sender(self, batch: list[Waiting]) -> None:
        """Every submission has a request ID, so a caller that gets no response here can safely send it again."""
        sender = self._loop.create_task(self._send_batch(batch))
        self._senders.add(sender)

        def stop_if_cancelled(response: asyncio.Future[Any]) -> None:
            if response.cancelled():  # a retry of the batch would submit that run after its caller has given up
                sender.cancel()

        def release_callers(_: object) -> None:
            self._senders.discard(sender)
            respond(batch, [None] * len(batch))

        sender.add_done_callback(release_callers)
        for one in batch:
            one.response.add_done_callback(stop_if_cancelled)

    async def _send_batch(self, batch: list[Waiting]) -> None:
        if len(batch) == 1:
            return
        body = b'{"runs":[%s]}' % b",".join(one.request.body for one in batch)
        try:
            respond(batch, (await self._send(batch[0].request._replace(path="/v1/runs/batch", body=body)))["runs"])
        except FlowFabricError as problem:
            if is_outage(problem):  # each caller would wait for the same time again
                respond(batch, [problem] * len(batch))


def respond(batch: list[Waiting], responses: list[Any]) -> None:
    for one, response in zip(batch, responses, strict=True):
        if not one.response.done():
            one.response.set_result(response)


mergers: dict[tuple[Send, asyncio.AbstractEventLoop], Merger] = {}


async def submit_merged(send: Send, request: Request) -> Any:
    """A submission that has no concurrent one is sent at once."""
    key = send, asyncio.get_running_loop()
    merger = mergers.get(key) or mergers.setdefault(key, Merger(*key))
    merger.callers += 1
    try:
        response = await merger.add(request) if merger.callers > 1 and len(request.body) <= MAX_BYTES else None
        if isinstance(response, FlowFabricError):
            raise response
        return response if response and "id" in response else await send(request)
    finally:
        merger.callers -= 1
        if not merger.callers:
            del mergers[key]
