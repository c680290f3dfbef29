"""Adds LangGraph's types to the shared format of saved values."""

import contextlib
from collections.abc import Callable
from typing import Any

from langchain_core.messages import BaseMessage
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from langgraph.types import Send

from .. import BadValue, annotate_failure
from .._agents import typed_values

# Only a fallback, because it turns tuples into lists, which would make two messages of `("ai", text)`.
SERIALIZER = JsonPlusSerializer()

MessageVisitor = Callable[[BaseMessage], None] | None


class GraphTypes(typed_values.LibraryTypes):
    def __init__(self, on_message: MessageVisitor) -> None:
        self.loaders = {"send": lambda arguments: Send(*arguments), "langgraph": SERIALIZER.loads_typed}
        self._on_message = on_message

    def save(self, value: object) -> tuple[str, Any] | None:
        if isinstance(value, Send) and value.timeout is None:
            return "send", [value.node, value.arg]
        with contextlib.suppress(TypeError):
            encoding, data = SERIALIZER.dumps_typed(value)
            if isinstance(value, type(SERIALIZER.loads_typed((encoding, data)))):
                return "langgraph", (encoding, bytes(data))
        return None

    def visit(self, record: object) -> None:
        if self._on_message and isinstance(record, BaseMessage):
            self._on_message(record)


def encode(value: Any, on_message: MessageVisitor = None) -> Any:
    try:
        return typed_values.encode(value, "result", library=GraphTypes(on_message))
    except BadValue as error:
        raise annotate_failure(error, retryable=False) from None


def decode(saved: Any, on_message: MessageVisitor = None) -> Any:
    return typed_values.decode(saved, library=GraphTypes(on_message))
