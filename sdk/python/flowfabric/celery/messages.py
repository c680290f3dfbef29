"""Converts between a Celery message and a run's input.

The input has `args` and `kwargs`, or `body` for another serializer than JSON. `canvas` has the tasks that follow, and
`message` has the headers and properties. Every field is optional, so that `ff submit` can start a Celery task.
"""

import dataclasses
import datetime
import math
from collections.abc import Collection
from typing import Any

from celery.utils.time import maybe_iso8601, maybe_make_aware
from kombu.compression import decompress

from .._definition.start_window import Expiry, read_expiry
from ..call import Options
from .payloads import REPR_OPTIONS, conceal, hides_arguments, may_hide_arguments, pack, unpack, unwrap, wrap
from .store import ID_TAG, Fields, Store, make_call


@dataclasses.dataclass(frozen=True)
class Message:
    headers: Fields
    queue: str
    priority: int
    input: Fields

    def start_at(self) -> float | None:
        return read_time(self.headers.get("eta"))

    def expiry(self) -> Expiry | None:
        """The store drops an expired task without using its rate limit. The worker checks the other cases."""
        time = maybe_iso8601(self.headers.get("expires"))
        if not (time and time.tzinfo) or time.timestamp() < (self.start_at() or 0) + 0.002:
            return None
        return read_expiry(time)

    def options(self) -> Options:
        task_id, start_at = str(self.headers["id"]), self.start_at()
        return Options(
            self.queue,
            key=task_id,
            unique_until="1ms",  # Celery executes every message, even if its ID was used before
            priority=self.priority,
            tags={ID_TAG: task_id},
            start_at_ms=None if start_at is None else max(0, math.ceil(start_at * 1000)),
            expiry=self.expiry(),
        )


def submit_messages(store: Store, messages: list[Message]) -> None:
    calls = [make_call(one.headers["task"], one.input, one.options()) for one in messages]
    for message, call, run in zip(messages, calls, store.submit_calls(calls), strict=True):
        if run.existed:
            store.submit(call.task, message.input, dataclasses.replace(call.options, key=None, unique_until=None))
        store.note_sent(str(message.headers["id"]), None if run.existed else run.id)


def read_time(text: str | None, zone: datetime.tzinfo | None = None) -> float | None:
    time = maybe_iso8601(text)
    return maybe_make_aware(time, zone).timestamp() if time else None


def encode_input(message: Fields) -> Fields:
    """Takes a message of kombu's virtual transport."""
    headers, data = dict(message["headers"]), message["body"]
    if compression := headers.pop("compression", None):
        data = decompress(data, compression)
    body = wrap(message["content-type"], message["content-encoding"], data)
    is_hidden_in_canvas = isinstance(body, list) and may_hide_arguments(data) and hides_arguments(body[-1])
    if is_hidden_in_canvas or hides_arguments(message["properties"]):
        body = conceal(message["content-type"], message["content-encoding"], data)
    fields = dict(zip(("args", "kwargs", "canvas"), body, strict=True)) if isinstance(body, list) else {"body": body}
    return fields | {"message": pack({"headers": headers, "properties": message["properties"]})}


def keep_arguments_hidden(retry: Fields, request: Fields) -> None:
    """Celery doesn't pass `argsrepr` on to a retry."""
    for name in REPR_OPTIONS:
        shown = request.get("properties", {}).get(name)
        if shown is not None and retry["properties"].get(name) is None:
            retry["headers"][name] = retry["properties"][name] = shown


def decode_message(fields: Fields, task: str, default_id: str, queue: str) -> tuple[Fields, Fields]:
    """Returns the headers and the properties."""
    message = unpack(fields.get("message") or {})
    properties = message.get("properties", {})
    route = properties.get("delivery_info") or {"exchange": "", "routing_key": queue}
    headers = {"id": default_id, "retries": 0, **message.get("headers", {}), "task": task}
    return headers, {**properties, "delivery_info": {**route, "redelivered": False}}


def decode_headers(fields: Fields, task: str, default_id: str, queue: str) -> Fields:
    """Returns the attributes of `self.request`, except for those in the body."""
    headers, properties = decode_message(fields, task, default_id, queue)
    return headers | {
        "properties": properties,
        "reply_to": properties.get("reply_to"),
        "correlation_id": properties.get("correlation_id"),
        "delivery_info": {**properties["delivery_info"], "priority": properties.get("priority")},
    }


def wrapped_body(fields: Fields) -> Any:
    return fields.get("body") or [fields.get("args") or [], fields.get("kwargs") or {}, fields.get("canvas") or {}]


def to_kombu_message(fields: Fields, headers: Fields, properties: Fields) -> Fields:
    """The inverse of `encode_input`."""
    data, kind, encoding = unwrap(wrapped_body(fields))
    content = {"body": data, "content-type": kind, "content-encoding": encoding}
    return content | {"headers": headers, "properties": properties}


def decode_body(fields: Fields, accept: Collection[str]) -> Fields:
    args, kwargs, canvas = unpack(wrapped_body(fields), accept)
    return {**(canvas or {}), "args": args, "kwargs": kwargs}
