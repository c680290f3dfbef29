"""The functions that an app registers to observe its runs, and the values that they receive."""

import contextlib
import dataclasses
import inspect
import logging
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Literal

from .errors import BadValue

log = logging.getLogger("flowfabric")

type Outcome = Literal["completed", "failed", "suspended", "continued", "cancelled", "interrupted"]
type Block = contextlib.AbstractContextManager[object]
type Middleware = Callable[["Activity"], Iterator[object] | Block | None]


@dataclasses.dataclass
class Activity:
    """A submission, an invocation of a task function or an attempt of a step. Middleware receives it.

    Attributes:
        kind: `"submit"`, `"invocation"` or `"step"`.
        task: The task's name.
        run_id: The run's ID. It is `None` for a submission, and for an invocation with a batch of several runs.
        step: The step's name, if `kind` is `"step"`.
        attempt: The index of the run's or step's attempt, starting at 0.
        tags: The run's tags. For a submission it starts empty, and tags that you add before the `yield` are set on
            every submitted run that does not have a tag of that name.
        outcome: `None` before the `yield`. After it, `"completed"`, `"failed"`, `"suspended"`, `"continued"` (as new),
            `"cancelled"`, or `"interrupted"` if the worker no longer holds the run or no longer needs the step.
    """

    kind: Literal["submit", "invocation", "step"]
    task: str
    run_id: str | None = None
    step: str | None = None
    attempt: int = 0
    tags: dict[str, str] = dataclasses.field(default_factory=dict[str, str])
    outcome: Outcome | None = None


@dataclasses.dataclass(frozen=True)
class FailedAttempt:
    """A failed attempt of a step or of a run. The functions that you register with `App.on_failure` receive it.

    Attributes:
        run_id: The run's ID.
        task: The task's name.
        step: The name of the step that failed, or whose `StepFailed` left the task function. Otherwise `None`.
        exception: What the step's function or the task function raised.
        final: Whether the run has failed permanently. It is `False` even for the last attempt of a step, because the
            task may catch `StepFailed`.
        will_retry: Whether the step or run gets another attempt.
        attempt: The index of the attempt, starting at 0.
    """

    run_id: str
    task: str
    step: str | None
    exception: BaseException
    final: bool
    will_retry: bool
    attempt: int


class Hooks:
    def __init__(self) -> None:
        self.middleware: tuple[Middleware, ...] = ()
        self.on_failure: tuple[Callable[[FailedAttempt], object], ...] = ()

    def add_middleware(self, middleware: Middleware) -> None:
        check_hook(middleware, "middleware", "def timed(activity)")
        function = inspect.unwrap(middleware)
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            advice = "use a plain `def` with one `yield`, which also wraps async code"
            raise BadValue("middleware", f"{name_of(middleware)} is async", advice)
        self.middleware += (middleware,)

    def add_failure_hook(self, hook: Callable[[FailedAttempt], object]) -> None:
        check_hook(hook, "on_failure", "def alert(failure)")
        self.on_failure += (hook,)


def check_hook(hook: Any, field: str, example: str) -> None:
    try:
        inspect.signature(hook).bind(None)
    except TypeError:
        problem = f"expected a function with one parameter, got {name_of(hook)}"
        raise BadValue(field, problem, f"define it as in `{example}`") from None
    except ValueError:  # some built-in functions have no signature
        pass


def name_of(hook: object) -> str:
    return str(getattr(hook, "__qualname__", None) or repr(hook))


def log_hook_error(hook: object, problem: BaseException) -> None:
    if isinstance(problem, KeyboardInterrupt):
        raise problem
    log.error("the hook %s raised an exception, which is ignored", name_of(hook), exc_info=problem)


class MiddlewareStack:
    """Enters middleware in order and leaves it in reverse. Leaving can neither raise nor swallow an exception."""

    def __init__(self, middleware: Sequence[Middleware], activity: Activity) -> None:
        self._middleware = middleware
        self._activity = activity
        self._entered: list[tuple[Middleware, Block]] = []

    def enter(self) -> None:
        """If this raises, the caller must skip the activity and still call `leave`."""
        for middleware in self._middleware:
            returned = middleware(self._activity)
            if returned is not None:
                block = GeneratorBlock(returned) if isinstance(returned, Iterator) else returned
                block.__enter__()
                self._entered.append((middleware, block))

    def leave(self, outcome: Outcome, failure: BaseException | None) -> None:
        self._activity.outcome = outcome
        traceback = None if failure is None else failure.__traceback__
        for middleware, block in reversed(self._entered):
            try:
                block.__exit__(None if failure is None else type(failure), failure, traceback)
            except BaseException as problem:
                if problem is not failure:
                    log_hook_error(middleware, problem)
            if failure is not None:
                failure.__traceback__ = traceback  # without the middleware's frames


class GeneratorBlock(contextlib.AbstractContextManager[None]):
    """Like `contextlib.contextmanager`, except that the generator may return before its `yield`."""

    def __init__(self, generator: Any) -> None:
        self._generator: Any = generator

    def __enter__(self) -> None:
        if next(self._generator, self) is self:
            self._generator = None

    def __exit__(self, _kind: object, failure: BaseException | None, _traceback: object) -> None:
        if self._generator is None:
            return
        try:
            self._generator.send(None) if failure is None else self._generator.throw(failure)
        except StopIteration:
            return
        except RuntimeError as problem:
            if isinstance(failure, StopIteration) and problem.__cause__ is failure:  # PEP 479
                return
            raise
        self._generator.close()
        raise RuntimeError("middleware must yield only once")
