"""Sets up a Django project before a command imports its app."""

import importlib
import sys


def set_up_django() -> None:
    """With FLOWFABRIC_AUTODISCOVER, it also imports the tasks and signal receivers that only the web server would."""
    importlib.import_module("django").setup()
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    if getattr(settings, "FLOWFABRIC_AUTODISCOVER", False):
        if urlconf := getattr(settings, "ROOT_URLCONF", None):
            importlib.import_module(urlconf)
        importlib.import_module("django.utils.module_loading").autodiscover_modules("tasks")
