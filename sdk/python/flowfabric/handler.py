"""A function that was made a task: how it is submitted, from outside or as the child of another."""

import copy
import dataclasses
import inspect
import json
import logging
import uuid
from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, TypeVar, overload

from .duration import Duration, milliseconds
from .errors import BadValue, FlowFabricError
from .names import choose_queue
from .run import Run, refuse_to_block
from .signature import Signature

if TYPE_CHECKING:
    from .app import App
    from .async_task import AsyncTask
    from .cron import Times
    from .task import Task

P = ParamSpec("P")
R = TypeVar("R")

log = logging.getLogger("flowfabric")


@dataclasses.dataclass(frozen=True)
class Options:
    lane: str
    key: str | None = None
    priority: int = 0
    delay_ms: int = 0
    tags: Mapping[str, str] = dataclasses.field(default_factory=dict)
    limits: Collection[str] = ()
    extra_limits: tuple[str, ...] = ()
    share: str | None = None


def check_limits(limits: Collection[str] | None, field: str = "limits") -> None:
    if limits is None:
        return
    if isinstance(limits, str) or not isinstance(limits, Collection) or any(not isinstance(n, str) for n in limits):
        raise BadValue(
            field, f"expected a list of limit names, got {limits!r}", 'use a value such as ["openai", "tenant:acme"]'
        )


@dataclasses.dataclass(frozen=True)
class Call(Generic[R]):
    """A task with its arguments, ready to be started as a child run. `Handler.call` creates it for `Task.all`."""

    submission: Mapping[str, Any]
    returns: Callable[[], Any]


class Handler(Generic[P, R]):
    """A task, as returned by `@app.task`. Use it to submit and find runs.

    Attributes:
        name: The task's name.
        queue: The queue that the task was defined with.
        function: The undecorated function.
    """

    def __init__(
        self,
        app: "App",
        function: Callable[..., Any],
        name: str,
        policy: Mapping[str, Any],
        options: Options,
        budget: Mapping[str, int],
    ) -> None:
        self.app = app
        self.function = function
        self.name = name
        self._policy = policy
        self._usual_policy = json.dumps(policy)
        self.budget = budget
        self.retries: int = policy["retry_policy"]["max_retries"]
        self.timeout_ms: int = policy.get("timeout_policy", {}).get("attempt_timeout_ms", 0)
        self.signature = Signature(function, name)
        self.queue = self.lane = options.lane
        self._options = options
        self._defined_limits = tuple(options.limits or ())
        self._warned_limits: set[str] = set()  # shared by the copies that options() makes
        self.times: Times | None = None  # of the calendar
        self.is_async = any(map(inspect.iscoroutinefunction, (function, inspect.unwrap(function))))  # or decorated
        self.__doc__ = function.__doc__

    def __repr__(self) -> str:
        return f"<task {self.name}>"

    @overload
    def __call__(self, task: "Task", /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    @overload
    def __call__(self, task: "AsyncTask", /, *args: P.args, **kwargs: P.kwargs) -> Awaitable[R]: ...
    def __call__(self, task: "Task | AsyncTask", /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Call the task's function inside another task, as in `order(task, "visa", 4200)`.

        This creates no run. The function's steps become steps of the current run.

        Raises:
            FlowFabricError: The first argument is not a `Task` or `AsyncTask`. Outside a task, use `submit` or `run`.
        """
        if not hasattr(task, "step"):
            raise FlowFabricError(
                f"{self.name} is a task and cannot be called directly",
                code="config",
                field="task",
                advice=f"use {self.name}.run(…) or {self.name}.submit(…)",
            )
        return self.function(task, *args, **kwargs)

    def options(
        self,
        *,
        key: str | None = None,
        queue: str | None = None,
        priority: int | None = None,
        delay: Duration | None = None,
        tags: Mapping[str, str] | None = None,
        limits: Collection[str] | None = None,
        extra_limits: Collection[str] | None = None,
        share: str | None = None,
        lane: str | None = None,
    ) -> "Handler[P, R]":
        """Return a copy of the task that submits runs with these options. Options that you omit keep their values.

        Args:
            key: Makes submitting idempotent. Submitting the same task with the same key returns the existing run, until
                that run has finished and is at least a day old.
            queue: The queue to use instead of the task's. A worker must list it in `queues`, unless it is the queue of
                one of the worker's tasks.
            priority: Runs with a higher priority leave their queue first. Defaults to 0.
            delay: How long to wait before the run can start. Defaults to no delay.
            tags: String labels to search and filter by, such as `{"customer": "acme"}`.
            limits: Replaces the task's limits. If a non-empty list leaves out one of them, a warning is logged once.
            extra_limits: Limits that apply in addition to the task's, such as `["tenant:acme"]`.
            share: The fair scheduling group to use instead of the task's.
            lane: An alias of `queue`.

        Raises:
            BadValue: An option is invalid.
        """
        if key is not None and (not isinstance(key, str) or not key):
            raise BadValue("key", f"{key!r} is not a valid key", 'use a non-empty string such as "order-7"')
        if priority is not None and (isinstance(priority, bool) or not isinstance(priority, int)):
            raise BadValue(
                "priority", f"{priority!r} is not an integer", "use an integer (higher priorities run first)"
            )
        if tags is not None and not isinstance(tags, Mapping):
            raise BadValue("tags", f"expected a dict, got {tags!r}", 'use a value such as {"shop": "a"}')
        for tag, value in (tags or {}).items():
            if not isinstance(value, str):
                raise BadValue(f"tags[{tag!r}]", f"expected a string, got {value!r}", f"use {str(value)!r}")
        check_limits(limits)
        check_limits(extra_limits, "extra_limits")
        extra = (*self._options.extra_limits, *(extra_limits or ()))
        if limits:
            self._warn_of_dropped_limits({*limits, *extra})
        changes: dict[str, Any] = {"key": key, "lane": choose_queue(queue, lane), "priority": priority, "tags": tags}
        changes |= {"limits": limits, "extra_limits": extra, "share": share}
        changes["delay_ms"] = None if delay is None else milliseconds(delay, "delay")
        changed = copy.copy(self)
        changed._options = dataclasses.replace(self._options, **{k: v for k, v in changes.items() if v is not None})
        return changed

    def submit(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """Queue a run with these arguments, and return it as soon as it is stored.

        If the server is temporarily unavailable, the call is retried for 30 seconds. Those retries never create a
        second run.

        Raises:
            BadValue: The arguments do not match the function's signature or cannot be stored as JSON.
            ServerAway: The server stayed unavailable. The run may have been created, so use a `key` if you submit
                again.
        """
        options = self._options
        client = self.app.connect()
        client.refuse_old_server()
        answer = client.call(
            "submit",
            **self.submission(*args, **kwargs),
            idempotency_key=uuid.uuid4().hex if options.key is None else options.key,  # a repeated call is one run
            key_by_kind=True if options.key is not None else None,
            delay_ms=options.delay_ms or None,
        )
        return self._run(answer.body["execution_id"])

    def run(self, *args: P.args, **kwargs: P.kwargs) -> R:
        """Submit a run, wait for it to finish and return its result. This is short for `submit(…).result()`.

        A worker must be running, in this process or another one. In async code, use `await handler.submit(…)`.

        Raises:
            RunFailed: The run failed, was cancelled or expired.
        """
        refuse_to_block(f"{self.name}.run(…)", f"await {self.name}.submit(…)")
        return self.submit(*args, **kwargs).result()

    def call(self, *args: P.args, **kwargs: P.kwargs) -> Call[R]:
        """Prepare a child run with these arguments for `Task.all`. Nothing is submitted yet.

        Raises:
            BadValue: The arguments do not match the function's signature or cannot be stored as JSON.
            FlowFabricError: The `key` or `delay` option is set. Child runs support neither.
        """
        options = self._options
        if options.key is not None or options.delay_ms:
            raise FlowFabricError(
                f"a child run of {self.name} cannot have the key or delay option",
                code="config",
                field="key" if options.key is not None else "delay",
                advice="remove the option, because the dict key in task.all identifies the child",
            )
        self.app.connect()  # in a test its tasks are run from here on
        return Call(self.submission(*args, **kwargs), lambda: self.signature.returns)

    def find(self, key: str) -> Run[R]:
        """Return an existing run of this task.

        Args:
            key: The key that the run was submitted with, or its `Run.id`.

        Raises:
            FlowFabricError: No run of this task matches (`code` is `"execution_not_found"`).
        """
        return self._run(self.app.find_id(key, self.name))

    def _warn_of_dropped_limits(self, remaining: set[str]) -> None:
        dropped = [name for name in self._defined_limits if name not in remaining and name not in self._warned_limits]
        if dropped:
            self._warned_limits.update(dropped)
            log.warning(
                "%s.options(limits=…) replaces the task's limits, so %s will not apply. "
                "Use extra_limits=… to add to the task's limits.",
                self.name,
                ", ".join(map(repr, dropped)),
            )

    def _run(self, run_id: str) -> Run[R]:
        return Run(self.app.connect(), run_id, lambda: self.signature.returns)

    def _policy_of(self, options: Options) -> str:
        if not options.limits and not options.extra_limits and options.share is None:
            return self._usual_policy
        share = {} if options.share is None else {"share": options.share}
        limits = dict.fromkeys((*(options.limits or ()), *options.extra_limits))
        return json.dumps({**self._policy, "limits": list(limits), **share})

    def submission(self, *args: Any, **kwargs: Any) -> dict[str, Any]:
        """Return the low-level fields that `submit` sends for these arguments. The SDK uses this internally."""
        options = self._options
        return {
            "lane_id": options.lane,
            "execution_kind": self.name,
            "input_payload": self.signature.pack(args, kwargs),
            "payload_encoding": "json",
            "priority": options.priority,
            "tags": dict(options.tags),
            "policy": self._policy_of(options),
        }
