"""Applies the options of the task that `submit_many` is called on to its calls."""

import dataclasses
from typing import Any

from ..call import Call, Options
from ..errors import BadValue

START_OPTIONS = frozenset({"delay_ms", "start_at_ms", "debounce"})


def apply_shared_options[R](calls: list[Call[R]], shared: Options) -> list[Call[R]]:
    """A call's own options take precedence. Tags and extra limits are combined."""
    names = shared.chosen - {"transaction", "extra_limits"}  # options() always sets the latter
    if not names and not shared.extra_limits:
        return calls
    if shared.key is not None and sum(call.options.key is None for call in calls) > 1:
        problem = f"several calls would get the key {shared.key!r}, so only one of them would run"
        raise BadValue("key", problem, "give each call its own key, as in task.options(key=…).call(…)")
    merged = {id(shared): shared}  # calls that have the same Options object are encoded once
    applied: list[Call[R]] = []
    for call in calls:
        if (options := merged.get(id(call.options))) is None:
            options = merged[id(call.options)] = merge_options(call.options, shared, names)
        applied.append(call if options is call.options else Call(**{**vars(call), "options": options}))
    return applied


def merge_options(own: Options, shared: Options, names: frozenset[str]) -> Options:
    if own.chosen & START_OPTIONS:  # start_at cannot be combined with the others
        names -= START_OPTIONS if "start_at_ms" in own.chosen else {"start_at_ms"}
    changes: dict[str, Any] = {name: getattr(shared, name) for name in names - own.chosen}
    changes["tags"] = {**shared.tags, **own.tags}
    changes["extra_limits"] = (*shared.extra_limits, *own.extra_limits)
    return dataclasses.replace(own, **changes, chosen=own.chosen | names)
