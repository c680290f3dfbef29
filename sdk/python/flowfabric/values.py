"""Values as the server takes and gives them: base64 of their JSON."""

import base64
import contextlib
import json
import sys
from typing import Any

from .errors import BadValue, WouldChange
from .models import lost_member
from .reading import from_json
from .writing import PLAIN, Json, to_json

ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def dump(value: Any, where: str, annotation: Any = Any) -> str:
    """annotation: by which it will be read. What would then be another value is refused."""
    try:
        written = to_json(value, where)
    except RecursionError:
        raise BadValue(where, "it is nested too deeply, or contains itself") from None
    try:
        from_json(written, annotation, where, value)
    except WouldChange:
        raise
    except Exception:  # its reader is told: the value is kept, and a mended annotation can read it
        pass
    return encode(written, where)


def dump_step(value: Any, where: str, annotation: Any) -> str:
    """Without what a model ignores, so that load_step can tell a model that has changed."""
    data = dump(value, where, annotation)
    with contextlib.suppress(Exception):  # its reader is told
        if may_be_model(annotation):
            kept, again = load(data, Any, where), to_json(load(data, annotation, where), where)
            return encode(again, where) if lost_member(kept, again, where) else data
    return data


def load_step(data: str | None, annotation: Any, where: str) -> Any:
    """A model would ignore a member that it no longer has, and take a default for its successor."""
    value = load(data, annotation, where)
    if not may_be_model(annotation):
        return value
    try:
        lost = lost_member(load(data, Any, where), to_json(value, where), where)
    except BadValue:  # it cannot be written again, so that nothing can be said
        return value
    if lost:
        raise BadValue(lost, "it was kept, and the model has no such field any more: keep the field while runs have it")
    return value


def may_be_model(annotation: Any) -> bool:
    return "pydantic" in sys.modules and annotation is not Any and annotation not in tuple(PLAIN)


def encode(value: Json, where: str) -> str:
    """The same of what is JSON."""
    try:
        return base64.b64encode(ENCODER.encode(value).encode()).decode()
    except RecursionError:
        raise BadValue(where, "it is nested too deeply, or contains itself") from None
    except UnicodeEncodeError:
        raise BadValue(where, "its text has half a surrogate pair, which is no character") from None
    except ValueError:
        raise BadValue(where, "a number in it is not finite, or has thousands of digits: use None or text") from None


def load(data: str | None, annotation: Any, where: str) -> Any:
    """The reverse. What is no JSON, such as a signal sent by a shell, is taken as text."""
    raw = base64.b64decode(data or "")
    if not raw:
        return from_json(None, annotation, where)
    try:
        value = json.loads(raw)
    except ValueError:
        value = raw.decode(errors="replace").rstrip("\n")
    return from_json(value, annotation, where)
