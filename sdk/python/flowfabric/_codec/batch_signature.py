"""The signature of a batch task. Each run's input is one item, and the function receives a list of them."""

import contextlib
import functools
import operator
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

from ..errors import BadValue
from .decode import LISTS, from_foreign_json, from_json, resolve_alias
from .encode import Json
from .signature import Signature, return_type
from .values import encode_value, json_text


class BatchSignature(Signature):
    def __init__(self, function: Callable[..., Any], name: str) -> None:
        super().__init__(function, name)
        if self._names is None or len(self._names) != 1:
            advice = f"define it as def {name}(task: Task, items: list[Item])"
            raise BadValue("batch", f"the batch task {name} must have exactly one parameter after the Task", advice)

    @functools.cached_property
    def item_type(self) -> Any:
        [(parameter, annotation)] = self.hints.items()
        annotation = resolve_alias(annotation)
        if not accepts_list(annotation):
            problem = f"the batch task {self.name} receives a list, but {parameter} is annotated as one item"
            raise BadValue("batch", problem, f"annotate it as list[{annotation.__name__}]")
        return item_of(annotation)

    @functools.cached_property
    def returns(self) -> Any:
        """The result of one run, such as `int | None` for a function that returns `list[int | Exception] | None`."""
        choices = [
            choice
            for whole in choices_of(return_type(self.function))
            for choice in choices_of(whole if whole is types.NoneType else item_of(whole))
            if not (isinstance(choice, type) and issubclass(choice, BaseException))
        ]
        return Any if not choices or Any in choices else functools.reduce(operator.or_, choices)

    def pack_json(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> str:
        if len(args) != 1 or kwargs:
            raise BadValue(self.name, "a batch task takes one item per run", f"use {self.name}.submit(item)")
        written = encode_value(args[0], self.name)
        text = json_text(written, self.name)
        from_json(written, self.item_type, self.name, args[0])
        return text

    def unpack(self, packed: Json) -> tuple[tuple[Any, ...], dict[str, Any]]:
        try:
            return (from_foreign_json(packed, self.item_type, self.name),), {}
        except BadValue:
            # A run that was submitted before the task became a batch task has its item under the parameter's name.
            if isinstance(packed, dict) and len(packed) == 1:
                with contextlib.suppress(BadValue):
                    return (from_foreign_json(next(iter(packed.values())), self.item_type, self.name),), {}
            raise


def accepts_list(annotation: Any) -> bool:
    """Only a plain class, such as `Event`, is known not to."""
    if annotation is Any or typing.get_origin(annotation) or not isinstance(annotation, type):
        return True
    try:
        return issubclass(list, annotation)
    except TypeError:  # a TypedDict or a protocol
        return not typing.is_typeddict(annotation)


def choices_of(annotation: Any) -> tuple[Any, ...]:
    annotation = resolve_alias(annotation)
    return typing.get_args(annotation) if typing.get_origin(annotation) is typing.Union else (annotation,)


def item_of(annotation: Any) -> Any:
    annotation = resolve_alias(annotation)
    arguments = typing.get_args(annotation)
    return arguments[0] if arguments and typing.get_origin(annotation) in LISTS else Any
