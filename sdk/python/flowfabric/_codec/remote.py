"""The signature of a task that is implemented elsewhere."""

from collections.abc import Mapping
from typing import Any

from ..errors import BadValue
from .signature import Signature
from .values import encode_value, json_text


def unknown_function(task: object) -> None: ...


class RemoteSignature(Signature):
    """Named arguments become the fields of the input. A single positional argument is the whole input."""

    def __init__(self, name: str, returns: Any) -> None:
        super().__init__(unknown_function, name)
        self.returns = returns

    def pack_json(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> str:
        if len(args) + bool(kwargs) > 1:
            problem = "the parameter names of a remote task are unknown"
            raise BadValue(self.name, problem, "pass every argument by name, or pass one value as the whole input")
        return json_text(encode_value(args[0] if args else dict(kwargs), self.name), self.name)
