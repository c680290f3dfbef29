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

from ..call import Options
from .payloads import pack, unpack, unwrap, wrap
from .store import ID_TAG, Fields, Store


@dataclasses.dataclass(frozen=True)
class Message:
    headers: Fields
    queue: str
    priority: int
    input: Fields

    def start_at(self) -> float | None:
        return read_time(self.headers.get("eta"))

    def submit(self, store: Store) -> None:
        task_id, start_at = str(self.headers["id"]), self.start_at()
        options = Options(
            self.queue,
            key=task_id,
            unique_until="1ms",  # Celery executes every message, even if its ID was used before
            priority=self.priority,
            tags={ID_TAG: task_id},
            start_at_ms=None if start_at is None else max(0, math.ceil(start_at * 1000)),
        )
        if store.submit(self.headers["task"], self.input, options).existed:
            store.submit(self.headers["task"], self.input, dataclasses.replace(options, key=None, unique_until=None))


def read_time(text: str | None, zone: datetime.tzinfo | None = None) -> float | None:
    time = maybe_iso8601(text)
    return maybe_make_aware(time, zone).timestamp() if time else None


def encode_input(message: Fields) -> Fields:
    """Takes a message of kombu's virtual transport."""
    headers, data = dict(message["headers"]), message["body"]
    if compression := headers.pop("compression", None):
        data = decompress(data, compression)
    body = wrap(message["content-type"], message["content-encoding"], data)
    fields = dict(zip(("args", "kwargs", "canvas"), body, strict=True)) if isinstance(body, list) else {"body": body}
    return fields | {"message": pack({"headers": headers, "properties": message["properties"]})}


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
