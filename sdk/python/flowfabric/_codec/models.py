"""Models of pydantic, which is never imported here. What they write is meant for others: not all of it comes back."""

import contextvars
import functools
import json
import operator
import sys
from typing import Any

from ..errors import WouldChange
from .problem import Problem

# Set once a model was written that can't be read back, such as one that was made without validation.
has_written_unreadable_model = contextvars.ContextVar("flowfabric.has_written_unreadable_model", default=False)


def is_model(kind: type) -> bool:
    return hasattr(kind, "model_validate_json")


def read_model(value: Any, kind: Any) -> Any:
    try:
        return kind.model_validate_json(json.dumps(value))  # a strict model takes dates as text only from JSON
    except ValueError as problem:
        raise Problem(str(problem)) from problem


def write_model(model: Any) -> Any:
    """With aliases or with names, whichever it reads again."""
    forms, changed = [], None
    for by_alias in (True, False):
        try:
            forms.append(model.model_dump(mode="json", by_alias=by_alias, round_trip=True))
        except ValueError as problem:
            text = f"{type(model).__name__} is not JSON serializable ({problem})"
            raise Problem(text, "add a serializer to the model") from problem
        try:
            found = difference(model, read_model(forms[-1], type(model)))
        except Problem:
            continue
        if found is None:
            return forms[-1]
        changed = found if changed is None else changed
    if changed is not None:
        raise Problem(
            f"this field of {type(model).__name__} would change in a round trip through JSON",
            "pass the name of a secret instead of a SecretStr, set populate_by_name=True with a validation_alias, "
            "annotate the exact type, and do not exclude the field",
            kind=WouldChange,
            path=changed,
        )
    has_written_unreadable_model.set(True)
    return forms[0]  # reading it as this model reports what does not fit


# ---- lists of one model, in one call of pydantic ----
# These return None if an item needs attention. The caller then converts each item, which also finds the error's path.


@functools.lru_cache(maxsize=1024)
def list_adapter(kind: Any) -> Any:
    """None for a class that overrides a method which the adapter would not call."""
    pydantic = sys.modules.get("pydantic")
    for name in ("model_dump", "model_validate_json"):
        owner = next((base for base in kind.__mro__ if name in vars(base)), None)
        if not pydantic or owner not in (pydantic.BaseModel, pydantic.RootModel):
            return None
    return pydantic.TypeAdapter(list[kind]) if pydantic and kind.__pydantic_complete__ else None


def read_models(values: list[Any], kind: Any) -> list[Any] | None:
    if len(values) < 2 or not (adapter := list_adapter(kind)):
        return None
    try:
        models: list[Any] = adapter.validate_json(json.dumps(values, check_circular=False))
    except ValueError:
        return None
    return models


def dump_models(models: list[Any], kind: Any, **options: Any) -> list[Any] | None:
    if len(models) < 2 or not (adapter := list_adapter(kind)):
        return None
    try:
        values: list[Any] = adapter.dump_python(models, mode="json", by_alias=True, round_trip=True, **options)
    except ValueError:
        return None
    return values


def write_models(models: list[Any], kind: Any) -> list[Any] | None:
    values = dump_models(models, kind)
    back = values and read_models(values, kind)
    if not back or set(map(type, back)) != {kind}:
        return None
    is_equal = compares_fields(kind) and state_of(models) == state_of(back)  # much faster than `difference`
    return values if is_equal or difference(models, back) is None else None


def state_of(models: list[Any]) -> tuple[list[Any], list[Any]]:
    return [*map(vars, models)], [*map(operator.attrgetter("__pydantic_extra__"), models)]


@functools.lru_cache(maxsize=1024)
def compares_fields(_kind: type) -> bool:
    """False if a model that this one may contain has its own `__eq__`, which could overlook a field."""
    classes: list[type] = [sys.modules["pydantic"].BaseModel]
    for one in classes:
        if "__eq__" in vars(one) and not one.__module__.startswith("pydantic."):
            return False
        classes += type.__subclasses__(one)
    return True


def difference(sent: Any, back: Any) -> str | None:
    """The path of the first place in which they differ. Private attributes do not count."""
    if is_model(type(sent)) and type(back) is type(sent):
        names = [*type(sent).model_fields, *(sent.model_extra or ())]
        parts = [(getattr(sent, name, None), getattr(back, name, None), ".{}", name) for name in names]
    elif isinstance(sent, dict) and isinstance(back, dict) and sent.keys() == back.keys():
        parts = [(item, back[key], "[{!r}]", key) for key, item in sent.items()]
    elif isinstance(sent, list | tuple) and isinstance(back, list | tuple) and len(sent) == len(back):
        parts = [(item, back[i], "[{}]", i) for i, item in enumerate(sent)]
    else:
        return None if sent == back else ""
    for item, other, segment, position in parts:
        if (found := difference(item, other)) is not None:
            return segment.format(position) + found
    return None
