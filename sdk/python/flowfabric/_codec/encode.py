"""Converts a value to JSON according to its runtime type."""

import base64
import collections.abc
import contextvars
import dataclasses
import datetime
import decimal
import enum
import math
import pathlib
import uuid
from typing import Any

from .._util.django_locale import is_lazy_string
from ..errors import BadValue
from .models import is_model, write_model

type Json = Any  # None, bool, int, float, str, lists and dicts of these with str as keys

PLAIN = {bool, int, str}  # need no conversion

in_own_field = contextvars.ContextVar("flowfabric.in_own_field", default=False)
has_written_decimal = contextvars.ContextVar("flowfabric.has_written_decimal", default=False)  # see list_decimals


def to_json(value: Any, where: str) -> Json:
    if type(value) in PLAIN:
        return value
    if type(value) is dict:  # the most common container skips the slower checks
        return write_mapping(value, where)
    if isinstance(value, enum.Enum):
        return to_json(value.value, where)
    if value is None or isinstance(value, bool | int | str):
        return value
    if isinstance(value, float):
        if not math.isfinite(value):
            raise BadValue(where, f"{value} cannot be represented in JSON", "use None or a string")
        return value
    if isinstance(value, collections.abc.Mapping):
        return write_mapping(value, where)
    if isinstance(value, list | tuple | set | frozenset):
        return [to_json(item, f"{where}[{i}]") for i, item in enumerate(value)]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return fields_of(value, where)
    if is_model(type(value)):
        return write_model(value, where)
    if isinstance(value, datetime.datetime | datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, datetime.timedelta):
        return value.total_seconds()
    if isinstance(value, decimal.Decimal):
        has_written_decimal.set(True)
        return str(value)
    if isinstance(value, uuid.UUID | pathlib.PurePath) or is_lazy_string(value):
        return str(value)
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, collections.abc.Coroutine):
        raise BadValue(
            where, "the value is a coroutine that was not awaited", "add await, which AsyncTask methods also need"
        )
    raise BadValue(
        where,
        f"{type(value).__name__} is not JSON serializable",
        "convert it to a dataclass, a dict or another supported type",
    )


def write_mapping(value: collections.abc.Mapping[Any, Any], where: str) -> dict[str, Json]:
    members = {key_text(key, where): to_json(item, f"{where}[{key!r}]") for key, item in value.items()}
    if len(members) < len(value):
        raise BadValue(where, "two keys become the same string in JSON", "use keys of one type")
    return members


def fields_of(value: Any, where: str) -> dict[str, Json]:
    members = {}
    for field in dataclasses.fields(value):
        if field.init:
            members[field.name] = to_json(getattr(value, field.name), f"{where}.{field.name}")
            continue
        # A field that the class initializes may be a lock, a link to its owner, or unset. It is then recreated.
        is_inner, token = in_own_field.get(), in_own_field.set(True)
        try:
            members[field.name] = to_json(getattr(value, field.name), f"{where}.{field.name}")
        except (BadValue, AttributeError):
            pass
        except RecursionError:
            if is_inner:  # a cycle is omitted at the field where it starts
                raise
        finally:
            in_own_field.reset(token)
    return members


def key_text(key: Any, where: str) -> str:
    text = to_json(key, where)
    if isinstance(text, bool) or not isinstance(text, str | int):
        raise BadValue(where, f"{key!r} cannot be a key in JSON", "use a string or an integer")
    return str(text)
