"""The argument of an `after_failure` handler."""

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any, Literal

from ._codec.encode import Json, to_json
from ._codec.signature import Signature
from ._codec.values import json_text
from .errors import BadValue


@dataclasses.dataclass(frozen=True)
class FailedRun:
    """A run that finished without a result. A function that is registered with `Handler.after_failure` receives it.

    Attributes:
        run_id: The run's ID.
        key: The key that the run was submitted with, or `None`.
        status: `"failed"`, `"timed_out"` or `"cancelled"`.
        input: The run's input as plain JSON. For a Python task, it is a dict of the arguments by name.
        error_type: The class name of the original exception, or `None`.
        message: The exception's message without the traceback, or the reason for the cancellation or timeout.
        interrupted: The names of the steps that were running at the end. Their effects may have happened.
    """

    run_id: str
    key: str | None
    status: Literal["failed", "timed_out", "cancelled"]
    input: Any
    error_type: str | None
    message: str
    interrupted: list[str]


class FailedRunSignature(Signature):
    """The run's whole input is the function's one argument."""

    def __init__(self, function: Callable[..., Any], name: str) -> None:
        super().__init__(function, name)
        try:
            self.inner.bind(None)
        except TypeError:
            advice = "define it as def undo(task: Task, failure: FailedRun)"
            raise BadValue("after_failure", f"{name} must take one argument after the Task", advice) from None
        self.hints = {}  # no parameter is a field of the input

    def pack_json(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> str:
        if kwargs or [type(argument) for argument in args] != [FailedRun]:
            raise BadValue(self.name, "this task takes one FailedRun", "pass it by position")
        return json_text(to_json(args[0], self.name), self.name)

    def unpack(self, packed: Json) -> tuple[tuple[Any, ...], dict[str, Any]]:
        names = [field.name for field in dataclasses.fields(FailedRun)]
        if not isinstance(packed, dict) or not packed.keys() >= set(names):
            raise BadValue(self.name, "the run's input does not describe a failed run", f"include {', '.join(names)}")
        return (FailedRun(**{name: packed[name] for name in names}),), {}
