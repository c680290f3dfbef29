"""Client logic that is written once for sync and async callers.

An exchange is a generator. It yields each `Request` that it needs, and receives the parsed response or has the error
raised at the `yield`. `Client.perform` runs it with blocking I/O, and `Client.aperform` on the event loop.
"""

import json
import time
from collections.abc import Awaitable, Callable, Generator
from typing import Any, NamedTuple

from .connection import Request
from .responses import Answer, answer_of


class Effect(NamedTuple):
    """Other I/O that an exchange can yield, in its sync and its async form."""

    perform: Callable[[], Any]
    aperform: Callable[[], Awaitable[Any]]


type Exchange[T] = Generator[Request | Effect, Any, T]


def operation_request(operation: str, arguments: dict[str, Any], waiting_ms: int = 0) -> Request:
    return Request("POST", f"/v1/ops/{operation}", json_body(arguments), waiting_ms)


def json_body(fields: dict[str, Any]) -> bytes:
    return json.dumps({name: value for name, value in fields.items() if value is not None}).encode()


def call_operation(operation: str, /, *, waiting_ms: int = 0, **arguments: Any) -> Exchange[Answer]:
    return answer_of((yield operation_request(operation, arguments, waiting_ms)))


def pause(seconds: float) -> Effect:
    async def asleep() -> None:
        import asyncio

        await asyncio.sleep(seconds)

    return Effect(lambda: time.sleep(seconds), asleep)
