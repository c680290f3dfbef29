"""Finds the omitted parts of a result, which each SDK marks in its own way."""

from typing import Any

MARKER = "$flowfabric.unsaved"
GO_MARKER = "$flowfabric.unstorable"
MARKER_PREFIX = "$flowfabric.uns"  # of both
LISTED = "$flowfabric.listed"  # never stored; in a marker that stands for an entry of TypeScript's types


def omission_reason(part: object) -> str | None:
    """Returns None unless the part is a marker."""
    match part:
        case dict() if part.keys() == {MARKER} or part.keys() == {MARKER, LISTED}:
            return str(part[MARKER])
        case [0, dict() as inner] if inner.keys() == {GO_MARKER}:
            return str(inner[GO_MARKER])
    return None


def has_marker(value: object) -> bool:
    parts = [value]
    while parts:
        part = parts.pop()
        if omission_reason(part) is not None:
            return True
        if isinstance(part, dict | list):
            parts += part.values() if isinstance(part, dict) else part
    return False


def replace_markers(value: Any, substitute: Any) -> Any:
    """Returns a copy. If the substitute is None, an omitted field is removed."""
    if omission_reason(value) is not None:
        return substitute
    if isinstance(value, dict):
        names = [name for name in value if substitute is not None or omission_reason(value[name]) is None]
        return {name: replace_markers(value[name], substitute) for name in names}
    return [replace_markers(item, substitute) for item in value] if isinstance(value, list) else value


def is_listed(part: object) -> bool:
    return isinstance(part, dict) and part.keys() == {MARKER, LISTED}


def mark_listed_omissions(value: Any, types: object) -> Any:
    """TypeScript leaves such parts null or absent, and lists their paths in the types beside the value."""
    for entry in types if isinstance(types, list) else ():
        match entry:
            case [[*_, str()], "omitted", str() as reason] if reason.startswith("a function "):
                pass  # a method is not data, so it stays absent
            case [list() as path, "omitted", reason]:
                value = mark_path(value, path, reason)
    return value


def mark_path(value: Any, path: list[Any], reason: str) -> Any:
    """Changes the value in place. In a path, None stands for every index."""
    if not path:
        return {MARKER: reason, LISTED: True} if value is None else value
    name, rest = path[0], path[1:]
    if isinstance(value, dict) and isinstance(name, str) and (name in value or not rest):
        value[name] = mark_path(value.get(name), rest, reason)
    elif isinstance(value, list) and name is None:
        value[:] = [mark_path(item, rest, reason) for item in value]
    elif isinstance(value, list) and isinstance(name, int) and 0 <= name < len(value):
        value[name] = mark_path(value[name], rest, reason)
    return value
