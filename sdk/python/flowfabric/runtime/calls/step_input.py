"""The arguments of a step, as a task with `record_inputs` stores them for people to read."""

import inspect
import json
from collections.abc import Callable
from typing import Any

from ..._codec.encode import Json, to_json

MAX_INPUT_BYTES = 64 * 1024
MAX_ARGUMENT_BYTES = 8 * 1024  # applies once the arguments together are too large


def step_input(function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Json]:
    """Never raises, because recording an input must not change what the step does."""
    try:
        named = dict(inspect.signature(function).bind(*args, **kwargs).arguments)
    except (TypeError, ValueError):  # some built-in functions have no signature
        named = {**{str(position): value for position, value in enumerate(args)}, **kwargs}
    recorded = {name: recordable(value) for name, value in named.items()}
    if size_of(recorded) > MAX_INPUT_BYTES:
        for name, value in recorded.items():
            if (size := size_of(value)) > MAX_ARGUMENT_BYTES:
                recorded[name] = f"<{size} bytes>"
    size = size_of(recorded)
    return recorded if size <= MAX_INPUT_BYTES else {"arguments": f"<{size} bytes>"}


def recordable(value: Any) -> Json:
    """An object that is not JSON appears as its type, because the repr of a client may contain credentials."""
    try:
        text = json.dumps(to_json(value, "input"), allow_nan=False, ensure_ascii=False)
        copy: Json = json.loads(text.encode())  # the step may change its arguments
    except Exception:
        return f"<{type(value).__name__}>"
    return copy


def size_of(value: Any) -> int:
    return len(json.dumps(value, separators=(",", ":")))
