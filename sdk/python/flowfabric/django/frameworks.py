"""Django's `django.tasks` and its backport `django_tasks`, behind one interface.

A project can use both at once, because Wagtail imports the backport even on Django 6. Each has its own classes,
exceptions and signals, so a task must get those of the framework that defined it.
"""

import functools
import importlib
import sys
from typing import Any

import django

from .._util.extras import require_package

BUILT_IN = "django.tasks"
BACKPORT = "django_tasks"


class Framework:
    def __init__(self, package: str) -> None:
        if package == BACKPORT:
            require_package("django-tasks", at_least="0.12", below="0.13", extra="django")
        exceptions = importlib.import_module(f"{package}.exceptions")
        self.base: Any = importlib.import_module(f"{package}.base")
        self.signals: Any = importlib.import_module(f"{package}.signals")
        self.backends: Any = importlib.import_module(package).task_backends
        self.base_backend: Any = importlib.import_module(f"{package}.backends.base").BaseTaskBackend
        self.invalid_task: type[Exception] = getattr(exceptions, "InvalidTask", None) or exceptions.InvalidTaskError
        self.result_does_not_exist: type[Exception] = exceptions.TaskResultDoesNotExist
        utilities = importlib.import_module("django.utils.json" if package == BUILT_IN else f"{package}.utils")
        self.normalize_json: Any = utilities.normalize_json


@functools.cache
def load_framework(package: str) -> Framework:
    return Framework(package)


def default_framework() -> Framework:
    return load_framework(BUILT_IN if django.VERSION >= (6,) else BACKPORT)


def framework_of_task(task: object) -> Framework | None:
    """Returns None if the object is not a task."""
    for package in BUILT_IN, BACKPORT:
        if isinstance(task, getattr(sys.modules.get(f"{package}.base"), "Task", ())):
            return load_framework(package)
    return None


def framework_of_backend(backend: object, alias: str) -> Framework:
    """Each framework creates its own instance of a backend, and passes nothing that tells them apart."""
    backport_backends = getattr(sys.modules.get(BACKPORT), "task_backends", ())
    if alias in backport_backends and backport_backends[alias] is backend:  # type: ignore[call-overload]
        return load_framework(BACKPORT)
    return default_framework()
