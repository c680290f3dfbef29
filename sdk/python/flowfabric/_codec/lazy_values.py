"""Consumes the lazy parts of a step's result, such as a `map`, whose work would otherwise never happen."""

import copy
import dataclasses
import itertools
import types
from collections.abc import Iterable
from typing import Any

from ..errors import BadValue
from ..failure_annotations import annotate_failure
from .decode import LAZY_ITERATORS

MAX_DEPTH = 32
MAX_ITEMS = 8 << 20  # more cannot fit into the 16 MiB of a result
SCALARS = frozenset({types.NoneType, bool, int, float, str})


def consume_lazy(value: Any) -> Any:
    """Replaces each lazy iterator with a list. A container is copied only if it holds one."""
    return consume_part(value, {}, 0) if type(value) not in SCALARS and has_lazy_part(value) else value


def has_lazy_part(value: Any) -> bool:
    """Most results have none. This examines each level of nesting at once, which is much faster than a recursion."""
    level = [value]
    for depth in range(MAX_DEPTH + 1):
        kinds = set(map(type, level))
        if not kinds.isdisjoint(LAZY_ITERATORS):
            return True
        inner: list[Any] = []
        for kind in kinds - SCALARS:
            parts = level if len(kinds) == 1 else [part for part in level if type(part) is kind]
            if depth:  # a cycle would multiply the parts of each level
                parts = list(dict(zip(map(id, parts), parts, strict=True)).values())
            inner += parts_of(kind, parts)
        if not (level := inner):
            break
    return False


def parts_of(kind: type, containers: list[Any]) -> Iterable[Any]:
    if issubclass(kind, dict):
        return itertools.chain.from_iterable(map(dict.values, containers))
    if issubclass(kind, (list, tuple)):
        return itertools.chain.from_iterable(containers)
    names = [field.name for field in dataclasses.fields(kind) if field.init] if dataclasses.is_dataclass(kind) else ()
    return [getattr(container, name, None) for name in names for container in containers]


def consume_part(part: Any, seen: dict[int, tuple[Any, Any]], depth: int) -> Any:
    """`seen` has each visited part and its replacement, because a part can be shared or contain itself."""
    kind: type = type(part)  # `isinstance` would count as a use of an unsaved value
    if id(part) in seen:
        return seen[id(part)][1]
    result = list_items(part) if kind in LAZY_ITERATORS else part
    seen[id(part)] = part, result
    if depth < MAX_DEPTH:
        changes: dict[Any, Any] = {}
        for name, item in items_of(result):
            if type(item) not in SCALARS and (consumed := consume_part(item, seen, depth + 1)) is not item:
                changes[name] = consumed
        if changes:
            result = replace_items(result, changes)
            seen[id(part)] = part, result
    return result


def list_items(iterator: Any) -> list[Any]:
    items = list(itertools.islice(iterator, MAX_ITEMS + 1))
    if len(items) > MAX_ITEMS:
        problem = BadValue("result", f"the {type(iterator).__name__} has over {MAX_ITEMS} items", "return fewer items")
        raise annotate_failure(problem, retryable=False)
    return items


def items_of(container: Any) -> Iterable[tuple[Any, Any]]:
    kind: type = type(container)
    if issubclass(kind, dict):
        return () if SCALARS.issuperset(map(type, container.values())) else container.items()
    if issubclass(kind, (list, tuple)):
        return () if SCALARS.issuperset(map(type, container)) else enumerate(container)
    if dataclasses.is_dataclass(kind):
        return [(field.name, getattr(container, field.name, None)) for field in dataclasses.fields(kind) if field.init]
    return ()


def replace_items(container: Any, changes: dict[Any, Any]) -> Any:
    if isinstance(container, dict):
        return {**container, **changes}
    if isinstance(container, list | tuple):
        return [changes.get(index, item) for index, item in enumerate(container)]
    copied = copy.copy(container)
    for name, item in changes.items():
        object.__setattr__(copied, name, item)  # the dataclass may be frozen
    return copied
