"""Derives the keys of `limit_by` from an input, as the server does for an input that it can read."""

import re
from collections.abc import Collection
from typing import Any


def limit_keys(value: Any, pointers: Collection[str]) -> dict[str, str]:
    """Return the key for each JSON pointer."""
    return {pointer: key_of(follow(value, pointer)) for pointer in pointers}


def follow(value: Any, pointer: str) -> Any:
    """Return the part of the value at a JSON pointer, or None."""
    for token in pointer.split("/")[1:]:
        parts = {str(index): item for index, item in enumerate(value)} if isinstance(value, list) else value
        value = parts.get(token.replace("~1", "/").replace("~0", "~")) if isinstance(parts, dict) else None
    return value


def key_of(part: Any) -> str:
    """Return the part itself if it is a valid key, and otherwise its hash."""
    import hashlib  # slow to import

    from .._codec.values import ENCODER  # slow to import, and the lease renewer never needs it

    text = part if isinstance(part, str) else ENCODER.encode(part)
    if text != "*" and re.fullmatch(rb"[^\x00-\x20\x7f]{1,128}", text.encode()):
        return text
    return f"sha256-{hashlib.sha256(text.encode()).hexdigest()[:32]}"
