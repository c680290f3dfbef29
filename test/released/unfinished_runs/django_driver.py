"""The Python saga driver, in which an effect with the field `atomic` runs inside Django's `transaction.atomic()`.

usage: django_driver.py FOLDER     The folder contains Django.
"""

import contextlib
import importlib
import sys
from pathlib import Path

sys.path += [sys.argv[1], str(Path(__file__).resolve().parents[3] / "sdk/conformance")]

import saga_driver

django, settings = importlib.import_module("django"), importlib.import_module("django.conf").settings
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
atomic = importlib.import_module("django.db.transaction").atomic


class InTransactions(saga_driver.Sequential):
    def perform(self, node: saga_driver.Node) -> None:
        with atomic() if node.get("atomic") else contextlib.nullcontext():
            super().perform(node)


saga_driver.main(InTransactions)
