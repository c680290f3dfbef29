"""Stores what Celery has serialized. JSON stays readable, and any other format is wrapped in base64."""

import base64
import contextlib
import json
import math
from collections.abc import Collection
from typing import Any

from kombu import serialization

from .store import Fields

JSON = "application/json"
ENCODED = "$encoded"
REPR_OPTIONS = ("argsrepr", "kwargsrepr")


def parse_finite(text: str) -> float:
    if not math.isfinite(number := float(text)):
        raise ValueError(f"{text} is not a JSON number")
    return number


FINITE_DECODER = json.JSONDecoder(parse_float=parse_finite, parse_constant=parse_finite)


def parse_strict_json(data: str | bytes) -> Any:
    """Raises ValueError for NaN and lone surrogates, which Python allows but JSON does not."""
    if isinstance(data, str) and data.isascii() and "\\ud" not in data and "\\uD" not in data:
        return FINITE_DECODER.decode(data)
    value = json.loads(data)
    json.dumps(value, allow_nan=False, ensure_ascii=False).encode()
    return value


def wrap(content_type: str | None, encoding: str | None, data: str | bytes) -> Any:
    if content_type == JSON:
        with contextlib.suppress(ValueError):
            return parse_strict_json(data)
    return conceal(content_type, encoding, data)


def conceal(content_type: str | None, encoding: str | None, data: str | bytes) -> Fields:
    """Base64 also keeps a value out of the console and the search index. It is no encryption."""
    content = base64.b64encode(data.encode() if isinstance(data, str) else data).decode()
    return {ENCODED: {"content_type": content_type, "content_encoding": encoding, "base64": content}}


def pack(fields: Fields, serializer: str = "json", *, is_hidden: bool = False) -> Fields:
    packed: Fields = (conceal if is_hidden else wrap)(*serialization.dumps(fields, serializer))
    return packed


def hides_arguments(value: Any) -> bool:
    """Whether a message's properties, or a signature at any depth, replace the arguments in logs and monitors."""
    if isinstance(value, dict):
        return any(value.get(name) is not None for name in REPR_OPTIONS) or any(map(hides_arguments, value.values()))
    return isinstance(value, list | tuple) and any(map(hides_arguments, value))


def may_hide_arguments(data: str | bytes) -> bool:
    """Searching the JSON text is much faster than walking through a long chain. `kwargsrepr` matches too."""
    return "argsrepr" in data if isinstance(data, str) else b"argsrepr" in data


def accepted_types(app: Any) -> Collection[str]:
    return serialization.prepare_accept_content(app.conf.accept_content) or (JSON,)


def unpack(packed: Any, accept: Collection[str] = (JSON,)) -> Any:
    """Raises ContentDisallowed unless `accept` has the content type."""
    return serialization.loads(*unwrap(packed), accept=accept)


def unwrap(wrapped: Any) -> tuple[str | bytes, str, str]:
    """Returns the data, its content type and its encoding."""
    if isinstance(wrapped, dict) and (encoded := wrapped.get(ENCODED)):
        return base64.b64decode(encoded["base64"]), encoded["content_type"], encoded["content_encoding"]
    return json.dumps(wrapped), JSON, "utf-8"
