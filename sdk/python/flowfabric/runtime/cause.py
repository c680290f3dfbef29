"""The `__cause__` of a StepFailed, which must lead a handler to the same branch in every invocation.

The invocation in which the step failed has the exception itself. Later ones rebuild it from the last line of the stored
message. Its class is looked up among those that are loaded, so stored data causes no import and calls no constructor.
"""

import contextlib
import json
import logging
import math
import sys
from collections.abc import Iterator
from typing import Any

from .._codec.unsaved import Unsaved
from ..errors import original_error
from ..retries import NonRetryable
from .history import Fields

log = logging.getLogger("flowfabric")

SAVED_FIELDS = "\nalso: saved fields "  # starts the last line of a failed step's stored message
MAX_BYTES = 5000
MAX_FIELD_LENGTH = 500
SLOTS = ("errno", "strerror", "filename", "code", "name", "reason")  # built-in classes keep these outside `vars`

warnings: set[str] = set()


def saved_fields_line(problem: BaseException) -> str:
    """Returns the line to append to the message of a failed step. It is empty if the message has everything."""
    try:
        kind = type(problem)
        if kind.__module__ == "builtins" and kind is not KeyError and is_plain_message(problem):
            return ""
        slots = {name: value for name in SLOTS if (value := getattr(problem, name, None)) is not None}
        public = {name: value for name, value in (slots | vars(problem)).items() if not name.startswith("_")}
        if isinstance(problem, NonRetryable):
            public.pop("details", None)  # the failure has a field for them
        fields = {name: value for name, value in public.items() if is_plain(value)}
        saved: Fields = {"class": f"{kind.__module__}.{kind.__qualname__}", "omitted": sorted(public.keys() - fields)}
        arguments = {"args": problem.args} if all(map(is_plain, problem.args)) else {}
        choices: list[Fields] = [{**saved, **arguments, "fields": fields}, {**saved, "omitted": sorted(public)}, {}]
        texts = (json.dumps({name: value for name, value in one.items() if value or name == "args"}) for one in choices)
        return SAVED_FIELDS + next(text for text in texts if len(text) <= MAX_BYTES)
    except Exception:  # a property has raised, and the failure must still be reported
        return ""


def is_plain_message(problem: BaseException) -> bool:
    return not vars(problem) and [type(argument) for argument in problem.args] == [str]


def is_plain(value: object) -> bool:
    """Objects are left out, because those of HTTP and database clients often contain credentials."""
    if isinstance(value, str):
        return len(value) <= MAX_FIELD_LENGTH
    return value is None or isinstance(value, int) or (isinstance(value, float) and math.isfinite(value))


def restore_cause(step: str, error: Fields) -> BaseException | None:
    """Returns None if the step failed without an exception of this program."""
    reason, category = error.get("message", ""), error.get("type", "")
    saved: Any = None
    with contextlib.suppress(ValueError):
        saved = json.loads(reason.rpartition(SAVED_FIELDS)[2]) if SAVED_FIELDS in reason else None
    saved = saved if isinstance(saved, dict) else {}
    path = saved.get("class", f"builtins.{category}")
    kind = find_class(path)
    about = f"the __cause__ of the failed step {step!r}"
    if kind is None:
        if "class" in saved:
            warn_once(f"{about} is None after the run resumes, because the class {path} is not loaded")
        return None
    if omitted := saved.get("omitted"):
        warn_once(f"after the run resumes, {about} lacks these attributes: {', '.join(omitted)}")
    try:
        cause = builtin_base(kind).__new__(kind)
        cause.args = tuple(saved.get("args", [original_error(error)[1]]))
        if isinstance(cause, NonRetryable):
            cause.details = error.get("details")
        for name, value in saved.get("fields", {}).items():
            with contextlib.suppress(AttributeError):  # a read-only property
                setattr(cause, name, value)
    except Exception:  # for example, an exception group needs its members
        return None
    make_printable(cause, omitted or [])
    return cause


class OmittedAttribute(Unsaved):
    """Can be printed. Any other use raises `BadValue`, so that a handler cannot silently take another branch."""

    __slots__ = ()
    _advice = "pass it as details with annotate_failure"

    def __repr__(self) -> str:
        return "<not saved>"

    def __str__(self) -> str:
        return repr(self)

    def __format__(self, _specification: str) -> str:
        return repr(self)


def make_printable(cause: Exception, omitted: list[str]) -> None:
    """Adds the omitted attributes that the exception's message needs, such as the `cmd` of a CalledProcessError."""
    with contextlib.suppress(Exception):  # the class needs more than a placeholder
        for _ in omitted:
            try:
                str(cause)
                return
            except AttributeError as missing:
                if (name := missing.name) and name in omitted:
                    setattr(cause, name, OmittedAttribute(name, "it is not a plain attribute of the exception"))


def find_class(path: str) -> type[Exception] | None:
    module, _, name = path.rpartition(".")
    found = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    if isinstance(found, type) and issubclass(found, Exception):
        return found
    return next((one for one in subclasses(Exception) if f"{one.__module__}.{one.__qualname__}" == path), None)


def builtin_base(kind: type[Exception]) -> type[Exception]:
    return next(base for base in kind.__mro__ if base.__module__ == "builtins")


def subclasses(base: type[Exception]) -> Iterator[type[Exception]]:
    """The most recently defined class comes first, because it replaces an earlier one of the same name."""
    yield base
    for subclass in reversed(base.__subclasses__()):
        yield from subclasses(subclass)


def warn_once(message: str) -> None:
    if message not in warnings:
        warnings.add(message)
        log.warning("%s. If a handler depends on that, pass it as details with annotate_failure.", message)
