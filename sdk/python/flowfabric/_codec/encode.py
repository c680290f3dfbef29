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
from .models import is_model, write_model, write_models
from .problem import Problem

type Json = Any  # None, bool, int, float, str, lists and dicts of these with str as keys
type Writer = collections.abc.Callable[[Any], Json]

PLAIN = {bool, int, str}  # need no conversion
UNCHANGED = frozenset[type]({*PLAIN, type(None)})
MAX_WRITERS = 4096

in_own_field = contextvars.ContextVar("flowfabric.in_own_field", default=False)
has_written_decimal = contextvars.ContextVar("flowfabric.has_written_decimal", default=False)  # see list_decimals


def to_json(value: Any, where: str) -> Json:
    try:
        return write(value)
    except Problem as problem:
        raise problem.error_at(where) from problem.__cause__


def write(value: Any) -> Json:
    kind: type = type(value)
    if kind in UNCHANGED:
        return value
    return WRITERS.get(kind, write_other)(value)


def write_other(value: Any) -> Json:
    """Uses `isinstance`, which also recognizes subclasses and lazy proxies."""
    if isinstance(value, enum.Enum):
        return write(value.value)
    if isinstance(value, bool | int | str):
        return value
    if isinstance(value, float):
        return write_float(value)
    if isinstance(value, collections.abc.Mapping):
        return write_mapping(value)
    if isinstance(value, list | tuple | set | frozenset):
        return write_items(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return dataclass_writer(value.__class__)(value)
    if is_model(type(value)):
        return write_model(value)
    if isinstance(value, datetime.datetime | datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, datetime.timedelta):
        return value.total_seconds()
    if isinstance(value, decimal.Decimal):
        return write_decimal(value)
    if isinstance(value, uuid.UUID | pathlib.PurePath) or is_lazy_string(value):
        return str(value)
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, collections.abc.Coroutine):
        raise Problem("the value is a coroutine that was not awaited", "add await, which AsyncTask methods also need")
    advice = "convert it to a dataclass, a dict or another supported type"
    raise Problem(f"{type(value).__name__} is not JSON serializable", advice)


def write_float(value: float) -> float:
    if not math.isfinite(value):
        raise Problem(f"{value} cannot be represented in JSON", "use None or a string")
    return value


def write_decimal(value: decimal.Decimal) -> str:
    has_written_decimal.set(True)
    return str(value)


def write_items(items: Any) -> list[Json]:
    kinds = set(map(type, items))
    if kinds <= UNCHANGED:
        return list(items)
    if len(kinds) == 1 and is_model(kind := kinds.pop()) and (models := write_models(list(items), kind)):
        return models
    written: list[Json] = []
    try:
        for item in items:
            written.append(item if (kind := type(item)) in UNCHANGED else WRITERS.get(kind, write_other)(item))
    except Problem as problem:
        problem.inside(f"[{len(written)}]")
        raise
    return written


def write_mapping(value: collections.abc.Mapping[Any, Any]) -> dict[str, Json]:
    written = {}
    for key, item in value.items():
        name = key if type(key) is str else write_key(key)
        try:
            written[name] = item if (kind := type(item)) in UNCHANGED else WRITERS.get(kind, write_other)(item)
        except Problem as problem:
            problem.inside(f"[{key!r}]")
            raise
    if len(written) < len(value):
        raise Problem("two keys become the same string in JSON", "use keys of one type")
    return written


def write_key(key: Any) -> str:
    text = write(key)
    if isinstance(text, bool) or not isinstance(text, str | int):
        raise Problem(f"{key!r} cannot be a key in JSON", "use a string or an integer")
    return str(text)


def dataclass_writer(record_type: Any) -> Writer:
    fields = [(field.name, field.init) for field in dataclasses.fields(record_type)]

    def write_record(record: Any) -> dict[str, Json]:
        written: dict[str, Json] = {}
        for name, is_argument in fields:
            if not is_argument:
                write_own_field(record, name, written)
                continue
            item = getattr(record, name)
            try:
                written[name] = item if (kind := type(item)) in UNCHANGED else WRITERS.get(kind, write_other)(item)
            except Problem as problem:
                problem.inside(f".{name}")
                raise
        return written

    if len(WRITERS) < MAX_WRITERS:  # a program can define classes without end
        WRITERS[record_type] = write_record
    return write_record


def write_own_field(record: Any, name: str, written: dict[str, Json]) -> None:
    """A field that the class initializes may be a lock, a link to its owner, or unset. It is then recreated."""
    is_inner, token = in_own_field.get(), in_own_field.set(True)
    try:
        written[name] = write(getattr(record, name))
    except Problem, BadValue, AttributeError:
        pass
    except RecursionError:
        if is_inner:  # a cycle is omitted at the field where it starts
            raise
    finally:
        in_own_field.reset(token)


# By exact type. Each dataclass is added when it is first written.
WRITERS: dict[type, Writer] = {
    float: write_float,
    dict: write_mapping,
    list: write_items,
    tuple: write_items,
    decimal.Decimal: write_decimal,
    datetime.datetime: datetime.datetime.isoformat,
    datetime.date: datetime.date.isoformat,
    uuid.UUID: str,
}
