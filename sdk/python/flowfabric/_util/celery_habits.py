"""Adds FlowFabric's equivalent to the errors that Celery's names cause. The errors keep Python's usual classes."""

import functools
from collections.abc import Callable
from typing import Any, NoReturn, cast

OPTION_ADVICE = {
    "bind": "remove it, because the first parameter of a task function is always the Task",
    "base": "put a decorator under @app.task, or add middleware with @app.use",
    "acks_late": "remove it, because an interrupted run always resumes",
    "throws": "list the exceptions in no_retry, and in Sentry's ignore_errors",
    "default_retry_delay": "use @app.task(backoff=[…])",
    "max_retries": "use @app.task(retries=…)",
    "autoretry_for": "use @app.task(retries=…), and list the exceptions in retry_on",
    "retry_backoff": "use @app.task(backoff=…)",
    "time_limit": "use @app.task(timeout=…)",
    "countdown": "use .options(delay=…).submit(…)",
    "eta": "use .options(start_at=…).submit(…)",
}


def explain_celery_options[F: Callable[..., Any]](function: F) -> F:
    @functools.wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        for name in kwargs:
            if name in OPTION_ADVICE:
                problem = f"{function.__qualname__}() got an unexpected keyword argument {name!r}"
                raise TypeError(f"{problem}: {OPTION_ADVICE[name]}")
        return function(*args, **kwargs)

    return cast(F, call)


def reject_attribute(owner: object, name: str, equivalents: dict[str, str]) -> NoReturn:
    advice = f": use {equivalents[name]}" if name in equivalents else ""
    raise AttributeError(f"{type(owner).__name__!r} object has no attribute {name!r}{advice}", name=name, obj=owner)
