"""Saves a value that has no type annotation, so that it comes back with its classes.

A class is looked up among those that are loaded, so stored data never causes an import.
"""

import base64
import collections
import dataclasses
import datetime
import decimal
import enum
import math
import pathlib
import sys
import types
import uuid
import zoneinfo
from collections.abc import Callable, Mapping
from typing import Any

from .._codec.models import is_model
from ..errors import BadValue
from ..runtime.failures.cause import class_path

TAG = "$type"
ADVICE = "use JSON values, dataclasses or Pydantic models"
COLLECTIONS = (tuple, set, frozenset)
MAPPINGS = (dict, collections.Counter, collections.OrderedDict)
SCALARS: dict[type, tuple[Callable[[Any], Any], Callable[[Any], Any]]] = {
    bytes: (lambda value: base64.b64encode(value).decode(), base64.b64decode),
    float: (str, float),
    datetime.date: (str, datetime.date.fromisoformat),
    datetime.datetime: (str, datetime.datetime.fromisoformat),
    datetime.time: (str, datetime.time.fromisoformat),
    datetime.timedelta: (datetime.timedelta.total_seconds, lambda seconds: datetime.timedelta(seconds=seconds)),
    decimal.Decimal: (str, decimal.Decimal),
    type(pathlib.Path()): (str, pathlib.Path),
    uuid.UUID: (str, uuid.UUID),
}
BUILT_IN: dict[str, Any] = {kind.__name__: kind for kind in (*COLLECTIONS, *MAPPINGS, *SCALARS)}


def is_record(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or is_model(kind) or kind is types.SimpleNamespace


def fields_of(record: Any) -> dict[str, Any]:
    slots = [
        name
        for base in type(record).__mro__
        for name, member in vars(base).items()
        if isinstance(member, types.MemberDescriptorType) and not name.startswith("__")
    ]
    fields = {name: getattr(record, name) for name in slots if hasattr(record, name)}
    if is_model(type(record)):
        fields |= (record.model_extra or {}) | (record.__pydantic_private__ or {})
    return {**getattr(record, "__dict__", {}), **fields}


def encode(value: Any, where: str, paths: Mapping[int, list[Any]] | None = None) -> Any:
    """An object whose `id` is in `paths` is saved as a reference to that path."""

    def visit(item: Any) -> Any:
        kind = type(item)
        if item is None or kind in (bool, int, str) or (kind is float and math.isfinite(item)):
            return item
        if kind is datetime.datetime and isinstance(item.tzinfo, zoneinfo.ZoneInfo) and item.tzinfo.key:
            return {TAG: "zoned", "value": [str(item), item.tzinfo.key]}  # an offset would ignore DST transitions
        if kind in SCALARS:
            return {TAG: kind.__name__, "value": SCALARS[kind][0](item)}
        if paths and id(item) in paths:
            return {TAG: "reference", "value": encode(paths[id(item)], where)}
        if kind is list:
            return [visit(member) for member in item]
        if kind is dict and TAG not in item and all(type(key) is str for key in item):
            return {key: visit(member) for key, member in item.items()}
        if kind in COLLECTIONS or kind in MAPPINGS:
            return {TAG: kind.__name__, "value": visit(list(item.items() if kind in MAPPINGS else item))}
        if is_record(kind) or isinstance(item, enum.Enum):
            return {TAG: class_path(kind), "value": visit(fields_of(item) if is_record(kind) else item.value)}
        raise BadValue(where, f"a value of type {kind.__name__} cannot be saved", ADVICE)

    try:
        return visit(value)
    except RecursionError:
        raise BadValue(where, "a value that contains itself cannot be saved", "replace the link with an ID") from None


def decode(saved: Any, resolve: Callable[[list[Any]], Any] | None = None) -> Any:
    if isinstance(saved, list):
        return [decode(member, resolve) for member in saved]
    if not isinstance(saved, dict):
        return saved
    if TAG not in saved:
        return {key: decode(member, resolve) for key, member in saved.items()}
    name, value = saved[TAG], decode(saved["value"], resolve)
    if name == "reference" and resolve:
        return resolve(value)
    if name == "zoned":
        return datetime.datetime.fromisoformat(value[0]).astimezone(zoneinfo.ZoneInfo(value[1]))
    if kind := BUILT_IN.get(name):
        return SCALARS[kind][1](value) if kind in SCALARS else kind(dict(value) if kind in MAPPINGS else value)
    return rebuild(name, value)


def rebuild(path: str, value: Any) -> Any:
    module, _, name = path.rpartition(".")
    kind: Any = getattr(sys.modules.get(module), "__dict__", {}).get(name) or find_nested_class(path)
    if not isinstance(kind, type) or not (is_record(kind) or issubclass(kind, enum.Enum)):
        advice = "import it, or keep its old name as an alias until older runs have finished"
        raise BadValue("saved value", f"the class {path} is not loaded", advice)
    return kind(value) if issubclass(kind, enum.Enum) else rebuild_record(kind, value)


def find_nested_class(path: str) -> type | None:
    """Finds a class that was defined in a function or in another class. The latest definition wins."""
    pending: list[type] = [object]
    while pending:
        kind = pending.pop()
        if path.endswith(kind.__qualname__) and class_path(kind) == path:
            return kind
        pending += type.__subclasses__(kind)
    return None


def rebuild_record(kind: Any, fields: dict[str, Any]) -> Any:
    """Validators and `__post_init__` have already run once, so they are skipped."""
    record = kind.model_construct() if is_model(kind) else kind.__new__(kind)
    for name, value in fields.items():
        set_field(record, name, value)
    return record


def set_field(record: Any, name: str, value: Any) -> None:
    kind = type(record)
    if is_model(kind) and name in kind.__private_attributes__:
        record.__pydantic_private__[name] = value
    elif is_model(kind) and name not in kind.model_fields and record.model_extra is not None:
        record.model_extra[name] = value
    else:
        object.__setattr__(record, name, value)
        if is_model(kind):
            record.model_fields_set.add(name)
