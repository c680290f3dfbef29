"""Results of steps and runs that JSON cannot hold, such as an HTTP response.

The effect has happened, so the result is saved with a marker in place of each such part. Only using one fails.
"""

import contextlib
import dataclasses
import functools
import inspect
import logging
import types
from collections.abc import Coroutine, Mapping
from typing import Any, NoReturn

from ..errors import BadValue, StepFailed, WouldChange
from .decode import from_json
from .encode import Json, to_json
from .omissions import LISTED, MARKER, omission_reason, replace_markers
from .partial import ignores_omitted_parts, insert_placeholders
from .values import dump_json, dump_step, json_text

MAX_DEPTH = 8  # a part that is nested more deeply is replaced together with its container
LAZY_TYPES = (types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType)
ADVICE = "return a supported type from the step or task, and run it again"
USES = (
    "bool str format len iter contains getitem setitem call enter exit eq ne lt le gt ge hash int float index "
    "add radd sub rsub mul rmul truediv rtruediv or ror fspath"
)

log = logging.getLogger("flowfabric")


class Unsaved:
    """Stands for a part of a result that was not saved. Any use of it raises `BadValue`."""

    __slots__ = ("_problem", "_where")
    _advice = ADVICE

    def __init__(self, where: str, problem: str) -> None:
        self._where, self._problem = where, problem

    def __repr__(self) -> str:
        return f"<unsaved result of {self._where.removeprefix('result of ')}>"

    def __getattribute__(self, name: str) -> Any:
        """`isinstance` reads `__class__`, so it is a use too. asyncio and debuggers probe other private names."""
        return reject(self) if name == "__class__" or not name.startswith("_") else object.__getattribute__(self, name)


class UnsavedOfChild(Unsaved):
    __slots__ = ()


class BadChildValue(BadValue, StepFailed):
    """A parent's fallback for a failed child also applies to a child's result that can't be read."""

    def __init__(self, problem: BadValue) -> None:
        StepFailed.__init__(self, problem.field, str(problem), "BadValue")
        vars(self).update(vars(problem))
        self.args = problem.args


BadChildValue.__name__ = "BadValue"  # the type under which a failure is stored


def error_of_use(unsaved: Unsaved) -> BadValue:
    problem = BadValue(unsaved._where, f"this value was not saved, because {unsaved._problem}", unsaved._advice)
    return BadChildValue(problem) if type(unsaved) is UnsavedOfChild else problem


def reject(unsaved: Unsaved, *_arguments: object, **_keywords: object) -> NoReturn:
    raise error_of_use(unsaved)


for use in USES.split():
    setattr(Unsaved, f"__{use}__", reject)


def dump_result(value: Any, where: str, annotation: Any, *, ends_run: bool = False) -> str:
    """Still rejects a value that its annotation would change, and a lazy one, whose effect has not happened."""
    try:
        return (dump_json if ends_run else dump_step)(value, where, annotation)
    except WouldChange:
        raise
    except Exception as error:
        omitted: list[tuple[str, type]] = []
        written = mark_unsavable(value, where, omitted)
        if not omitted or any(kind in LAZY_TYPES for _, kind in omitted) or has_unawaited_coroutine(value):
            raise
        if ends_run and any(kind in (map, filter) or hasattr(kind, "add_done_callback") for _, kind in omitted):
            raise  # completing would abandon the work, as after `return asyncio.gather(…)` without await
        warn_of_omission(omitted[0][0].removeprefix("result of "), str(error))
        return json_text(written, where)


def has_unawaited_coroutine(value: Any) -> bool:
    """Also searches the containers that are omitted as a whole, such as a dataclass or a dict with integer keys."""
    parts: list[Any] = [value]
    seen: dict[int, object] = {}
    while parts:
        part = parts.pop()
        kind: type = type(part)
        if id(part) in seen:
            continue
        seen[id(part)] = part
        has_started = kind is types.CoroutineType and inspect.getcoroutinestate(part) != inspect.CORO_CREATED
        if issubclass(kind, Coroutine) and not has_started:  # libraries such as aiohttp have their own classes
            return True
        with contextlib.suppress(Exception):  # a subclass may fail to iterate
            if issubclass(kind, dict):
                parts.extend(part.values())
            elif issubclass(kind, list | tuple | set | frozenset):
                parts.extend(part)
            elif dataclasses.is_dataclass(kind):
                parts.extend(getattr(part, field.name) for field in dataclasses.fields(part) if field.init)
    return False


def mark_unsavable(part: Any, path: str, omitted: list[tuple[str, type]], depth: int = 0) -> Json:
    """Appends the path and the type of each replaced part to `omitted`."""
    try:
        written = to_json(part, path)
        json_text(written, path)
        return written
    except RecursionError:
        problem, depth = "it is nested too deeply or contains itself", MAX_DEPTH
    except Exception as error:
        problem = describe_problem(error)
    kind: type = type(part)  # `isinstance` would count as a use of an unsaved value
    if depth < MAX_DEPTH and kind in (list, tuple):
        return [mark_unsavable(item, f"{path}[{i}]", omitted, depth + 1) for i, item in enumerate(part)]
    if depth < MAX_DEPTH and issubclass(kind, Mapping) and all(type(key) is str for key in part):
        return {key: mark_unsavable(item, f"{path}[{key!r}]", omitted, depth + 1) for key, item in part.items()}
    omitted.append((path, kind))
    return {MARKER: problem}


def describe_problem(error: Exception) -> str:
    if isinstance(error, BadValue):
        return str(error).removeprefix(f"{error.field}: ").removesuffix(f": {error.advice}")
    return f"converting it raised {error!r}"


@functools.lru_cache(maxsize=1024)  # a step that always returns a response would otherwise flood the log
def warn_of_omission(path: str, problem: str) -> None:
    advice = "If it is lazy, such as a map or a future, consume it before you return."
    log.warning("the result of %s was not saved, and using it raises BadValue (%s). %s", path, problem, advice)


def load_partly(written: Json, annotation: Any, where: str, kind: type[Unsaved] = Unsaved) -> Any:
    """If the annotation describes a part that is missing, the whole result is unusable.

    The exception is a part that TypeScript left null or absent, if the annotation accepts the result in that form.
    """
    missing: list[Unsaved] = []
    listed: dict[int, Unsaved] = {}  # by the ID of the marker

    def restore(part: Json, path: str) -> Any:
        if (reason := omission_reason(part)) is not None:
            missing.append(kind(path, reason))
            if isinstance(part, dict) and LISTED in part:
                listed[id(part)] = missing[-1]
            return missing[-1]
        if isinstance(part, dict):
            return {key: restore(item, f"{path}[{key!r}]") for key, item in part.items()}
        return [restore(item, f"{path}[{i}]") for i, item in enumerate(part)] if isinstance(part, list) else part

    value = restore(written, where)
    try:
        return from_json(value, annotation, where)
    except Exception:
        if not missing:
            raise
    with contextlib.suppress(Exception):
        rest = from_json(replace_markers(written, None), annotation, where)
        if ignores_omitted_parts(written, annotation, rest):
            return rest
        if len(listed) == len(missing):
            return insert_placeholders(rest, written, listed)
    return missing[0]
