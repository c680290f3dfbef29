"""Sends a submission, event or signal only once, although a task function repeats the call in every invocation."""

import contextlib
import uuid
from collections.abc import Awaitable, Callable, Iterator
from contextvars import ContextVar
from typing import Any

from .._transport.exchange import Exchange
from ..context import CallRecorder, OutgoingCall, running_step, running_task

UNSENT_ID = "0.00000000-0000-0000-0000-000000000000"  # returned by a new call while a run is only being checked

is_part_of_call: ContextVar[bool] = ContextVar("flowfabric.call", default=False)


def current_recorder() -> CallRecorder | None:
    """None unless the caller is a task function, outside its steps."""
    running = running_task.get()
    if running is None or running_step.get() or is_part_of_call.get():
        return None
    return running.call_recorder()


@contextlib.contextmanager
def as_part_of_call() -> Iterator[None]:
    """The calls in this block belong to a call that the caller records."""
    token = is_part_of_call.set(True)
    try:
        yield
    finally:
        is_part_of_call.reset(token)


def outlast_cancellation[T](call: Awaitable[T]) -> Awaitable[T]:
    """A call that is cancelled in flight may have been delivered, so it finishes in the background and is recorded."""
    running = running_task.get()
    if running is None or running_step.get() or not running.may_interrupt_call():
        return call
    import asyncio  # slow to import

    return asyncio.shield(call)


def send_once[T](call: OutgoingCall, send: Exchange[T]) -> Exchange[T]:
    """The result of `send` must be a string or None."""
    if (recorder := current_recorder()) is None:
        return (yield from send)
    after = recorder.position()
    recorded: dict[int, Any] = recorder.match([call], UNSENT_ID)
    if not recorded:
        with recorder.sending():
            recorded[0] = yield from send
            recorder.remember([call], [recorded[0]], after)
    result: T = recorded[0]
    return result


def find_once(task: str | None, key: str, find: Callable[[], Exchange[str]]) -> Exchange[str]:
    """A replay gets the same run, even if a newer run has taken the key."""
    run_id = yield from send_once((f"find {task or ''}", key, ""), find())
    return (yield from find()) if run_id == UNSENT_ID else run_id


def choose_request_key(receiver: str, name: str, text: str) -> str:
    """A replayed request gets its first key again, so the server returns the first reply."""
    key, call = uuid.uuid4().hex, (f"request {name!r} to {receiver}", None, text)
    if (recorder := current_recorder()) is None:
        return key
    if recorded := recorder.match([call], key):
        return str(recorded[0])
    recorder.remember([call], [key], recorder.position())
    return key
