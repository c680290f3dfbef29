"""The commands that an invocation sends. Values are JSON text already, and are not encoded a second time."""

import json
from collections import deque
from collections.abc import Callable
from json.encoder import encode_basestring
from typing import Any

from ..errors import FlowFabricError
from .history import Fields

MAX_EVENTS = 1000  # in one command
MAX_EVENTS_BYTES = 1 << 19  # well below nginx's default body limit
MAX_LATE_EVENTS = 10_000
MAX_RECENT_BYTES = 1 << 18

ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False)


class Command:
    """`on_result` receives the server's result. `is_last` means that the command ends the lease."""

    __slots__ = ("_text", "is_last", "lease", "on_result", "size")

    def __init__(
        self,
        kind: str,
        lease: str,
        on_result: Callable[[Fields], None],
        fields: Fields | None = None,
        *,
        value: str | None = None,
        is_last: bool = False,
    ) -> None:
        text = f'{{"type":"{kind}","lease":{encode_basestring(lease)}'
        if fields:
            text = f"{text},{ENCODER.encode(fields)[1:-1]}"
        if value is not None:
            text = f'{text},"{"input" if kind in ("start_child", "continue_as_new") else "value"}":{value}'
        self._text = text
        self.size = len(text)
        self.lease = lease
        self.on_result = on_result
        self.is_last = is_last

    def text(self) -> str:
        return self._text + "}"

    def is_late_result(self) -> bool:
        return self._text.startswith('{"type":"save_step"') and "late" in json.loads(self.text())


class Emit(Command):
    """Collects consecutive events of one `source`, a step's attempt or the task function, until it is sent."""

    __slots__ = ("fields", "source", "values")

    def __init__(self, lease: str, on_result: Callable[[Fields], None], fields: Fields, source: object) -> None:
        super().__init__("emit", lease, on_result, fields)
        self.fields = fields
        self.source = source
        self.values: list[str] = []

    @property
    def position(self) -> int:
        return int(self.fields["position"])

    def has_capacity(self) -> bool:
        return len(self.values) < MAX_EVENTS and self.size < MAX_EVENTS_BYTES

    def add(self, value: str) -> None:
        self.values.append(value)
        self.size += len(value)

    def part(self, start: int, end: int) -> "Emit":
        fields = {**self.fields, "position": self.position + start}
        part = Emit(self.lease, self.on_result, fields, self.source)
        for value in self.values[start:end]:
            part.add(value)
        return part

    def text(self) -> str:
        return f'{self._text},"values":[{",".join(self.values)}]}}'


class RecentEmits:
    """An invocation's latest emit commands, which it sends again if a database failover loses some of them."""

    def __init__(self) -> None:
        self._commands: deque[Emit] = deque()
        self._size = 0  # excludes the last command, which can still grow
        self._resent: list[Emit] = []  # the last copy for each gap

    def add(self, command: Emit) -> None:
        self._size += self._commands[-1].size if self._commands else 0
        self._commands.append(command)
        while self._size > MAX_RECENT_BYTES:
            self._size -= self._commands.popleft().size

    def copy_for_gap(self, source: object, position: int) -> list[Emit]:
        """Returns nothing if the command at `position` has already been sent again."""
        if any(last.source is source and last.position >= position for last in self._resent):
            return []
        copies = [one.part(0, len(one.values)) for one in self._commands if one.source is source]
        self._resent += copies[-1:]
        return copies


class StepEvents:
    """All events of one call of a step's function, for a late result. `values` is None if there were too many."""

    def __init__(self) -> None:
        self.values: list[str] | None = []
        self._size = 0

    def add(self, value: str) -> None:
        self._size += len(value)
        if self.values is not None and len(self.values) < MAX_LATE_EVENTS and self._size <= MAX_RECENT_BYTES:
            self.values.append(value)
        else:
            self.values = None


def error_of(result: Fields) -> FlowFabricError:
    error: dict[str, Any] = result["error"]
    code, field, message = error.get("code", ""), error.get("field", ""), error.get("message", "")
    prefix = "" if message.startswith(code) else f"{code}: "
    return FlowFabricError(prefix + message, code=code, field=field)
