"""Results of steps and runs that JSON cannot hold, such as an HTTP response.

The effect has happened, so the result is saved with a marker in place of each such part. Only using one fails.
"""

import contextlib
import dataclasses
import functools
import inspect
import logging
import sys
import types
from collections.abc import Coroutine, Mapping
from typing import Any, NoReturn

from ..errors import BadValue, StepFailed, WouldChange
from .decode import from_json, unknown_fields
from .encode import Json, to_json
from .omissions import MARKER, is_listed, omission_reason, replace_markers
from .renamed import is_same
from .values import dump_json, dump_step, json_text

MAX_DEPTH = 8  # a part that is nested more deeply is replaced together with its container
LAZY_TYPES = (types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType, map, filter)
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


class OmittedKey(BadValue, KeyError):
    __str__ = BaseException.__str__  # KeyError would quote the message


class OmittedKeyOfChild(OmittedKey, BadChildValue):
    pass


for error_class in BadChildValue, OmittedKey, OmittedKeyOfChild:
    error_class.__name__ = "BadValue"  # the type under which a failure is stored


class IncompleteDict(dict[str, Any]):
    """Lacks the keys that another SDK omitted. Looking one up raises a `KeyError` that is also a `BadValue`."""

    omitted: Mapping[str, Unsaved] = {}

    def __missing__(self, key: str) -> NoReturn:
        if key not in self.omitted:
            raise KeyError(key)
        problem = error_of_use(self.omitted[key])
        kind = OmittedKeyOfChild if isinstance(problem, StepFailed) else OmittedKey
        error = kind.__new__(kind, *problem.args)
        vars(error).update(vars(problem))
        raise error

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


def error_of_use(unsaved: Unsaved) -> BadValue:
    problem = BadValue(unsaved._where, f"this value was not saved, because {unsaved._problem}", unsaved._advice)
    return BadChildValue(problem) if type(unsaved) is UnsavedOfChild else problem


def reject(unsaved: Unsaved, *_arguments: object, **_keywords: object) -> NoReturn:
    raise error_of_use(unsaved)


for use in USES.split():
    setattr(Unsaved, f"__{use}__", reject)


def dump_result(
    value: Any, where: str, annotation: Any, *, ends_run: bool = False, keeps_decimals: bool = False
) -> str:
    """Still rejects a value that its annotation would change, and a lazy one, whose effect has not happened."""
    try:
        return (dump_json if ends_run else dump_step)(value, where, annotation, keeps_decimals)
    except WouldChange:
        raise
    except Exception as error:
        omitted: list[tuple[str, type]] = []
        written = mark_unsavable(value, where, omitted)
        if not omitted or any(kind in LAZY_TYPES for _, kind in omitted) or has_unawaited_coroutine(value):
            raise
        if ends_run and any(hasattr(kind, "add_done_callback") for _, kind in omitted):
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
    log.warning("the result of %s was not saved, and using it raises BadValue (%s)", path, problem)


def load_partly(written: Json, annotation: Any, where: str, kind: type[Unsaved] = Unsaved) -> Any:
    """If the annotation describes a part that has a marker, the whole result is unusable.

    A part that TypeScript left null or absent is decoded in that form, so an optional field gets `None` or its default.
    """
    missing: list[Unsaved] = []
    listed: list[Unsaved] = []

    def restore(part: Json, path: str) -> Any:
        if (reason := omission_reason(part)) is not None:
            (listed if is_listed(part) else missing).append(kind(path, reason))
            return None if is_listed(part) else missing[-1]
        if isinstance(part, dict):
            fields = {key: restore(item, f"{path}[{key!r}]") for key, item in part.items()}
            return {key: item for key, item in fields.items() if not is_listed(part[key])}
        return [restore(item, f"{path}[{i}]") for i, item in enumerate(part)] if isinstance(part, list) else part

    value = restore(written, where)
    try:
        read = from_json(value, annotation, where)
    except Exception:
        if not missing and not (listed and kind is UnsavedOfChild):
            raise
        with contextlib.suppress(Exception):
            rest = from_json(replace_markers(written, None), annotation, where)
            if ignores_omitted_parts(written, annotation, rest):
                return rest
        return [*missing, *listed][0]
    if is_listed(written) and (read is not None or annotation in (Any, object)):
        return listed[0]  # the annotation doesn't ask for None
    if listed:
        warn_of_absence(listed[0]._where, listed[0]._problem)
    return guard_omitted_keys(read, written, where, kind)


@functools.lru_cache(maxsize=1024)
def warn_of_absence(path: str, problem: str) -> None:
    log.warning("%s was not saved, so it is absent, None or its field's default (%s)", path, problem)


def ignores_omitted_parts(written: Json, annotation: Any, rest: Any) -> bool:
    """A model can have aliases and validators, so this decodes again with a value that no typed field accepts."""
    token = unknown_fields.set("ignore")
    try:
        return is_same(rest, from_json(replace_markers(written, [0, {MARKER: ""}]), annotation, ""))
    finally:
        unknown_fields.reset(token)


def guard_omitted_keys(read: Any, written: Json, path: str, kind: type[Unsaved]) -> Any:
    """Replaces each dict in which TypeScript or Go omitted a key with an `IncompleteDict`."""
    if type(read) is list and isinstance(written, list) and len(read) == len(written):
        return [guard_omitted_keys(item, written[i], f"{path}[{i}]", kind) for i, item in enumerate(read)]
    if type(read) is not dict or not isinstance(written, dict):
        return read
    reasons = {key: omission_reason(part) for key, part in written.items() if is_listed(part) or type(part) is list}
    omitted = {key: kind(f"{path}[{key!r}]", reason) for key, reason in reasons.items() if reason is not None}
    present = (key for key in read if key not in omitted)
    rest = {key: guard_omitted_keys(read[key], written.get(key), f"{path}[{key!r}]", kind) for key in present}
    if not omitted:
        return rest
    if dumper := getattr(sys.modules.get("yaml"), "SafeDumper", None):  # it rejects unknown subclasses
        dumper.add_representer(IncompleteDict, dumper.represent_dict)
    incomplete = IncompleteDict(rest)
    incomplete.omitted = omitted
    return incomplete
