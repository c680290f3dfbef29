"""What an app defines. Its workers learn about changes while they run, as in a notebook."""

from collections.abc import Callable
from typing import Any

from ..handler import Handler
from ..hooks import Hooks


class Tasks(dict[str, Handler[..., Any]]):
    """The tasks by name, together with the app's name, limits and hooks."""

    def __init__(self, app_name: str | None = None) -> None:
        super().__init__()
        self.app_name = app_name
        self.limits: dict[str, dict[str, Any]] = {}
        self.hooks = Hooks()
        self.version = 0
        self.listeners: set[Callable[[], object]] = set()

    def add(self, task: Handler[..., Any]) -> None:
        self[task.name] = task
        self.note_change()

    def note_change(self) -> None:
        self.version += 1
        for listener in list(self.listeners):
            listener()
