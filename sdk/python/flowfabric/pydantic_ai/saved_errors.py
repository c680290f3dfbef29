"""Saves Pydantic AI's exceptions with a failed step, and rebuilds them with their class and attributes.

Fallbacks and `except` clauses depend on the class, and they must take the same branch in every invocation. A class is
looked up among those that are loaded, so stored data never causes an import or calls a constructor.
"""

import json
from collections.abc import Iterator
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import ModelResponse
from pydantic_ai.exceptions import FallbackExceptionGroup
from pydantic_core import to_jsonable_python

MAX_VALUE_CHARACTERS = 4000  # the details of a failure hold 64 KiB
RESPONSE = TypeAdapter(ModelResponse)


def class_names(error_class: type) -> list[str]:
    """The bases are included because an HTTP error has the same name as its category."""
    return [f"{base.__module__}.{base.__qualname__}" for base in error_class.__mro__]


def encode_error(error: BaseException) -> dict[str, Any] | None:
    """Returns None for an exception that doesn't derive from one of Pydantic AI's."""
    names = class_names(type(error))
    if not any(name.startswith("pydantic_ai.") for name in names):
        return None
    if isinstance(error, FallbackExceptionGroup):
        members = [encode_error(member) for member in error.exceptions]
        return {"message": error.message, "members": members} if all(members) else None
    attributes, responses = {}, {}
    for name, value in vars(error).items():
        if isinstance(value, ModelResponse):  # the output of a stream before it failed
            responses[name] = RESPONSE.dump_python(ModelResponse(parts=[], usage=value.usage), mode="json")
        elif not name.startswith("_") or isinstance(value, bool | str):
            attributes[name] = bounded_json(value)
    arguments = [bounded_json(argument) for argument in error.args]
    return {"classes": names, "args": arguments, "attributes": attributes, "responses": responses}


def bounded_json(value: object) -> Any:
    plain = to_jsonable_python(value, fallback=str, bytes_mode="base64", inf_nan_mode="strings")
    text = plain if isinstance(plain, str) else json.dumps(plain, ensure_ascii=False)
    return plain if len(text) <= MAX_VALUE_CHARACTERS else text[:MAX_VALUE_CHARACTERS] + "…"


def decode_error(saved: dict[str, Any]) -> Exception | None:
    """Returns None if the class no longer exists."""
    if "members" in saved:
        members = [error for error in map(decode_error, saved["members"]) if error]
        return FallbackExceptionGroup(saved["message"], members) if len(members) == len(saved["members"]) else None
    name = saved["classes"][0].rpartition(".")[2]
    for error_class in subclasses(Exception):
        if error_class.__name__ == name and class_names(error_class) == saved["classes"]:
            error = error_class.__new__(error_class)
            error.args = tuple(saved["args"])
            responses = {name: RESPONSE.validate_python(value) for name, value in saved["responses"].items()}
            error.__dict__.update(saved["attributes"], **responses)
            return error
    return None


def subclasses(base: type[Exception]) -> Iterator[type[Exception]]:
    for subclass in base.__subclasses__():
        yield subclass
        yield from subclasses(subclass)
