"""The tasks of a Django project for `python -m flowfabric work flowfabric.django.worker:app`."""

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from .. import App
from .backend import FlowFabricBackend
from .frameworks import default_framework


def get_backend(alias: str) -> FlowFabricBackend:
    backend = default_framework().backends[alias] if alias in getattr(settings, "TASKS", {}) else None
    if not isinstance(backend, FlowFabricBackend):
        raise ImproperlyConfigured(f'Set TASKS["{alias}"]["BACKEND"] to "flowfabric.django.FlowFabricBackend".')
    return backend


def __getattr__(name: str) -> App:
    """`app` belongs to the default backend, and `app_ALIAS` to another one."""
    if name != "app" and not name.startswith("app_"):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return get_backend(name[len("app_") :] or "default").create_worker_app()
