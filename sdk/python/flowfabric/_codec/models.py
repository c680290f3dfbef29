"""Models of pydantic, which is never imported here. What they write is meant for others: not all of it comes back."""

import json
from typing import Any

from ..errors import BadValue, WouldChange


def is_model(kind: type) -> bool:
    return hasattr(kind, "model_validate_json")


def read_model(value: Any, kind: Any, where: str) -> Any:
    try:
        return kind.model_validate_json(json.dumps(value))  # a strict model takes dates as text only from JSON
    except ValueError as problem:
        raise BadValue(where, str(problem)) from problem


def write_model(model: Any, where: str) -> Any:
    """With aliases or with names, whichever it reads again."""
    forms, changed = [], ""
    for by_alias in (True, False):
        try:
            forms.append(model.model_dump(mode="json", by_alias=by_alias, round_trip=True))
        except ValueError as problem:
            raise BadValue(
                where, f"{type(model).__name__} is not JSON serializable ({problem})", "add a serializer to the model"
            ) from problem
        try:
            found = difference(model, read_model(forms[-1], type(model), where), where)
        except BadValue:
            continue
        if not found:
            return forms[-1]
        changed = changed or found
    if changed:
        raise WouldChange(
            changed,
            f"this field of {type(model).__name__} would change in a round trip through JSON",
            "pass the name of a secret instead of a SecretStr, set populate_by_name=True with a validation_alias, "
            "annotate the exact type, and do not exclude the field",
        )
    return forms[0]  # made without validation: reading it as this model says what does not fit


def difference(sent: Any, back: Any, where: str) -> str:
    """The first place in which they differ; empty: none. Private attributes do not count."""
    if is_model(type(sent)) and type(back) is type(sent):
        names = [*type(sent).model_fields, *(sent.model_extra or ())]
        parts = [(getattr(sent, name, None), getattr(back, name, None), f"{where}.{name}") for name in names]
    elif isinstance(sent, dict) and isinstance(back, dict) and sent.keys() == back.keys():
        parts = [(item, back[key], f"{where}[{key!r}]") for key, item in sent.items()]
    elif isinstance(sent, list | tuple) and isinstance(back, list | tuple) and len(sent) == len(back):
        parts = [(item, back[i], f"{where}[{i}]") for i, item in enumerate(sent)]
    else:
        return "" if sent == back else where
    return next(filter(None, (difference(*part) for part in parts)), "")
