"""Rejects a step's change to an instance of an ordinary class in an agent's context, which would be lost.

Saving the change instead could store a client's credentials. An object that holds anything but data, such as a lock, a
socket or a function, is a resource that may change at any time, so it is not checked.
"""

import contextlib
import enum
import types
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any

from .. import BadValue, annotate_failure
from .typed_values import COLLECTIONS, SCALARS, fields_of

MAX_INSPECTED_VALUES = 10_000


class NotData(Exception):
    pass


@contextlib.contextmanager
def rejecting_changes(objects: Iterable[object]) -> Iterator[None]:
    watched = [(one, data) for one in objects if (data := public_data(one)) is not None]
    yield
    for one, before in watched:
        if public_data(one) not in (None, before):
            name = type(one).__name__
            problem = f"a step changed an object of the class {name}, whose changes cannot be saved"
            advice = f"make {name} a dataclass or a Pydantic model, or keep it outside the context if it is a client"
            raise annotate_failure(BadValue("the agent's context", problem, advice), retryable=False)


def public_data(root: object) -> Any:
    """Returns a copy to compare, or None for a resource or a very large object."""
    ancestors: set[int] = set()
    count = 0

    def visit(value: Any) -> Any:
        nonlocal count
        kind, count = type(value), count + 1
        if count > MAX_INSPECTED_VALUES or callable(value) or kind is types.ModuleType:
            raise NotData
        if value is None or issubclass(kind, (str, int, enum.Enum, *SCALARS)):
            return value
        if id(value) in ancestors:
            return id(value)
        ancestors.add(id(value))
        try:
            if issubclass(kind, (dict, list, deque, *COLLECTIONS)):
                return [visit(item) for item in (value.items() if issubclass(kind, dict) else value)]
            if not (kind.__dictoffset__ or hasattr(kind, "__slots__")) or hasattr(kind, "close"):
                raise NotData  # a native object, such as a lock, or a connection
            fields = {name: visit(field) for name, field in fields_of(value).items()}
            return {name: field for name, field in fields.items() if is_public_field(kind, name)}
        finally:
            ancestors.remove(id(value))

    try:
        return visit(root)
    except Exception:  # also if another thread changes a collection
        return None


def is_public_field(kind: type, name: str) -> bool:
    """A descriptor, such as a cached property or an ORM's column, can store a value when it is only read."""
    declared = next((type(vars(base)[name]) for base in kind.__mro__ if name in vars(base)), None)
    return not name.startswith("_") and (declared is types.MemberDescriptorType or not hasattr(declared, "__get__"))
