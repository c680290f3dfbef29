"""The app: a store, and the tasks that are defined for it."""

import contextlib
import os
import re
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, NoReturn, ParamSpec, Protocol, TypeVar, cast, overload

from .charges import check_budget
from .client import Client
from .cron import Times, check
from .duration import Duration, milliseconds
from .errors import BadValue, FlowFabricError
from .handler import Handler, Options, check_limits
from .names import check_name, check_queue, choose_queue, choose_queues, lane_of
from .place import Place, Url, need_linux
from .run import Run
from .task import Task
from .tasks import Tasks
from .trial import check_retries
from .worker import Worker

if TYPE_CHECKING:
    import asyncio

    from .async_task import AsyncTask

P = ParamSpec("P")
R = TypeVar("R")
H = TypeVar("H", bound=Handler[..., Any])
IS_URL = re.compile(r"\w+://|[\w.-]+:\d+$|(sqlite|memory|postgres|postgresql|valkey|redis):")  # or is meant as one
IS_ID = re.compile(r"(\d+\.|\{fp:\d+\}:)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Define(Protocol):
    @overload
    def __call__(self, function: Callable[Concatenate["AsyncTask", P], Awaitable[R]], /) -> Handler[P, R]: ...
    @overload
    def __call__(self, function: Callable[Concatenate[Task, P], R], /) -> Handler[P, R]: ...


class Plan(Protocol):
    @overload
    def __call__(self, task: H, /) -> H: ...
    @overload
    def __call__(self, function: Callable[["AsyncTask"], Awaitable[R]], /) -> Handler[[], R]: ...
    @overload
    def __call__(self, function: Callable[[Task], R], /) -> Handler[[], R]: ...


class StandIn(Protocol):
    def work_for(self, app: "App") -> Client: ...


class App:
    """store: a file such as shop.db, or the URL of an ff-server. Nothing is opened before the first call."""

    stand_in: StandIn | None = None  # a TestApp, for one app or for the whole class

    def __init__(self, store: str | os.PathLike[str], *, token: str | None = None) -> None:
        self.tasks = Tasks()
        self.client = Client(place_of(store, token))

    def __reduce__(self) -> NoReturn:
        raise BadValue("app", "it and its tasks stay in their process", "hand over a plain function that calls them")

    @overload
    def task(self, function: Callable[Concatenate["AsyncTask", P], Awaitable[R]], /) -> Handler[P, R]: ...
    @overload
    def task(self, function: Callable[Concatenate[Task, P], R], /) -> Handler[P, R]: ...
    @overload
    def task(
        self,
        *,
        name: str | None = None,
        queue: str | None = None,
        retries: int = 0,
        timeout: Duration | None = None,
        deadline: Duration | None = None,
        budget: Mapping[str, int] | None = None,
        limits: Collection[str] = (),
        share: str | None = None,
        lane: str | None = None,
    ) -> Define: ...
    def task(
        self,
        function: Callable[..., Any] | None = None,
        *,
        name: str | None = None,
        queue: str | None = None,
        retries: int = 0,
        timeout: Duration | None = None,
        deadline: Duration | None = None,
        budget: Mapping[str, int] | None = None,
        limits: Collection[str] = (),
        share: str | None = None,
        lane: str | None = None,
    ) -> Any:
        """Makes a function a task. It is called like the function, and has a lane of that name.

        retries: tries after the first, of the task and of each step. timeout: of one try. deadline: of all of them,
        from submitting on. budget: what task.charge may add up to in a run, such as {"tokens": 1000}. limits, share:
        how many run at once, and whose turn it is, as `ff limit` says.
        """
        if function is not None and not callable(function):
            raise BadValue("task", f"{function!r} is no function", "name the option, as in @app.task(name=…)")
        check_retries(retries)
        queue = choose_queue(queue, lane)
        # No pause after a lost lease: whoever takes over has waited for that, or knows that its owner is gone.
        policy: dict[str, Any] = {"retry_policy": {"max_retries": retries}, "auto_reclaim_delay_ms": 0}
        times = {"attempt_timeout_ms": (timeout, "timeout"), "execution_deadline_ms": (deadline, "deadline")}
        bounds = {
            member: max(1, milliseconds(value, field)) for member, (value, field) in times.items() if value is not None
        }
        if bounds:
            policy["timeout_policy"] = bounds

        check_budget(budget or {})
        check_limits(limits)

        def define(function: Callable[..., Any]) -> Handler[..., Any]:
            if not name and not hasattr(function, "__name__"):
                raise BadValue("name", f"{function!r} has none", "write app.task(name=…)(function)")
            called = check_name(name or function.__name__)
            if called in self.tasks and not is_typed(function):
                raise FlowFabricError(
                    f"there are two tasks {called}", code="config", field="name", advice="give one another name="
                )
            options = Options(lane=check_queue(queue or lane_of(called), "lane"), limits=limits, share=share)
            handler: Handler[..., Any] = Handler(self, function, called, policy, options, budget or {})
            self.tasks.add(handler)
            return handler

        return define(function) if function else define

    def cron(self, expression: str, *, zone: str = "UTC") -> Plan:
        """Also runs a task at the times of the calendar, such as "0 9 * * mon-fri": put it above @app.task().

        The schedule has the task's name: `ff schedule list` shows it, `ff schedule delete` ends it.
        """

        def define(function: Callable[..., Any]) -> Handler[..., Any]:
            handler = function if isinstance(function, Handler) else self.task()(function)
            check(handler)
            handler.times = Times(expression, zone)
            return handler

        return cast(Plan, define)

    def connect(self) -> Client:
        return self.stand_in.work_for(self) if self.stand_in else self.client

    def worker(
        self,
        *,
        queues: Collection[str] = (),
        threads: int = 8,
        lease: Duration = "15s",
        grace: Duration = "30s",
        loop: "asyncio.AbstractEventLoop | None" = None,
        lanes: Collection[str] = (),
    ) -> Worker:
        """Runs the tasks of this app while its `with` block lasts.

        lanes: instead of those of its tasks. threads: tasks at once. lease: how soon other
        machines take over when this process dies. grace: how long work may go on after the end of the block, before it
        is given back. loop: for async tasks, instead of one of its own.
        """
        lease_ms, grace_ms = milliseconds(lease, "lease"), milliseconds(grace, "grace")
        if lease_ms < 1000:
            raise BadValue("lease", f"{lease!r} is shorter than a second", 'give "1s" or more')
        if not isinstance(threads, int) or threads < 1:
            raise BadValue("threads", f"{threads!r} is no number of threads", "give a whole number from 1 on")
        return Worker(
            self.connect(),
            self.tasks,
            queues=choose_queues(queues, lanes),
            threads=threads,
            lease_ms=lease_ms,
            grace_ms=grace_ms,
            loop=loop,
        )

    @contextlib.asynccontextmanager
    async def lifespan(self, _server: object = None) -> "AsyncIterator[None]":
        """For web servers, as in FastAPI(lifespan=app.lifespan): a worker, with async tasks on the server's loop."""
        import asyncio

        from .in_thread import in_thread

        worker = self.worker(loop=asyncio.get_running_loop())
        await in_thread(worker.__enter__)
        try:
            yield
        finally:
            await in_thread(worker.stop)

    def find(self, key: str) -> Run[Any]:
        """The run that was submitted with this key, or has this id."""
        run_id = self.find_id(key, None)
        client = self.connect()
        kind = client.call("describe_execution", execution_id=run_id).body["execution"].get("execution_kind")
        handler = self.tasks.get(kind)
        return Run(client, run_id, lambda: handler.signature.returns if handler else Any)

    def find_id(self, key: str, kind: str | None) -> str:
        if not isinstance(key, str):
            raise BadValue("key", f"{key!r} is no text", "give the key of the run, or run.id")
        found = self.connect().call("find_executions", idempotency_key=key, execution_kind=kind).body["execution_ids"]
        if not found and IS_ID.fullmatch(key):
            run = self.connect().call("describe_execution", execution_id=key).body.get("execution")
            found = [key] if run and kind in (None, run.get("execution_kind")) else []
        if not found:
            word = "id" if IS_ID.fullmatch(key) else "key"
            advice = "give run.id, or the key of options(key=…); `ff list` shows the runs"
            said = f"no run has the {word} {key!r}"
            raise FlowFabricError(said, code="execution_not_found", field="key", advice=advice)
        if len(found) > 1:
            raise FlowFabricError(
                f"runs of several tasks have the key {key!r}",
                code="config",
                field="key",
                advice="ask the task for it: order.find(key)",
            )
        return str(found[0])


def is_typed(function: Callable[..., Any]) -> bool:
    """In a notebook or at a prompt, where a cell may run again: what it defines takes the place of what was."""
    return not hasattr(sys.modules.get(function.__module__), "__file__")


def place_of(store: str | os.PathLike[str], token: str | None) -> Place:
    if not isinstance(store, str | os.PathLike):
        raise BadValue("store", f"{store!r} is no file and no URL", "give the name of one, such as shop.db")
    if isinstance(store, str) and IS_URL.match(store):
        return Url(store, token)
    if store == ":memory:":
        raise FlowFabricError(
            "':memory:' is no file", code="config", field="store", advice="TestApp is an engine in memory"
        )
    path = Path(store)
    if not path.name or path.is_dir():
        raise FlowFabricError(
            f"{str(store)!r} is no file", code="config", field="store", advice="give the name of one, such as shop.db"
        )
    need_linux(f"App({str(store)!r})")
    from .embedded import File

    return File(path)
