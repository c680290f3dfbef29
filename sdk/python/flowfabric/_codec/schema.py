"""Describes type annotations as JSON Schema. An annotation that it does not know allows any value."""

import dataclasses
import datetime
import enum
import inspect
import types
import typing
import uuid
from typing import Any

from .decode import LISTS, MAPPINGS, TEXTS, is_alias, resolve_alias
from .encode import to_json
from .models import is_model

SIMPLE: dict[Any, str] = {
    bool: "boolean",
    int: "integer",
    float: "number",
    str: "string",
    None: "null",
    types.NoneType: "null",
    datetime.timedelta: "number",
}
FORMATS = {datetime.datetime: "date-time", datetime.date: "date", datetime.time: "time", uuid.UUID: "uuid"}
MAX_DEPTH = 8


def object_schema(hints: dict[str, Any], required: list[str], outer: tuple[Any, ...] = ()) -> dict[str, Any]:
    properties = {name: schema_of(hint, outer) for name, hint in hints.items()}
    return {"type": "object", "properties": properties, "required": required}


def parameters_schema(signature: inspect.Signature, hints: dict[str, Any]) -> dict[str, Any]:
    variable = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
    parameters = signature.parameters.values()
    required = [one.name for one in parameters if one.default is one.empty and one.kind not in variable]
    return {**object_schema(hints, required), "additionalProperties": False}


def schema_of(annotation: Any, outer: tuple[Any, ...] = ()) -> dict[str, Any]:
    """`outer` lists the classes that contain this annotation, so that a recursive class ends."""
    try:
        return {} if annotation in outer or len(outer) > MAX_DEPTH else describe(annotation, outer)
    except Exception:  # for example, a name that cannot be resolved
        return {}


def describe(annotation: Any, outer: tuple[Any, ...]) -> dict[str, Any]:
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    kind = origin or annotation
    if is_alias(kind):
        return schema_of(resolve_alias(annotation), (*outer, annotation))
    if isinstance(annotation, typing.NewType):
        return schema_of(annotation.__supertype__, outer)
    if origin is typing.Annotated:
        return schema_of(arguments[0], outer)
    if origin is typing.Union:
        return {"anyOf": [schema_of(choice, outer) for choice in arguments]}
    if origin is typing.Literal:
        return {"enum": to_json(arguments, "")}
    if kind in SIMPLE:
        return {"type": SIMPLE[kind]}
    if kind is bytes:
        return {"type": "string", "contentEncoding": "base64"}
    if kind in TEXTS:
        return {"type": "string", "format": FORMATS[kind]} if kind in FORMATS else {"type": "string"}
    if kind is tuple and arguments and arguments[-1] is not Ellipsis:
        return {"type": "array", "prefixItems": [schema_of(item, outer) for item in arguments], "items": False}
    if kind is tuple or kind in LISTS:
        return {"type": "array", "items": schema_of(arguments[0], outer) if arguments else {}}
    if kind in MAPPINGS:
        values = schema_of(arguments[1], outer) if len(arguments) == 2 else {}
        return {"type": "object", "additionalProperties": values}
    return describe_class(kind, (*outer, annotation)) if isinstance(kind, type) else {}


def describe_class(kind: Any, outer: tuple[Any, ...]) -> dict[str, Any]:
    if issubclass(kind, enum.Enum):
        return {"enum": to_json(list(kind), "")}
    if is_model(kind):
        fields = {field.alias or name: field for name, field in kind.model_fields.items()}
        required = [name for name, field in fields.items() if field.is_required()]
        return object_schema({name: field.annotation for name, field in fields.items()}, required, outer)
    if dataclasses.is_dataclass(kind):
        hints = typing.get_type_hints(kind)
        given = [field for field in dataclasses.fields(kind) if field.init]
        required = [field.name for field in given if field.default is field.default_factory]  # both are MISSING
        return object_schema({field.name: hints[field.name] for field in given}, required, outer)
    if hasattr(kind, "__required_keys__"):  # a TypedDict
        return object_schema(typing.get_type_hints(kind), sorted(kind.__required_keys__), outer)
    return {}
