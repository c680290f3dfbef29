"""The client half of a task: its options for submitting, and the calls that create and find runs."""

import copy
import dataclasses
import datetime
import logging
from collections.abc import Collection, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Literal, Protocol, TypeVar

from ._client.finding import find_same_run_id
from ._client.observed_submission import ObservedSubmission
from ._client.recorded_submission import RecordedSubmission
from ._client.recording import as_part_of_call, current_recorder, outlast_cancellation
from ._client.request_start import StartRequest
from ._client.shared_options import apply_shared_options
from ._client.submission import submit_calls
from ._codec.signature import Signature
from ._codec.values import encode_value, json_text
from ._definition.events import check_subject
from ._definition.names import choose_queue
from ._definition.start_window import read_expiry, read_time
from ._transport.client import Client
from ._transport.exchange import Exchange
from ._util.celery_habits import explain_celery_options, reject_attribute
from .call import Call, Options, check_limits
from .duration import Duration, milliseconds
from .errors import BadValue
from .hooks import Middleware
from .retries import check_retries
from .run import Run, refuse_to_block

S = TypeVar("S", bound="Submitter[..., Any]")

MAX_SIGNAL_KEY_BYTES = 256

log = logging.getLogger("flowfabric")


class Connector(Protocol):
    """What a task needs from its app."""

    def connect(self) -> Client: ...
    def _middleware(self) -> tuple[Middleware, ...]: ...


class Submitter[**P, R]:
    """The base class of `Handler`. Every run that it submits carries `policy`."""

    _limit_pointers: tuple[str, ...] = ()

    def __init__(
        self, app: Connector, name: str, signature: Signature, options: Options, policy: Mapping[str, Any]
    ) -> None:
        self.app = app
        self.name = name
        self.signature = signature
        self.queue = options.lane
        self._options = self._defined_options = dataclasses.replace(options, limits=options.limits or None)
        self._policy = policy
        self._defined_limits = tuple(options.limits or ())
        self._warned_limits: set[str] = set()  # shared by the copies that options() makes

    if not TYPE_CHECKING:  # type checkers would accept any attribute

        def __getattr__(self, name: str) -> Any:
            reject_attribute(self, name, {"delay": ".submit(…)", "apply_async": ".options(delay=…).submit(…)"})

    def __repr__(self) -> str:
        return f"<task {self.name}>"

    def _definition_hash(self) -> str | None:
        """The hash of the task's definition, which every submission carries. Called for each one, so cache it."""
        return None

    @explain_celery_options
    def options(
        self: S,
        *,
        key: str | None = None,
        queue: str | None = None,
        priority: int | None = None,
        delay: Duration | None = None,
        start_at: datetime.datetime | None = None,
        expires: Duration | datetime.datetime | None = None,
        retries: int | None = None,
        tags: Mapping[str, str] | None = None,
        limits: Collection[str] | None = None,
        extra_limits: Collection[str] | None = None,
        share: str | None = None,
        subject: str | None = None,
        on_conflict: Literal["use_existing", "replace", "reject"] | None = None,
        unique_until: Duration | None = None,
        debounce: Duration | None = None,
        max_wait: Duration | None = None,
        transaction: object = None,
        lane: str | None = None,
    ) -> S:
        """Return a copy of the task that submits runs with these options. Options that you omit keep their values.

        Args:
            key: Makes submitting idempotent. Submitting the same task with the same key returns the existing run, until
                a day after that run has finished.
            queue: The queue to use instead of the task's. A worker must list it in `queues`, unless it is the queue of
                one of the worker's tasks.
            priority: Runs with a higher priority leave their queue first. Defaults to 0.
            delay: How long to wait before the run can start. Defaults to no delay. A negative delay means "now".
            start_at: The earliest time at which the run can start, with a time zone. A past time means now.
            expires: The run times out unless a worker starts it before this time, or within this duration after it is
                due. It has no effect once the run has started.
            retries: Replaces the task's `retries`, for the run and for its steps.
            tags: String labels to search and filter by, such as `{"customer": "acme"}`.
            limits: Replaces the task's limits. If a non-empty list leaves out one of them, a warning is logged once.
            extra_limits: Limits that apply in addition to the task's, such as `["tenant:acme"]`.
            share: The fair scheduling group to use instead of the task's.
            subject: What the run is about, such as `"user-7"`. `Task.listen` and `cancel_on` match events by it.
            on_conflict: What happens if another run holds the key. `"use_existing"`, the default, returns that run.
                `"replace"` cancels it if it is unfinished, and creates a run. `"reject"` raises `DuplicateRun`.
            unique_until: When the run releases its key: `"started"`, `"finished"` or a duration after submission.
                With `"resolved"`, a run that fails or times out also holds its key until it is dismissed or deleted.
            debounce: Delays the run. Until the run starts, each submission with its key replaces its arguments and
                restarts the delay. The run keeps the options that a submission omits, except for `expires`.
            max_wait: The longest that `debounce` may delay the run after the first submission. Defaults to no limit.
            transaction: A psycopg connection, a SQLAlchemy session or connection, or a Django connection. The run is
                submitted only if its transaction commits.
            lane: An alias of `queue`.

        Raises:
            BadValue: An option is invalid.
        """
        check_option_types(key, priority, tags, on_conflict, share)
        if transaction is not None:
            from ._client.transaction_adapters import adapt  # many programs never need it

            adapt(transaction)
        check_limits(limits)
        check_limits(extra_limits, "extra_limits")
        queue = choose_queue(queue, lane)
        extra = (*self._options.extra_limits, *(extra_limits or ()))
        if limits:
            self._warn_of_dropped_limits({*limits, *extra})
        changes: dict[str, Any] = {"key": key, "lane": queue, "priority": priority, "tags": tags}
        changes |= {"limits": limits, "extra_limits": extra, "share": share}
        changes["delay_ms"] = None if delay is None else milliseconds(delay, "delay", may_be_negative=True)
        changes |= {"on_conflict": on_conflict, "debounce": duration_text(debounce, "debounce")}
        changes |= {"max_wait": duration_text(max_wait, "max_wait"), "transaction": transaction}
        changes["unique_until"] = release_time(unique_until)
        changes["start_at_ms"] = None if start_at is None else read_time(start_at, "start_at")
        changes["expiry"] = None if expires is None else read_expiry(expires)
        changes["retries"] = None if retries is None else check_retries(retries)
        changes["subject"] = check_subject(subject)
        changes = {name: value for name, value in changes.items() if value is not None}
        changed = copy.copy(self)
        changed._options = dataclasses.replace(self._options, **changes, chosen=self._options.chosen.union(changes))
        return changed

    def submit(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """Queue a run with these arguments, and return it as soon as it is stored.

        If the server is temporarily unavailable, the call is retried for 30 seconds. Those retries never create a
        second run.

        Raises:
            BadValue: The arguments do not match the function's signature or cannot be stored as JSON.
            DuplicateRun: Another run holds the key, and `on_conflict` is `"reject"`. Also if a cancelled run with a
                different input holds the key.
            ServerAway: The server stayed unavailable. The run may have been created, so use a `key` if you submit
                again.
        """
        return self._submit([self._call(args, kwargs)])[0]

    async def asubmit(self, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """The async form of `submit`. It neither blocks the event loop nor holds a thread while it waits."""
        return (await self._asubmit([self._call(args, kwargs)]))[0]

    def submit_many(self, calls: Iterable[Call[R]]) -> list[Run[R]]:
        """Submit any number of runs, in batches of up to 1,000 (100 with keys), and return them in order.

        The options in `order.options(…).submit_many(…)` apply to each call that doesn't set its own, as
        `order.options(key=name).call(name)` does. The `tags` and `extra_limits` of both are combined.

        Args:
            calls: The results of `call`.

        Raises:
            BadValue: Several calls would get their `key` from this task's options. Nothing is submitted.
            FlowFabricError: The server rejected a call, whose index is in the message. The earlier calls have been
                submitted, and some later ones may have been, so use keys if you submit again.
        """
        return self._submit(apply_shared_options(list_calls(calls), self._options))

    async def asubmit_many(self, calls: Iterable[Call[R]]) -> list[Run[R]]:
        """The async form of `submit_many`."""
        return await self._asubmit(apply_shared_options(list_calls(calls), self._options))

    def signal_with_start(
        self, name: str, value: Any = None, *, call: Call[R] | None = None, signal_key: str | None = None
    ) -> Run[R]:
        """Send a signal to the unfinished run with the `key` option. If there is none, start one in the same commit.

        By default, a failed run keeps its key and receives the signal, until you retry or dismiss that run.

        If the run completes with such signals unread, a new run starts and receives them in order, unless such a signal
        started the completed run and that run read none.

        Args:
            name: The name that the task passes to `Task.signal` or `Task.signals`.
            value: The value for the task, at most 64 KiB of JSON.
            call: The arguments for a new run, as in `call=chat.call(user)`. Omit it if the task takes none.
            signal_key: Identifies the signal, such as a webhook's delivery ID. For 7 days, a repeat for the same task
                and key sends nothing and returns the run that received the first signal, even if it has finished.

        Raises:
            BadValue: The `key` option is not set, or the value cannot be stored as JSON.
        """
        return self._submit([self._call_with_signal(name, value, call, signal_key)])[0]

    async def asignal_with_start(
        self, name: str, value: Any = None, *, call: Call[R] | None = None, signal_key: str | None = None
    ) -> Run[R]:
        """The async form of `signal_with_start`."""
        return (await self._asubmit([self._call_with_signal(name, value, call, signal_key)]))[0]

    def request_with_start(
        self,
        name: str,
        value: Any = None,
        *,
        call: Call[R] | None = None,
        request_key: str | None = None,
        kind: Any = Any,
        timeout: Duration | None = "30s",
    ) -> Any:
        """Send a request to the unfinished run with the `key` option, or start one, and return the reply.

        The rules of `signal_with_start` apply, so the next run replies if a run completes with the request unread.
        The errors are those of `Run.request`.

        Args:
            name: The name that the task passes to `Task.request` or `Task.receive`.
            value: The value for the task, at most 64 KiB of JSON.
            call: The arguments for a new run, as in `call=cart.call(user)`. Omit it if the task takes none.
            request_key: An idempotency key. For 7 days, a repeat starts nothing. It returns the same reply while the
                run is stored. Defaults to a random key.
            kind: The type to convert the reply to. By default, you get the plain JSON value.
            timeout: How long to wait for the reply. `None` means no limit.
        """
        refuse_to_block(f"{self.name}.request_with_start(…)", f"await {self.name}.arequest_with_start(…)")
        request = StartRequest(f"{self.name} {self._options.key!r}", name, value, request_key, kind, timeout)
        [run] = self._submit([request.add_to(self._call_with_signal(name, None, call, None))])
        with run._waiter() as waiter:
            return run._client.perform(request.read_reply(run, waiter), waiter)

    async def arequest_with_start(
        self,
        name: str,
        value: Any = None,
        *,
        call: Call[R] | None = None,
        request_key: str | None = None,
        kind: Any = Any,
        timeout: Duration | None = "30s",
    ) -> Any:
        """The async form of `request_with_start`. Cancelling it does not withdraw the request."""
        request = StartRequest(f"{self.name} {self._options.key!r}", name, value, request_key, kind, timeout)
        [run] = await self._asubmit([request.add_to(self._call_with_signal(name, None, call, None))])
        with run._waiter() as waiter:
            return await run._client.aperform(request.read_reply(run, waiter), waiter)

    def run(self, *args: P.args, **kwargs: P.kwargs) -> R:
        """Submit a run, wait for it to finish and return its result. This is short for `submit(…).result()`.

        A worker must be running, in this process or another one. In async code, use `arun`.

        Raises:
            RunFailed: The run failed, was cancelled or expired.
        """
        refuse_to_block(f"{self.name}.run(…)", f"await {self.name}.submit(…)")
        return self.submit(*args, **kwargs).result()

    async def arun(self, *args: P.args, **kwargs: P.kwargs) -> R:
        """The async form of `run`."""
        return await (await self.asubmit(*args, **kwargs))

    def call(self, *args: P.args, **kwargs: P.kwargs) -> Call[R]:
        """Prepare a run with these arguments, for `submit_many` or as a child run. Nothing is submitted yet.

        Raises:
            BadValue: The arguments do not match the function's signature or cannot be stored as JSON.
        """
        self.app.connect()  # in a test its tasks are run from here on
        return self._call(args, kwargs)

    def find(self, key: str) -> Run[R]:
        """Return an existing run of this task. If several runs have had the key, this is the newest.

        A replay of a task finds the same run again.

        Args:
            key: The key that the run was submitted with, or its `Run.id`.

        Raises:
            RunNotFound: No run of this task matches.
        """
        client = self.app.connect()
        return client.perform(self._find(client, key))

    async def afind(self, key: str) -> Run[R]:
        """The async form of `find`."""
        client = self.app.connect()
        return await client.aperform(self._find(client, key))

    def _find(self, client: Client, key: str) -> Exchange[Run[R]]:
        return Run(client, (yield from find_same_run_id(key, self.name)), self._return_type)

    def _submit(self, calls: list[Call[R]]) -> list[Run[R]]:
        client = self.app.connect()
        if (recorder := current_recorder()) is None:
            with self._observe(calls) as observed:
                return client.perform(submit_calls(client, observed, self._options.transaction))
        submission = RecordedSubmission(recorder, client, calls)
        if not submission.unsent:
            return submission.all_runs([])
        with as_part_of_call(), self._observe(submission.unsent) as observed:
            return submission.all_runs(client.perform(self._send_recorded(client, submission, observed)))

    async def _asubmit(self, calls: list[Call[R]]) -> list[Run[R]]:
        client = self.app.connect()
        if (recorder := current_recorder()) is None:
            with self._observe(calls) as observed:
                return await client.aperform(submit_calls(client, observed, self._options.transaction))
        submission = RecordedSubmission(recorder, client, calls)
        if not submission.unsent:
            return submission.all_runs([])
        with as_part_of_call(), self._observe(submission.unsent) as observed:
            send = client.aperform(self._send_recorded(client, submission, observed))
            runs = await (outlast_cancellation(send) if self._options.transaction is None else send)
            return submission.all_runs(runs)

    def _send_recorded(
        self, client: Client, submission: RecordedSubmission[R], calls: list[Call[R]]
    ) -> Exchange[list[Run[R]]]:
        transaction = self._options.transaction
        return submission.record(submit_calls(client, calls, transaction), transaction)

    def _observe(self, calls: list[Call[R]]) -> ObservedSubmission[R]:
        middleware = self.app._middleware() if hasattr(self.app, "_middleware") else ()  # a Handler takes any connector
        return ObservedSubmission(middleware, self.name, calls)

    def _call_with_signal(self, name: str, value: Any, call: Call[R] | None, signal_key: str | None) -> Call[R]:
        """The options of this task take precedence over those of the call."""
        [call] = list_calls([self._call((), {}) if call is None else call], "call")
        if call.task != self.name:
            problem = f"expected a call of {self.name}, got one of {call.task}"
            raise BadValue("call", problem, f"use {self.name}.call(…)")
        defined = vars(self._defined_options)
        changes = {option: value for option, value in vars(self._options).items() if value != defined[option]}
        # These options also count if they were set to the task's own value.
        chosen = self._options.chosen & {"lane", "priority", "share", "delay_ms"}
        changes |= {option: getattr(self._options, option) for option in chosen}
        signal = name, json_text(encode_value(value, f"signal {name}"), f"signal {name}")
        if signal_key is not None:
            check_signal_key(signal_key)
        options = dataclasses.replace(call.options, **changes)
        return dataclasses.replace(call, options=options, signal=signal, signal_key=signal_key)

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

    def _call(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> Call[R]:
        packed = self.signature.pack_json(args, kwargs)
        return Call(
            task=self.name,
            input=packed,
            options=self._options,
            policy=self._policy,
            definition=self._definition_hash(),
            limit_pointers=self._limit_pointers,
            returns=self._return_type,
        )

    def _return_type(self) -> Any:
        return self.signature.returns


def check_option_types(key: object, priority: object, tags: Any, on_conflict: object, share: object) -> None:
    if key is not None and (not isinstance(key, str) or not key):
        raise BadValue("key", f"{key!r} is not a valid key", 'use a non-empty string such as "order-7"')
    if priority is not None and (isinstance(priority, bool) or not isinstance(priority, int)):
        raise BadValue("priority", f"{priority!r} is not an integer", "use an integer (higher priorities run first)")
    if tags is not None and not hasattr(tags, "items"):
        raise BadValue("tags", f"expected a dict, got {tags!r}", 'use a value such as {"shop": "a"}')
    for tag, value in tags.items() if tags else ():
        if not isinstance(value, str):
            raise BadValue(f"tags[{tag!r}]", f"expected a string, got {value!r}", f"use {str(value)!r}")
    if share is not None and not isinstance(share, str):
        raise BadValue("share", f"expected a string, got {share!r}", f"use {str(share)!r}")
    if on_conflict not in (None, "use_existing", "replace", "reject"):
        raise BadValue("on_conflict", f"{on_conflict!r} is not valid", 'use "use_existing", "replace" or "reject"')


def check_signal_key(key: object) -> None:
    encoded = key.encode(errors="replace") if isinstance(key, str) else b""
    if not 0 < len(encoded) <= MAX_SIGNAL_KEY_BYTES or b"\0" in encoded or encoded.decode() != key:
        raise BadValue("signal_key", f"{key!r:.60} is not valid", f"use 1 to {MAX_SIGNAL_KEY_BYTES} bytes of text")


def duration_text(duration: Duration | None, field: str) -> str | None:
    return None if duration is None else f"{milliseconds(duration, field)}ms"


def release_time(unique_until: Duration | None) -> str | None:
    if unique_until in ("started", "finished", "resolved"):
        return str(unique_until)
    try:
        return duration_text(unique_until, "unique_until")
    except BadValue:
        advice = 'use "started", "finished", "resolved" or a duration such as "10m"'
        raise BadValue("unique_until", f"{unique_until!r} is not valid", advice) from None


def list_calls[R](calls: Iterable[Call[R]], field: str = "calls") -> list[Call[R]]:
    listed = list(calls)
    for call in listed:
        if type(call) is not Call:
            raise BadValue(field, f"expected a call, got {type(call).__name__}", "pass the result of task.call(…)")
    return listed
