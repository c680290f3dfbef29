"""Finds the app that a command names, and notices when its source files change."""

import importlib
import importlib.machinery
import os
import sys
import time
import traceback
from collections.abc import Sequence
from typing import Any

from ..._util.django_setup import set_up_django
from ...app import App
from ...errors import FlowFabricError
from ..failures.failure import PACKAGE_FOLDER

LIBRARIES = tuple({os.path.realpath(path) + os.sep for path in (sys.prefix, sys.base_prefix, PACKAGE_FOLDER)})


def load(name: str, example: str) -> App:
    module, _, attribute = name.partition(":")
    if not module or not attribute or module.endswith(".py") or "/" in module:
        raise FlowFabricError(
            f"{name!r} does not have the form MODULE:APP",
            code="config",
            field="app",
            advice=f"use a command such as `{example}`",
        )
    if os.getcwd() not in sys.path:
        sys.path.insert(0, os.getcwd())
    if "DJANGO_SETTINGS_MODULE" in os.environ:  # its models can only be imported after this
        set_up_django()
    found: Any
    try:
        found = importlib.import_module(module)
    except ModuleNotFoundError as problem:
        if problem.name != module.partition(".")[0]:
            raise
        raise FlowFabricError(
            f"cannot find the module {problem.name} in {os.getcwd()} or on the Python path",
            code="config",
            field="app",
            advice=f"use a command such as `{example}`",
        ) from None
    for part in attribute.split("."):
        found = getattr(found, part, None)
    if isinstance(found, App):
        return found
    apps = [f"{module}:{other}" for other, value in vars(sys.modules[module]).items() if isinstance(value, App)]
    raise FlowFabricError(
        f"{name} is not an App",
        code="config",
        field="app",
        advice=f"use {' or '.join(apps)}" if apps else "define one in that module, as in app = App('shop.db')",
    )


class Sources:
    """The program's own modules, as far as they are loaded.

    A file's time is only compared with its earlier time, because the file system may have a different clock.
    """

    def __init__(self) -> None:
        self._seen: dict[str, float] = {}

    def watch_imports(self) -> None:
        """Record each file before it is read, so that a change during a slow import is noticed."""
        sys.meta_path.insert(0, self)

    def find_spec(self, name: str, path: Sequence[str] | None, _target: object = None, /) -> None:
        """The import hook. It leaves the import to the other finders."""
        spec = importlib.machinery.PathFinder.find_spec(name, path)
        if spec and spec.origin:
            self._note(spec.origin)

    def add_from(self, problem: BaseException) -> None:
        names = [frame.f_code.co_filename for frame, _ in traceback.walk_tb(problem.__traceback__)]
        for name in [*names, str(getattr(problem, "filename", ""))]:
            self._note(name)

    def changed(self) -> str:
        """The name of one; empty: none has."""
        for module in list(sys.modules.values()):
            self._note(getattr(module, "__file__", None) or "")
        for name, then in self._seen.copy().items():  # other threads may be importing
            if changed_at(name) != then:
                return name if os.path.splitdrive(name)[0] else os.path.relpath(name)
        return ""

    def wait_for_change(self) -> None:
        while not self.changed():
            time.sleep(0.3)

    def _note(self, name: str) -> None:
        path = os.path.realpath(name)
        if path not in self._seen and os.path.isfile(path) and not path.startswith(LIBRARIES):
            self._seen[path] = changed_at(path)


def changed_at(name: str) -> float:
    try:
        return os.stat(name).st_mtime
    except OSError:
        return 0.0
