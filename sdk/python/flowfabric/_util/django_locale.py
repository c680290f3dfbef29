"""Supports Django's languages and time zones. Django is used only if it is loaded."""

import contextlib
import sys
from collections.abc import Callable

GETTERS = {"django.utils.translation": "get_language", "django.utils.timezone": "get_current_timezone"}


def is_lazy_string(value: object) -> bool:
    """Recognizes the result of `gettext_lazy`. Other lazy values, such as lists, have the same base class."""
    promise = getattr(sys.modules.get("django.utils.functional"), "Promise", ())
    return isinstance(value, promise) and value == str(value)


def bind_locale[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Keeps the active language and time zone for a call on another thread, where asgiref hides their context."""
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    if settings is None or not settings.configured:
        return function
    active = []
    for name, getter in GETTERS.items():
        with contextlib.suppress(Exception):  # the module isn't loaded, or the default time zone has no data
            read = getattr(sys.modules[name], getter)
            active.append((sys.modules[name].override, read, read()))

    def call(*args: P.args, **kwargs: P.kwargs) -> R:
        with contextlib.ExitStack() as stack:
            for override, read, value in active:
                with contextlib.suppress(Exception):  # a caller may be waiting for the function to start
                    if read() != value:
                        stack.enter_context(override(value))
            return function(*args, **kwargs)

    return call
