"""Warns of values that come back as plain JSON, because their annotation doesn't name their type."""

import logging
import typing
from collections.abc import Mapping
from typing import Any

from .decode import LISTS, MAPPINGS

log = logging.getLogger("flowfabric")

JSON_TYPES = (str, int, float, list, dict)
UNTYPED = (Any, object, tuple, *LISTS, *MAPPINGS)
MAX_WARNINGS = 1024

warned: set[str] = set()


def has_type_variable(annotation: Any) -> bool:
    return isinstance(annotation, typing.TypeVar) or any(map(has_type_variable, typing.get_args(annotation)))


def has_untyped_part(annotation: Any) -> bool:
    if arguments := typing.get_args(annotation):
        return any(map(has_untyped_part, arguments))
    return isinstance(annotation, typing.TypeVar) or (typing.get_origin(annotation) or annotation) in UNTYPED


def find_lost_type(sent: Any, read: Any) -> str | None:
    """Describes the first part that has lost its type. A tuple that becomes a list doesn't count."""
    parts = [(sent, read)]  # not recursive, because a value can be nested as deeply as the stack allows
    while parts:
        sent, read = parts.pop()
        if type(read) is dict and isinstance(sent, Mapping):
            parts += [*zip(sent, read, strict=False), *zip(sent.values(), read.values(), strict=False)]
        elif type(read) in (list, tuple) and type(sent) in (list, tuple):
            parts += zip(sent, read, strict=False)
        elif type(read) in JSON_TYPES and sent is not read and sent != read:
            return f"{type(sent).__name__} becomes {type(read).__name__}"
    return None


def warn_of_lost_type(sent: Any, read: Any, where: str, advice: str) -> None:
    """Warns once for each place."""
    if where not in warned and len(warned) < MAX_WARNINGS and (change := find_lost_type(sent, read)):
        warned.add(where)
        log.warning("%s: a value changes its type when it is stored (%s). %s", where, change, advice)
