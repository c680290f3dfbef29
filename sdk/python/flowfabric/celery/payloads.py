"""Stores what Celery has serialized. JSON stays readable, and any other format is wrapped in base64."""

import base64
import json
from collections.abc import Collection
from typing import Any

from kombu import serialization

from .store import Fields

JSON = "application/json"
ENCODED = "$encoded"


def wrap(content_type: str | None, encoding: str | None, data: str | bytes) -> Any:
    if content_type == JSON:
        try:
            value = json.loads(data)
            json.dumps(value, allow_nan=False, ensure_ascii=False).encode()
        except ValueError:
            pass  # Python allows NaN and lone surrogates, but JSON does not
        else:
            return value
    content = base64.b64encode(data.encode() if isinstance(data, str) else data).decode()
    return {ENCODED: {"content_type": content_type, "content_encoding": encoding, "base64": content}}


def pack(fields: Fields, serializer: str = "json") -> Fields:
    packed: Fields = wrap(*serialization.dumps(fields, serializer))
    return packed


def accepted_types(app: Any) -> Collection[str]:
    return serialization.prepare_accept_content(app.conf.accept_content) or (JSON,)


def unpack(packed: Any, accept: Collection[str] = (JSON,)) -> Any:
    """Raises ContentDisallowed unless `accept` has the content type."""
    if isinstance(packed, dict) and (encoded := packed.get(ENCODED)):
        data = base64.b64decode(encoded["base64"])
        return serialization.loads(data, encoded["content_type"], encoded["content_encoding"], accept=accept)
    return serialization.loads(json.dumps(packed), JSON, "utf-8", accept=accept)
