"""The app: a store, and the tasks that are defined for it."""

from __future__ import annotations

import contextlib
import datetime
import os
import sys
import threading
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Concatenate, Literal, ParamSpec, Protocol, TypeVar, cast, overload

from ._client.app_client import AppClient
from ._codec.batch_signature import BatchSignature
from ._codec.signature import Signature
from ._definition.definition import (
    MAX_BATCH,
    Definition,
    check_batch_wait,
    check_budget,
    check_cancellation,
    check_flag,
    check_inherit_tags,
    check_share,
    check_version,
    nonzero_ms,
    positive_ms,
)
from ._definition.events import check_subscriptions
from ._definition.isolation import check_isolation, check_process_options
from ._definition.limits import check_count, check_limit_by, check_limit_names, check_limit_parameters, limit_fields
from ._definition.names import check_name, check_queue, choose_queue, choose_queues, lane_of
from ._definition.registry import Tasks
from ._definition.task_defaults import check_task_defaults, with_task_defaults
from ._transport.client import Client
from ._util.celery_habits import explain_celery_options
from .call import Call, Options
from .duration import Duration, milliseconds
from .errors import BadValue, FlowFabricError
from .failed_run import FailedRunSignature
from .handler import Handler
from .hooks import FailedAttempt, Middleware
from .retries import Backoff, RetryOptions, check_retries
from .task import Task

if TYPE_CHECKING:
    import asyncio

    from ._check.checker import Checker
    from .async_task import AsyncTask
    from .check_result import CheckResult
    from .run import Run
    from .schedule import Schedule
    from .submitter import Submitter
    from .worker import Worker

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")
M = TypeVar("M", bound=Middleware)
F = TypeVar("F", bound=Callable[[FailedAttempt], object])
H = TypeVar("H", bound=Handler[..., Any])

apps_with_schedules: weakref.WeakSet[App] = weakref.WeakSet()  # a TestApp starts them without waiting for a call
apps_with_subscriptions: weakref.WeakSet[App] = weakref.WeakSet()  # a TestApp starts them before any app publishes


class Define(Protocol):
    @overload
    def __call__(self, function: Callable[Concatenate[AsyncTask, P], Awaitable[R]], /) -> Handler[P, R]: ...
    @overload
    def __call__(self, function: Callable[Concatenate[Task, P], R], /) -> Handler[P, R]: ...


class DefineBatch(Protocol):
    @overload
    def __call__(self, function: Callable[[AsyncTask, list[T]], Awaitable[object]], /) -> Handler[[T], Any]: ...
    @overload
    def __call__(self, function: Callable[[Task, list[T]], object], /) -> Handler[[T], Any]: ...


class Plan(Protocol):
    @overload
    def __call__(self, task: H, /) -> H: ...
    @overload
    def __call__(self, function: Callable[[AsyncTask], Awaitable[R]], /) -> Handler[[], R]: ...
    @overload
    def __call__(self, function: Callable[[Task], R], /) -> Handler[[], R]: ...


class StandIn(Protocol):
    client: Client

    def work_for(self, app: App) -> Client: ...


class App(AppClient):
    """A set of tasks and the store that holds their runs.

    Creating an app opens no file and no connection. That happens on the first call that needs the store.

    Args:
        store: The path of a SQLite file such as `"shop.db"`, a `postgres://` or `valkey://` URL, or the `http://` or
            `https://` URL of an `ff-server`. For a file or a database, the SDK starts an embedded server, which all
            processes of the same user share. A server's URL may have a path prefix. Without a port, it
            uses port 80 or 443, so add `:9090` for the default port of `ff-server`.
        token: The API token for a URL. Defaults to the environment variable `FF_API_TOKEN`.
        name: Identifies the application among those that share a store. With a name, the schedules and `on`
            subscriptions of a task that you remove or rename end ten minutes after its last worker has stopped.
        task_defaults: Options of `task` for all tasks, such as `{"retries": 3}`. A task's own value replaces the
            default, even if it is 0 or `None`. Names, subscriptions and batch options cannot be defaults.
        encryption_keys: Keys of 64 hex digits by ID, such as `{"k2": new, "k1": old}`. The first key encrypts the
            values that the app stores, and all keys decrypt. Defaults to the environment variable `FF_ENCRYPTION_KEYS`.
        outage_timeout: How long a call such as `submit` waits for an unavailable server before it raises `ServerAway`.
            Each request gets at least 2 seconds for its response. Workers keep retrying regardless.

    Attributes:
        tasks: The app's tasks, as a dict of `Handler` objects by name.

    Raises:
        FlowFabricError: `store` is empty. Any other invalid store is reported by the first call that needs it.
        BadValue: An encryption key, `task_defaults` or `outage_timeout` is invalid.
    """

    stand_in: StandIn | None = None  # a TestApp, for one app or for the whole class
    _task_defaults: Mapping[str, Any] = {}

    def __init__(
        self,
        store: str | os.PathLike[str],
        *,
        token: str | None = None,
        name: str | None = None,
        strict: int = 1,
        task_defaults: Mapping[str, Any] | None = None,
        encryption_keys: Mapping[str, str] | None = None,
        outage_timeout: Duration = "30s",
    ) -> None:
        super().__init__(store, token=token, encryption_keys=encryption_keys)
        self.client.patience_s = positive_ms(outage_timeout, "outage_timeout") / 1000
        self.tasks = Tasks(None if name is None else check_app_name(name))
        if type(strict) is not int or strict != 1:
            raise BadValue("strict", f"expected 1, got {strict!r}", "remove the option, because it has no effect")
        if task_defaults is not None:
            self._task_defaults = check_task_defaults(task_defaults, self.task)

    @overload
    def task(self, function: Callable[Concatenate[AsyncTask, P], Awaitable[R]], /) -> Handler[P, R]: ...
    @overload
    def task(self, function: Callable[Concatenate[Task, P], R], /) -> Handler[P, R]: ...
    @overload
    def task(
        self,
        *,
        name: str | None = None,
        queue: str | None = None,
        retries: int = 0,
        backoff: Backoff | Sequence[Duration] | None = None,
        no_retry: Collection[type[BaseException]] = (),
        retry_on: Collection[type[BaseException]] | None = None,
        timeout: Duration | None = None,
        deadline: Duration | None = None,
        budget: Mapping[str, int] | None = None,
        limits: Collection[str] = (),
        limit_by: Mapping[str, str] | None = None,
        share: str | None = None,
        on: str | Collection[str] = (),
        cancel_on: str | Collection[str] = (),
        cancellation: Literal["once", "all"] | None = None,
        retention: Duration | None = None,
        failure_retention: Duration | None = None,
        expires: Duration | None = None,
        inherit_tags: Collection[str] = (),
        history: bool = True,
        record_inputs: bool = False,
        capture_logs: bool = False,
        isolation: Literal["process"] | None = None,
        version: str | int | None = None,
        lane: str | None = None,
    ) -> Define: ...
    @overload
    def task(
        self,
        *,
        batch: int,
        batch_wait: Duration | None = None,
        name: str | None = None,
        queue: str | None = None,
        retries: int = 1,
        backoff: Backoff | Sequence[Duration] | None = None,
        no_retry: Collection[type[BaseException]] = (),
        retry_on: Collection[type[BaseException]] | None = None,
        timeout: Duration | None = None,
        deadline: Duration | None = None,
        budget: Mapping[str, int] | None = None,
        limits: Collection[str] = (),
        limit_by: Mapping[str, str] | None = None,
        share: str | None = None,
        on: str | Collection[str] = (),
        cancel_on: str | Collection[str] = (),
        retention: Duration | None = None,
        failure_retention: Duration | None = None,
        expires: Duration | None = None,
        inherit_tags: Collection[str] = (),
        capture_logs: bool = False,
        isolation: Literal["process"] | None = None,
        version: str | int | None = None,
        lane: str | None = None,
    ) -> DefineBatch: ...
    @explain_celery_options
    @with_task_defaults
    def task(
        self,
        function: Callable[..., Any] | None = None,
        *,
        name: str | None = None,
        queue: str | None = None,
        retries: int | None = None,
        backoff: Backoff | Sequence[Duration] | None = None,
        no_retry: Collection[type[BaseException]] = (),
        retry_on: Collection[type[BaseException]] | None = None,
        timeout: Duration | None = None,
        deadline: Duration | None = None,
        budget: Mapping[str, int] | None = None,
        limits: Collection[str] = (),
        limit_by: Mapping[str, str] | None = None,
        share: str | None = None,
        on: str | Collection[str] = (),
        cancel_on: str | Collection[str] = (),
        cancellation: Literal["once", "all"] | None = None,
        retention: Duration | None = None,
        failure_retention: Duration | None = None,
        expires: Duration | None = None,
        inherit_tags: Collection[str] = (),
        history: bool = True,
        record_inputs: bool = False,
        capture_logs: bool = False,
        isolation: Literal["process"] | None = None,
        version: str | int | None = None,
        lane: str | None = None,
        batch: int | None = None,
        batch_wait: Duration | None = None,
    ) -> Any:
        """Define a task. Use it as `@app.task` or `@app.task(retries=3)`.

        The function receives a `Task` as its first argument, or an `AsyncTask` if it is an `async def`. Its other
        arguments and its result are stored as JSON and converted back according to their type annotations.

        Args:
            function: The task function, when the decorator is used without parentheses.
            name: The task's name, at most 256 bytes. Defaults to the function's name. Runs find their task by this
                name.
            queue: The queue in which runs wait for a worker, 1 to 64 printable ASCII characters. Defaults to the task's
                name.
            retries: The number of attempts after the first, for each step and for the code outside steps. Defaults to
                0, or to 1 for a batch task, so that one bad item does not fail the others.
            backoff: The delays between attempts, as a `Backoff` or a list such as `["2s", "10s", "1m"]` whose last
                entry repeats. Defaults to `Backoff()`, which doubles from 1 second to 1 minute.
            no_retry: Exception classes that fail a step or the run at once, such as `[ValueError]`.
            retry_on: The only exception classes that are retried, such as `[ConnectionError]`. `no_retry` takes
                precedence. `RetryAfter` and an attempt that exceeds its `timeout` don't need to be listed.
            timeout: The time limit for one attempt, not counting time spent suspended. Defaults to no limit.
            deadline: The time limit for the whole run, counted from submission. Defaults to no limit.
            budget: The most that `Task.charge` may add up to in one run, by unit, such as `{"tokens": 1000}`.
            limits: The names of the concurrency and rate limits that apply to each run. Define them with `limit`.
            limit_by: Limits whose keys come from each run's input, as JSON pointers. With `{"tenant": "/tenant"}`, a
                run whose argument `tenant` is `"acme"` gets the limit `tenant:acme`, however it was submitted.
            share: The group, such as a tenant, that fair scheduling counts the runs toward.
            on: The name of a published event, or up to 16 names. Each such event starts a run, and the fields of the
                event's value are the run's arguments.
            cancel_on: The name of a published event, or up to 16 names. Each such event asks the task's earlier runs
                with the same subject to cancel.
            cancellation: Where `Run.cancel(ask=True)` raises `CancelRequested`. With `"all"`, the default, every open
                wait and later step raises it, unless it has `cleanup=True`. A step or child without that option fails
                the run if it starts while the task is handling the request. With `"once"`, the task can decline: the
                oldest open wait or the next step raises it, and later steps run. If that ends a branch, the other
                branches get it too. A step that starts while an exception is being handled then never raises it.
            retention: How long finished runs are stored. Defaults to the server's setting.
            failure_retention: How long failed and timed-out runs are stored. Defaults to `retention`.
            expires: A run times out unless it starts within this duration after it is due. A run's own `expires` takes
                precedence.
            inherit_tags: The names of up to 16 tags that a run passes to its children, unless they set their own.
            history: With `False`, a run that completes on its first invocation stores no result or history entries,
                and is deleted after five minutes. `Run.result` then raises an error. A run that fails, or has a step,
                key, tag or parent, is stored in full.
            record_inputs: If `True`, each step's arguments are stored with the run and shown in the console, up to
                64 KiB for a step. It is off by default, because arguments can be large or secret.
            capture_logs: If `True`, the output of `print` and the records of `logging` in the task and its steps are
                also written to the run's log, as by `Task.log`. It is off by default, because logs can hold secrets.
            isolation: With `"process"`, each invocation runs in a separate process, which is killed when a timeout
                passes or the run is cancelled. The worker then needs `module`.
            version: Change it to mark a new definition of the task when neither its options nor its types have changed.
            lane: An alias of `queue`.
            batch: Makes this a batch task, whose function receives a list of up to this many items, at most 1,000. Each
                item is submitted as a run of its own. The function returns `None`, or one result or exception per item.
            batch_wait: How long an item waits for its batch to fill. Defaults to 1 second.

        Returns:
            A `Handler`, which submits runs of the task.

        Raises:
            BadValue: An option is invalid, or the function has no parameter for the `Task`.
            FlowFabricError: The app already has a task with this name.
        """
        if function is not None and not callable(function):
            raise BadValue(
                "task", f"expected a function, got {function!r}", "pass options by keyword, as in @app.task(name=…)"
            )
        queue = choose_queue(queue, lane)
        if retries is None:
            retries = 0 if batch is None else 1
        settings: dict[str, Any] = {
            "retry": RetryOptions().updated(check_retries(retries), backoff, no_retry, retry_on),
            "timeout_ms": positive_ms(timeout, "timeout"),
            "deadline_ms": positive_ms(deadline, "deadline"),
            "retention_ms": positive_ms(retention, "retention"),
            "failure_retention_ms": nonzero_ms(failure_retention, "failure_retention"),
            "expires_ms": nonzero_ms(expires, "expires"),
            "inherit_tags": check_inherit_tags(inherit_tags),
            "history": check_flag(history, "history"),
            "record_inputs": bool(record_inputs),
            "capture_logs": bool(capture_logs),
            "is_isolated": check_isolation(isolation),
            "limits": check_limit_names(limits),
            "limit_by": check_limit_by(limit_by, limits),
            "share": check_share(share),
            "on": check_subscriptions(on, "on"),
            "cancel_on": check_subscriptions(cancel_on, "cancel_on"),
            "cancellation": check_cancellation(cancellation),
            "version": check_version(version),
            "budget": check_budget(budget or {}),
            "batch_size": 0 if batch is None else check_count(batch, "batch", 100, MAX_BATCH),
            "batch_wait_ms": check_batch_wait(batch, batch_wait),
            "key_ids": self.client.keys.ids,
        }
        if on and limit_by and self.client.keys.encrypts:
            advice = "move limit_by to another task, and start that task as a child"
            raise BadValue("limit_by", "the server cannot read a limit's key in an encrypted event", advice)

        def define(function: Callable[..., Any]) -> Handler[..., Any]:
            if not name and isinstance(function, Handler):
                advice = "if you also use @app.cron, put it above @app.task"
                raise BadValue("task", f"{function.name} is already a task", advice)
            if not name and not hasattr(function, "__name__"):
                raise BadValue("name", f"{function!r} has no __name__", "name the task with app.task(name=…)(function)")
            called = check_name(name or function.__name__)
            if called in self.tasks and not is_typed(function):
                raise FlowFabricError(
                    f"a task named {called!r} is already defined",
                    code="config",
                    field="name",
                    advice="rename one of them with @app.task(name=…)",
                )
            options = Options(lane=check_queue(queue or lane_of(called), "lane"), limits=limits, share=share)
            signature = Signature(function, called) if batch is None else BatchSignature(function, called)
            if batch is None:
                check_limit_parameters(settings["limit_by"], signature.inner.parameters)
            definition = Definition(called, options.lane, signature, **settings)
            handler: Handler[..., Any] = Handler(
                self, function, called, definition.policy(), options, definition.budget, definition=definition
            )
            self.tasks.add(handler)
            if definition.on:
                apps_with_subscriptions.add(self)
            return handler

        return define(function) if function else define

    def _add_failure_handler(
        self, task: Handler[..., Any], function: Callable[..., Any], immediate: bool
    ) -> Handler[..., Any]:
        if isinstance(function, Handler) or not callable(function):
            raise BadValue("after_failure", f"expected a function, got {function!r}", "don't combine it with @app.task")
        if isinstance(task.signature, FailedRunSignature):
            raise BadValue("after_failure", f"{task.name} cannot have a handler of its own", "use @app.on_failure")
        name = check_name(f"{task.name}.after_failure")
        if name in self.tasks and not is_typed(function):
            advice = "put all of the cleanup into one function"
            raise FlowFabricError(f"{name} is already defined", code="config", field="after_failure", advice=advice)
        signature = FailedRunSignature(function, name, task.signature)
        definition = task.definition.add_failure_handler(signature, check_flag(immediate, "immediate"))
        handler: Handler[..., Any] = Handler(
            self, function, name, definition.policy(), Options(lane=definition.queue), {}, definition=definition
        )
        self.tasks.add(handler)
        return handler

    def cron(self, expression: str, *, zone: str = "UTC") -> Plan:
        """Run a task on a cron schedule. Put `@app.cron(…)` above `@app.task(…)`, or use it alone.

        Repeat the decorator to give a task several schedules. The schedules follow the deployed code, so changing or
        removing a decorator takes effect when a worker with the new code starts. The task can read the time that it
        was scheduled for from `Task.scheduled_for`.

        Args:
            expression: A cron expression such as `"0 9 * * mon-fri"`, or an interval such as `"every 2s"`. An interval
                is one whole number followed by `s`, `m`, `h` or `d`.
            zone: The IANA time zone of the expression, such as `"Europe/Berlin"`. Defaults to `"UTC"`.

        Raises:
            BadValue: The expression or zone is invalid, or the task has a parameter without a default value. A schedule
                passes no arguments.
        """
        from ._definition.cron import check_schedule  # many programs never need it

        check_schedule(expression, zone)

        def define(function: Callable[..., Any]) -> Handler[..., Any]:
            handler = function if isinstance(function, Handler) else self.task()(function)
            handler.definition.add_schedule(expression, zone)
            apps_with_schedules.add(self)
            self.tasks.note_change()
            return handler

        return cast(Plan, define)

    def schedule(
        self,
        name: str,
        cron: str,
        call: Call[Any],
        *,
        zone: str = "UTC",
        overlap: Literal["skip", "queue", "allow", "cancel"] = "skip",
        missed: Literal["latest", "all", "none"] = "latest",
        jitter: Duration | None = None,
        start_at: datetime.datetime | None = None,
        end_at: datetime.datetime | None = None,
    ) -> None:
        """Create or replace a schedule at run time, such as one for each user. Deploys never change it.

        If `cron` and `zone` are unchanged, the schedule keeps its next time. A paused schedule stays paused.

        Args:
            name: The schedule's name, at most 256 bytes, such as `"digest:user-7"`.
            cron: A cron expression such as `"0 9 * * *"`, or an interval such as `"every 90s"`.
            call: The task and its arguments, such as `digest.call(user)`. Its options can set the queue, priority,
                tags, subject, limits, share, retries and a duration for `expires`. In everything else, the runs
                follow the task's current definition.
            zone: The IANA time zone of the expression.
            overlap: What to do if the previous run is unfinished.
            missed: Which times to catch up on after no server was running.
            jitter: Delays each run by up to this duration, so that many schedules don't fire at once.
            start_at: No earlier time fires. It needs a time zone.
            end_at: No later time fires. The schedule then stays listed, and its `next_at` is `None`.

        Raises:
            BadValue: An argument is invalid, the name belongs to an `@app.cron`, or the call has another option, such
                as a key or a delay.
        """
        from ._client.schedules import put_schedule

        client, words = self.connect(), {"cron": cron, "zone": zone, "overlap": overlap, "missed": missed}
        client.perform(put_schedule(client.keys, self.tasks, name, call, jitter, start_at, end_at, **words))

    async def aschedule(
        self,
        name: str,
        cron: str,
        call: Call[Any],
        *,
        zone: str = "UTC",
        overlap: Literal["skip", "queue", "allow", "cancel"] = "skip",
        missed: Literal["latest", "all", "none"] = "latest",
        jitter: Duration | None = None,
        start_at: datetime.datetime | None = None,
        end_at: datetime.datetime | None = None,
    ) -> None:
        """The async form of `schedule`."""
        from ._client.schedules import put_schedule

        client, words = self.connect(), {"cron": cron, "zone": zone, "overlap": overlap, "missed": missed}
        await client.aperform(put_schedule(client.keys, self.tasks, name, call, jitter, start_at, end_at, **words))

    def unschedule(self, name: str) -> bool:
        """Delete a schedule, and return whether it existed. Its runs are not affected.

        Args:
            name: The schedule's name.

        Raises:
            BadValue: The name is invalid, or belongs to an `@app.cron`.
        """
        from ._client.schedules import delete_schedule

        return self.connect().perform(delete_schedule(self.tasks, name))

    async def aunschedule(self, name: str) -> bool:
        """The async form of `unschedule`."""
        from ._client.schedules import delete_schedule

        return await self.connect().aperform(delete_schedule(self.tasks, name))

    def schedules(self, task: str | Submitter[..., Any] | None = None) -> Iterator[Schedule]:
        """Iterate over the store's schedules by name, including those from `@app.cron` and `ff schedule`.

        Args:
            task: A task or its name, to list only its schedules.
        """
        from ._client.schedules import list_schedules

        cursor: str | None = ""
        while cursor is not None:
            page, cursor = self.connect().perform(list_schedules(task, cursor))
            yield from page

    async def aschedules(self, task: str | Submitter[..., Any] | None = None) -> AsyncIterator[Schedule]:
        """The async form of `schedules`, for `async for`."""
        from ._client.schedules import list_schedules

        cursor: str | None = ""
        while cursor is not None:
            page, cursor = await self.connect().aperform(list_schedules(task, cursor))
            for schedule in page:
                yield schedule

    def check(
        self, task: str | Handler[..., Any] | None = None, run: str | Run[Any] | None = None, limit: int = 1000
    ) -> list[CheckResult]:
        """Replay the started, unfinished runs of this app's tasks, to learn which of them the local code would break.

        No step function, hook or middleware is called, and nothing is registered, claimed or written. A token needs
        only the `read` scope. Code outside steps does run. For a run that has no steps, only the input is checked.

        Args:
            task: A task or its name, to check only its runs.
            run: One run in any status, or its ID or key. Its function is called even if the run has no steps.
            limit: The most runs to check.

        Returns:
            A `CheckResult` for each run, newest first.

        Raises:
            BadValue: An argument is invalid, or this app does not define the task.
            RunNotFound: No run matches `run`.
        """
        return self._checker().check(task, run, limit)

    async def acheck(
        self, task: str | Handler[..., Any] | None = None, run: str | Run[Any] | None = None, limit: int = 1000
    ) -> list[CheckResult]:
        """The async form of `check`. Async tasks are replayed on a separate event loop."""
        from ._util.in_thread import in_thread

        return await in_thread(lambda: self.check(task, run, limit))

    def _checker(self) -> Checker:
        from ._check.checker import Checker  # slow to import

        return Checker((self.stand_in or self).client, self.tasks)  # `connect` would start a worker in a TestApp

    def limit(
        self,
        name: str,
        *,
        running: int | None = None,
        open: int | None = None,
        per: Mapping[Any, int] | None = None,
        each: bool = False,
    ) -> None:
        """Define a concurrency or rate limit, which tasks and steps name in their `limits`. It applies across workers.

        This opens no connection. A worker saves the definition when it starts, and replaces any earlier one. A run or
        step that names a limit which has never been defined waits until you define it.

        Args:
            name: The limit's name, such as `"llm"`. With a key, as in `"tenant:acme"`, it applies only to that key.
            running: The maximum number of runs and steps that execute at the same time.
            open: The maximum number of runs that have started and not finished, including suspended ones.
            per: The maximum number of attempts that start in each time window, such as `{"1m": 500}`.
            each: If `True`, the limit applies to each key separately, such as `"tenant:acme"` and `"tenant:globex"`.

        Raises:
            BadValue: An argument is invalid, or none of `running`, `open` and `per` is given.
        """
        fields = limit_fields(name, running, open, per, each)
        self.tasks.limits[fields["name"]] = fields
        self.tasks.note_change()

    def on_failure(self, hook: F) -> F:
        """Register a function that the app's workers call for each failed attempt. Use it as `@app.on_failure`.

        The worker calls it in the background, after the server has recorded the failure. If the function raises an
        exception, that is logged and changes nothing.

        Args:
            hook: A sync or async function that takes a `FailedAttempt`.

        Raises:
            BadValue: `hook` is not a function with one parameter.
        """
        self.tasks.hooks.add_failure_hook(hook)
        return hook

    def use(self, middleware: M) -> M:
        """Register middleware that wraps every submission, invocation and step attempt, sync or async.

        The first middleware is the outermost. A failure is raised at its `yield`, and a suspension is not. If
        middleware raises an exception before its `yield`, the wrapped code doesn't run, and the attempt or submission
        fails with that exception. After the `yield`, it cannot change the outcome, and its exceptions are only logged.

        Args:
            middleware: A function that takes an `Activity`, and either yields once or returns a context manager.

        Raises:
            BadValue: `middleware` is async, or is not a function with one parameter.
        """
        self.tasks.hooks.add_middleware(middleware)
        return middleware

    def _middleware(self) -> tuple[Middleware, ...]:
        return self.tasks.hooks.middleware

    def connect(self) -> Client:
        """Return the low-level client that the SDK uses internally. Applications do not need to call this."""
        return self.stand_in.work_for(self) if self.stand_in else self.client

    def _connect_to_publish(self) -> Client:
        for app in list(apps_with_subscriptions) if self.stand_in else ():
            if app.stand_in is self.stand_in:
                app.connect()
        return self.connect()

    def _result_type(self, task: str) -> Any:
        return self.tasks[task].signature.returns if task in self.tasks else Any

    def worker(
        self,
        *,
        queues: Collection[str] = (),
        threads: int | None = None,
        concurrency: int | None = None,
        lease: Duration = "15s",
        grace: Duration = "30s",
        use_full_grace: bool = False,
        exit_when_idle: Duration | None = None,
        health_addr: str | None = None,
        loop: asyncio.AbstractEventLoop | None = None,
        module: str | None = None,
        max_runs_per_process: int | None = None,
        max_memory_per_process: str | int | None = None,
        lanes: Collection[str] = (),
    ) -> Worker:
        """Create a worker that runs the app's tasks in background threads for the duration of a `with` block.

        Args:
            queues: The queues to take runs from. Defaults to the queues of the app's tasks.
            threads: The maximum number of concurrent runs of sync tasks. Suspended runs do not count. Defaults to 8. If
                you pass `threads` without `concurrency`, it limits sync and async runs together.
            concurrency: The maximum number of concurrent runs of async tasks, which hold no threads. Defaults to 100.
            lease: How long after a crash other workers can take over this worker's runs. The worker renews its leases
                automatically, so this does not limit how long a run may take. At least 1 second. Defaults to 15
                seconds.
            grace: How long active runs get to finish when the worker stops, before they are released to other workers.
                Defaults to 30 seconds.
            use_full_grace: If no other worker can take a run, keep starting its steps until `grace` ends, even if the
                last one may be cut off. By default, a stopping worker starts no step that is unlikely to finish.
            exit_when_idle: After this long without a run, stop claiming runs and make `Worker.wait` return. Time in
                which the server is unreachable doesn't count.
            health_addr: Where to serve the probes `/healthz` and `/readyz`, such as `":9091"`. Defaults to the variable
                `FF_WORKER_HEALTH_ADDR`, or else to `"none"`, which opens no port.
            loop: The event loop for async tasks. By default, the worker runs its own loop in a thread.
            module: Where the processes of isolated tasks import this app from, such as `"shop:app"`. Each of those
                processes takes one of the `threads`.
            max_runs_per_process: Replace an isolated process after this many invocations. Defaults to no limit.
            max_memory_per_process: Replace an isolated process after an invocation that leaves it with this much
                resident memory, such as `"500MB"`. Defaults to no limit.
            lanes: An alias of `queues`.

        Raises:
            BadValue: An argument is invalid.
        """
        from .worker import Worker  # slow to import, and programs that only submit runs don't need it

        processes = module, max_runs_per_process, max_memory_per_process
        queues = choose_queues(queues, lanes)
        options = worker_options(queues, threads, concurrency, lease, grace, *processes, use_full_grace)
        if exit_when_idle is not None:
            options["exit_when_idle_ms"] = positive_ms(exit_when_idle, "exit_when_idle")
        return Worker(self.connect(), self.tasks, loop=loop, health_addr=health_addr, **options)

    @overload
    def lifespan(self, _server: object, /) -> contextlib.AbstractAsyncContextManager[None]: ...
    @overload
    def lifespan(
        self,
        *,
        queues: Collection[str] = (),
        threads: int | None = None,
        concurrency: int | None = None,
        lease: Duration = "15s",
        grace: Duration = "30s",
        use_full_grace: bool = False,
        health_addr: str | None = None,
        module: str | None = None,
        max_runs_per_process: int | None = None,
        max_memory_per_process: str | int | None = None,
    ) -> Lifespan: ...
    def lifespan(self, _server: object = None, **options: Any) -> Any:
        """Run a worker for the lifetime of an ASGI application, as in `FastAPI(lifespan=app.lifespan)`.

        To configure the worker, pass the options of `worker`, as in `FastAPI(lifespan=app.lifespan(concurrency=500))`.
        You can also use the result in an `async with` statement. Async tasks run on the web server's event loop.

        Raises:
            BadValue: An option is invalid.
        """
        known = ["queues", "threads", "concurrency", "lease", "grace", "use_full_grace", "health_addr", "module"]
        known += ["max_runs_per_process", "max_memory_per_process"]
        if unknown := options.keys() - known:
            raise BadValue(min(unknown), "unknown option", f"use {', '.join(known[:-1])} or {known[-1]}")
        health_addr = options.pop("health_addr", None)
        worker_options(**options)
        return Lifespan(lambda loop: self.worker(loop=loop, health_addr=health_addr, **options))


class Lifespan:
    """An async context manager that runs a worker. A web framework calls it first, which returns a fresh one."""

    def __init__(self, create_worker: Callable[[asyncio.AbstractEventLoop], Worker]) -> None:
        self._create_worker = create_worker

    def __call__(self, _server: object = None, /) -> Lifespan:
        return Lifespan(self._create_worker)

    async def __aenter__(self) -> None:
        import asyncio

        from ._util.in_thread import in_thread

        self._worker = self._create_worker(asyncio.get_running_loop())
        self._is_started = False
        self._lock = threading.Lock()  # held until the start has finished, even if this call is cancelled
        self._lock.acquire()
        try:
            await in_thread(self._start)
        except asyncio.CancelledError:
            await self.__aexit__()
            raise

    async def __aexit__(self, *_: object) -> None:
        from ._util.in_thread import in_thread
        from .runtime.aio.task_groups import shield_from_anyio

        with shield_from_anyio():
            await in_thread(self._stop)

    def _start(self) -> None:
        try:
            self._worker.__enter__()
            self._is_started = True
        finally:
            self._lock.release()

    def _stop(self) -> None:
        with self._lock:
            if self._is_started:
                self._worker.stop()


def worker_options(
    queues: Collection[str] = (),
    threads: int | None = None,
    concurrency: int | None = None,
    lease: Duration = "15s",
    grace: Duration = "30s",
    module: str | None = None,
    max_runs_per_process: int | None = None,
    max_memory_per_process: str | int | None = None,
    use_full_grace: bool = False,
) -> dict[str, Any]:
    lease_ms = milliseconds(lease, "lease")
    if lease_ms < 1000:
        raise BadValue("lease", f"{lease!r} is too short", 'use "1s" or longer')
    return {
        "queues": choose_queues(queues, ()),
        "threads": None if threads is None else check_count(threads, "threads", 8),
        "concurrency": None if concurrency is None else check_count(concurrency, "concurrency", 100),
        "lease_ms": lease_ms,
        "grace_ms": milliseconds(grace, "grace"),
        "use_full_grace": check_flag(use_full_grace, "use_full_grace"),
        "process_options": check_process_options(module, max_runs_per_process, max_memory_per_process),
    }


def check_app_name(name: object) -> str:
    if not isinstance(name, str) or not name.isprintable() or not 0 < len(name.encode()) <= 256:
        raise BadValue("name", f"{name!r} is not a valid app name", 'use up to 256 bytes, such as "shop"')
    return name


def is_typed(function: Callable[..., Any]) -> bool:
    """In a notebook or at a prompt, where a cell may run again: what it defines takes the place of what was."""
    return not hasattr(sys.modules.get(function.__module__), "__file__")
