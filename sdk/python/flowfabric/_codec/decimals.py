"""Keeps the type of a step's `Decimal` values where no annotation names it.

The step's `value_types` has an entry `[path, "Decimal"]` for each. In a path, None stands for every key or index.
"""

import dataclasses
import json
import types
import typing
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import Any

from ..errors import BadValue
from .decode import LISTS, MAPPINGS
from .encode import Json, has_written_decimal
from .omissions import MARKER

type Path = tuple[str | int | None, ...]

TYPE_NAME = "Decimal"
MAX_TYPES_BYTES = 48_000  # fits into 64 KiB when encrypted


def is_untyped(annotation: Any) -> bool:
    """Whether the annotation leaves the type of every item open, as `dict` and `list[dict[str, Any]]` do."""
    kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if kind is typing.Union:
        return all(choice is types.NoneType or is_untyped(choice) for choice in arguments)
    if kind is tuple or kind in LISTS:
        return all(item is ... or is_untyped(item) for item in arguments)
    if kind in MAPPINGS:
        return all(map(is_untyped, arguments[1:]))
    return kind is Any or kind is object or isinstance(kind, typing.TypeVar)


def list_decimals(value: Any, text: str, annotation: Any, where: str) -> list[Json]:
    """Call this after `value` was encoded as `text`. Without a Decimal, the value is not searched."""
    if not has_written_decimal.get():
        return []
    has_written_decimal.set(False)
    if not is_untyped(annotation):
        return []
    strings = list(find_strings(value, json.loads(text), ()))
    ambiguous = {pattern for path, is_decimal in strings if not is_decimal for pattern in patterns_of(path)}
    decimals = (path for path, is_decimal in strings if is_decimal)
    patterns = (next((one for one in patterns_of(path) if one not in ambiguous), path) for path in decimals)
    entries = [[list(pattern), TYPE_NAME] for pattern in dict.fromkeys(patterns)]
    if len(json.dumps(entries)) > MAX_TYPES_BYTES:
        problem = f"the result mixes strings with {len(entries)} Decimal values, which are too many to list"
        raise BadValue(where, problem, "add a return annotation that names their type")
    return entries


def patterns_of(path: Path) -> tuple[Path, Path]:
    """The paths that also match the siblings, or the same field of other rows. They keep the list short."""
    return (None,) * len(path), (None,) * (len(path) - 1) + path[-1:]


def find_strings(sent: Any, written: Json, path: Path) -> Iterator[tuple[Path, bool]]:
    """Yields the path of each string in the JSON, and whether it was a Decimal."""
    kind: type = type(sent)  # `isinstance` would count as a use of an unsaved value
    if type(written) is str:
        yield path, issubclass(kind, Decimal)
    elif type(written) is list:
        items = list(sent) if issubclass(kind, list | tuple | set | frozenset) else []
        for index, part in enumerate(written):
            yield from find_strings(items[index] if index < len(items) else None, part, (*path, index))
    elif type(written) is dict:
        fields: dict[str, Any] = {}
        if issubclass(kind, Mapping) and MARKER not in written:
            fields = dict(zip(written, sent.values(), strict=False))
        elif dataclasses.is_dataclass(kind):
            fields = {name: getattr(sent, name, None) for name in written}
        for name, part in written.items():
            yield from find_strings(fields.get(name), part, (*path, name))


def restore_decimals(written: Json, entries: Json) -> Any:
    """Changes `written` in place. Entries of other SDKs are ignored."""
    for entry in entries if isinstance(entries, list) else ():
        match entry:
            case [list() as path, name] if name == TYPE_NAME:
                written = restore_path(written, path)
    return written


def restore_path(part: Any, path: list[Any]) -> Any:
    if not path:
        return Decimal(part) if type(part) is str else part
    kind: type = type(part)
    if issubclass(kind, dict | list):
        names = part.keys() if issubclass(kind, dict) else range(len(part))
        for name in names if path[0] is None else [path[0]] if path[0] in names else []:
            part[name] = restore_path(part[name], path[1:])
    return part
