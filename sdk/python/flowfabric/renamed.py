"""Tells that a field of a model of pydantic was renamed: it ignores the kept member, and takes a default instead."""

import dataclasses
from collections.abc import Iterator
from typing import Any, NamedTuple

from .models import is_model


class Ignored(NamedTuple):
    members: dict[str, Any]
    name: str
    where: str
    beside_default: bool  # a field of that model has got no member


def ignored_in(kept: Any, read: Any, where: str) -> Iterator[Ignored]:
    """kept: JSON. read: what has become of it."""
    if isinstance(kept, list) and isinstance(read, list | tuple):
        for i, pair in enumerate(zip(kept, read, strict=False)):
            yield from ignored_in(*pair, f"{where}[{i}]")
    elif not isinstance(kept, dict):
        return
    elif isinstance(read, dict):
        for (key, item), value in zip(kept.items(), read.values(), strict=False):
            yield from ignored_in(item, value, f"{where}[{key!r}]")
    elif dataclasses.is_dataclass(read):
        for name, item in kept.items():
            yield from ignored_in(item, getattr(read, name, None), f"{where}.{name}")
    elif is_model(type(read)) and not reads_its_own_way(type(read)):
        yield from ignored_by_model(kept, read, where)


def ignored_by_model(kept: dict[str, Any], model: Any, where: str) -> Iterator[Ignored]:
    fields = type(model).model_fields
    takes_default = bool(fields.keys() - model.model_fields_set)
    known = {spelling: name for name, field in fields.items() for spelling in spellings(name, field)}
    for name, item in kept.items():
        if name in known:
            yield from ignored_in(item, getattr(model, known[name]), f"{where}.{name}")
        elif name not in (model.model_extra or ()):
            yield Ignored(kept, name, f"{where}.{name}", takes_default)


def spellings(name: str, field: Any) -> list[Any]:
    aliases = getattr(field.validation_alias, "choices", [field.validation_alias])
    return [name, field.alias, *(getattr(alias, "path", [alias])[0] for alias in aliases)]


def reads_its_own_way(kind: Any) -> bool:
    """A validator may use members that no field names; a RootModel has no members of its own."""
    own = kind.__pydantic_decorators__
    validators = [*own.model_validators.values(), *own.field_validators.values()]
    return kind.__pydantic_root_model__ or any(validator.info.mode != "after" for validator in validators)
