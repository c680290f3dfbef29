"""A Django app that uses the built-in Tasks framework, or the backport on Django 5."""

import importlib

import django

FRAMEWORK = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
framework = importlib.import_module(FRAMEWORK)
signals = importlib.import_module(f"{FRAMEWORK}.signals")
exceptions = importlib.import_module(f"{FRAMEWORK}.exceptions")
