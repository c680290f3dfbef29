"""Converts JSON to a value according to its annotation. Nothing that came from outside is ever run.

Each annotation is analyzed once, and becomes a reader. A reader takes the JSON and `sent`, which is the value that the
JSON was made from, if that is known. It then raises WouldChange if the value would arrive as another one.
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
import functools
import itertools
import json
import operator
import pathlib
import types
import typing
import uuid
from typing import Any

from .._util.timestamps import parse_datetime, parse_time
from ..errors import BadValue, WouldChange
from .encode import PLAIN, Json, write
from .models import has_written_unreadable_model, is_model, read_model, read_models
from .problem import Problem

type Reader = collections.abc.Callable[[Json, Any], Any]
# Reads a whole list at once. It returns None if an item is irregular, and the list is then read item by item.
type BulkReader = collections.abc.Callable[[list[Json], Any], list[Any] | None]
# A container passes on an item of this exact type, if there is one, without calling the reader.
type Part = tuple[type | None, Reader]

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
SENT_LISTS = (list, tuple, set, frozenset)
EXACT = 2**53  # a float holds every whole number up to this
MIN_BULK = 4  # items
MAX_READERS = 4096
readers: dict[int, tuple[Any, Reader]] = {}  # by identity, because `int | str` equals `str | int`


def from_json(value: Json, annotation: Any, where: str, sent: Any = UNKNOWN) -> Any:
    if annotation is Any or (type(value) is annotation and annotation in PLAIN):
        return value
    try:
        return reader_of(annotation)(value, sent)
    except Problem as problem:
        raise problem.error_at(where) from problem.__cause__


def reader_of(annotation: Any) -> Reader:
    if known := readers.get(id(annotation)):
        return known[1]
    if len(readers) >= MAX_READERS:  # an annotation that is written inside a function is new on each call
        readers.clear()
    reader = make_reader(annotation)
    readers[id(annotation)] = annotation, reader
    return reader


def part_of(annotation: Any) -> Part:
    is_scalar = annotation is float or annotation is str or annotation is int or annotation is bool
    return annotation if is_scalar else None, reader_of(annotation)


def make_reader(annotation: Any) -> Reader:
    if annotation is Any or annotation is object or isinstance(annotation, typing.TypeVar):
        return read_any
    if isinstance(annotation, typing.NewType):
        return reader_of(annotation.__supertype__)
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if origin is typing.Annotated or mark_of(annotation):
        return reader_of(arguments[0])
    if origin is typing.Union:
        return union_reader(arguments)
    if origin is typing.Literal:
        return literal_reader(annotation)
    kind = origin or annotation
    if is_alias(kind):  # resolved on first use, because an alias can contain itself
        resolved = functools.cache(lambda: reader_of(resolve_alias(annotation)))
        return lambda value, sent: resolved()(value, sent)
    if kind is tuple:
        return tuple_reader(arguments, annotation)
    if kind in LISTS or kind in ITERATORS:
        return list_reader(kind, arguments[0] if arguments else Any, annotation)
    if kind in MAPPINGS:
        return mapping_reader(MAPPINGS[kind], arguments, annotation)
    if isinstance(kind, type) and kind not in (bool, str, int, float, types.NoneType):
        return class_reader(kind, arguments)
    return scalar_reader(kind, annotation)


def read_any(value: Json, _sent: Any) -> Any:
    return value


def scalar_reader(kind: Any, annotation: Any) -> Reader:
    """Rejects every value if `kind` is not a scalar type."""
    accepted: Any = {None: types.NoneType, types.NoneType: types.NoneType, bool: bool, str: str}.get(kind, ())
    numbers: Any = {int: int, float: (int, float)}.get(kind, ())

    def read(value: Json, _sent: Any) -> Any:
        if isinstance(value, accepted):
            return value
        if isinstance(value, numbers) and not isinstance(value, bool):
            return kind(value) if abs(value) <= EXACT else value
        raise misfit(value, annotation)

    return read


def literal_reader(annotation: Any) -> Reader:
    choices = [(write(choice), choice) for choice in typing.get_args(annotation)]

    def read(value: Json, _sent: Any) -> Any:
        for written, choice in choices:
            if is_same(written, value):
                return choice
        raise misfit(value, annotation)

    return read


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


def misfit(value: Json, annotation: Any) -> Problem:
    name = annotation.__name__ if isinstance(annotation, type) else str(annotation)
    try:
        shown = json.dumps(value, ensure_ascii=False, default=str)
    except RecursionError:
        shown = "a deeply nested value"
    return Problem(f"{shown if len(shown) < 80 else shown[:77] + '...'} is not a valid {name}")


def is_same(one: Any, other: Any) -> bool:
    return type(one) is type(other) and one == other


def is_record(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or is_model(kind)


# ---- unions ----


def union_reader(choices: tuple[Any, ...]) -> Reader:
    if len(choices) == 2 and choices[1] is types.NoneType:
        read_present = reader_of(choices[0])
        return lambda value, sent: None if value is None else read_present(value, sent)
    options = [(choice, reader_of(choice)) for choice in choices]

    def read(value: Json, sent: Any) -> Any:
        fitting, problems = [], []
        for choice, read_choice in options:
            try:
                fitting.append((choice, read_choice(value, UNKNOWN)))
            except Problem as problem:
                problems.append(problem)
        if not fitting:  # the one that got furthest into the value says most
            raise max(problems, key=lambda problem: (problem.kind is WouldChange, len(problem.path)))
        choice, found = fitting[0] if len(fitting) == 1 else choose(value, fitting, sent)
        return found if sent is UNKNOWN else reader_of(choice)(value, sent)

    return read


def choose(value: Json, fitting: list[tuple[Any, Any]], sent: Any) -> tuple[Any, Any]:
    """The first that would have been written just so."""
    exact = [(choice, read) for choice, read in fitting if is_written_as(read, value)] or fitting
    choice, read = exact[0]
    records = dict.fromkeys(type(one).__name__ for _, one in exact if is_record(type(one)))
    if len(records) > 1 and is_record(type(read)):
        advice = f'add a field to each, such as kind: Literal["{type(read).__name__.lower()}"]'
        raise Problem(f"{' and '.join(records)} cannot be told apart in JSON", advice, kind=WouldChange)
    meant = [other for other, one in fitting if is_same(one, sent)]
    if meant and read != sent:
        names = [one.__name__ if isinstance(one, type) else str(one) for one in (meant[0], choice)]
        raise Problem(
            f"this {names[0]} would be read back as {names[1]}, because both have the same JSON",
            "annotate only one of the types, or use a dataclass with a separate field for each",
            kind=WouldChange,
        )
    return choice, read


def is_written_as(read: Any, value: Json) -> bool:
    with contextlib.suppress(Problem, BadValue):
        return json.dumps(write(read), sort_keys=True) == json.dumps(value, sort_keys=True)
    return False


# ---- containers ----


def read_items(values: list[Json], item_readers: collections.abc.Iterable[Reader], sent: Any) -> list[Any]:
    parts = sent if sent is not UNKNOWN and isinstance(sent, SENT_LISTS) else itertools.repeat(UNKNOWN)
    items: list[Any] = []
    try:
        for read, value, part in zip(item_readers, values, parts, strict=False):
            items.append(read(value, part))
    except Problem as problem:
        problem.inside(f"[{len(items)}]")
        raise
    return items


def list_reader(kind: Any, item: Any, annotation: Any) -> Reader:
    scalar, read_item = part_of(item)
    scalars, item_readers = {scalar}, itertools.repeat(read_item)
    read_all = bulk_reader(item)
    build = LISTS.get(kind) or (lambda items: (one for one in items))  # a step saves the items of a lazy result

    def read(value: Json, sent: Any) -> Any:
        if not isinstance(value, list):
            if value is None and kind in LISTS and is_null_empty.get():
                return build([])
            raise misfit(value, annotation)
        if read_item is read_any or (scalar and scalars.issuperset(map(type, value))):
            return build(value)
        if read_all and len(value) >= MIN_BULK and (items := read_all(value, sent)):
            return build(items)
        return build(read_items(value, item_readers, sent))

    return read


def bulk_reader(item: Any) -> BulkReader | None:
    if typing.get_origin(item) is list and (scalar := part_of(typing.get_args(item)[0])[0]):
        return functools.partial(read_lists_of_scalars, {scalar})
    if isinstance(item, type) and is_model(item):
        return functools.partial(read_list_of_models, item)
    return column_reader(item) if isinstance(item, type) and dataclasses.is_dataclass(item) else None


def are_all(items: Any, kind: type) -> bool:
    return isinstance(items, list | tuple) and set(map(type, items)) == {kind}


def read_lists_of_scalars(scalars: set[type], values: list[Json], _sent: Any) -> list[Any] | None:
    is_regular = are_all(values, list) and scalars.issuperset(map(type, itertools.chain.from_iterable(values)))
    return [*map(list, values)] if is_regular else None


def read_list_of_models(kind: type, values: list[Json], sent: Any) -> list[Any] | None:
    if unknown_fields.get() == "reject":
        return None
    if sent is UNKNOWN:
        return read_models(values, kind)
    was_read_back = are_all(sent, kind) and not has_written_unreadable_model.get()
    return list(sent) if was_read_back else None


def column_reader(kind: Any) -> BulkReader | None:
    """Reads each field of a list of dataclasses as one list."""
    names = tuple(field.name for field in dataclasses.fields(kind))
    code = getattr(kind.__init__, "__code__", None)
    if not names or not code or code.co_varnames[1 : code.co_argcount] != names:
        return None  # the fields are not its positional parameters

    @functools.cache
    def analyze() -> list[Reader]:
        hints = typing.get_type_hints(kind)
        return [list_reader(list, hints[name], list) for name in names]

    def split(records: Any) -> list[list[Any]]:
        return [[*map(operator.attrgetter(name), records)] for name in names]

    def read(values: list[Json], sent: Any) -> list[Any] | None:
        if not are_all(values, dict) or set(map(tuple, values)) != {names}:
            return None
        if sent is not UNKNOWN and not are_all(sent, kind):
            return None
        given = [[*map(operator.itemgetter(name), values)] for name in names]
        try:
            parts = [sent] * len(names) if sent is UNKNOWN else split(sent)
            columns = [read(column, part) for read, column, part in zip(analyze(), given, parts, strict=True)]
            records = [*map(kind, *columns, strict=True)]
        except Problem, TypeError, ValueError:
            return None
        return records if sent is UNKNOWN or split(records) == columns else None

    return read


def tuple_reader(items: tuple[Any, ...], annotation: Any) -> Reader:
    is_variable = not items or (len(items) == 2 and items[1] is Ellipsis)
    item_readers = itertools.repeat(reader_of(items[0] if items else Any)) if is_variable else [*map(reader_of, items)]

    def read(value: Json, sent: Any) -> tuple[Any, ...]:
        if not isinstance(value, list):
            if value is None and is_variable and is_null_empty.get():
                return ()
            raise misfit(value, annotation)
        if not is_variable and len(items) != len(value):
            raise Problem(f"expected {len(items)} items, got {len(value)}")
        return tuple(read_items(value, item_readers, sent))

    return read


def mapping_reader(kind: Any, arguments: tuple[Any, ...], annotation: Any) -> Reader:
    key, item = (*arguments, Any, Any)[:2]
    (scalar, read_item), has_text_keys = part_of(item), key is Any or key is str
    made = typing.get_origin(item) or item
    default: Any = made if made in EMPTY else None

    def read_entries(value: dict[str, Json], sent: Any) -> dict[Any, Any]:
        is_known = sent is not UNKNOWN and isinstance(sent, collections.abc.Mapping)
        parts = sent.items() if is_known else itertools.repeat((UNKNOWN, UNKNOWN))
        entries = {}
        for (text, one), (sent_key, part) in zip(value.items(), parts, strict=is_known):
            name = text if has_text_keys else read_key(text, key, sent_key)
            try:
                entries[name] = one if type(one) is scalar else read_item(one, part)
            except Problem as problem:
                problem.inside(f"[{text!r}]")
                raise
        return entries

    def read(value: Json, sent: Any) -> Any:
        if not isinstance(value, dict):
            if value is not None or not is_null_empty.get():
                raise misfit(value, annotation)
            value = {}
        entries = dict(value) if has_text_keys and read_item is read_any else read_entries(value, sent)
        if kind is not collections.defaultdict:
            return entries if kind is dict else kind(entries)
        if getattr(sent, "default_factory", default) is not default:
            text = "the default_factory of this defaultdict would be lost in JSON"
            raise Problem(text, "convert it with dict(…)", kind=WouldChange)
        return kind(default, entries)

    return read


def read_key(text: str, annotation: Any, sent: Any) -> Any:
    read = reader_of(annotation)
    is_number = text.removeprefix("-").isdecimal()
    if is_number and annotation is int:
        return int(text)
    try:
        key = read(text, sent)
    except Problem as problem:
        if problem.kind is WouldChange or not is_number:
            raise
        return read(int(text), UNKNOWN)
    if type(sent) is int and typing.get_origin(annotation) is typing.Union:
        raise Problem(f"the key {sent} would be read back as {key!r}", "use keys of one type", kind=WouldChange)
    return key


# ---- classes ----


def class_reader(kind: type, arguments: tuple[Any, ...]) -> Reader:
    if issubclass(kind, enum.Enum):
        return enum_reader(kind)
    if kind in TEXTS:
        return text_reader(kind)
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        return named_tuple_reader(kind)
    if hasattr(kind, "__required_keys__"):  # also that of typing_extensions
        return typed_dict_reader(kind)
    if is_model(kind):
        return model_reader(kind)
    if dataclasses.is_dataclass(kind):
        return dataclass_reader(kind, arguments)

    def read(value: Json, _sent: Any) -> Any:
        if kind is datetime.timedelta and isinstance(value, int | float) and not isinstance(value, bool):
            return datetime.timedelta(seconds=value)
        raise misfit(value, kind)

    return read


def text_reader(kind: type) -> Reader:
    parse = TEXTS[kind]

    def read(value: Json, _sent: Any) -> Any:
        if value is None and kind is bytes and is_null_empty.get():
            return b""
        if isinstance(value, str):
            try:
                return parse(value)
            except ValueError, decimal.InvalidOperation:
                pass
        raise misfit(value, kind)

    return read


def named_tuple_reader(kind: Any) -> Reader:
    @functools.cache
    def items_reader() -> Reader:
        hints = typing.get_type_hints(kind)
        return tuple_reader(tuple(hints.get(name, Any) for name in kind._fields), kind)

    def read(value: Json, sent: Any) -> Any:
        if not isinstance(value, list):
            raise misfit(value, kind)
        return kind(*items_reader()(value, sent))

    return read


def reject_subclass(kind: type, sent: Any) -> None:
    name = type(sent).__name__
    # pydantic makes Box[int] a subclass of Box.
    if isinstance(sent, kind) and kind.__name__ not in (name, name.partition("[")[0]):
        raise Problem(f"this {name} would be read back as {kind.__name__}", f"annotate it as {name}", kind=WouldChange)


def model_reader(kind: type) -> Reader:
    def read(value: Json, sent: Any) -> Any:
        rejects_unknown_fields = unknown_fields.get() == "reject"
        if type(sent) is kind and not rejects_unknown_fields and not has_written_unreadable_model.get():
            return sent  # writing has read it back
        if sent is not UNKNOWN:
            reject_subclass(kind, sent)
        model = read_model(value, kind)
        if rejects_unknown_fields and has_dropped_fields(value, model):
            raise Problem(f"the value has fields that {kind.__name__} does not define")
        return model

    return read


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


def enum_reader(kind: type[enum.Enum]) -> Reader:
    members: list[tuple[Json, enum.Enum]] = []
    with contextlib.suppress(Problem):  # a member that can't be written can't arrive
        members.extend((write(member), member) for member in kind)

    def read(value: Json, _sent: Any) -> Any:
        for written, member in members:
            if written == value:
                return member
        if issubclass(kind, enum.Flag) and type(value) is int:
            with contextlib.suppress(ValueError):
                return kind(value)
        raise Problem(f"{value!r} is not one of {', '.join(str(written) for written, _ in members)}")

    return read


def mark_of(hint: Any) -> str:
    """What a TypedDict says of a member beside its type."""
    name = getattr(typing.get_origin(hint), "_name", "")
    return name if name in ("Required", "NotRequired", "ReadOnly") else ""


# The fields of a record are analyzed on first use, because they can name the record itself or a later class.


def typed_dict_reader(kind: Any) -> Reader:
    @functools.cache
    def analyze() -> tuple[dict[str, Part], set[str]]:
        hints = typing.get_type_hints(kind, include_extras=True)
        # The class does not see marks in annotations that are text.
        needed = {name for name in kind.__required_keys__ if mark_of(hints[name]) != "NotRequired"}
        needed |= {name for name, hint in hints.items() if mark_of(hint) == "Required"}
        return {name: part_of(hint) for name, hint in hints.items()}, needed

    def read(value: Json, sent: Any) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise misfit(value, kind)
        fields, needed = analyze()
        members = read_fields(value, fields, sent)
        if not members.keys() >= needed:
            raise Problem(f"{kind.__name__} is missing required fields: {', '.join(sorted(needed - members.keys()))}")
        return members

    return read


def dataclass_reader(kind: Any, arguments: tuple[Any, ...]) -> Reader:
    @functools.cache
    def analyze() -> tuple[dict[str, Part], dict[str, Reader]]:
        hints = hints_with(dict(zip(getattr(kind, "__parameters__", ()), arguments, strict=False)), kind)
        fields = dataclasses.fields(kind)
        given = {field.name: part_of(hints[field.name]) for field in fields if field.init}
        return given, {field.name: reader_of(hints[field.name]) for field in fields if not field.init}

    def read(value: Json, sent: Any) -> Any:
        if sent is not UNKNOWN and type(sent) is not kind:
            reject_subclass(kind, sent)
        if not isinstance(value, dict):
            raise misfit(value, kind)
        fields, own_fields = analyze()
        given = {name: item for name, item in value.items() if name not in own_fields} if own_fields else value
        members = read_fields(given, fields, sent)
        try:
            made = kind(**members)
        except (TypeError, ValueError) as problem:
            raise Problem(f"{kind.__name__}: {problem}") from problem
        for name in own_fields:
            if name in value and not is_written_as(getattr(made, name, UNKNOWN), value[name]):
                found = read_fields({name: value[name]}, {name: (None, own_fields[name])}, sent)
                object.__setattr__(made, name, found[name])  # it may be frozen
        if type(sent) is kind:
            for name, member in members.items():
                if (now := getattr(made, name)) is not member and now not in (member, getattr(sent, name)):
                    text = f"{kind.__name__}(…) would change this field again when it is read back"
                    advice = "convert the value before you pass it to the class"
                    raise Problem(text, advice, kind=WouldChange, path=f".{name}")
        return made

    return read


def hints_with(known: dict[Any, Any], kind: type) -> dict[str, Any]:
    """known: what stands for the type variables of a generic class."""
    hints = typing.get_type_hints(kind)
    for name, hint in hints.items() if known else ():
        if inner := getattr(hint, "__parameters__", ()):
            hints[name] = hint[tuple(known.get(one, one) for one in inner)]
        else:
            hints[name] = known.get(hint, hint)
    return hints


def read_fields(value: dict[str, Json], fields: dict[str, Part], sent: Any) -> dict[str, Any]:
    members = dict(value)
    if not fields.keys() >= value.keys():
        for name in value:
            if name not in fields and unknown_fields.get() != "ignore":
                raise Problem(f"unknown field (known fields: {', '.join(fields) or 'none'})", path=f".{name}")
        members = {name: item for name, item in value.items() if name in fields}
    for name, item in members.items():
        scalar, read = fields[name]
        if type(item) is not scalar:
            try:
                members[name] = read(item, sent if sent is UNKNOWN else member_of(sent, name))
            except Problem as problem:
                problem.inside(f".{name}")
                raise
    return members


def member_of(sent: Any, name: str) -> Any:
    is_mapping = not hasattr(sent, "__dataclass_fields__") and isinstance(sent, collections.abc.Mapping)
    return sent.get(name, UNKNOWN) if is_mapping else getattr(sent, name, UNKNOWN)
