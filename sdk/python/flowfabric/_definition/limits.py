"""Checks the names and definitions of limits where they are written, because one bad name would stop a whole worker."""

import re
from collections.abc import Collection, Mapping
from typing import Any

from ..call import check_limits
from ..duration import Duration, milliseconds
from ..errors import BadValue

NAME = re.compile(r"[A-Za-z0-9._-]{1,64}(?::([^\x00-\x20\x7f\ud800-\udfff]+))?")
POINTER = re.compile(r"/(?:[^~]|~[01])*")
MAX_KEY_BYTES = 128
MAX_LIMITS = 4
MAX_WINDOWS = 4
MAX_WINDOW_MS = 366 * 86_400_000
MAX_COUNT = 2**32 - 1


def check_limit_name(name: object, field: str) -> str:
    found = NAME.fullmatch(name) if isinstance(name, str) else None
    if not found or found[1] == "*" or len((found[1] or "").encode()) > MAX_KEY_BYTES:
        advice = 'use letters, digits, ".", "_" and "-", optionally with a key, as in "llm" or "tenant:acme"'
        raise BadValue(field, f"{name!r} is not a valid limit name", advice)
    return found[0]


def check_limit_names(limits: Collection[str]) -> tuple[str, ...]:
    check_limits(limits)
    names = tuple(dict.fromkeys(check_limit_name(name, "limits") for name in limits or ()))
    if len(names) > MAX_LIMITS:
        problem = f"{len(names)} limits were given, and the maximum is {MAX_LIMITS}"
        raise BadValue("limits", problem, 'use a value such as ["llm", "tenant:acme"]')
    return names


def check_limit_by(limit_by: Mapping[str, str] | None, limits: Collection[str]) -> dict[str, str]:
    advice = 'use a value such as {"tenant": "/tenant"}'
    if not isinstance(limit_by, Mapping | None):
        raise BadValue("limit_by", f"expected a dict of limit names and JSON pointers, got {limit_by!r}", advice)
    pointers = dict(limit_by or {})
    for name, pointer in pointers.items():
        if ":" in check_limit_name(name, "limit_by"):
            raise BadValue("limit_by", f"{name!r} has a key, but the key comes from the input", advice)
        if not isinstance(pointer, str) or not POINTER.fullmatch(pointer):
            raise BadValue(f"limit_by[{name!r}]", f"{pointer!r} is not a JSON pointer", advice)
    if (count := len(pointers) + len(check_limit_names(limits))) > MAX_LIMITS:
        problem = f"limits and limit_by have {count} entries together, and the maximum is {MAX_LIMITS}"
        raise BadValue("limit_by", problem, "remove some of them")
    return pointers


def check_limit_parameters(limit_by: Mapping[str, str], parameters: Collection[str]) -> None:
    """With a misspelled parameter, all runs would share one key."""
    for name, pointer in limit_by.items():
        if pointer.split("/")[1] not in parameters:
            advice = f"start it with one of: {', '.join('/' + parameter for parameter in parameters) or 'none'}"
            raise BadValue(f"limit_by[{name!r}]", f"{pointer!r} names no parameter of the task", advice)


def check_count(count: object, field: str, example: int, maximum: int = MAX_COUNT) -> int:
    if isinstance(count, bool) or not isinstance(count, int) or not 1 <= count <= maximum:
        bounds = "of 1 or more" if maximum == MAX_COUNT else f"from 1 to {maximum:,}"
        raise BadValue(field, f"{count!r} is not a valid number", f"use an integer {bounds}, such as {example}")
    return count


def limit_fields(
    name: str, running: int | None, open: int | None, per: Mapping[Any, int] | None, each: bool
) -> dict[str, Any]:
    """Returns a limit's definition as the worker protocol's `register` takes it."""
    check_limit_name(name, "name")
    if each and ":" in name:
        problem = f"each=True applies to every key, but {name!r} names one"
        raise BadValue("each", problem, 'use a call such as app.limit("tenant", each=True, running=2)')
    fields: dict[str, Any] = {"name": f"{name}:*" if each else name}
    if running is not None:
        fields["running"] = check_count(running, "running", 20)
    if open is not None:
        fields["open"] = check_count(open, "open", 1)
    if per is not None:
        if not isinstance(per, Mapping) or not 1 <= len(per) <= MAX_WINDOWS:
            problem = f"expected a dict of 1 to {MAX_WINDOWS} windows and counts, got {per!r}"
            raise BadValue("per", problem, 'use a value such as {"1m": 500}')
        fields["per"] = ",".join(f"{window_s(one)}s={check_count(per[one], f'per[{one!r}]', 500)}" for one in per)
    if len(fields) == 1:
        raise BadValue("running", f"the limit {name!r} restricts nothing", 'pass running=20, open=1 or per={"1m": 500}')
    return fields


def window_s(window: Duration) -> int:
    window_ms = milliseconds(window, "per")
    if window_ms % 1000 or not 0 < window_ms <= MAX_WINDOW_MS:
        problem = f"{window!r} is not a whole number of seconds between 1 second and 366 days"
        raise BadValue("per", problem, 'use a value such as {"1m": 500}')
    return window_ms // 1000
