"""The argument of an `after_failure` handler."""

import contextlib
import dataclasses
from collections.abc import Callable, Mapping
from typing import Any, Literal, Protocol, TypeVar, overload

from ._codec.batch_signature import BatchSignature
from ._codec.encode import Json, to_json
from ._codec.signature import Signature
from ._codec.values import encode_value, json_text
from .errors import BadValue, FlowFabricError

R = TypeVar("R")
OPTIONAL_FIELDS = ("never_started", "tags")  # the server omits them if they are false or empty


class StepSource(Protocol):
    def result(self, name: str, key: str, kind: Any) -> Any: ...
    def keys_of(self, name: str) -> list[str]: ...


@dataclasses.dataclass(frozen=True)
class FailedRun:
    """A run that finished without a result. A function that is registered with `Handler.after_failure` receives it.

    Attributes:
        run_id: The run's ID.
        key: The key that the run was submitted with, or `None`.
        status: `"failed"`, `"timed_out"` or `"cancelled"`.
        input: The run's input as plain JSON. For a Python task, it is a dict of the arguments by name.
            An argument that the caller omitted has its default, if JSON can hold that value.
        error_type: The class name of the original exception, or `None`.
        message: The exception's message without the traceback, or the reason for the cancellation or timeout.
        interrupted: The names of the steps that were running at the end. Their effects may have happened.
        never_started: True if no worker has ever claimed the run, so it had no effects to undo.
        tags: The run's tags. The handler's own run doesn't have them.
    """

    __slots__ = ("__dict__", "__weakref__", "_defaults", "_steps")  # keeps both out of `vars(failure)`

    run_id: str
    key: str | None
    status: Literal["failed", "timed_out", "cancelled"]
    input: Any
    error_type: str | None
    message: str
    interrupted: list[str]
    never_started: bool = dataclasses.field(default=False, compare=False, kw_only=True)
    tags: dict[str, str] = dataclasses.field(default_factory=dict[str, str], compare=False, kw_only=True)

    def __getstate__(self) -> dict[str, Any]:
        return vars(self)

    def argument(self, name: str) -> Any:
        """Return an argument of the failed run as plain JSON, or the task's default if the caller omitted it.

        A default that JSON can't hold is returned unchanged. Only the object that the handler receives has defaults.

        Raises:
            KeyError: The input has no such argument, and the task has no default for it.
        """
        if isinstance(self.input, dict) and name in self.input:
            return self.input[name]
        default = getattr(self, "_defaults", {})[name]
        try:
            return to_json(default, name)
        except BadValue:
            return default

    @overload
    def step_result(self, name: str, /, *, key: str | int = "") -> Any: ...
    @overload
    def step_result(self, name: str, kind: type[R], /, *, key: str | int = "") -> R | None: ...
    @overload
    def step_result(self, name: str, kind: object, /, *, key: str | int = "") -> Any: ...
    def step_result(self, name: str, kind: Any = Any, /, *, key: str | int = "") -> Any:
        """Return the saved result of a step or child of the failed run, or `None` if it has not completed.

        A step without a result may still have had its effect, for example if its worker crashed. The call never blocks.

        Args:
            name: The name of the step or child.
            kind: The type to convert the result to. By default, you get the JSON value, in which a `Decimal` from a
                step without a return annotation keeps its type.
            key: The step's key, if it has one.

        Raises:
            BadValue: The result does not match `kind`.
            FlowFabricError: The run has since been retried or deleted.
        """
        return steps_of(self, name).result(name, str(key), kind)

    def step_keys(self, name: str) -> list[str]:
        """Return the keys of the failed run's steps or children with this name, including failed and interrupted ones.

        A step that started just before a crash can be missing, so take the keys from `input` if you can.

        Raises:
            FlowFabricError: The run has since been retried or deleted.
        """
        return steps_of(self, name).keys_of(name)


def attach_steps(failure: FailedRun, steps: StepSource) -> None:
    object.__setattr__(failure, "_steps", steps)


def steps_of(failure: FailedRun, name: object) -> StepSource:
    if not isinstance(name, str):
        raise BadValue("name", f"expected a step name, got {name!r}", 'use a value such as "charge"')
    steps: StepSource | None = getattr(failure, "_steps", None)
    if steps is None:
        problem = f"cannot read the step {name!r}, because this FailedRun is not the argument of a handler"
        raise FlowFabricError(problem, code="config", advice="read the step in the after_failure handler itself")
    return steps


def with_defaults(arguments: dict[str, Json], defaults: Mapping[str, Any]) -> dict[str, Json]:
    """Omits a default such as a client object, so that the handler can still save or send the input."""
    completed = dict(arguments)
    for name, default in defaults.items():
        if name not in completed:
            with contextlib.suppress(BadValue, RecursionError):
                completed[name] = to_json(default, name)
    return completed


class FailedRunSignature(Signature):
    """The run's whole input is the function's one argument."""

    def __init__(self, function: Callable[..., Any], name: str, of_task: Signature) -> None:
        super().__init__(function, name)
        parameters = of_task.inner.parameters.values()
        self._defaults = {one.name: one.default for one in parameters if one.default is not one.empty}
        self._input_has_arguments = not isinstance(of_task, BatchSignature)  # a batch task's input is one item
        try:
            self.inner.bind(None)
        except TypeError:
            advice = "define it as def undo(task: Task, failure: FailedRun)"
            raise BadValue("after_failure", f"{name} must take one argument after the Task", advice) from None
        self.hints = {}  # no parameter is a field of the input

    def pack_json(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> str:
        if kwargs or [type(argument) for argument in args] != [FailedRun]:
            raise BadValue(self.name, "this task takes one FailedRun", "pass it by position")
        return json_text(encode_value(args[0], self.name), self.name)

    def unpack(self, packed: Json) -> tuple[tuple[Any, ...], dict[str, Any]]:
        names = [field.name for field in dataclasses.fields(FailedRun) if field.name not in OPTIONAL_FIELDS]
        if not isinstance(packed, dict) or not packed.keys() >= set(names):
            raise BadValue(self.name, "the run's input does not describe a failed run", f"include {', '.join(names)}")
        fields: dict[str, Any] = {name: packed[name] for name in (*names, *OPTIONAL_FIELDS) if name in packed}
        if self._input_has_arguments and isinstance(fields["input"], dict):  # an unreadable input is None
            fields["input"] = with_defaults(fields["input"], self._defaults)
        failure = FailedRun(**fields)
        object.__setattr__(failure, "_defaults", self._defaults)
        return (failure,), {}
