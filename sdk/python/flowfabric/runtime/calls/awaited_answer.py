"""The coroutine of an approval. A native coroutine is true, so a missing `await` would count as a yes."""

import functools
from collections.abc import Coroutine, Generator
from types import MethodType
from typing import Any

from ...errors import FlowFabricError


class AwaitedAnswer(Coroutine[Any, Any, bool]):
    def __init__(self, name: str, coroutine: Coroutine[Any, Any, bool]) -> None:
        self._name = name
        self._coroutine = coroutine

    def __bool__(self) -> bool:
        self.close()
        problem = f"the approval {self._name!r} was used as a condition without await"
        advice = "write `if await task.approval(…)` in an async function, or test a stored call with `is not None`"
        raise FlowFabricError(problem, code="config", field="approval", advice=advice)

    def __getattribute__(self, name: str) -> Any:
        """Libraries that use `inspect.iscoroutine` or read a coroutine's frame see the native coroutine."""
        if name in ("__class__", "__name__", "__qualname__") or name.startswith("cr_"):
            return getattr(self._coroutine, name)
        return object.__getattribute__(self, name)

    def __await__(self) -> Generator[Any, None, bool]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()


class GuardedCall(functools.partial[Any]):
    """A method whose coroutine must be awaited. As a partial, it is a coroutine function to `inspect`."""

    def __get__(self, task: object, _owner: type | None = None) -> Any:
        return self if task is None else MethodType(self, task)

    def __call__(self, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        method = self.func.__name__
        coroutine = getattr(super(type(task), task), method)(*args, **kwargs)  # a test may have patched the method
        name = args[0] if args else kwargs.get("name", "")
        task._branches.forgotten_work().note_call(coroutine, method, name)
        return AwaitedAnswer(name, coroutine) if method == "approval" else coroutine
