"""The arguments of a function as one JSON object, and what it returns."""

import annotationlib
import base64
import functools
import inspect
import os
import pathlib
import re
import types
import typing
import uuid
from collections.abc import Callable, Collection, Mapping
from json.encoder import encode_basestring
from typing import Any

from .._util.celery_habits import OPTION_ADVICE
from ..errors import BadValue
from .decode import TEXTS, from_foreign_json, from_json, unknown_fields
from .encode import PLAIN, Json
from .lost_types import warn_of_lost_type
from .values import encode_value, json_text

TASK_AS_TYPE = r"""(['"]|not |type )(GuardedAsync)?Task\b"""  # as in Python's own messages

# Functions of the standard library that have no annotations, by module and name.
GIVES: dict[tuple[str, str], type] = {
    **{("uuid", f"uuid{version}"): uuid.UUID for version in range(1, 9)},
    (os.urandom.__module__, "urandom"): bytes,
    ("secrets", "token_bytes"): bytes,
    (pathlib.Path.read_bytes.__module__, "read_bytes"): bytes,
}
PLAIN_ENCODERS: dict[type, Callable[[Any], str]] = {
    bool: {False: "false", True: "true"}.__getitem__,
    int: repr,
    str: encode_basestring,
}
KNOWN_MODULES = {module for module, _ in GIVES}
RUN_OPTIONS = ("key", "queue", "priority", "delay", "tags", "debounce", "on_conflict")  # often passed to submit


def annotated(function: Callable[..., Any]) -> Callable[..., Any]:
    """What has the annotations of a partial, or of an object that is called."""
    while isinstance(function, functools.partial):
        function = function.func
    return function if isinstance(function, type) or inspect.isroutine(function) else type(function).__call__


def return_type(function: Callable[..., Any]) -> Any:
    """Any where nothing is said: the value is then what its JSON says."""
    if type(function) is types.FunctionType and function.__module__ not in KNOWN_MODULES:
        written = written_annotations(function).get("return", Any)
        if written is Any or type(written) is type:  # called for every step, and resolving annotations is slow
            return written
    function = annotated(function)
    if isinstance(function, type):
        return function
    owner = getattr(function, "__self__", None)
    if isinstance(owner, type) and owner in TEXTS:  # datetime.now, Path.cwd
        return owner
    known = GIVES.get((getattr(function, "__module__", ""), getattr(function, "__name__", "")))
    return known or hints_of(function, ["return"]).get("return", Any)


def written_annotations(function: Callable[..., Any]) -> dict[str, Any]:
    """Names that are not defined yet become forward references, instead of raising NameError."""
    return annotationlib.get_annotations(function, format=annotationlib.Format.FORWARDREF)


def hints_of(function: Callable[..., Any], names: Collection[str]) -> dict[str, Any]:
    """Only these are read: others may name what is imported for type checkers alone."""
    written = written_annotations(function)
    wanted = types.SimpleNamespace(__annotations__={name: written[name] for name in names if name in written})
    inner = inspect.unwrap(function)
    variables = {one.__name__: one for one in getattr(inner, "__type_params__", ())}
    try:
        return typing.get_type_hints(wanted, getattr(inner, "__globals__", {}), variables, include_extras=True)
    except NameError as problem:
        name = getattr(function, "__qualname__", str(function))
        advice = "import that name at run time, outside `if TYPE_CHECKING`"
        raise BadValue(name, f"cannot resolve a type annotation ({problem})", advice) from None


def parameters_of(function: Callable[..., Any]) -> list[inspect.Parameter]:
    """Annotations may name classes that are defined further down: they are not read here."""
    return list(inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF).parameters.values())


class Signature:
    """Of a handler, without its first parameter, the task."""

    def __init__(self, function: Callable[..., Any], name: str) -> None:
        self.function = function
        self.name = name
        parameters = parameters_of(function)
        if not parameters or parameters[0].kind not in (
            inspect.Parameter.POSITIONAL_ONLY,
            inspect.Parameter.POSITIONAL_OR_KEYWORD,
        ):
            raise BadValue(
                name,
                "the first parameter of a task function must be the Task",
                f"define it as def {name}(task: Task, …)",
            )
        self.inner = inspect.Signature(parameters[1:])
        usual = all(parameter.kind is inspect.Parameter.POSITIONAL_OR_KEYWORD for parameter in parameters)
        self._names = [parameter.name for parameter in parameters[1:]] if usual else None

    @functools.cached_property
    def hints(self) -> dict[str, Any]:
        is_wrapper = hasattr(self.function, "__wrapped__")  # has the annotations of what it wraps
        hints = hints_of(self.function if is_wrapper else annotated(self.function), self.inner.parameters)
        found = {}
        for parameter in self.inner.parameters.values():
            hint: Any = hints.get(parameter.name, Any)
            if parameter.kind is inspect.Parameter.VAR_POSITIONAL:
                hint = types.GenericAlias(tuple, (hint, ...))
            if parameter.kind is inspect.Parameter.VAR_KEYWORD:
                hint = types.GenericAlias(dict, (str, hint))
            found[parameter.name] = hint
        return found

    @functools.cached_property
    def _plain_types(self) -> tuple[Any, ...] | None:
        """The parameters' types, if all of them are stored as they are and can be passed by position."""
        if not self._names:
            return None
        kinds = tuple(self.hints.values())
        return kinds if all(type(kind) is type and kind in PLAIN for kind in kinds) else None

    @functools.cached_property
    def _plain_template(self) -> str:
        return "{" + ",".join(f"{encode_basestring(name)}:%s" for name in self.hints) + "}"

    @functools.cached_property
    def returns(self) -> Any:
        return return_type(self.function)

    def pack(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> str:
        return base64.b64encode(self.pack_json(args, kwargs).encode()).decode()

    def pack_json(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> str:
        """Also checks that they will fit when they are read again."""
        if args and not kwargs and tuple(map(type, args)) == self._plain_types:  # nothing to convert or check
            try:
                text = self._plain_template % tuple([PLAIN_ENCODERS[type(arg)](arg) for arg in args])
                text.encode()
                return text
            except ValueError:  # an unpaired surrogate or too many digits, which json_text explains
                pass
        given = self._bind(args, kwargs).items()
        bound = {name: value for name, value in given if value is not None or not self._is_implicitly_optional(name)}
        written = {name: encode_value(value, f"{self.name}.{name}") for name, value in bound.items()}
        data = json_text(written, self.name)  # first: a __post_init__ may change what it is given
        for name, value in bound.items():
            read = from_json(written[name], self.hints[name], f"{self.name}.{name}", value)
            warn_of_lost_type(value, read, self.hints[name], f"{self.name}.{name}")
        return data

    def _is_implicitly_optional(self, name: str) -> bool:
        """As in `user: int = None`. A worker would reject null, but supplies the default for an omitted argument."""
        if self.inner.parameters[name].default is None:
            try:
                from_json(None, self.hints[name], name)
            except BadValue:
                return True
        return False

    def _bind(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> Mapping[str, Any]:
        if self._names and len(args) == len(self._names) and not kwargs:
            return dict(zip(self._names, args, strict=True))
        try:
            return self.inner.bind(*args, **kwargs).arguments
        except TypeError as problem:
            first = parameters_of(self.function)[0].name
            advice = f"pass ({', '.join(self.inner.parameters)}) and leave out {first}, which the worker supplies"
            if first != "task" and (first in kwargs or len(args) + len(kwargs) == len(self.inner.parameters) + 1):
                advice += f". {self._missing_task_advice(first)}"
            for option in sorted(kwargs.keys() & OPTION_ADVICE.keys() - self.inner.parameters.keys()):
                advice = OPTION_ADVICE[option]
            for option in RUN_OPTIONS:
                if option in kwargs and option not in self.inner.parameters:
                    advice = f"to set the run's {option}, use {self.name}.options({option}=…).submit(…)"
            raise BadValue(self.name, str(problem), advice) from None

    def _missing_task_advice(self, first: str) -> str:
        parameters = ", ".join(["task", first, *self.inner.parameters])
        return f"If {first} is not meant to be the Task, write def {self.name}({parameters})"

    def explain_misused_task(self, problem: BaseException) -> None:
        """Extends Python's message if the function seems to have used the Task as its first input."""
        message = problem.args[0] if type(problem) in (TypeError, AttributeError) and problem.args else None
        if isinstance(message, str) and re.search(TASK_AS_TYPE, message):
            first = parameters_of(self.function)[0]
            if "task" not in f"{first.name} {first.annotation}".lower():
                problem.args = (f"{message}. {self._missing_task_advice(first.name)}", *problem.args[1:])

    def unpack(self, packed: Json) -> tuple[tuple[Any, ...], dict[str, Any]]:
        if type(packed) is dict and [*packed] == self._names:
            args = tuple(packed.values())
            if tuple(map(type, args)) == self._plain_types:  # nothing to convert or check
                return args, {}
        if packed is None:
            packed = {}
        if not isinstance(packed, dict):
            raise BadValue(
                self.name, "the run's input is not a JSON object", "submit an object whose keys are the parameter names"
            )
        values, hints = {}, self.hints
        for name, value in packed.items():
            if name not in hints:
                if unknown_fields.get() == "ignore":
                    continue
                known = ", ".join(self.hints) or "none"
                raise BadValue(f"{self.name}.{name}", f"unknown parameter (known parameters: {known})")
            is_plain = type(value) is hints[name] and hints[name] in PLAIN
            values[name] = value if is_plain else from_foreign_json(value, hints[name], f"{self.name}.{name}")
        if self._names is not None and len(values) == len(self._names):
            return tuple(map(values.__getitem__, self._names)), {}
        for name, parameter in self.inner.parameters.items():
            variable = parameter.kind in (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
            if name not in values and parameter.default is inspect.Parameter.empty and not variable:
                raise BadValue(
                    f"{self.name}.{name}",
                    "missing required parameter",
                    "add it to the run's input, or give it a default value",
                )
        ordered = {name: values[name] for name in self.inner.parameters if name in values}
        bound = inspect.BoundArguments(self.inner, ordered)
        bound.apply_defaults()
        return bound.args, bound.kwargs
