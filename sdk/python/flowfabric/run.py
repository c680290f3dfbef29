"""A run as its submitter and other clients see it."""

from __future__ import annotations

import base64
import contextlib
import datetime
import logging
import math
import re
import sys
import time
import urllib.parse
import uuid
from collections.abc import AsyncGenerator, Callable, Generator
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._client.recording import outlast_cancellation, send_once
from ._client.run_control import send_action, send_edit, send_start_now
from ._client.run_messages import read_value, send_request
from ._client.run_stream import StreamCursor, aread_stream, read_stream
from ._codec.decode import from_foreign_json, null_as_empty
from ._codec.omissions import MARKER_PREFIX, has_marker, mark_listed_omissions
from ._codec.unsaved import load_partly
from ._codec.values import dump_json, load_json
from ._encryption.responses import decrypt_description, decrypt_input, decrypt_step
from ._transport.client import Client
from ._transport.connection import Request
from ._transport.exchange import Exchange, call_operation, json_body, pause
from ._transport.long_polls import Waiter
from ._transport.reconnect import backoff_delays
from ._transport.responses import Answer
from ._util.celery_habits import reject_attribute
from .context import waiting_for_run
from .duration import Duration, milliseconds
from .errors import BadValue, FlowFabricError, RunCancelled, RunExpired, RunFailed, RunNotFound
from .runtime.aio.loop import at_work

if TYPE_CHECKING:
    from .call import Call
    from .descriptions import RetryPreview, RunDescription, StepDescription, StreamEvent

T = TypeVar("T")
ROUND_MS = 20_000  # the duration of one long poll
ERASE_WAIT_MS = 600_000  # on SQLite, an erasure reads the whole file
HINT_MS = 5000  # of the first one, after which the log says if no worker is running

log = logging.getLogger("flowfabric")


def plain_id(execution_id: str) -> str:
    """Without what shells and URLs take for something else: 86.0197… is {fp:86}:0197…, wherever an id is asked for."""
    return execution_id.replace("{fp:", "").replace("}:", ".")


class Run[R]:
    """One submission of a task. `Handler.submit`, `Handler.find` and `App.find` return it.

    A run is stored durably, so it continues if you drop this object. To refer to it from another process, pass its
    `id`.

    Each method that calls the server has an async form whose name starts with `a`. It neither blocks the event loop nor
    holds a thread while it waits, and it can be cancelled.

    Attributes:
        id: The run's unique ID, which `App.find` and the `ff` commands accept.
        snapshot: For a run from `App.runs`, its `RunDescription` at the time of listing, without `why`. It saves a
            request for each run. Otherwise `None`.
        existed: Whether the submission returned an earlier run with its key. `None` if the run was submitted in a
            transaction, or was looked up.
    """

    existed: bool | None = None

    def __init__(
        self,
        client: Client,
        run_id: str,
        returns: Callable[[], Any],
        *,
        snapshot: RunDescription | None = None,
        uncommitted: tuple[str, str | None, str | None] | None = None,
    ) -> None:
        self.id = plain_id(run_id)
        self.snapshot = snapshot
        self._client = client
        self._returns = returns
        # For a run submitted in SQL, until the server has created it: its task, its key and that key's previous run.
        self._uncommitted = uncommitted

    if not TYPE_CHECKING:  # type checkers would accept any attribute

        def __getattr__(self, name: str) -> Any:
            reject_attribute(self, name, {"get": ".result(timeout=…)", "revoke": ".cancel()"})

    def __repr__(self) -> str:
        return f"Run({self.id!r})"

    @property
    def status(self) -> str:
        """The run's current status, read from the server on each access.

        An unfinished run is `"scheduled"`, `"queued"`, `"throttled"`, `"paused"`, `"running"`, `"sleeping"`,
        `"retrying"`, `"awaiting_signal"`, `"awaiting_approval"` or `"awaiting_children"`. A finished run is
        `"completed"`, `"failed"`, `"cancelled"`, `"timed_out"` or `"skipped"`.
        """
        return self._perform(self._status())

    async def astatus(self) -> str:
        """The async form of `status`."""
        return await self._aperform(self._status())

    @property
    def state(self) -> str:
        """The run's low-level state, read from the server on each access. `status` is more specific.

        Common states are `"waiting"` (queued), `"active"` (running) and `"delayed"` (scheduled for later, suspended or
        waiting to retry). A finished run is `"completed"`, `"failed"`, `"cancelled"`, `"expired"` or `"skipped"`.
        """
        return self._perform(self._state())

    def describe(self) -> RunDescription:
        """Return the run's status, progress, error, pending approvals and timestamps."""
        return self._perform(self._describe())

    async def adescribe(self) -> RunDescription:
        """The async form of `describe`."""
        return await self._aperform(self._describe())

    def input(self) -> Any:
        """Return the run's input as plain JSON. For a Python task, this is a dict of the submitted arguments by name.

        An input that was submitted as text is a string. The result is `None` if the input is missing or binary.
        """
        return self._perform(self._input())

    async def ainput(self) -> Any:
        """The async form of `input`."""
        return await self._aperform(self._input())

    def steps(self) -> list[StepDescription]:
        """Return the run's saved steps, waits and children, in the order they finished. Open ones come last."""
        return self._perform(self._steps())

    async def asteps(self) -> list[StepDescription]:
        """The async form of `steps`."""
        return await self._aperform(self._steps())

    def result(self, timeout: Duration | None = None) -> R:
        """Wait for the run to finish and return the task's return value.

        Args:
            timeout: How long to wait. An unresponsive server gets 2 more seconds. Defaults to no limit.

        Raises:
            RunFailed: The run failed. The subclasses `RunCancelled` and `RunExpired` mean that it was cancelled or ran
                out of time.
            TimeoutError: The run has not finished within `timeout`. The run continues.
            ServerAway: The server was unavailable for 30 seconds. The run is not affected.
            FlowFabricError: The code is `result_discarded` if the task has `history=False`.
        """
        refuse_to_block(f"{self!r}.result()", "await run")
        with waiting_for_run(), Waiter(self._client.long_polls) as waiter:
            return self._client.perform(self._result(timeout, waiter), waiter)

    async def aresult(self, timeout: Duration | None = None) -> R:
        """The async form of `result`. Cancelling it does not affect the run."""
        with waiting_for_run(), Waiter(self._client.long_polls) as waiter:
            return await self._client.aperform(self._result(timeout, waiter), waiter)

    def __await__(self) -> Generator[Any, None, R]:
        """`await run` is short for `await run.aresult()`."""
        return self.aresult().__await__()

    def signal(self, name: str, value: Any = None, *, key: str | None = None) -> None:
        """Send a signal to the run. If the task has not reached the matching `Task.signal` yet, the signal is stored
        until it does.

        Args:
            name: The name that the task passes to `Task.signal`.
            value: The value for the task, at most 64 KiB of JSON. Defaults to `None`.
            key: An idempotency key, such as the ID of a webhook event. A second signal with the same key is ignored.

        Raises:
            BadValue: The value cannot be stored as JSON.
            FlowFabricError: The run has already finished, or the value is too large.
        """
        self._perform(self._signal(name, value, key=key))

    async def asignal(self, name: str, value: Any = None, *, key: str | None = None) -> None:
        """The async form of `signal`."""
        await outlast_cancellation(self._aperform(self._signal(name, value, key=key)))

    def value(self, name: str, kind: Any = Any, timeout: Duration | None = None) -> Any:
        """Return the value that the task last set with `Task.expose`, or `None` if it is not set. No worker is needed.

        Args:
            name: The name that the task passes to `Task.expose`.
            kind: The type to convert the value to. By default, you get the plain JSON value.
            timeout: How long to wait for a first value or the end of the run. By default, the call does not wait.

        Raises:
            TimeoutError: The value is still not set after `timeout`, and the run is unfinished.
            BadValue: The name is invalid, or the value does not match `kind`.
        """
        if timeout is not None:
            refuse_to_block(f"{self!r}.value()", "await run.avalue(…)")
        with self._waiter(waits=timeout is not None) as waiter:
            exchange = read_value(self._client.keys, self._created_id, waiter, name, kind, timeout)
            return self._client.perform(exchange, waiter)

    async def avalue(self, name: str, kind: Any = Any, timeout: Duration | None = None) -> Any:
        """The async form of `value`."""
        with self._waiter(waits=timeout is not None) as waiter:
            exchange = read_value(self._client.keys, self._created_id, waiter, name, kind, timeout)
            return await self._client.aperform(exchange, waiter)

    def request(
        self, name: str, value: Any = None, *, key: str | None = None, kind: Any = Any, timeout: Duration | None = "30s"
    ) -> Any:
        """Send a request to the run, and return its reply. The request is stored until `Task.request` takes it.

        Args:
            name: The name that the task passes to `Task.request`.
            value: The value for the task, at most 64 KiB of JSON.
            key: An idempotency key. Repeating the name and key waits for or returns the same reply, even after the run
                has finished. Defaults to a random key.
            kind: The type to convert the reply to. By default, you get the plain JSON value.
            timeout: How long to wait. `None` means no limit.

        Raises:
            RequestRejected: The task rejected the request, or the value does not fit the type that the task expects.
            RequestUnanswered: The run has finished without replying, or continued as new after taking the request.
            TimeoutError: No reply arrived within `timeout`. The request is not withdrawn.
            BadValue: The name, the key or the value is invalid.
        """
        refuse_to_block(f"{self!r}.request()", "await run.arequest(…)")
        with self._waiter() as waiter:
            exchange = send_request(
                self._client.keys, self._created_id, waiter, name, value, key=key, kind=kind, timeout=timeout
            )
            return self._client.perform(exchange, waiter)

    async def arequest(
        self, name: str, value: Any = None, *, key: str | None = None, kind: Any = Any, timeout: Duration | None = "30s"
    ) -> Any:
        """The async form of `request`. Cancelling it does not withdraw the request."""
        with self._waiter() as waiter:
            exchange = send_request(
                self._client.keys, self._created_id, waiter, name, value, key=key, kind=kind, timeout=timeout
            )
            return await self._client.aperform(exchange, waiter)

    def approve(self, name: str, *, by: str | None = None, comment: str | None = None) -> None:
        """Answer an approval with yes, so that `Task.approval` returns `True`.

        If no open approval has this name, the answer is stored until the run asks. A warning is logged if the run
        is waiting for another approval.

        Args:
            name: The name that the task passes to `Task.approval`.
            by: The name of the person who answered, which is recorded with the answer.
            comment: A note of up to 1 KiB, which the console shows with the answer.

        Raises:
            AlreadyAnswered: The question was already answered or has timed out.
            FlowFabricError: The run has already finished.
        """
        self._perform(self._signal(name, True, is_answer=True, by=by, comment=comment))

    async def aapprove(self, name: str, *, by: str | None = None, comment: str | None = None) -> None:
        """The async form of `approve`."""
        await self._aperform(self._signal(name, True, is_answer=True, by=by, comment=comment))

    def reject(self, name: str, *, by: str | None = None, comment: str | None = None) -> None:
        """Answer an approval with no, so that `Task.approval` returns `False`.

        If no open approval has this name, the answer is stored until the run asks. A warning is logged if the run
        is waiting for another approval.

        Args:
            name: The name that the task passes to `Task.approval`.
            by: The name of the person who answered, which is recorded with the answer.
            comment: A note of up to 1 KiB, which the console shows with the answer.

        Raises:
            AlreadyAnswered: The question was already answered or has timed out.
            FlowFabricError: The run has already finished.
        """
        self._perform(self._signal(name, False, is_answer=True, by=by, comment=comment))

    async def areject(self, name: str, *, by: str | None = None, comment: str | None = None) -> None:
        """The async form of `reject`."""
        await self._aperform(self._signal(name, False, is_answer=True, by=by, comment=comment))

    def cancel(self, reason: str = "", *, ask: bool = False) -> None:
        """Cancel the run and its unfinished child runs.

        A synchronous step that is in progress runs to its end, and its result is saved. An async step is
        cancelled, but first gets the worker's `grace` to finish if a failure handler follows. With `ask`, a step that
        outlasts `grace` raises `CancelRequested` instead, and its result is dropped.

        Cancelling also dismisses the run, so a retry needs `force`. A run that has already failed or timed out keeps
        its status, and is only dismissed.

        Args:
            reason: Stored with the run, and reported as `RunCancelled.reason`.
            ask: If `True`, let the task clean up first. Its next new step or wait raises `CancelRequested`, and the run
                is cancelled when that exception leaves the task. Defaults to `False`, which cancels immediately.

        Raises:
            FlowFabricError: The run has already completed.
        """
        self._perform(self._cancel(reason, ask))

    async def acancel(self, reason: str = "", *, ask: bool = False) -> None:
        """The async form of `cancel`."""
        await self._aperform(self._cancel(reason, ask))

    def pause(self, reason: str = "") -> None:
        """Keep the run from continuing until `unpause`. Pausing a paused run changes nothing.

        Running steps finish first and are saved. Signals are stored, and timers, deadlines and started children
        continue.

        Args:
            reason: Up to 1 KiB of text, shown in `RunDescription.why`.

        Raises:
            FlowFabricError: The run has already finished.
        """
        self._perform(send_action(self._created_id, "pause", reason))

    async def apause(self, reason: str = "") -> None:
        """The async form of `pause`."""
        await self._aperform(send_action(self._created_id, "pause", reason))

    def unpause(self) -> None:
        """Let a paused run continue. If the run isn't paused, this changes nothing."""
        self._perform(send_action(self._created_id, "unpause"))

    async def aunpause(self) -> None:
        """The async form of `unpause`."""
        await self._aperform(send_action(self._created_id, "unpause"))

    def edit(
        self, *, call: Call[Any] | None = None, start_at: datetime.datetime | None = None, delay: Duration | None = None
    ) -> None:
        """Change the input or start time of a run that has not started. It keeps its ID, key, signals and pause.

        You can also replace the input after the run has finished unsuccessfully. `retry` then uses the new input.

        Args:
            call: A call of the run's task with the new arguments, such as `order.call(…)`. Its options are ignored.
            start_at: The new start time, with a time zone. A past time means now.
            delay: The new start time as a duration from now. Zero or less means now.

        Raises:
            FlowFabricError: The code is `execution_not_eligible` if the run's state doesn't allow the change.
        """
        self._perform(send_edit(self._client.keys, self._created_id, call, start_at, delay))

    async def aedit(
        self, *, call: Call[Any] | None = None, start_at: datetime.datetime | None = None, delay: Duration | None = None
    ) -> None:
        """The async form of `edit`."""
        await self._aperform(send_edit(self._client.keys, self._created_id, call, start_at, delay))

    def start_now(self) -> None:
        """End the run's delay, debounce, backoff or snooze. Pauses and limits still apply. A ready run is unchanged.

        Raises:
            FlowFabricError: The code is `execution_not_eligible` for any other run, such as one in `task.sleep`.
        """
        self._perform(send_start_now(self._created_id))

    async def astart_now(self) -> None:
        """The async form of `start_now`."""
        await self._aperform(send_start_now(self._created_id))

    def dismiss(self, reason: str = "") -> None:
        """Mark an unsuccessful run as no longer wanted, so that bulk retries and incidents omit it.

        The run keeps its status. To retry it later, pass `force=True`.

        Args:
            reason: A note that is stored with the run.

        Raises:
            FlowFabricError: The run is unfinished or has completed.
        """
        self._perform(send_action(self._created_id, "dismiss", reason))

    async def adismiss(self, reason: str = "") -> None:
        """The async form of `dismiss`."""
        await self._aperform(send_action(self._created_id, "dismiss", reason))

    def erase(self) -> None:
        """Permanently delete the run, its descendants and their `after_failure` runs, with all of their data.

        The run's key becomes free. Erasing the run again succeeds. On a server, this needs the scope `admin`.

        Raises:
            FlowFabricError: One of those runs, or the run's parent or flow, has not finished. The code is
                `execution_not_terminal`, and nothing was erased.
        """
        self._perform(self._erase())

    async def aerase(self) -> None:
        """The async form of `erase`."""
        await self._aperform(self._erase())

    def retry(
        self,
        from_step: str | None = None,
        *,
        from_key: str | None = None,
        fresh: bool = False,
        force: bool = False,
        failed_steps: bool = False,
        rerun: bool = False,
        keep_start: bool = False,
    ) -> None:
        """Start an unsuccessful run again under the same ID. Completed steps are skipped, and failed steps run again.

        Steps that the `after_failure` handler has undone run again too. The warnings of `preview_retry` are logged.

        Args:
            from_step: Also run this step again, and the steps that started after it.
            from_key: The key of that step. If you omit it for steps with keys, all failed steps of that name run again.
            fresh: Discard all saved steps. The steps get new idempotency keys.
            force: Retry even if the run is cancelled or dismissed, its deadline is a date that has passed, the retry
                could keep a step that was undone, or the run or a child has reached the limit of ten manual retries.
                With `fresh`, also skip an undo that didn't complete.
            failed_steps: Run only the failed, interrupted and undone steps again, and keep the steps after them.
            rerun: Also accept a run that has completed, and run it again.

        Raises:
            DuplicateRun: Another unfinished run now has this run's key.
            FlowFabricError: The run has not finished, needs `force` or `rerun`, or has no such step. Also if steps
                started after the failed one, such as a refund. In that case, choose with `from_step`, `failed_steps` or
                `fresh`.
        """
        fields = retry_fields(from_step, from_key, fresh, force, failed_steps, rerun)
        self._perform(self._retry(fields))

    async def aretry(
        self,
        from_step: str | None = None,
        *,
        from_key: str | None = None,
        fresh: bool = False,
        force: bool = False,
        failed_steps: bool = False,
        rerun: bool = False,
        keep_start: bool = False,
    ) -> None:
        """The async form of `retry`."""
        fields = retry_fields(from_step, from_key, fresh, force, failed_steps, rerun)
        await self._aperform(self._retry(fields))

    def preview_retry(
        self,
        from_step: str | None = None,
        *,
        from_key: str | None = None,
        fresh: bool = False,
        force: bool = False,
        failed_steps: bool = False,
        rerun: bool = False,
        keep_start: bool = False,
    ) -> RetryPreview:
        """Return which steps `retry` would repeat with the same arguments. This changes nothing.

        Raises:
            FlowFabricError: The run has not finished, or it has no such step.
        """
        fields = retry_fields(from_step, from_key, fresh, force, failed_steps, rerun)
        return self._perform(self._preview_retry(fields))

    async def apreview_retry(
        self,
        from_step: str | None = None,
        *,
        from_key: str | None = None,
        fresh: bool = False,
        force: bool = False,
        failed_steps: bool = False,
        rerun: bool = False,
        keep_start: bool = False,
    ) -> RetryPreview:
        """The async form of `preview_retry`."""
        fields = retry_fields(from_step, from_key, fresh, force, failed_steps, rerun)
        return await self._aperform(self._preview_retry(fields))

    def stream(self, after: int | str | None = None) -> Generator[StreamEvent]:
        """Yield the stream items that the run emits, from the beginning, until the run has finished.

        If the connection is lost, reading resumes after the last item, so no item is missed or repeated. The stream
        also ends normally if the run fails. Call `result` to get the outcome.

        Args:
            after: Start after the item with this `id`. It can be the value of a `Last-Event-ID` header.

        Raises:
            ServerAway: The server was unavailable for 30 seconds.
            FlowFabricError: The code is `stream_diverged` if a failover lost items that you already received, and
                `retention_limit_exceeded` after the last item of a stream that became full.
        """
        position = stream_position(after)
        refuse_to_block(f"{self!r}.stream()", "async for event in run.astream()")
        self._client.perform(self._wait_until_created())
        with waiting_for_run():
            yield from read_stream(self._client, StreamCursor(self.id, position, self._client.keys))

    async def astream(self, after: int | str | None = None) -> AsyncGenerator[StreamEvent]:
        """The async form of `stream`, for `async for`."""
        position = stream_position(after)
        await self._client.aperform(self._wait_until_created())
        with waiting_for_run():
            cursor = StreamCursor(self.id, position, self._client.keys)
            async with contextlib.aclosing(aread_stream(self._client, cursor)) as events:
                async for event in events:
                    yield event

    def token(self, ttl: Duration = "1h", *, progress: bool = False) -> str:
        """Return a token with which a browser can read this run's stream and status, but not its input or result.

        Args:
            ttl: How long the token is valid. Defaults to one hour.
            progress: Whether the token can also read the percentage and message of `Task.progress`.
        """
        return self._perform(self._token(ttl, progress))

    async def atoken(self, ttl: Duration = "1h", *, progress: bool = False) -> str:
        """The async form of `token`."""
        return await self._aperform(self._token(ttl, progress))

    def _perform(self, exchange: Exchange[T]) -> T:
        if self._uncommitted:
            self._client.perform(self._wait_until_created())
        return self._client.perform(exchange)

    async def _aperform(self, exchange: Exchange[T]) -> T:
        if self._uncommitted:
            await self._client.aperform(self._wait_until_created())
        return await self._client.aperform(exchange)

    @contextlib.contextmanager
    def _waiter(self, *, waits: bool = True) -> Generator[Waiter]:
        with waiting_for_run() if waits else contextlib.nullcontext(), Waiter(self._client.long_polls) as waiter:
            yield waiter

    def _created_id(self, deadline: float | None) -> Exchange[str]:
        yield from self._wait_until_created(deadline)
        return self.id

    def _wait_until_created(self, deadline: float | None = None) -> Exchange[None]:
        """A server creates a run that was submitted in SQL shortly after the commit."""
        given_up_at, delays = time.monotonic() + self._client.patience_s, backoff_delays()
        while self._uncommitted:
            task, key, previous = self._uncommitted
            found = [self.id] if (yield from self._execution()) else []
            if key and not found:  # another client may have taken the key while the transaction was open
                answer = yield from call_operation("find_executions", idempotency_key=key, execution_kind=task)
                found = [run_id for run_id in answer.body["execution_ids"] if run_id != previous]
            if found:
                self.id, self._uncommitted = plain_id(found[0]), None
            elif deadline is not None and time.monotonic() >= deadline:
                raise TimeoutError(f"run {self.id} does not exist yet, because its transaction has not been committed")
            elif time.monotonic() >= given_up_at:
                advice = "commit its transaction first. If you did, `ff doctor` shows why the server rejected the run"
                raise RunNotFound(f"run {self.id} does not exist", code="execution_not_found", advice=advice)
            else:
                yield pause(next(delays))

    def _execution(self) -> Exchange[dict[str, Any]]:
        """Empty if there is no such run."""
        answer = yield from call_operation("describe_execution", execution_id=self.id)
        return cast(dict[str, Any], answer.body.get("execution", {}))

    def _state(self) -> Exchange[str]:
        if execution := (yield from self._execution()):
            return str(execution["public_state"])
        raise RunNotFound(f"run {self.id} does not exist", code="execution_not_found", field="run")

    def _status(self) -> Exchange[str]:
        """Avoids GET /v1/runs/{id}, whose explanation counts the runs that are ahead in the queue."""
        try:
            answer = yield from call_operation("describe_run", execution_id=self.id)
        except FlowFabricError as error:
            if error._status not in (400, 404):  # the route below accepts more forms of ID, and has the usual errors
                raise
        else:
            if status := answer.body.get("details", {}).get("status"):
                return str(status)
        return (yield from self._describe()).status

    def _describe(self) -> Exchange[RunDescription]:
        from .descriptions import read_run  # slow to import

        fields = yield Request("GET", f"/v1/runs/{self.id}?input=false")
        return read_run(decrypt_description(self._client.keys, fields))

    def _input(self) -> Exchange[Any]:
        fields = yield Request("GET", f"/v1/runs/{self.id}")
        return decrypt_input(self._client.keys, fields.get("task", ""), fields.get("input", fields.get("text")))

    def _steps(self) -> Exchange[list[StepDescription]]:
        from .descriptions import read_step  # slow to import

        page = yield Request("GET", f"/v1/runs/{self.id}/steps")
        steps: list[dict[str, Any]] = page["steps"]
        while page.get("more"):
            query = urllib.parse.urlencode({"after": steps[-1]["name"], "after_key": steps[-1].get("key", "")})
            page = yield Request("GET", f"/v1/runs/{self.id}/steps?{query}")
            steps += page["steps"]
        steps.sort(key=lambda step: (step.get("seq", math.inf), step.get("started_at", 0)))
        return [read_step(decrypt_step(self._client.keys, step, "result")) for step in steps]

    def _result(self, timeout: Duration | None, waiter: Waiter) -> Exchange[R]:
        over = None if timeout is None else time.monotonic() + milliseconds(timeout, "timeout") / 1000
        waiter.deadline = math.inf if over is None else over
        if self._uncommitted:
            yield from self._wait_until_created(over)
        if self._client.expects_result:
            with contextlib.suppress(BadValue, RunNotFound):  # raised again below, with more context
                saved = (yield from call_operation("get_execution_result", execution_id=self.id)).body
                if saved.get("payload"):
                    return self._decode_result(saved["payload"], saved.get("encoding"), "result")
            self._client.expects_result = False
        longest, began_at = HINT_MS, time.time() * 1000
        while True:
            left = longest if over is None else max(0, min(longest, round((over - time.monotonic()) * 1000)))
            answer = yield from self._wait(left, waiter)
            if answer.outcome != "TimedOut":
                if "execution" not in answer.body:
                    raise RunNotFound(f"run {self.id} does not exist", code="execution_not_found", field="run")
                ended = answer.body["execution"]
                is_completed = ended["public_state"] == "completed"
                self._client.expects_result = is_completed and ended.get("completed_at", math.inf) < began_at
                return (yield from self._result_of(ended, answer.body))
            unserved = self._client.unserved_queues
            if over is not None and time.monotonic() >= over:
                message = f"run {self.id} has not finished yet: {(yield from self._why())['sentence']}"
                advice = (yield from unserved.explain()) if unserved else ""
                raise TimeoutError(f"{message}. {advice}" if advice else message)
            if unserved:
                yield from unserved.warn()
            if self._client.clock_stands and over is None:
                why, status = (yield from self._why()), (yield from self._describe()).status
                self._refuse_to_wait_for_time(why, status, is_first=longest == HINT_MS)
            if longest == HINT_MS and (why := (yield from self._why()))["reason"] == "claimable":
                log.warning("run %s has not started: %s", self.id, why["sentence"])
            longest = ROUND_MS

    def _wait(self, left_ms: int, waiter: Waiter) -> Exchange[Answer]:
        deadline = time.monotonic() + left_ms / 1000
        while True:
            poll_ms = waiter.poll_ms(left_ms)
            answer = yield from call_operation(
                "wait_execution", waiting_ms=poll_ms, execution_id=self.id, timeout_ms=poll_ms, with_result=True
            )
            left_ms = min(left_ms - poll_ms, round((deadline - time.monotonic()) * 1000))
            if answer.outcome != "TimedOut" or left_ms <= 0:
                return answer

    def _why(self) -> Exchange[dict[str, Any]]:
        return (yield from call_operation("why", execution_id=self.id)).body

    def _refuse_to_wait_for_time(self, why: dict[str, Any], status: str, is_first: bool) -> None:
        """Another thread may still answer a run that waits to be told: it has a second round for that."""
        is_in_step = any(blocker["kind"] == "step" for blocker in why["blockers"])
        may_be_told = is_in_step and status not in ("sleeping", "retrying", "throttled")
        if why["public_state"] != "delayed" or not (why.get("until") or may_be_told):
            return
        said = f"run {self.id} is waiting ({why['sentence']}), and the TestApp clock does not advance automatically"
        if may_be_told and is_first:
            log.warning("%s", said)
            return
        advice = f"use submit(), then {'signal the run or ' if may_be_told else ''}call advance(…) before result()"
        raise FlowFabricError(said, code="config", field="run", advice=advice)

    def _decode_result(self, payload: str | None, encoding: str | None, field: str) -> R:
        raw = base64.b64decode(payload or "")
        stored = load_json(raw)
        result = self._client.keys.decrypt(stored, "result")
        if types := (encoding or "").partition(";types=")[2]:
            result = mark_listed_omissions(result, self._client.keys.decrypt(load_json(types.encode()), "result"))
        if (types or result is not stored or MARKER_PREFIX.encode() in raw) and has_marker(result):
            with null_as_empty():
                return cast(R, load_partly(result, self._returns(), field))
        return cast(R, from_foreign_json(result, self._returns(), field))

    def _result_of(self, ended: dict[str, Any], response: dict[str, Any]) -> Exchange[R]:
        """The low-level operation returns the stored bytes, so text from a shell command is decoded like an input."""
        state = ended["public_state"]
        if state == "completed":
            payload, encoding = response.get("result_payload"), response.get("result_encoding")
            if not payload:  # the result is large or absent
                saved = (yield from call_operation("get_execution_result", execution_id=self.id)).body
                payload, encoding = saved.get("payload"), saved.get("encoding")
            return self._decode_result(payload, encoding, f"result of {ended.get('execution_kind', '')}")
        reason = ended.get("cancellation_reason" if state == "cancelled" else "failure_reason") or state
        reason = self._client.keys.decrypt_text(reason, "error")
        category = ended.get("failure_category", "")
        error = (yield from self._describe()).error if ended.get("failure_reason") or category else None
        original = (error.type, error.message) if error else None
        if state == "cancelled":
            raise RunCancelled(self.id, reason, code="run_cancelled", category=category, original=original)
        if state == "expired":
            raise RunExpired(self.id, reason, code="run_expired", category=category, original=original)
        raise RunFailed(self.id, reason, category=category, details=error.details if error else None, original=original)

    def _signal(
        self,
        name: str,
        value: Any,
        *,
        is_answer: bool = False,
        key: object = None,
        by: object = None,
        comment: object = None,
    ) -> Exchange[None]:
        for field, text in (("key", key), ("by", by), ("comment", None if comment == "" else comment)):
            if not isinstance(text, str | None) or text == "":
                raise BadValue(field, f"expected a non-empty string, got {text!r}", "pass a string or omit it")
        payload = dump_json(value, f"signal {name}")
        call = f"signal {name!r} to {self.id}", key if isinstance(key, str) else None, payload
        yield from send_once(call, self._send_signal(name, payload, is_answer, key, by, comment))

    def _send_signal(
        self, name: str, payload: str, is_answer: bool, key: object, by: object, comment: object
    ) -> Exchange[None]:
        if not is_answer:  # the console and the audit log show the answer to an approval
            payload = self._client.keys.encrypt_message(payload, f"signal {name}")
        sent = yield from call_operation(
            "send_signal",
            execution_id=self.id,
            name=name,
            answer=is_answer or None,
            payload=base64.b64encode(payload.encode()).decode(),
            payload_encoding="json",
            sender=by,
            comment=comment or None,
            idempotency_key=key or uuid.uuid4().hex,
        )
        if is_answer and sent.outcome == "Accepted" and (yield from self._awaits_approval()):
            log.warning("run %s has no open approval named %r. The answer is stored until the run asks.", self.id, name)

    def _awaits_approval(self) -> Exchange[bool]:
        try:
            return (yield from self._describe()).status == "awaiting_approval"
        except FlowFabricError:  # the token may lack the read scope
            return False

    def _cancel(self, reason: object, ask: bool) -> Exchange[None]:
        if not isinstance(reason, str | None):
            raise BadValue("reason", f"expected a string, got {reason!r}", "convert it with str(…)")
        try:
            yield from call_operation("cancel_execution", execution_id=self.id, reason=reason or None, ask=ask or None)
        except FlowFabricError as problem:
            if problem.code != "execution_not_active":
                raise
            state = yield from self._state()
            if state == "cancelled" and problem._was_resent:
                return
            said = f"cannot cancel run {self.id} because it has already finished ({state})"
            advice = "call run.result() to get its outcome"
            if state in ("failed", "expired"):
                advice += ", or run.dismiss() to exclude it from retries"
            raise FlowFabricError(said, code=problem.code, field="run", advice=advice) from None

    def _erase(self) -> Exchange[None]:
        yield from call_operation("erase_run", waiting_ms=ERASE_WAIT_MS, execution_id=self.id)

    def _retry(self, fields: dict[str, Any]) -> Exchange[None]:
        body = json_body({**fields, "request_id": uuid.uuid4().hex})
        for warning in (yield Request("POST", f"/v1/runs/{self.id}/retry", body)).get("warnings", ()):
            log.warning("run %s: %s %s", warning.get("run", self.id), warning["message"], warning.get("remedy", ""))

    def _preview_retry(self, fields: dict[str, Any]) -> Exchange[RetryPreview]:
        from .descriptions import read_retry_preview  # slow to import

        body = json_body({**fields, "dry_run": True})
        return read_retry_preview((yield Request("POST", f"/v1/runs/{self.id}/retry", body)))

    def _token(self, ttl: Duration, progress: bool) -> Exchange[str]:
        body = json_body({"ttl": f"{milliseconds(ttl, 'ttl')}ms"} | ({"progress": True} if progress else {}))
        return str((yield Request("POST", f"/v1/runs/{self.id}/token", body))["token"])


def retry_fields(
    from_step: str | None, from_key: str | None, fresh: bool, force: bool, failed_steps: bool, rerun: bool
) -> dict[str, Any]:
    flags = {"fresh": fresh, "force": force, "failed_steps": failed_steps, "rerun": rerun}
    return {"from_step": from_step, "from_key": from_key} | {name: value for name, value in flags.items() if value}


def stream_position(after: object) -> int:
    if after is None or after == "":
        return 0
    if type(after) in (int, str) and re.fullmatch(r"[0-9]{1,15}", str(after)):
        return int(str(after))
    raise BadValue("after", f"{after!r} is not the id of an event", "pass event.id, or None to read from the beginning")


def is_on_worker_loop() -> bool:
    return bool(at_work) and sys.modules["asyncio"]._get_running_loop() in at_work


def refuse_to_block(call: str, instead: str) -> None:
    """On the event loop of a worker, async tasks would wait for each other."""
    if is_on_worker_loop():
        raise FlowFabricError(
            f"{call} would block the event loop that runs async tasks",
            code="config",
            field="run",
            advice=f"use `{instead}` instead",
        )


def epoch_ms(moment: datetime.datetime) -> int:
    """A datetime without a zone is local time."""
    return round(moment.timestamp() * 1000)
