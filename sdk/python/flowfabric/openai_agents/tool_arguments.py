"""The library requires approval if a tool could get other values than its `needs_approval` function sees.

It skips that check for a wrapped tool, so this module applies the documented rule.
"""

import json
import types
from typing import Any, Literal, Union, get_args, get_origin

from agents import FunctionTool
from agents.function_schema import function_schema
from annotated_types import Ge, Gt, Le, Lt, MaxLen, MinLen, MultipleOf
from pydantic import Strict

JSON_TYPES = Any, types.NoneType, bool, int, float, str, list, dict, Union
CONSTRAINTS = Ge, Gt, Le, Lt, MaxLen, MinLen, MultipleOf, Strict


def are_converted(tool: FunctionTool, arguments: dict[str, Any]) -> bool:
    """Also true if the arguments are invalid, or if validating them would run the application's code."""
    if not (function := getattr(tool, "__wrapped__", None)):
        return False  # the tool parses its own arguments
    try:
        model = function_schema(
            function, name_override=tool.name, use_docstring_info=False, strict_json_schema=False
        ).params_pydantic_model
        for field in model.model_fields.values():
            has_validator = not all(isinstance(rule, CONSTRAINTS) for rule in field.metadata)
            if has_validator or field.default_factory not in (None, list, dict) or not is_json_type(field.annotation):
                return True
        parsed = model.model_validate(arguments).model_dump(by_alias=True)
        return json.dumps(parsed, sort_keys=True) != json.dumps(arguments, sort_keys=True)
    except Exception:
        return True


def is_json_type(annotation: Any) -> bool:
    origin, arguments = get_origin(annotation) or annotation, get_args(annotation)
    if origin is dict and arguments and arguments[0] is not str:
        return False
    return origin in (*JSON_TYPES, Literal) and all(
        is_json_type(type(one) if origin is Literal else one) for one in arguments
    )
