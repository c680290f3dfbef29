"""Saves messages, state updates and exceptions as JSON. The format is stored, so it must stay readable.

LangGraph's serializer is only the fallback. Its output is binary, and it turns tuples into lists, which would make two
messages of `("ai", text)`.
"""

import base64
import contextlib
import dataclasses
import importlib
import math
import sys
from collections.abc import Callable, Iterator
from typing import Any

from langchain_core.messages import BaseMessage
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from langgraph.types import Command, Send
from pydantic import BaseModel

from .. import FlowFabricError, NonRetryable
from .._agents.typed_values import fields_of, rebuild
from ..runtime.failures.cause import class_path

SERIALIZER = JsonPlusSerializer()
COMMAND_FIELDS = "graph", "update", "resume", "goto"


def encode(value: Any, visit: Callable[[BaseMessage], None] | None = None) -> Any:
    """Calls `visit` with each message before encoding it."""
    kind = type(value)
    if value is None or kind in (str, bool, int) or (kind is float and math.isfinite(value)):
        return value
    if kind is list:
        return [encode(item, visit) for item in value]
    if kind is tuple:
        return {"$tuple": encode(list(value), visit)}
    if kind is dict:
        if all(type(key) is str and not key.startswith("$") for key in value):
            return {key: encode(item, visit) for key, item in value.items()}
        return {"$dict": encode([list(pair) for pair in value.items()], visit)}
    if kind is Command:
        return {"$command": {name: encode(getattr(value, name), visit) for name in COMMAND_FIELDS}}
    if kind is Send and value.timeout is None:
        return {"$send": encode([value.node, value.arg], visit)}
    if isinstance(value, BaseModel):
        if visit and isinstance(value, BaseMessage):
            visit(value)
        # An unset field must stay unset, or it would overwrite the state.
        fields = {name: item for name, item in value if item is not None or name in value.model_fields_set}
        return {"$model": class_name(kind), "fields": encode(fields, visit)}
    if dataclasses.is_dataclass(kind) and not kind.__module__.startswith("langgraph."):
        return {"$dataclass": class_path(kind), "fields": encode(fields_of(value), visit)}
    with contextlib.suppress(TypeError):
        encoding, data = SERIALIZER.dumps_typed(value)
        if isinstance(value, type(SERIALIZER.loads_typed((encoding, data)))):
            return {"$serialized": [encoding, base64.b64encode(data).decode()]}
    raise NonRetryable(f"A value of type {kind.__qualname__} cannot be saved. Use JSON values or a Pydantic model.")


def decode(saved: Any, visit: Callable[[BaseMessage], None] | None = None) -> Any:
    """Calls `visit` with each decoded message."""
    match saved:
        case list():
            return [decode(item, visit) for item in saved]
        case {"$tuple": items}:
            return tuple(decode(items, visit))
        case {"$dict": pairs}:
            return dict(decode(pairs, visit))
        case {"$command": fields}:
            return Command(**decode(fields, visit))
        case {"$send": arguments}:
            return Send(*decode(arguments, visit))
        case {"$model": name, "fields": fields}:
            model = find_class(name, BaseModel).model_construct(**decode(fields, visit))
            if visit and isinstance(model, BaseMessage):
                visit(model)
            return model
        case {"$dataclass": path, "fields": fields}:
            return rebuild(path, decode(fields, visit))
        case {"$serialized": [encoding, data]}:
            return SERIALIZER.loads_typed((encoding, base64.b64decode(data)))
        case dict():
            return {key: decode(item, visit) for key, item in saved.items()}
    return saved


def encode_error(error: Exception) -> dict[str, Any] | None:
    """Leaves out attributes such as an HTTP response. Returns None if the rebuilt error would have another message."""
    attributes = {}
    for name, value in vars(error).items():
        if not name.startswith("_"):
            with contextlib.suppress(NonRetryable):
                attributes[name] = encode(value)
    with contextlib.suppress(Exception):
        arguments = builtin_base(type(error)).__reduce__(error)[1]  # unlike `args`, with an OSError's file name
        saved = {"class": class_name(type(error)), "args": encode(arguments), "attributes": attributes}
        if str(decode_error(saved)) == str(error):
            return saved
    return None


def decode_error(saved: dict[str, Any]) -> Exception:
    error_class = find_class(saved["class"], Exception)
    builtin, arguments = builtin_base(error_class), decode(saved["args"])
    error: Exception = builtin.__new__(error_class, *arguments)
    builtin.__init__(error, *arguments)
    vars(error).update(decode(saved["attributes"]))
    return error


def builtin_base(kind: type) -> Any:
    return next(base for base in kind.__mro__ if base.__module__ == "builtins")


def class_name(kind: type) -> str:
    return f"{kind.__module__}:{kind.__qualname__}"


def find_class(name: str, base: type) -> Any:
    module, _, qualified_name = name.partition(":")
    if module not in sys.modules:  # only the skipped step would have imported it
        with contextlib.suppress(ImportError):
            importlib.import_module(module)
    found = getattr(sys.modules.get(module), qualified_name, None)
    if isinstance(found, type) and issubclass(found, base):
        return found
    for subclass in newest_subclasses(base):
        if class_name(subclass) == name:
            return subclass
    advice = "define it at the top level of that module, and keep the name until the runs that use it have finished"
    raise FlowFabricError(f"the class {name} of a saved value was not found", code="config", advice=advice)


def newest_subclasses(base: type[object]) -> Iterator[type]:
    for subclass in reversed(base.__subclasses__()):
        yield subclass
        yield from newest_subclasses(subclass)
