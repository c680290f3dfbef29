"""Publishes an event."""

import os

from .._codec.message import check_size
from .._codec.values import dump_json
from .._definition.events import check_event_name, check_subject, check_text
from .._encryption.keyring import Keyring
from .._telemetry.tracing import current_traceparent
from .._transport.connection import Request
from .._transport.exchange import Exchange, json_body
from ..context import running_task
from .recording import send_once

MAX_KEY_BYTES = 256


def publish_event(keys: Keyring, name: str, value: object, subject: str | None, key: str | None) -> Exchange[str]:
    task = running_task.get()
    fields = {
        "name": check_event_name(name),
        "subject": check_subject(subject),
        "key": None if key is None else check_text(key, "key", 1, MAX_KEY_BYTES, "delivery-41"),
        "request_id": os.urandom(16).hex(),
        "trace": current_traceparent(),
        "run": task.run_id() if task else None,
    }
    text = dump_json(value, "value")
    stored = keys.encrypt_message(text, "value")
    encoded = check_size(stored, "value", "store the data elsewhere and publish a reference to it").encode()
    body = b'%s,"value":%s}' % (json_body(fields)[:-1], encoded)
    target = f"publish {name!r}" + (f" about {subject!r}" if subject else "")
    return send_once((target, key, text), send_event(body))


def send_event(body: bytes) -> Exchange[str]:
    response = yield Request("POST", "/v1/publish", body)
    return str(response["id"])
