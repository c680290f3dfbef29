"""The client half of an app: the connection to its store, and the calls that find runs."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar, overload

from .._codec.remote import RemoteSignature
from .._definition.names import check_name
from .._embedded.location import Place, Url
from .._encryption.keyring import load_keyring
from .._transport.client import Client
from .._transport.exchange import Exchange, call_operation
from .._transport.urls import STORE_ADVICE
from ..call import Options
from ..errors import BadValue, FlowFabricError
from ..hooks import Middleware
from ..run import Run
from ..run_counts import RunCounts
from ..submitter import Submitter
from .finding import RunPages, find_run_id, find_same_run_id
from .pausing import choose_target, read_paused, set_paused
from .publishing import publish_event
from .recording import outlast_cancellation

if TYPE_CHECKING:
    from ..descriptions import RunDescription

R = TypeVar("R")


class AppClient:
    """The base class of `App`."""

    def __init__(
        self,
        store: str | os.PathLike[str],
        *,
        token: str | None = None,
        encryption_keys: Mapping[str, str] | None = None,
    ) -> None:
        self.client = Client(place_of(store, token))
        self.client.keys = load_keyring(encryption_keys)

    def __reduce__(self) -> NoReturn:
        raise BadValue(
            "app", "an App and its tasks cannot be pickled or copied", "pass a plain function that calls the task"
        )

    def connect(self) -> Client:
        """Return the low-level client that the SDK uses internally. Applications do not need to call this."""
        return self.client

    def _middleware(self) -> tuple[Middleware, ...]:
        return ()

    def _result_type(self, task: str) -> Any:
        """The annotation by which the result of a run of this task is decoded."""
        return Any

    def find(self, key: str) -> Run[Any]:
        """Return an existing run of any task.

        Args:
            key: The key that the run was submitted with, or its `Run.id`.

        Raises:
            RunNotFound: No run matches.
            FlowFabricError: Runs of several tasks have this key.
                In that case, use `Handler.find`.
        """
        client = self.connect()
        return client.perform(self._find(client, key))

    async def afind(self, key: str) -> Run[Any]:
        """The async form of `find`."""
        client = self.connect()
        return await client.aperform(self._find(client, key))

    def publish(self, name: str, value: Any = None, *, subject: str | None = None, key: str | None = None) -> str:
        """Publish an event, and return its ID as soon as it is stored. The event needs no receivers.

        It starts the tasks that name it in `on`, wakes the runs that wait for it in `Task.listen`, and cancels runs by
        `cancel_on`. A replay of a task does not repeat the call. In a step, pass
        `current_step().idempotency_key` as the key.

        Args:
            name: The event's name, such as `"user.created"`, at most 128 bytes.
            value: At most 64 KiB of JSON.
            subject: What the event is about, such as `"user-7"`, at most 256 bytes.
            key: An idempotency key. For 7 days, the same name, subject and key return the first event's ID.

        Raises:
            BadValue: An argument is invalid. Nothing is published.
        """
        client = self._connect_to_publish()
        return client.perform(publish_event(client.keys, name, value, subject, key))

    async def apublish(
        self, name: str, value: Any = None, *, subject: str | None = None, key: str | None = None
    ) -> str:
        """The async form of `publish`."""
        client = self._connect_to_publish()
        return await outlast_cancellation(client.aperform(publish_event(client.keys, name, value, subject, key)))

    def _connect_to_publish(self) -> Client:
        return self.connect()

    def runs(
        self,
        *,
        task: str | Submitter[..., Any] | None = None,
        status: str | Collection[str] | None = None,
        tags: Mapping[str, str] | None = None,
        parent: str | Run[Any] | None = None,
        queue: str | None = None,
        key: str | None = None,
        dismissed: bool | None = None,
        limit: int | None = None,
    ) -> Iterator[Run[Any]]:
        """Iterate over the runs that match all the filters, newest first. Each has its `Run.snapshot`.

        Args:
            task: A task or its name.
            status: A value of `Run.status`, or a list of them.
            tags: Tags that the runs must have, such as `{"user": "7"}`.
            parent: A run or its ID, to list its children and its failure handler. `"none"` lists the runs that have
                no parent.
            queue: The name of a queue.
            key: The key that the runs were submitted with.
            dismissed: `True` selects only dismissed runs, and `False` omits them.
            limit: The most runs to return. By default, further pages are read for as long as you iterate.

        Raises:
            FlowFabricError: A filter is invalid.
        """
        client, pages = self.connect(), RunPages(text_filters(task, parent, queue, key), status, tags, limit, dismissed)
        while pages.has_more:
            for description in client.perform(pages.read_next(client.keys)):
                yield self._listed_run(client, description)

    async def aruns(
        self,
        *,
        task: str | Submitter[..., Any] | None = None,
        status: str | Collection[str] | None = None,
        tags: Mapping[str, str] | None = None,
        parent: str | Run[Any] | None = None,
        queue: str | None = None,
        key: str | None = None,
        dismissed: bool | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[Run[Any]]:
        """The async form of `runs`, for `async for`."""
        client, pages = self.connect(), RunPages(text_filters(task, parent, queue, key), status, tags, limit, dismissed)
        while pages.has_more:
            for description in await client.aperform(pages.read_next(client.keys)):
                yield self._listed_run(client, description)

    def count_runs(
        self,
        *,
        task: str | Submitter[..., Any] | None = None,
        status: str | Collection[str] | None = None,
        tags: Mapping[str, str] | None = None,
        parent: str | Run[Any] | None = None,
        queue: str | None = None,
        key: str | None = None,
        dismissed: bool | None = None,
    ) -> RunCounts:
        """Count the runs that match all the filters, by status. The filters are those of `runs`.

        A backlog is counted in full if you filter only by status, task or queue. Otherwise, the server examines about
        1,000 runs, and `RunCounts.more` names the counts that are incomplete.
        """
        pages = RunPages(text_filters(task, parent, queue, key), status, tags, None, dismissed)
        return self.connect().perform(pages.count())

    async def acount_runs(
        self,
        *,
        task: str | Submitter[..., Any] | None = None,
        status: str | Collection[str] | None = None,
        tags: Mapping[str, str] | None = None,
        parent: str | Run[Any] | None = None,
        queue: str | None = None,
        key: str | None = None,
        dismissed: bool | None = None,
    ) -> RunCounts:
        """The async form of `count_runs`."""
        pages = RunPages(text_filters(task, parent, queue, key), status, tags, None, dismissed)
        return await self.connect().aperform(pages.count())

    def pause(
        self, *, queue: str | None = None, task: str | Submitter[..., Any] | None = None, schedule: str | None = None
    ) -> None:
        """Pause one queue, task or schedule. Runs that are executing continue, and submissions are still accepted.

        Args:
            queue: A queue, whose runs then wait.
            task: A task or its name, whose runs then wait in every queue.
            schedule: A schedule, which then skips its times.

        Raises:
            BadValue: You did not pass exactly one target.
            FlowFabricError: The target does not exist.
        """
        self.connect().perform(set_paused(choose_target(queue, task, schedule), True))

    async def apause(
        self, *, queue: str | None = None, task: str | Submitter[..., Any] | None = None, schedule: str | None = None
    ) -> None:
        """The async form of `pause`."""
        await self.connect().aperform(set_paused(choose_target(queue, task, schedule), True))

    def resume(
        self, *, queue: str | None = None, task: str | Submitter[..., Any] | None = None, schedule: str | None = None
    ) -> None:
        """Resume one queue, task or schedule. The arguments are those of `pause`."""
        self.connect().perform(set_paused(choose_target(queue, task, schedule), False))

    async def aresume(
        self, *, queue: str | None = None, task: str | Submitter[..., Any] | None = None, schedule: str | None = None
    ) -> None:
        """The async form of `resume`."""
        await self.connect().aperform(set_paused(choose_target(queue, task, schedule), False))

    def is_paused(
        self, *, queue: str | None = None, task: str | Submitter[..., Any] | None = None, schedule: str | None = None
    ) -> bool:
        """Return whether one queue, task or schedule is paused. The arguments are those of `pause`."""
        return self.connect().perform(read_paused(choose_target(queue, task, schedule)))

    async def ais_paused(
        self, *, queue: str | None = None, task: str | Submitter[..., Any] | None = None, schedule: str | None = None
    ) -> bool:
        """The async form of `is_paused`."""
        return await self.connect().aperform(read_paused(choose_target(queue, task, schedule)))

    def run_schedule(self, name: str) -> Run[Any]:
        """Start a run of a schedule now, even if the schedule is paused or its previous run is unfinished.

        Args:
            name: The schedule's name. The first `@app.cron` of a task has the task's name.

        Raises:
            FlowFabricError: The code is `schedule_not_found` if no schedule has this name.
        """
        client = self.connect()
        return client.perform(self._run_schedule(client, name))

    async def arun_schedule(self, name: str) -> Run[Any]:
        """The async form of `run_schedule`."""
        client = self.connect()
        return await client.aperform(self._run_schedule(client, name))

    def _run_schedule(self, client: Client, name: str) -> Exchange[Run[Any]]:
        # The read comes first, so that its failure cannot hide a run that has started.
        task = (yield from call_operation("get_schedule", name=name)).body["schedule"].get("execution_kind", "")
        started = yield from call_operation("run_schedule", name=name)
        return Run(client, started.body["execution_id"], lambda: self._result_type(task))

    @overload
    def remote(self, name: str, *, returns: type[R]) -> Submitter[..., R]: ...
    @overload
    def remote(self, name: str, *, returns: Any = ...) -> Submitter[..., Any]: ...
    def remote(self, name: str, *, returns: Any = Any) -> Submitter[..., Any]:
        """Refer to a task that another program implements, in any language.

        The result has the methods of a `Handler` that submit and find runs. Pass the task's arguments by name, or pass
        one value as the whole input. The runs get the queue, retries and limits that the task's workers registered.

        Args:
            name: The task's name.
            returns: The type to convert results to. By default, results are plain JSON.
        """
        return Submitter(self, check_name(name), RemoteSignature(name, returns), Options(lane=""), {})

    def console_url(self) -> str:
        """Return the URL of the web console for the app's store.

        For a file or a database URL, the embedded server starts the console on a free port of 127.0.0.1. The URL
        contains an access token that keeps other users of the machine out, so treat it like a password. It works for as
        long as the embedded server runs, which is while any process uses the store.
        """
        client = self.connect()
        if not isinstance(client.place, Url):
            return str(client.request("POST", "/v1/console", b"{}")["url"])
        return f"{client.place.name}/"

    def _find(self, client: Client, key: str) -> Exchange[Run[Any]]:
        run_id = yield from find_same_run_id(key, None)
        answer = yield from call_operation("describe_execution", execution_id=run_id)
        task = (answer.body.get("execution") or {}).get("execution_kind", "")
        return Run(client, run_id, lambda: self._result_type(task))

    def find_id(self, key: str, kind: str | None) -> str:
        """Return the ID of the run that `find` would return. `kind` is a task name, or `None` for any task."""
        return self.connect().perform(find_run_id(key, kind))

    def _listed_run(self, client: Client, description: RunDescription) -> Run[Any]:
        return Run(client, description.id, lambda: self._result_type(description.task), snapshot=description)


def text_filters(
    task: str | Submitter[..., Any] | None, parent: str | Run[Any] | None, queue: str | None, key: str | None
) -> dict[str, object]:
    name = task.name if isinstance(task, Submitter) else task
    return {"task": name, "parent": parent.id if isinstance(parent, Run) else parent, "queue": queue, "key": key}


def place_of(store: str | os.PathLike[str], token: str | None) -> Place:
    if not isinstance(store, str | os.PathLike):
        problem = f"expected a file name or a URL, got {type(store).__name__}"  # its repr may contain a password
        raise BadValue("store", problem, 'pass a string such as "shop.db"')
    if not store:
        raise FlowFabricError("the store is empty", code="config", field="store", advice=STORE_ADVICE)
    if isinstance(store, str) and store.lower().startswith(("http:", "https:")):
        return Url(store, token)
    from .._embedded.joined import Joined  # a client of a server doesn't need subprocess

    name = os.fspath(store)
    return Joined(name if isinstance(store, str) or os.path.dirname(name) else os.path.join(".", name))
