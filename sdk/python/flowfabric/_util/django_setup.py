"""Sets up a Django project before a command imports its app."""

import importlib


def set_up_django() -> None:
    """It also imports the tasks and signal receivers that otherwise only the web server would."""
    importlib.import_module("django").setup()
    if urlconf := getattr(importlib.import_module("django.conf").settings, "ROOT_URLCONF", None):
        importlib.import_module(urlconf)
    importlib.import_module("django.utils.module_loading").autodiscover_modules("tasks")
