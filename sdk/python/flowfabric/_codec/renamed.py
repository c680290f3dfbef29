"""Tells that a field of a model of pydantic was renamed: it ignores the kept member, and takes a default instead.

Aliases and validators let a model read members that none of its fields names. So a member counts as ignored only when
the value is read the same without it.
"""

import dataclasses
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any

from .encode import UNCHANGED, Json, to_json, write_key
from .models import dump_models, is_model

type Path = tuple[str | None, ...]  # names of members; None is every item of a list, in whatever order
type Read = Callable[[Json], Any]

TRIES_MAX = 100  # members that are left out one by one; each try reads the whole value


def without_ignored(kept: Json, value: Any, read: Read) -> Json:
    """value: what read has made of kept."""
    unknown = lacking(kept, members_of(shape_of(value)), "")
    return without(kept, ignored_among(list(unknown), kept, value, read))


def renamed_member(kept: Json, value: Any, read: Read, where: str) -> str:
    """The first ignored member beside a field that has got none; empty: there is no such member."""
    shape = shape_of(value)
    unknown = lacking(kept, members_of(shape), where)
    unfilled = Counter(path[:-1] for path in lacking(shape, members_of(kept), where))
    if not any(unfilled[path[:-1]] for path in unknown):
        return ""
    ignored = ignored_among(list(unknown), kept, value, read)
    unfilled.subtract(path[:-1] for path in unknown.keys() - ignored)  # each has filled a field of another name
    return next((unknown[path] for path in ignored if unfilled[path[:-1]] > 0), "")


def ignored_among(paths: list[Path], kept: Json, value: Any, read: Read) -> list[Path]:
    def are_ignored(some: list[Path]) -> bool:
        try:
            return is_same(value, read(without(kept, some)))
        except Exception:  # a validator that misses a member raises what it likes
            return False

    if not paths or are_ignored(paths):
        return paths
    ignored: list[Path] = []
    for path in paths if len(paths) <= TRIES_MAX else ():
        if are_ignored([*ignored, path]):
            ignored.append(path)
    return ignored


# ---- members of JSON ----


def walk(value: Json, where: str, path: Path = ()) -> Iterator[tuple[Path, str]]:
    if isinstance(value, dict):
        for name, item in value.items():
            yield (*path, name), f"{where}.{name}"
            if isinstance(item, dict | list):
                yield from walk(item, f"{where}.{name}", (*path, name))
    elif isinstance(value, list):
        yield (*path, None), where
        for i, item in enumerate(value):
            if isinstance(item, dict | list):
                yield from walk(item, f"{where}[{i}]", (*path, None))


def members_of(value: Json) -> set[Path]:
    return {(), *(path for path, _ in walk(value, ""))}


def lacking(value: Json, others: set[Path], where: str) -> dict[Path, str]:
    """Its outermost members that are not among the others, each with the first place where it stands."""
    found: dict[Path, str] = {}
    for path, place in walk(value, where):
        if path not in others and path[:-1] in others and path[-1] is not None:
            found.setdefault(path, place)
    return found


def without(value: Json, paths: Collection[Path]) -> Json:
    gone = set(paths)

    def copy(part: Json, path: Path) -> Json:
        if isinstance(part, dict):
            return {name: copy(item, (*path, name)) for name, item in part.items() if (*path, name) not in gone}
        return [copy(item, (*path, None)) for item in part] if isinstance(part, list) else part

    return copy(value, ()) if gone else value


# ---- values that were read ----


def has_model(value: Any) -> bool:
    if type(value) in UNCHANGED:
        return False
    if isinstance(value, Mapping):
        return any(map(has_model, value.values()))
    if isinstance(value, list | tuple | set | frozenset):
        return any(map(has_model, value))
    if dataclasses.is_dataclass(value):
        return any(has_model(getattr(value, field.name)) for field in dataclasses.fields(value) if field.init)
    return is_model(type(value))


def shape_of(value: Any) -> Json:
    """Its JSON, whether or not its models would read that again."""
    if is_model(type(value)):
        return value.model_dump(mode="json", by_alias=True, round_trip=True, warnings=False)
    if isinstance(value, Mapping):
        return {write_key(key): shape_of(item) for key, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        kind, *others = set(map(type, value)) or [list]
        models = dump_models(list(value), kind, warnings=False) if is_model(kind) and not others else None
        return models or [*map(shape_of, value)]
    return to_json(value, "")


def is_same(one: Any, other: Any) -> bool:
    if type(one) is not type(other):
        return False
    if is_model(type(one)):
        return is_same(state_of(one), state_of(other))
    if dataclasses.is_dataclass(one):
        names = {field.name for field in dataclasses.fields(one)} | getattr(one, "__dict__", {}).keys()
        return all(is_same(getattr(one, name, None), getattr(other, name, None)) for name in names)
    if isinstance(one, dict):
        return one.keys() == other.keys() and all(is_same(item, other[key]) for key, item in one.items())
    if isinstance(one, list | tuple):
        return len(one) == len(other) and all(map(is_same, one, other, strict=True))
    return bool(one == other)


def state_of(model: Any) -> tuple[Any, ...]:
    """Without what a default_factory has made, such as an id: that differs each time."""
    made = {name for name, field in type(model).model_fields.items() if field.default_factory} - model.model_fields_set
    fields = {name: item for name, item in vars(model).items() if name not in made}
    return fields, model.model_fields_set, model.model_extra, model.__pydantic_private__
