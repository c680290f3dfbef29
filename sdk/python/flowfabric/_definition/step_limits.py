"""The server's limits on steps. They are checked here first, so that a step that cannot be saved has no effect."""

from collections.abc import Collection

from ..errors import BadValue, FlowFabricError

MAX_NAME_BYTES = 128
MAX_KEY_BYTES = 256
MAX_UNDONE_NAMES = 32
MAX_STEPS = 10_000
CALLS_STEP = "recorded calls"  # see runtime/machine/recorded_calls.py


class InvalidStep(FlowFabricError):
    """A step's name or key is invalid, or the run has too many steps. Retrying the run would not help."""


def is_storable(text: str, max_bytes: int) -> bool:
    try:
        return len(text.encode()) <= max_bytes and "\0" not in text
    except UnicodeEncodeError:
        return False


def check_name_and_key(name: str, key: str) -> None:
    if name == CALLS_STEP:
        problem = f"name: the step name {name!r} is reserved"
        raise InvalidStep(problem, code="invalid_input", field="name", advice="use another name")
    if name and len(both := name + key) <= MAX_NAME_BYTES and both.isascii() and "\0" not in both:
        return
    if not name:
        raise InvalidStep("name: the step name is empty", code="invalid_input", field="name", advice="name the step")
    if not is_storable(name, MAX_NAME_BYTES):
        raise unstorable("name", name, MAX_NAME_BYTES, "use a shorter name")
    if not is_storable(key, MAX_KEY_BYTES):
        raise unstorable("key", key, MAX_KEY_BYTES, "use a shorter key, such as an id or a hash")


def check_step_count(name: str, count: int) -> None:
    if count > MAX_STEPS:
        problem = f"step {name!r} would bring the run to {count:,} steps, and the limit is {MAX_STEPS:,}"
        advice = "do more work in each step, or split the work across child runs"
        raise InvalidStep(problem, code="step_limit_exceeded", field="name", advice=advice)


def unstorable(field: str, text: str, max_bytes: int, advice_if_long: str) -> InvalidStep:
    size = len(text.encode(errors="replace"))
    shown = repr(text) if len(text) <= 60 else f"{text[:60]!r}…"
    if size > max_bytes:
        problem, advice = f"is {size} bytes long, and the limit is {max_bytes}", advice_if_long
    else:
        problem, advice = "contains a NUL character or an unpaired surrogate", "remove that character"
    return InvalidStep(f"{field}: the step {field} {shown} {problem}", code="invalid_input", field=field, advice=advice)


def check_undoes(names: object, option: str) -> tuple[str, ...]:
    advice = 'use a value such as ["charge"]'
    if isinstance(names, str) or not isinstance(names, Collection):
        raise BadValue(option, f"expected a list of step names, got {names!r}", advice)
    if len(names) > MAX_UNDONE_NAMES:
        raise BadValue(option, f"expected at most {MAX_UNDONE_NAMES} step names, got {len(names)}", advice)
    for name in names:
        if not isinstance(name, str) or not 1 <= len(name.encode(errors="replace")) <= MAX_NAME_BYTES:
            raise BadValue(option, f"expected a step name of 1 to {MAX_NAME_BYTES} bytes, got {name!r}", advice)
    return tuple(dict.fromkeys(names))
