"""Values as the server takes and returns them: JSON text, in base64 for the low-level operations."""

import base64
import contextlib
import dataclasses
import functools
import json
import sys
import typing
from typing import Any

from ..errors import BadValue, WouldChange
from .decode import from_json, is_alias
from .deep_json import loads_compact
from .encode import PLAIN, Json, to_json
from .lost_types import warn_of_lost_type
from .models import is_model
from .renamed import Read, has_model, renamed_member, shape_of, without_ignored

ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def dump(value: Any, where: str, annotation: Any = Any) -> str:
    return base64.b64encode(dump_json(value, where, annotation).encode()).decode()


def dump_json(value: Any, where: str, annotation: Any = Any, keeps_decimals: bool = False) -> str:
    """Rejects a value that would be a different one when it is read according to `annotation`."""
    if value is None:
        return "null"
    if type(value) is int and (annotation is int or annotation is Any) and value.bit_length() < 64:
        return str(value)
    return dump_and_read(value, where, annotation, keeps_decimals)[0]


def encode_value(value: Any, where: str) -> Json:
    """Calls to_json for a whole value, and reports an overflow of the stack as a typed error."""
    try:
        return to_json(value, where)
    except RecursionError:
        raise BadValue(where, "the value is nested too deeply or contains itself", "flatten the value") from None


def dump_and_read(value: Any, where: str, annotation: Any, keeps_decimals: bool) -> tuple[str, Any]:
    """Also returns the value that validation decoded, or None. Unlike load's, it may hold str and float subclasses."""
    written = encode_value(value, where)
    data = json_text(written, where)  # first: a __post_init__ may change what it is given
    try:
        read = from_json(written, annotation, where, value)
    except WouldChange:
        raise
    except Exception:  # the reader gets the error; the value is saved, so a fixed annotation can read it
        read = None
    if annotation is not Any:
        warn_of_lost_type(value, read, annotation, where, keeps_decimals)
    return data, read


def dump_step(value: Any, where: str, annotation: Any, keeps_decimals: bool = False) -> str:
    """Omits fields that load_step would mistake for a changed model, such as the extra keys of a dictionary."""
    if not may_be_model(annotation):
        return dump_json(value, where, annotation, keeps_decimals)
    data, read = dump_and_read(value, where, annotation, keeps_decimals)
    with contextlib.suppress(Exception):  # the reader gets the error
        if has_model(read) and (read == value) is not True:  # models write no field that they ignore
            kept = json.loads(data)
            read = from_json(json.loads(data), annotation, where)
            needed = without_ignored(kept, read, reader(annotation, where))
            return data if needed is kept else json_text(needed, where)
    return data


def load_step(data: str, annotation: Any, where: str) -> Any:
    saved = loads_compact(data)
    value, member = from_json(saved, annotation, where), ""
    if not may_be_model(annotation):
        return value
    with contextlib.suppress(Exception):  # the fields of a model that can't be encoded are unknown
        if has_model(value) and shape_of(value) != saved:
            member = renamed_member(json.loads(data), value, reader(annotation, where), where)
    if member:
        advice = "keep the field until those runs have finished, or add the old name to the new field's AliasChoices"
        raise BadValue(member, "the saved result has this field, but the model does not", advice)
    return value


def reader(annotation: Any, where: str) -> Read:
    return lambda kept: from_json(kept, annotation, where)


def may_be_model(annotation: Any) -> bool:
    if "pydantic" not in sys.modules or annotation is Any or annotation in tuple(PLAIN):
        return False
    try:
        return names_model(annotation)
    except TypeError:  # metadata that can't be hashed
        return True


@functools.lru_cache(maxsize=1024)
def names_model(annotation: Any) -> bool:
    """Whether the annotation mentions a model at any depth. If it doesn't, no value has to be searched for one."""
    parts, seen = [annotation], {annotation}
    for part in parts:
        kind = typing.get_origin(part) or part
        inner = [*typing.get_args(part)]
        if isinstance(part, typing.NewType):
            inner.append(part.__supertype__)
        elif is_alias(kind):
            inner.append(kind.__value__)
        elif isinstance(kind, type) and is_model(kind):
            return True
        elif isinstance(kind, type) and (dataclasses.is_dataclass(kind) or issubclass(kind, tuple | dict)):
            try:
                inner += typing.get_type_hints(kind).values()
            except NameError:
                return True
        parts += set(inner) - seen
        seen.update(inner)
    return False


def json_text(value: Json, where: str) -> str:
    try:
        text = ENCODER.encode(value)
        text.encode()  # fails on an unpaired surrogate
        return text
    except RecursionError:
        raise BadValue(where, "the value is nested too deeply or contains itself", "flatten the value") from None
    except UnicodeEncodeError:
        advice = 'clean it with text.encode(errors="replace").decode()'
        raise BadValue(where, "a string contains an unpaired surrogate, which is not valid Unicode", advice) from None
    except ValueError:
        raise BadValue(
            where, "a number is not finite or has too many digits for JSON", "use None or a string"
        ) from None


def load(data: str | None, annotation: Any, where: str) -> Any:
    """The reverse of dump."""
    return from_json(load_json(base64.b64decode(data or "")), annotation, where)


def load_json(raw: bytes) -> Json:
    """A value that is not JSON, such as a signal sent by a shell, is taken as text."""
    try:
        return json.loads(raw) if raw else None
    except ValueError, RecursionError:
        return raw.decode(errors="replace").rstrip("\n")
