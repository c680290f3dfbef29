"""Warns of values that come back as plain JSON, because their annotation doesn't name their type."""

import contextlib
import dataclasses
import logging
import typing
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from .decimals import is_untyped

log = logging.getLogger("flowfabric")

JSON_TYPES = (str, int, float, list, dict)
ADVICE = "Add a type annotation that names this type. Type variables of functions and base classes are not resolved."
MAX_WARNINGS = 1024

warned: set[str] = set()


def asks_for_json(annotation: Any) -> bool:
    """With an annotation such as `str` or `list[str]`, the conversion of a UUID is intended."""
    if arguments := typing.get_args(annotation):
        return all(map(asks_for_json, arguments))
    return annotation in (str, int, float, bool, type(None), ...)


def fields_of(value: Any) -> list[Any]:
    if dataclasses.is_dataclass(value):
        return [getattr(value, field.name, None) for field in dataclasses.fields(value) if field.init]
    return list(value) if isinstance(value, tuple) else []


def find_lost_type(sent: Any, read: Any, keeps_decimals: bool) -> str | None:
    """Describes the first part that has lost its type. A tuple that becomes a list doesn't count."""
    with contextlib.suppress(Exception):  # this is much faster than the search, but a class can override it
        if (sent == read) is True:
            return None
    seen: set[int] = set()  # a __post_init__ can create a cycle
    parts = [(sent, read)]  # not recursive, because a value can be nested as deeply as the stack allows
    while parts:
        sent, read = parts.pop()
        if type(read) is dict and isinstance(sent, Mapping):
            if keeps_decimals and any(isinstance(key, Decimal) and key not in read for key in sent):
                return "Decimal becomes str"  # only values keep that type
            parts += [*zip(sent, read, strict=False), *zip(sent.values(), read.values(), strict=False)]
        elif type(read) in (list, tuple) and type(sent) in (list, tuple):
            parts += zip(sent, read, strict=False)
        elif type(read) is type(sent):
            parts += [] if id(read) in seen else zip(fields_of(sent), fields_of(read), strict=False)
            seen.add(id(read))
        elif keeps_decimals and isinstance(sent, Decimal):
            continue
        elif type(read) in JSON_TYPES and sent is not None and sent != read:
            return f"{type(sent).__name__} becomes {type(read).__name__}"
    return None


def warn_of_lost_type(sent: Any, read: Any, annotation: Any, where: str, keeps_decimals: bool = False) -> None:
    """Warns once for each place."""
    if sent is read or where in warned or len(warned) >= MAX_WARNINGS:
        return
    with contextlib.suppress(Exception):  # a comparison that fails must not fail finished work
        change = find_lost_type(sent, read, False)
        if change and keeps_decimals and is_untyped(annotation):
            change = find_lost_type(sent, read, True)
        if change and not asks_for_json(annotation):
            warned.add(where)
            log.warning("%s: a value changes its type when it is stored (%s). %s", where, change, ADVICE)
