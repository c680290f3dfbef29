"""The options that an app gives all of its tasks."""

import functools
import inspect
from collections.abc import Callable, Mapping
from typing import Any, cast

from ..errors import BadValue

NOT_SHARED = ("function", "name", "lane", "on", "cancel_on", "batch", "batch_wait")


def check_task_defaults(defaults: Mapping[str, Any], define: Callable[..., Any]) -> dict[str, Any]:
    """`define` is the app's `task` method."""
    if not isinstance(defaults, Mapping):
        raise BadValue("task_defaults", f"expected a dict, got {defaults!r}", 'use a value such as {"retries": 3}')
    valid = [name for name in inspect.signature(define).parameters if name not in NOT_SHARED]
    for name in defaults:
        if name not in valid:
            raise BadValue("task_defaults", f"{name!r} cannot be a default", f"use {', '.join(valid)}")
    define(**defaults)  # checks the values, and defines nothing
    return dict(defaults)


def with_task_defaults[F: Callable[..., Any]](define: F) -> F:
    """Only a wrapper can tell an omitted option from one that is passed with its usual value."""

    @functools.wraps(define)
    def call(app: Any, *args: Any, **options: Any) -> Any:
        if "lane" in options:
            options.setdefault("queue", None)
        return define(app, *args, **{**app._task_defaults, **options})

    return cast(F, call)
