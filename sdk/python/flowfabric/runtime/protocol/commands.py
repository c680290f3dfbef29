"""The commands that an invocation sends. Values are JSON text already, and are not encoded a second time."""

import json
from collections.abc import Callable
from json.encoder import encode_basestring, encode_basestring_ascii
from typing import Any

from ...errors import FlowFabricError
from ..machine.history import Fields

PROTOCOL = 2
MAX_EVENTS = 1000  # in one command
MAX_EVENTS_BYTES = 1 << 19  # well below nginx's default body limit
MAX_LATE_EVENTS = 10_000
MAX_RECENT_BYTES = 1 << 18
VALUE_FIELDS = {"start_child": "input", "continue_as_new": "input", "emit": "values"}

ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False)


def make_field_encoder() -> Callable[[Fields], str]:
    """`ENCODER.encode` creates a C encoder for each call, which takes longer than encoding a command."""
    try:
        encode = vars(json.encoder)["c_make_encoder"](
            None, ENCODER.default, encode_basestring_ascii, None, ":", ",", False, False, False
        )
    except (KeyError, TypeError):  # this interpreter has no such encoder
        return ENCODER.encode
    return lambda fields: "".join(encode(fields, 0))


encode_fields = make_field_encoder()


class Command:
    """`on_result` receives the server's result. `is_last` means that the command ends the lease."""

    __slots__ = ("_text", "fields", "is_last", "kind", "lease", "on_result", "resumes_process", "size", "value")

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
            text = f"{text},{encode_fields(fields)[1:-1]}"
        self._text = text
        self.value = value
        self.size = len(text) + len(value or "")
        self.kind = kind
        self.fields = fields or {}
        self.lease = lease
        self.on_result = on_result
        self.is_last = is_last
        self.resumes_process = False  # an isolated process waits for the result, and may then send its next command

    def text(self) -> str:
        if self.value is None:
            return self._text + "}"
        return f'{self._text},"{VALUE_FIELDS.get(self.kind, "value")}":{self.value}}}'

    def outlives_lease(self) -> bool:
        return self.kind == "settle" or "late" in self.fields


class Emit(Command):
    """Collects consecutive stream items of one `source`, a step's attempt or the task function, until it is sent."""

    __slots__ = ("source", "values")

    def __init__(self, lease: str, on_result: Callable[[Fields], None], fields: Fields, source: object) -> None:
        super().__init__("emit", lease, on_result, fields)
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

    def part(self, start: int, end: int) -> Emit:
        fields = {**self.fields, "position": self.position + start}
        part = Emit(self.lease, self.on_result, fields, self.source)
        for value in self.values[start:end]:
            part.add(value)
        return part

    def text(self) -> str:
        return f'{self._text},"values":[{",".join(self.values)}]}}'


class StepEvents:
    """The first items that one call of a step's function has emitted, for a late result."""

    def __init__(self) -> None:
        self._values: list[str] = []
        self.count = self._size = 0

    def add(self, value: str) -> None:
        self.count += 1
        self._size += len(value)
        if self.count <= MAX_LATE_EVENTS and self._size <= MAX_RECENT_BYTES:
            self._values.append(value)

    def late_fields(self) -> Fields:
        """With `emitted`, the server marks the stream as truncated."""
        fields: Fields = {"late": True, "values": [*map(json.loads, self._values)]}
        return fields if self.count == len(self._values) else {**fields, "emitted": self.count}


def error_of(result: Fields) -> FlowFabricError:
    error: dict[str, Any] = result["error"]
    code, field, message = error.get("code", ""), error.get("field", ""), error.get("message", "")
    prefix = "" if message.startswith(code) else f"{code}: "
    return FlowFabricError(prefix + message, code=code, field=field)
