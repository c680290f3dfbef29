"""The rules of strict mode that apply when a task is defined. A released level never becomes stricter."""

from ..errors import BadValue

MAX_LEVEL = 1


def check_strict_level(level: object) -> int:
    if isinstance(level, bool) or not isinstance(level, int) or not 0 <= level <= MAX_LEVEL:
        raise BadValue("strict", f"{level!r} is not a strict level", f"use {MAX_LEVEL}, or 0 for none")
    return level


def choose_retries(retries: int | None, *, is_batch: bool, strict: int) -> int:
    if retries is None and is_batch and strict:
        problem = "strict mode requires this option for a batch task, because one item can fail its whole batch"
        raise BadValue("retries", problem, "use a value such as retries=3")
    return 0 if retries is None else retries


def default_cancellation(strict: int) -> str | None:
    return "all" if strict else None
