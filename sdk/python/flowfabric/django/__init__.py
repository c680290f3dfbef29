"""A backend for Django's Tasks framework, and for its backport `django-tasks`. See doc/guides/django.md."""

from .._util.extras import require_package

require_package("django", at_least="5.2", below="7", extra="django")

from .backend import FlowFabricBackend  # noqa: E402

__all__ = ["FlowFabricBackend"]
