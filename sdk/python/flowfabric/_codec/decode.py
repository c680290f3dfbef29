"""JSON as a value, by its annotation. Nothing that came from outside is ever run.

`sent` is the value of which the JSON was made, where that is at hand: WouldChange, when it would arrive as another.
"""

import base64
import collections
import collections.abc
import contextlib
import contextvars
import dataclasses
import datetime
import decimal
import enum
import itertools
import json
import pathlib
import types
import typing
import uuid
from typing import Any

from .._util.timestamps import parse_datetime, parse_time
from ..errors import BadValue, WouldChange
from .encode import PLAIN, Json, to_json
from .models import is_model, read_model

UNKNOWN: Any = object()  # what was sent

# By default, a pydantic model follows its own configuration, and all other types reject unknown fields.
UnknownFields = typing.Literal["default", "ignore", "reject"]
unknown_fields: contextvars.ContextVar[UnknownFields] = contextvars.ContextVar("flowfabric.fields", default="default")
is_null_empty = contextvars.ContextVar("flowfabric.null", default=False)

# What is kept as text, and how it is read again.
TEXTS: dict[type, collections.abc.Callable[[str], Any]] = {
    datetime.datetime: parse_datetime,
    datetime.date: datetime.date.fromisoformat,
    datetime.time: parse_time,
    uuid.UUID: uuid.UUID,
    decimal.Decimal: decimal.Decimal,
    pathlib.Path: pathlib.Path,
    pathlib.PurePath: pathlib.PurePath,
    type(pathlib.Path()): pathlib.Path,
    bytes: lambda text: base64.b64decode(text, validate=True),
}
LISTS: dict[Any, collections.abc.Callable[[list[Any]], Any]] = {
    list: list,
    set: set,
    frozenset: frozenset,
    collections.abc.Set: frozenset,
    collections.abc.Sequence: list,
    collections.abc.MutableSequence: list,
    collections.abc.Collection: list,
    collections.abc.Iterable: list,
}
# A step consumes these. Other iterators may be endless, or are handles, such as a file or a database cursor.
LAZY_ITERATORS = frozenset[type]({
    map, filter, zip, enumerate, types.GeneratorType, itertools.accumulate, itertools.chain, itertools.compress,
    itertools.dropwhile, itertools.filterfalse, itertools.islice, itertools.starmap, itertools.takewhile,
    itertools.zip_longest,
})  # fmt: skip
ITERATORS = LAZY_ITERATORS | {collections.abc.Iterator, collections.abc.Generator}
MAPPINGS: dict[Any, Any] = {
    dict: dict,
    collections.abc.Mapping: dict,
    collections.abc.MutableMapping: dict,
    collections.Counter: collections.Counter,
    collections.OrderedDict: collections.OrderedDict,
    collections.defaultdict: collections.defaultdict,
}
EMPTY = (list, set, dict, int, float, str, collections.Counter, decimal.Decimal)  # what a defaultdict can make
EXACT = 2**53  # a float holds every whole number up to this


def from_json(value: Json, annotation: Any, where: str, sent: Any = UNKNOWN) -> Any:
    if annotation is Any or (type(value) is annotation and annotation in PLAIN):
        return value
    if isinstance(annotation, typing.NewType):
        return from_json(value, annotation.__supertype__, where, sent)
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if annotation is object or isinstance(annotation, typing.TypeVar):
        return value
    if origin is typing.Annotated or mark_of(annotation):
        return from_json(value, arguments[0], where, sent)
    if origin is typing.Union:
        return from_union(value, arguments, where, sent)
    if origin is typing.Literal:
        for choice in arguments:
            if is_same(to_json(choice, where), value):
                return choice
        raise misfit(value, annotation, where)
    kind = origin or annotation
    if is_alias(kind):
        return from_json(value, resolve_alias(annotation), where, sent)
    if value is None and is_null_empty.get():
        value = empty_json(kind, arguments)
    if kind in (None, types.NoneType):
        if value is None:
            return None
    elif kind in (bool, str):
        if isinstance(value, kind):
            return value
    elif kind in (int, float):
        if isinstance(value, int if kind is int else int | float) and not isinstance(value, bool):
            return kind(value) if abs(value) <= EXACT else value
    elif kind is tuple:
        return from_tuple(value, arguments, annotation, where, sent)
    elif kind in LISTS:
        if isinstance(value, list):
            return LISTS[kind](from_items(value, (arguments or (Any,))[:1] * len(value), where, sent))
    elif kind in ITERATORS:  # a step saves the items of a lazy result
        if isinstance(value, list):
            return (item for item in from_items(value, (arguments or (Any,))[:1] * len(value), where, sent))
    elif kind in MAPPINGS:
        if isinstance(value, dict):
            return from_mapping(value, MAPPINGS[kind], arguments, where, sent)
    elif isinstance(kind, type):
        return from_class(value, kind, where, arguments, sent)
    raise misfit(value, annotation, where)


def is_alias(kind: Any) -> bool:
    return type(kind).__name__ == "TypeAliasType"  # typing_extensions has a class of its own


def resolve_alias(annotation: Any) -> Any:
    """Returns `tuple[int, int]` for `Pair[int]` after `type Pair[T] = tuple[T, T]`, and other annotations unchanged."""
    while is_alias(kind := typing.get_origin(annotation) or annotation):
        arguments = typing.get_args(annotation)
        annotation = kind.__value__[arguments] if arguments else kind.__value__
    return annotation


@contextlib.contextmanager
def null_as_empty() -> collections.abc.Iterator[None]:
    """Accepts Go's nil slices and maps. Don't use it for messages, because tasks rely on invalid ones being skipped."""
    token = is_null_empty.set(True)
    try:
        yield
    finally:
        is_null_empty.reset(token)


def from_foreign_json(value: Json, annotation: Any, where: str) -> Any:
    """Decodes the input or the result of a run, which another SDK may have written."""
    with null_as_empty():
        return from_json(value, annotation, where)


def empty_json(kind: Any, arguments: tuple[Any, ...]) -> Json:
    """Returns None if `kind` is not a collection."""
    if kind in LISTS or (kind is tuple and (not arguments or arguments[-1] is Ellipsis)):
        return []
    return {} if kind in MAPPINGS else "" if kind is bytes else None


def misfit(value: Json, annotation: Any, where: str) -> BadValue:
    name = annotation.__name__ if isinstance(annotation, type) else str(annotation)
    try:
        shown = json.dumps(value, ensure_ascii=False, default=str)
    except RecursionError:
        shown = "a deeply nested value"
    return BadValue(where, f"{shown if len(shown) < 80 else shown[:77] + '...'} is not a valid {name}")


def is_same(one: Any, other: Any) -> bool:
    return type(one) is type(other) and one == other


def is_record(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or is_model(kind)


# ---- unions ----


def from_union(value: Json, choices: tuple[Any, ...], where: str, sent: Any) -> Any:
    if len(choices) == 2 and choices[1] is types.NoneType:
        return None if value is None else from_json(value, choices[0], where, sent)
    fitting, problems = [], []
    for choice in choices:
        try:
            fitting.append((choice, from_json(value, choice, where)))
        except BadValue as problem:
            problems.append(problem)
    if not fitting:  # the one that got furthest into the value says most
        raise max(problems, key=lambda problem: (isinstance(problem, WouldChange), len(problem.field)))
    choice, read = fitting[0] if len(fitting) == 1 else choose(value, fitting, where, sent)
    return read if sent is UNKNOWN else from_json(value, choice, where, sent)


def choose(value: Json, fitting: list[tuple[Any, Any]], where: str, sent: Any) -> tuple[Any, Any]:
    """The first that would have been written just so."""
    exact = [(choice, read) for choice, read in fitting if is_written_as(read, value)] or fitting
    choice, read = exact[0]
    records = dict.fromkeys(type(one).__name__ for _, one in exact if is_record(type(one)))
    if len(records) > 1 and is_record(type(read)):
        advice = f'add a field to each, such as kind: Literal["{type(read).__name__.lower()}"]'
        raise WouldChange(where, f"{' and '.join(records)} cannot be told apart in JSON", advice)
    meant = [other for other, one in fitting if is_same(one, sent)]
    if meant and read != sent:
        names = [one.__name__ if isinstance(one, type) else str(one) for one in (meant[0], choice)]
        raise WouldChange(
            where,
            f"this {names[0]} would be read back as {names[1]}, because both have the same JSON",
            "annotate only one of the types, or use a dataclass with a separate field for each",
        )
    return choice, read


def is_written_as(read: Any, value: Json) -> bool:
    with contextlib.suppress(BadValue):
        return json.dumps(to_json(read, ""), sort_keys=True) == json.dumps(value, sort_keys=True)
    return False


# ---- containers ----


def from_items(value: list[Json], annotations: tuple[Any, ...], where: str, sent: Any) -> list[Any]:
    parts = sent if isinstance(sent, list | tuple | set | frozenset) else [UNKNOWN] * len(value)
    items = enumerate(zip(value, annotations, parts, strict=True))
    return [from_json(item, annotation, f"{where}[{i}]", part) for i, (item, annotation, part) in items]


def from_tuple(value: Json, items: tuple[Any, ...], annotation: Any, where: str, sent: Any) -> tuple[Any, ...]:
    if not isinstance(value, list):
        raise misfit(value, annotation, where)
    if not items:
        return tuple(value)
    if len(items) == 2 and items[1] is Ellipsis:
        items = items[:1] * len(value)
    if len(items) != len(value):
        raise BadValue(where, f"expected {len(items)} items, got {len(value)}")
    return tuple(from_items(value, items, where, sent))


def from_mapping(value: dict[str, Json], kind: Any, arguments: tuple[Any, ...], where: str, sent: Any) -> Any:
    key, item = (*arguments, Any, Any)[:2]
    parts = sent.items() if isinstance(sent, collections.abc.Mapping) else [(UNKNOWN, UNKNOWN)] * len(value)
    read = {
        from_key(text, key, where, sent_key): from_json(one, item, f"{where}[{text!r}]", part)
        for (text, one), (sent_key, part) in zip(value.items(), parts, strict=True)
    }
    if kind is not collections.defaultdict:
        return read if kind is dict else kind(read)
    made = typing.get_origin(item) or item
    default: Any = made if made in EMPTY else None
    if getattr(sent, "default_factory", default) is not default:
        raise WouldChange(
            where, "the default_factory of this defaultdict would be lost in JSON", "convert it with dict(…)"
        )
    return kind(default, read)


def from_key(text: str, annotation: Any, where: str, sent: Any) -> Any:
    try:
        key = from_json(text, annotation, where, sent)
    except WouldChange:
        raise
    except BadValue:
        if not text.removeprefix("-").isdecimal():
            raise
        return from_json(int(text), annotation, where)
    if type(sent) is int and typing.get_origin(annotation) is typing.Union:
        raise WouldChange(where, f"the key {sent} would be read back as {key!r}", "use keys of one type")
    return key


# ---- classes ----


def from_class(value: Json, kind: type, where: str, arguments: tuple[Any, ...], sent: Any) -> Any:
    if issubclass(kind, enum.Enum):
        return from_enum(value, kind, where)
    if kind is datetime.timedelta and isinstance(value, int | float) and not isinstance(value, bool):
        return datetime.timedelta(seconds=value)
    if isinstance(value, str) and kind in TEXTS:
        try:
            return TEXTS[kind](value)
        except (ValueError, decimal.InvalidOperation):
            raise misfit(value, kind, where) from None
    if issubclass(kind, tuple) and hasattr(kind, "_fields") and isinstance(value, list):
        hints = typing.get_type_hints(kind)
        items = tuple(hints.get(name, Any) for name in getattr(kind, "_fields", ()))
        return kind(*from_tuple(value, items, kind, where, sent))
    if hasattr(kind, "__required_keys__") and isinstance(value, dict):  # also that of typing_extensions
        return from_typed_dict(value, kind, where, sent)
    name = type(sent).__name__
    # pydantic makes Box[int] a subclass of Box.
    if is_record(kind) and isinstance(sent, kind) and kind.__name__ not in (name, name.partition("[")[0]):
        raise WouldChange(where, f"this {name} would be read back as {kind.__name__}", f"annotate it as {name}")
    if is_model(kind):
        model = read_model(value, kind, where)
        if unknown_fields.get() == "reject" and has_dropped_fields(value, model):
            raise BadValue(where, f"the value has fields that {kind.__name__} does not define")
        return model
    if dataclasses.is_dataclass(kind) and isinstance(value, dict):
        return from_dataclass(value, kind, where, arguments, sent)
    raise misfit(value, kind, where)


def has_dropped_fields(value: Json, read: Any) -> bool:
    """Whether a pydantic model in `read` has ignored a part of its JSON."""
    if isinstance(value, list) and isinstance(read, list | tuple):
        return any(map(has_dropped_fields, value, read, strict=False))
    if isinstance(value, dict) and isinstance(read, dict):
        return any(map(has_dropped_fields, value.values(), read.values(), strict=False))
    given = getattr(read, "model_fields_set", None)
    if not isinstance(value, dict) or given is None:
        return False
    if getattr(read, "__pydantic_root_model__", False):
        return has_dropped_fields(value, vars(read)["root"])
    if len(value.keys() - getattr(type(read), "model_computed_fields", ())) > len(given):
        return True
    return any(has_dropped_fields(value[name], getattr(read, name)) for name in value.keys() & given)


def from_enum(value: Json, kind: type[enum.Enum], where: str) -> Any:
    for member in kind:
        if to_json(member, where) == value:
            return member
    if issubclass(kind, enum.Flag) and type(value) is int:
        with contextlib.suppress(ValueError):
            return kind(value)
    raise BadValue(where, f"{value!r} is not one of {', '.join(str(to_json(m, where)) for m in kind)}")


def mark_of(hint: Any) -> str:
    """What a TypedDict says of a member beside its type."""
    name = getattr(typing.get_origin(hint), "_name", "")
    return name if name in ("Required", "NotRequired", "ReadOnly") else ""


def from_typed_dict(value: dict[str, Json], kind: Any, where: str, sent: Any) -> Any:
    hints = typing.get_type_hints(kind, include_extras=True)
    members = from_members(value, hints, where, sent)
    # The class does not see marks in annotations that are text.
    needed = {name for name in kind.__required_keys__ if mark_of(hints[name]) != "NotRequired"}
    needed |= {name for name, hint in hints.items() if mark_of(hint) == "Required"}
    if lacking := needed - members.keys():
        raise BadValue(where, f"{kind.__name__} is missing required fields: {', '.join(sorted(lacking))}")
    return members


def from_dataclass(value: dict[str, Json], kind: Any, where: str, arguments: tuple[Any, ...], sent: Any) -> Any:
    hints = hints_with(dict(zip(getattr(kind, "__parameters__", ()), arguments, strict=False)), kind)
    later = [field.name for field in dataclasses.fields(kind) if not field.init and field.name in value]
    given = {name: item for name, item in value.items() if name not in later}
    members = from_members(given, {f.name: hints[f.name] for f in dataclasses.fields(kind) if f.init}, where, sent)
    try:
        made = kind(**members)
    except (TypeError, ValueError) as problem:
        raise BadValue(where, f"{kind.__name__}: {problem}") from problem
    for name in later:
        if not is_written_as(getattr(made, name, UNKNOWN), value[name]):
            read = from_json(value[name], hints[name], f"{where}.{name}", member_of(sent, name))
            object.__setattr__(made, name, read)  # it may be frozen
    for name, member in members.items() if type(sent) is kind else ():
        if getattr(made, name) not in (member, getattr(sent, name)):
            raise WouldChange(
                f"{where}.{name}",
                f"{kind.__name__}(…) would change this field again when it is read back",
                "convert the value before you pass it to the class",
            )
    return made


def hints_with(known: dict[Any, Any], kind: type) -> dict[str, Any]:
    """known: what stands for the type variables of a generic class."""
    hints = typing.get_type_hints(kind)
    for name, hint in hints.items() if known else ():
        if inner := getattr(hint, "__parameters__", ()):
            hints[name] = hint[tuple(known.get(one, one) for one in inner)]
        else:
            hints[name] = known.get(hint, hint)
    return hints


def from_members(value: dict[str, Json], hints: dict[str, Any], where: str, sent: Any) -> dict[str, Any]:
    if unknown_fields.get() == "ignore":
        value = {name: item for name, item in value.items() if name in hints}
    for name in value:
        if name not in hints:
            raise BadValue(f"{where}.{name}", f"unknown field (known fields: {', '.join(hints) or 'none'})")
    return {
        name: from_json(item, hints[name], f"{where}.{name}", member_of(sent, name)) for name, item in value.items()
    }


def member_of(sent: Any, name: str) -> Any:
    return sent.get(name, UNKNOWN) if isinstance(sent, collections.abc.Mapping) else getattr(sent, name, UNKNOWN)
