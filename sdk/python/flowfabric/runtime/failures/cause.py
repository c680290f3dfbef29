"""The `__cause__` of a StepFailed, which must lead a handler to the same branch in every invocation.

The invocation in which the step failed has the exception itself. Later ones rebuild it from the last line of the stored
message. Its class is looked up among those that are loaded, so stored data causes no import and calls no constructor.
"""

import contextlib
import enum
import functools
import json
import logging
import math
import sys
import types
from collections.abc import Iterator
from typing import Any

from ..._codec.unsaved import Unsaved
from ...errors import StepFailed, original_error
from ...retries import NonRetryable
from ..machine.history import Fields
from .saved_paths import current_path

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
        attributes = attributes_of(problem)
        fields = {name: value for name, value in attributes.items() if is_plain(value) and not name.startswith("_")}
        arguments = {"args": problem.args} if all(map(is_plain, problem.args)) else {}
        omitted = attributes.keys() - fields
        if not arguments and not has_only_message(problem):
            omitted.add("args")
        values: list[tuple[int | str, object]] = [*fields.items(), *enumerate(arguments.get("args", ()))]
        enums = {name: class_path(type(value)) for name, value in values if isinstance(value, enum.Enum)}
        saved: Fields = {"class": class_path(kind), "omitted": sorted(omitted)}
        whole: Fields = {**saved, **arguments, "fields": fields, "enums": enums}
        choices: list[Fields] = [whole, {**saved, "omitted": sorted(attributes)}, {}]
        texts = (json.dumps({name: value for name, value in one.items() if value or name == "args"}) for one in choices)
        return SAVED_FIELDS + next(text for text in texts if len(text) <= MAX_BYTES)
    except Exception:  # a property has raised, and the failure must still be reported
        return ""


def attributes_of(problem: BaseException) -> dict[str, Any]:
    classes = [base for base in type(problem).__mro__ if base.__module__ != "builtins"]
    slots = [name for base in classes for name, one in vars(base).items() if type(one) is types.MemberDescriptorType]
    found = {name: value for name in (*SLOTS, "__cause__") if (value := getattr(problem, name, None)) is not None}
    found |= {name: getattr(problem, name) for name in slots if hasattr(problem, name)} | vars(problem)
    if isinstance(problem, NonRetryable):
        found.pop("details", None)  # the failure has a field for them
    return {name: value for name, value in found.items() if "flowfabric" not in name and name != "__notes__"}


def has_only_message(problem: BaseException) -> bool:
    return [type(argument) for argument in problem.args] == [str]


def is_plain_message(problem: BaseException) -> bool:
    is_bare = not vars(problem) and problem.__cause__ is None
    return is_bare and has_only_message(problem) and problem.args[0] == problem.args[0].strip()


def is_plain(value: object) -> bool:
    """Objects are left out, because those of HTTP and database clients often contain credentials."""
    if isinstance(value, str):
        return len(value) <= MAX_FIELD_LENGTH
    return value is None or isinstance(value, int) or (isinstance(value, float) and math.isfinite(value))


def restore_cause(failure: StepFailed, error: Fields) -> BaseException | None:
    """Returns None if the step failed without an exception of this program."""
    losses: list[str] = []
    cause = copy_cause(failure.step, error, losses)
    if losses:
        failure._on_cause_read = functools.partial(warn_once, losses)
    return cause


def copy_cause(step: str, error: Fields, losses: list[str]) -> BaseException | None:
    reason, category = error.get("message", ""), error.get("type", "")
    saved: Any = None
    with contextlib.suppress(ValueError):
        saved = json.loads(reason.rpartition(SAVED_FIELDS)[2]) if SAVED_FIELDS in reason else None
    saved = saved if isinstance(saved, dict) else {}
    path = saved.get("class", f"builtins.{category}")
    kind = find_class(path, Exception)
    about = f"the __cause__ of the failed step {step!r}"
    if kind is None:
        if "class" in saved:
            losses.append(f"{about} is None after the run resumes, because the class {path} is not loaded")
        return None
    if omitted := saved.get("omitted"):
        losses.append(f"after the run resumes, {about} lacks these attributes: {', '.join(omitted)}")
    try:
        cause = rebuild(kind, saved, error, losses)
    except Exception:  # for example, an exception group needs its members
        losses.append(f"{about} is None after the run resumes, because a {path} cannot be copied")
        return None
    make_printable(cause, omitted or [])
    return cause


def rebuild(kind: type[Exception], saved: Fields, error: Fields, losses: list[str]) -> Exception:
    def restore(name: int | str, value: Any) -> Any:
        if path := saved.get("enums", {}).get(str(name)):
            for member in find_class(path, enum.Enum) or ():
                if member == value:
                    return member
            losses.append(f"after the run resumes, a {kind.__name__} has a plain value instead of a member of {path}")
        return value

    cause = allocate(kind)
    arguments = saved.get("args", [original_error(error)[1]])
    fields = {name: restore(name, value) for name, value in saved.get("fields", {}).items()}
    if isinstance(cause, NonRetryable):
        fields["details"] = error.get("details")
    for name, value in {"args": tuple(restore(*item) for item in enumerate(arguments)), **fields}.items():
        with contextlib.suppress(AttributeError):  # a read-only property
            BaseException.__setattr__(cause, name, value)  # a frozen dataclass rejects `setattr`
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


def class_path(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def find_class[T](path: str, base: type[T]) -> type[T] | None:
    path = current_path(path)
    module, _, name = path.rpartition(".")
    found = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    if isinstance(found, type) and issubclass(found, base):
        return found
    return next((one for one in subclasses(base) if class_path(one) == path), None)


def allocate(kind: type[Exception]) -> Exception:
    """If a class has several built-in bases, only the one that determines its layout can create it."""
    base: Any = kind
    while base.__module__ != "builtins":
        base = base.__base__
    cause: Exception = base.__new__(kind)
    return cause


def subclasses[T](base: type[T]) -> Iterator[type[T]]:
    """The most recently defined class comes first, because it replaces an earlier one of the same name."""
    yield base
    for subclass in reversed(base.__subclasses__()):
        yield from subclasses(subclass)


def warn_once(messages: list[str]) -> None:
    for message in sorted(set(messages) - warnings):
        warnings.add(message)
        log.warning("%s. If a handler depends on that, pass it as details with annotate_failure.", message)
