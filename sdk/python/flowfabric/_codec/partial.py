"""Puts placeholders into a typed value that was decoded without its omitted parts."""

import contextlib
import dataclasses
from typing import Any

from .decode import UNKNOWN, from_json, from_key, unknown_fields
from .encode import Json
from .models import is_model
from .omissions import MARKER, has_marker, omission_reason, replace_markers
from .renamed import is_same

Placeholders = dict[int, Any]  # by the ID of their marker


def ignores_omitted_parts(written: Json, annotation: Any, rest: Any) -> bool:
    """A model can have aliases and validators, so this decodes again with a value that no typed field accepts."""
    token = unknown_fields.set("ignore")
    try:
        with contextlib.suppress(Exception):
            return is_same(rest, from_json(replace_markers(written, [0, {MARKER: ""}]), annotation, ""))
        return False
    finally:
        unknown_fields.reset(token)


def insert_placeholders(read: Any, written: Any, placeholders: Placeholders) -> Any:
    """Changes `read` in place. If an omitted part can't be located in a container, the container becomes unusable."""
    if not has_marker(written):
        return read
    kind: Any = type(read)
    if omission_reason(written) is not None:
        return placeholders[id(written)]
    if getattr(kind, "__pydantic_root_model__", False):
        object.__setattr__(read, "root", insert_placeholders(read.root, written, placeholders))
        return read
    if isinstance(written, list):
        if isinstance(read, list | tuple) and has_same_positions(read, written):
            items = [insert_placeholders(*pair, placeholders) for pair in zip(read, written, strict=True)]
            return getattr(kind, "_make", kind)(items)
    elif isinstance(read, dict):
        key_type: Any = type(next(iter(read), ""))
        for name, part in written.items():
            if has_marker(part):
                key = from_key(name, key_type, "", UNKNOWN)
                read[key] = insert_placeholders(read.get(key), part, placeholders)
        return read
    elif (is_model(kind) or dataclasses.is_dataclass(kind)) and fill_record(read, written, placeholders):
        return read
    return first_placeholder(written, placeholders)


def has_same_positions(read: Any, written: list[Json]) -> bool:
    """A validator may have filtered or sorted the items."""
    pairs = zip(read, written, strict=False)
    return len(read) == len(written) and all(item is None for item, part in pairs if omission_reason(part) is not None)


def fill_record(read: Any, written: dict[str, Json], placeholders: Placeholders) -> bool:
    """Returns False if the record uses an omitted part under a name that none of its fields has."""
    kind: Any = type(read)
    names, extra = field_names(kind), read.model_extra if is_model(kind) else None
    parts = {key: part for key, part in written.items() if has_marker(part)}
    unknown = {key: part for key, part in parts.items() if key not in names and extra is None}
    if unknown and not ignores_omitted_parts(replace_markers(written, None) | unknown, kind, read):
        return False
    for key, part in parts.items():
        if name := names.get(key):
            object.__setattr__(read, name, insert_placeholders(getattr(read, name, None), part, placeholders))
        elif extra is not None:
            extra[key] = insert_placeholders(extra.get(key), part, placeholders)
    return True


def field_names(kind: Any) -> dict[str, str]:
    """Maps the keys in JSON to the names of the fields."""
    if not is_model(kind):
        return {field.name: field.name for field in dataclasses.fields(kind)}
    names = {name: name for name in kind.model_fields}
    for name, field in kind.model_fields.items():
        aliases = getattr(field.validation_alias, "choices", [field.validation_alias])
        names |= {alias: name for alias in aliases if isinstance(alias, str)}
    return names


def first_placeholder(written: Any, placeholders: Placeholders) -> Any:
    while omission_reason(written) is None:
        written = next(filter(has_marker, written.values() if isinstance(written, dict) else written))
    return placeholders[id(written)]
