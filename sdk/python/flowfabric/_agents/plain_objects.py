"""Rejects a step's change to an instance of an ordinary class in an agent's context, which would be lost.

Saving the change instead could store a client's credentials. An object that holds anything but data, such as a lock, a
socket or a function, is a resource that may change at any time, so it is not checked. An ORM model also holds its
session, so it is recognized by its columns, which are descriptors.
"""

import contextlib
import enum
import logging
import types
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any

from .. import BadValue, annotate_failure
from .typed_values import COLLECTIONS, SCALARS, fields_of

MAX_INSPECTED_VALUES = 10_000
COLUMN_CLASSES = "InstrumentedAttribute", "DeferredAttribute"  # of SQLAlchemy and Django


class NotData(Exception):
    pass


class Columns:
    """An ORM loads and expires columns when it needs to, so only those that both copies have are compared."""

    def __init__(self) -> None:
        self.values: dict[str, Any] = {}

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Columns):
            return False
        return all(other.values.get(name, value) in (value,) for name, value in self.values.items())  # `in` allows NaN


class PlainObjects:
    def __init__(self, objects: Iterable[object]) -> None:
        self._copies = [(one, data) for one in objects if (data := copy_data(one)) is not None]

    def changed(self) -> list[object]:
        return [one for one, before in self._copies if copy_data(one) not in (None, before)]


@contextlib.contextmanager
def rejecting_changes(objects: Iterable[object]) -> Iterator[None]:
    watched = PlainObjects(objects)
    yield
    if changed := watched.changed():
        name = type(changed[0]).__name__
        problem = f"a step changed an object of the class {name}, whose changes cannot be saved"
        advice = (
            f"make {name} a dataclass or a Pydantic model, replace an ORM model with its ID, "
            "or keep a client or a cache outside the context"
        )
        raise annotate_failure(BadValue("the agent's context", problem, advice), retryable=False)


def copy_data(root: object) -> Any:
    """Returns a copy to compare, or None for a resource or a very large object."""
    ancestors: set[int] = set()
    count = 0

    def visit(value: Any) -> Any:
        nonlocal count
        kind, count = type(value), count + 1
        if count > MAX_INSPECTED_VALUES or callable(value) or kind is types.ModuleType:
            raise NotData
        if value is None or issubclass(kind, (str, int, enum.Enum, logging.Logger, *SCALARS)):
            return value
        if id(value) in ancestors:
            return id(value)
        ancestors.add(id(value))
        try:
            if issubclass(kind, (dict, list, deque, *COLLECTIONS)):
                return [visit(item) for item in (value.items() if issubclass(kind, dict) else value)]
            return visit_object(kind, fields_of(value))
        finally:
            ancestors.remove(id(value))

    def visit_object(kind: type, fields: dict[str, Any]) -> Any:
        # Several libraries have their own cached_property, which stores a value when it is only read.
        fields = {name: field for name, field in fields.items() if descriptor_name(kind, name) != "cached_property"}
        if has_columns(kind):
            columns = Columns()
            for name, field in fields.items():
                if not name.startswith("_"):
                    with contextlib.suppress(NotData):
                        columns.values[name] = visit(field)
            return columns
        if not (kind.__dictoffset__ or hasattr(kind, "__slots__")) or hasattr(kind, "close"):
            raise NotData  # a native object, such as a lock, or a connection
        return {name: visit(field) for name, field in fields.items()}

    try:
        return visit(root)
    except Exception:  # also if another thread changes a collection
        return None


def descriptor_name(kind: type, name: str) -> str | None:
    return next((type(vars(base)[name]).__name__ for base in kind.__mro__ if name in vars(base)), None)


def has_columns(kind: type) -> bool:
    return any(type(member).__name__ in COLUMN_CLASSES for base in kind.__mro__ for member in vars(base).values())
