"""Saves a value that has no type annotation, so that it comes back with its classes.

The format is stored, so it must stay readable. A class is looked up among those that are loaded, so stored data never
causes an import.
"""

import base64
import collections
import dataclasses
import datetime
import decimal
import enum
import functools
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
from ..runtime.failures.saved_paths import current_path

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


class LibraryTypes:
    """A subclass adds a library's types to the format."""

    loaders: Mapping[str, Callable[[Any], Any]] = {}
    keeps_defaults_unset = False  # whether a model's `model_fields_set` is restored exactly

    def save(self, value: object) -> tuple[str, Any] | None:
        """Returns the name of a loader and its argument, or None if the value cannot be saved."""
        return None

    def visit(self, record: object) -> None:
        """Receives each record that is encoded or decoded."""


NO_LIBRARY = LibraryTypes()


def is_record(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or is_model(kind) or kind is types.SimpleNamespace


@functools.lru_cache(maxsize=256)
def slots_of(kind: type) -> list[str]:
    return [
        name
        for base in kind.__mro__
        for name, member in vars(base).items()
        if isinstance(member, types.MemberDescriptorType) and not name.startswith("__")
    ]


def fields_of(record: Any) -> dict[str, Any]:
    kind: Any = type(record)
    fields = {**getattr(record, "__dict__", {})}
    for name in slots_of(kind):
        if hasattr(record, name):
            fields[name] = getattr(record, name)
    if is_model(kind) and (record.model_extra or record.__pydantic_private__):
        fields |= (record.model_extra or {}) | (record.__pydantic_private__ or {})
    return fields


def saved_fields(record: Any) -> dict[str, Any]:
    """A model's unset None must stay unset, or a partial update would clear that field."""
    kind: Any = type(record)
    unset = kind.model_fields.keys() - record.model_fields_set if is_model(kind) else ()
    return {name: value for name, value in fields_of(record).items() if value is not None or name not in unset}


def encode(
    value: Any, where: str, paths: Mapping[int, list[Any]] | None = None, library: LibraryTypes = NO_LIBRARY
) -> Any:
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
        if isinstance(item, enum.Enum):
            return {TAG: class_path(kind), "value": visit(item.value)}
        if is_record(kind):
            library.visit(item)
            record = {TAG: class_path(kind), "value": visit(saved_fields(item))}
            if library.keeps_defaults_unset and is_model(kind):
                record["fields_set"] = sorted(item.model_fields_set)
            return record
        if saved := library.save(item):
            return {TAG: saved[0], "value": visit(saved[1])}
        raise BadValue(where, f"a value of type {kind.__name__} cannot be saved", ADVICE)

    try:
        return visit(value)
    except RecursionError:
        raise BadValue(where, "a value that contains itself cannot be saved", "replace the link with an ID") from None


def decode(saved: Any, resolve: Callable[[list[Any]], Any] | None = None, library: LibraryTypes = NO_LIBRARY) -> Any:
    if isinstance(saved, list):
        return [decode(member, resolve, library) for member in saved]
    if not isinstance(saved, dict):
        return saved
    if TAG not in saved:
        return {key: decode(member, resolve, library) for key, member in saved.items()}
    name, value = saved[TAG], decode(saved["value"], resolve, library)
    if name == "reference" and resolve:
        return resolve(value)
    if name == "zoned":
        return datetime.datetime.fromisoformat(value[0]).astimezone(zoneinfo.ZoneInfo(value[1]))
    kind: Any = BUILT_IN.get(name)
    if kind:
        return SCALARS[kind][1](value) if kind in SCALARS else kind(dict(value) if kind in MAPPINGS else value)
    if load := library.loaders.get(name):
        return load(value)
    kind = find_class(name, lambda found: is_record(found) or issubclass(found, enum.Enum))
    if issubclass(kind, enum.Enum):
        return kind(value)
    library.visit(record := rebuild_record(kind, value))
    if "fields_set" in saved and is_model(kind):
        record.model_fields_set.intersection_update(saved["fields_set"])
    return record


def find_class(path: str, is_allowed: Callable[[type], bool]) -> Any:
    path = current_path(path)
    module, _, name = path.rpartition(".")
    kind = getattr(sys.modules.get(module), "__dict__", {}).get(name) or find_nested_class(path)
    if not isinstance(kind, type) or not is_allowed(kind):
        advice = "import it outside steps, or keep its old name as an alias until older runs have finished"
        raise BadValue("saved value", f"the class {path} is not loaded", advice)
    return kind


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
    if is_model(kind):  # a root model and `model_post_init` need the fields at once
        record = kind.model_construct(**{name: value for name, value in fields.items() if name in kind.model_fields})
    else:
        record = kind.__new__(kind)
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
