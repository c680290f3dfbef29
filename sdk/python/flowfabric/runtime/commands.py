"""The commands that an invocation sends. Values are JSON text already, and are not encoded a second time."""

import json
from collections.abc import Callable
from json.encoder import encode_basestring
from typing import Any

from ..errors import FlowFabricError
from .history import Fields

MAX_EVENTS = 1000  # in one command
MAX_EVENTS_BYTES = 1 << 19  # well below nginx's default body limit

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


class Emit(Command):
    """Collects consecutive events of one `source`, a step's attempt or the task function, until it is sent."""

    __slots__ = ("_fields", "source", "values")

    def __init__(self, lease: str, on_result: Callable[[Fields], None], fields: Fields, source: object) -> None:
        super().__init__("emit", lease, on_result, fields)
        self._fields = fields
        self.source = source
        self.values: list[str] = []

    def has_capacity(self) -> bool:
        return len(self.values) < MAX_EVENTS and self.size < MAX_EVENTS_BYTES

    def add(self, value: str) -> None:
        self.values.append(value)
        self.size += len(value)

    def part(self, start: int, end: int) -> "Emit":
        fields = {**self._fields, "position": self._fields["position"] + start}
        part = Emit(self.lease, self.on_result, fields, self.source)
        for value in self.values[start:end]:
            part.add(value)
        return part

    def text(self) -> str:
        return f'{self._text},"values":[{",".join(self.values)}]}}'


def error_of(result: Fields) -> FlowFabricError:
    error: dict[str, Any] = result["error"]
    code, field, message = error.get("code", ""), error.get("field", ""), error.get("message", "")
    prefix = "" if message.startswith(code) else f"{code}: "
    return FlowFabricError(prefix + message, code=code, field=field)
