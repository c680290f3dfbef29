"""Step results that JSON cannot hold, such as an HTTP response.

The step's effect has happened, so the step is saved with a marker in place of each such part. Only using one fails.
"""

import types
from collections.abc import Mapping
from typing import Any, NoReturn

from ..errors import BadValue
from .decode import from_json
from .encode import Json, to_json
from .values import json_text

MARKER = "$flowfabric.unsaved"
MAX_DEPTH = 8  # a part that is nested more deeply is replaced together with its container
ADVICE = "return a supported type from the step, and retry the run from that step"
USES = (
    "bool str format len iter contains getitem setitem call enter exit eq ne lt le gt ge hash int float index "
    "add radd sub rsub mul rmul truediv rtruediv or ror fspath"
)


class Unsaved:
    """Stands for a part of a step's result that was not saved. Any use of it raises `BadValue`."""

    __slots__ = ("_problem", "_where")

    def __init__(self, where: str, problem: str) -> None:
        self._where, self._problem = where, problem

    def __repr__(self) -> str:
        return f"<unsaved result of {self._where}>"

    def __getattribute__(self, name: str) -> Any:
        """`isinstance` reads `__class__`, so it is a use too. asyncio and debuggers probe other private names."""
        return reject(self) if name == "__class__" or not name.startswith("_") else object.__getattribute__(self, name)


def reject(unsaved: Unsaved, *_arguments: object, **_keywords: object) -> NoReturn:
    raise BadValue(unsaved._where, f"this value was not saved, because {unsaved._problem}", ADVICE)


for use in USES.split():
    setattr(Unsaved, f"__{use}__", reject)


def dump_partly(value: Any, where: str) -> str | None:
    """None if the value is lazy, such as a coroutine that was not awaited. Its effect has then not happened."""
    lazy: list[object] = []

    def convert(part: Any, depth: int) -> Json:
        try:
            written = to_json(part, where)
            json_text(written, where)
            return written
        except RecursionError:
            return {MARKER: "it is nested too deeply or contains itself"}
        except BadValue as error:
            problem = str(error).removeprefix(f"{error.field}: ").removesuffix(f": {error.advice}")
        kind: type = type(part)  # `isinstance` would count as a use of an unsaved value
        if kind in (types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType):
            lazy.append(part)
        elif depth < MAX_DEPTH and kind in (list, tuple):
            return [convert(item, depth + 1) for item in part]
        elif depth < MAX_DEPTH and issubclass(kind, Mapping) and all(type(key) is str for key in part):
            return {key: convert(item, depth + 1) for key, item in part.items()}
        return {MARKER: problem}

    text = json_text(convert(value, 0), where)
    return None if lazy or MARKER not in text else text


def load_partly(written: Json, annotation: Any, where: str) -> Any:
    """If the annotation describes a part that is missing, the whole result is unusable."""
    missing: list[Unsaved] = []

    def restore(part: Json, path: str) -> Any:
        if isinstance(part, dict) and part.keys() == {MARKER}:
            missing.append(Unsaved(path, part[MARKER]))
            return missing[-1]
        if isinstance(part, dict):
            return {key: restore(item, f"{path}[{key!r}]") for key, item in part.items()}
        return [restore(item, f"{path}[{i}]") for i, item in enumerate(part)] if isinstance(part, list) else part

    value = restore(written, where)
    try:
        return from_json(value, annotation, where)
    except Exception:
        if missing:
            return missing[0]
        raise
