"""The worker half of a task: its function, and the settings with which a worker runs it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, Protocol, TypeVar, cast, overload

from ._codec.signature import Signature
from ._definition.definition import Definition
from .call import Options
from .errors import FlowFabricError
from .failed_run import FailedRun
from .submitter import Connector, Submitter

if TYPE_CHECKING:
    from .async_task import AsyncTask
    from .task import Task

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")


class Definer(Protocol):
    def _add_failure_handler(
        self, task: Handler[..., Any], function: Callable[..., Any], immediate: bool
    ) -> Handler[..., Any]: ...


class FailureDecorator(Protocol):
    @overload
    def __call__(self, function: Callable[[AsyncTask, FailedRun], Awaitable[T]], /) -> Handler[[FailedRun], T]: ...
    @overload
    def __call__(self, function: Callable[[Task, FailedRun], T], /) -> Handler[[FailedRun], T]: ...


class Handler(Submitter[P, R]):
    """A task, as returned by `@app.task`. Use it to submit and find runs.

    Attributes:
        name: The task's name.
        queue: The queue that the task was defined with.
        function: The undecorated function.
    """

    def __init__(
        self,
        app: Connector,
        function: Callable[..., Any],
        name: str,
        policy: Mapping[str, Any],
        options: Options,
        budget: Mapping[str, int],
        *,
        definition: Definition | None = None,
    ) -> None:
        definition = definition or Definition(name, options.lane, Signature(function, name), budget=budget)
        super().__init__(app, name, definition.signature, options, policy)
        self.definition = definition
        self._limit_pointers = tuple(definition.limit_by.values())
        self.function: Callable[Concatenate[Any, P], Any] = function
        self.budget = budget
        self.retries: int = policy["retry_policy"]["max_retries"]
        self.timeout_ms = self.definition.timeout_ms
        self.is_async = self.definition.is_async
        self.__doc__ = function.__doc__

    def _definition_hash(self) -> str:
        return self.definition.hash()

    @overload
    def after_failure(
        self, function: Callable[[AsyncTask, FailedRun], Awaitable[T]], /
    ) -> Handler[[FailedRun], T]: ...
    @overload
    def after_failure(self, function: Callable[[Task, FailedRun], T], /) -> Handler[[FailedRun], T]: ...
    @overload
    def after_failure(self, /, *, immediate: bool = False) -> FailureDecorator: ...
    def after_failure(self, function: Callable[..., Any] | None = None, /, *, immediate: bool = False) -> Any:
        """Run a function after each run of this task that fails, times out or is cancelled.

        Use it as `@order.after_failure`. The server creates a run of the task `order.after_failure` in the commit that
        ends the original run, even if no worker is alive then. That run can have steps and waits. It has this task's
        queue, retries, backoff and retention, but not its timeout, deadline or limits. If the original run overrode
        the queue, workers of either queue can execute it. The original run is retained as long as the handler's run,
        and cannot be retried until that has finished.

        A step can have an effect even though its result was not saved, for example if its call timed out. Each undo
        must therefore look up the effect, and do nothing if it doesn't exist. For example, pass `task.id` to the
        provider as a reference in the step, and search for `failure.run_id` in the undo.

        Args:
            function: A sync or async function that takes a task and a `FailedRun`.
            immediate: If `True`, as in `@order.after_failure(immediate=True)`, the handler starts even while steps of
                the run are still running. By default, it waits for them, for at most the worker's `grace`. Steps that
                undo other steps always wait.

        Returns:
            The `Handler` of the new task.

        Raises:
            BadValue: The function has other parameters, or this task is itself such a handler.
            FlowFabricError: The task already has a handler.
        """

        def define(handler: Callable[..., Any]) -> Handler[..., Any]:
            return cast(Definer, self.app)._add_failure_handler(self, handler, immediate)

        return define if function is None else define(function)

    @overload
    def __call__(self, task: Task, /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    @overload
    def __call__(self, task: AsyncTask, /, *args: P.args, **kwargs: P.kwargs) -> Awaitable[R]: ...
    def __call__(self, task: Task | AsyncTask, /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Call the task's function inside another task, as in `order(task, "visa", 4200)`.

        This creates no run. The function's steps become steps of the current run.

        Raises:
            FlowFabricError: The first argument is not a `Task` or `AsyncTask`. Outside a task, use `submit` or `run`.
        """
        if not hasattr(task, "step"):
            variable = self.name if self.name.isidentifier() else ""
            raise FlowFabricError(
                f"{self.name} is a task and cannot be called directly",
                code="config",
                field="task",
                advice=f"use {variable}.run(…) or {variable}.submit(…)",
            )
        return self.function(task, *args, **kwargs)
