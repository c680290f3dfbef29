"""A run: one submitted task, seen from outside."""

import datetime
import logging
import sys
import time
import uuid
from collections.abc import Callable, Generator
from typing import Any, Generic, TypeVar, cast

from .client import Client
from .duration import Duration, milliseconds
from .errors import BadValue, FlowFabricError, RunCancelled, RunExpired, RunFailed
from .loop import at_work
from .values import dump, load

R = TypeVar("R")
ROUND_MS = 20_000  # of waiting, before it is asked again
HINT_MS = 5000  # the first time: perhaps there is no worker

log = logging.getLogger("flowfabric")


def plain_id(execution_id: str) -> str:
    """Without what shells and URLs take for something else: 86.0197… is {fp:86}:0197…, wherever an id is asked for."""
    return execution_id.replace("{fp:", "").replace("}:", ".")


class Run(Generic[R]):
    """One submission of a task. `Handler.submit`, `Handler.find` and `App.find` return it.

    A run is stored durably, so it continues if you drop this object. To refer to it from another process, pass its
    `id`.

    Attributes:
        id: The run's unique ID, which `App.find` and the `ff` commands accept.
    """

    def __init__(self, client: Client, run_id: str, returns: Callable[[], Any]) -> None:
        self.id = plain_id(run_id)
        self._client = client
        self._returns = returns

    def __repr__(self) -> str:
        return f"Run({self.id!r})"

    @property
    def state(self) -> str:
        """The run's current state, read from the server on each access.

        Common states are `"waiting"` (queued), `"active"` (running) and `"delayed"` (scheduled for later, suspended or
        waiting to retry). A finished run is `"completed"`, `"failed"`, `"cancelled"`, `"expired"` or `"skipped"`.
        """
        return str(self._describe()["public_state"])

    def result(self, timeout: Duration | None = None) -> R:
        """Wait for the run to finish and return the task's return value.

        Args:
            timeout: How long to wait. Defaults to no limit.

        Raises:
            RunFailed: The run failed. The subclasses `RunCancelled` and `RunExpired` mean that it was cancelled or ran
                out of time.
            TimeoutError: The run has not finished within `timeout`. The run continues.
            ServerAway: The server was unavailable for 30 seconds. The run is not affected.
        """
        refuse_to_block(f"{self!r}.result()", "await run")
        over = None if timeout is None else time.monotonic() + milliseconds(timeout, "timeout") / 1000
        longest = HINT_MS
        while True:
            left = longest if over is None else max(0, min(longest, round((over - time.monotonic()) * 1000)))
            answer = self._client.call("wait_execution", waiting_ms=left, execution_id=self.id, timeout_ms=left)
            if answer.outcome != "TimedOut":
                return self._result_of(answer.body["execution"])
            if over is not None and time.monotonic() >= over:
                raise TimeoutError(f"run {self.id} has not finished yet: {self._why()['sentence']}")
            if self._client.clock_stands and over is None:
                self._refuse_to_wait_for_time(is_first=longest == HINT_MS)
            if longest == HINT_MS and (why := self._why())["reason"] == "claimable":
                log.warning("run %s has not started: %s", self.id, why["sentence"])
            longest = ROUND_MS

    def __await__(self) -> Generator[Any, None, R]:
        """`await run` waits for the result like `result()`, without blocking the event loop."""
        from .in_thread import in_thread

        return in_thread(self.result).__await__()

    def signal(self, name: str, value: Any = None) -> None:
        """Send a signal to the run. If the task has not reached the matching `Task.signal` yet, the signal is stored
        until it does.

        Args:
            name: The name that the task passes to `Task.signal`.
            value: The value for the task, at most 64 KiB of JSON. Defaults to `None`.

        Raises:
            BadValue: The value cannot be stored as JSON.
            FlowFabricError: The run has already finished, or the value is too large.
        """
        self._send(name, value)

    def _send(self, name: str, value: Any, *, answer: bool = False) -> None:
        self._client.call(
            "send_signal",
            execution_id=self.id,
            name=name,
            answer=answer or None,
            payload=dump(value, f"signal {name}"),
            payload_encoding="json",
            idempotency_key=uuid.uuid4().hex,
        )

    def approve(self, name: str) -> None:
        """Answer an approval with yes, so that `Task.approval` returns `True`.

        Args:
            name: The name that the task passes to `Task.approval`.

        Raises:
            FlowFabricError: The run has already finished, or the question was already answered or has timed out.
        """
        self._send(name, True, answer=True)

    def reject(self, name: str) -> None:
        """Answer an approval with no, so that `Task.approval` returns `False`.

        Args:
            name: The name that the task passes to `Task.approval`.

        Raises:
            FlowFabricError: The run has already finished, or the question was already answered or has timed out.
        """
        self._send(name, False, answer=True)

    def cancel(self, reason: str = "", *, ask: bool = False) -> None:
        """Cancel the run and its unfinished child runs.

        A synchronous step that is in progress cannot be interrupted. It runs to its end, and its result is discarded.

        Args:
            reason: Stored with the run, and reported as `RunCancelled.reason`.
            ask: If `True`, let the task clean up first. Its next new step or wait raises `CancelAsked`, and the run is
                cancelled when that exception leaves the task. Defaults to `False`, which cancels immediately.

        Raises:
            FlowFabricError: The run has already finished.
        """
        if not isinstance(reason, str | None):
            raise BadValue("reason", f"expected a string, got {reason!r}", "convert it with str(…)")
        try:
            self._client.call("cancel_execution", execution_id=self.id, reason=reason or None, ask=ask or None)
        except FlowFabricError as problem:
            if problem.code != "execution_not_active":
                raise
            state = self.state
            if state == "cancelled" and problem._was_resent:
                return
            said = f"cannot cancel run {self.id} because it has already finished ({state})"
            raise FlowFabricError(
                said, code=problem.code, field="run", advice="call run.result() to get its outcome"
            ) from None

    def _describe(self) -> dict[str, Any]:
        answer = self._client.call("describe_execution", execution_id=self.id)
        return cast(dict[str, Any], answer.body["execution"])

    def _why(self) -> dict[str, Any]:
        return self._client.call("why", execution_id=self.id).body

    def _refuse_to_wait_for_time(self, is_first: bool) -> None:
        """Another thread may still answer a run that waits to be told: it has a second round for that."""
        why = self._why()
        may_be_told = any(blocker["kind"] == "step" for blocker in why["blockers"])
        if why["public_state"] != "delayed" or not (why.get("until") or may_be_told):
            return
        said = f"run {self.id} is waiting ({why['sentence']}), and the TestApp clock does not advance automatically"
        if may_be_told and is_first:
            log.warning("%s", said)
            return
        advice = f"use submit(), then {'signal the run or ' if may_be_told else ''}call advance(…) before result()"
        raise FlowFabricError(said, code="config", field="run", advice=advice)

    def _result_of(self, ended: dict[str, Any]) -> R:
        state = ended["public_state"]
        if state == "completed":
            kept = self._client.call("get_execution_result", execution_id=self.id).body
            return cast(R, load(kept.get("payload"), self._returns(), f"result of {ended.get('execution_kind', '')}"))
        reason = ended.get("failure_reason") or ended.get("cancellation_reason") or state
        category = ended.get("failure_category", "")
        if state == "cancelled":
            raise RunCancelled(self.id, reason, code="run_cancelled", category=category)
        if state == "expired":
            raise RunExpired(self.id, reason, code="run_expired", category=category)
        raise RunFailed(self.id, reason, category=category)


def refuse_to_block(call: str, instead: str) -> None:
    """On the event loop of a worker, async tasks would wait for each other."""
    if at_work and sys.modules["asyncio"]._get_running_loop() in at_work:
        raise FlowFabricError(
            f"{call} would block the event loop that runs async tasks",
            code="config",
            field="run",
            advice=f"use `{instead}` instead",
        )


def epoch_ms(moment: datetime.datetime) -> int:
    """A datetime without a zone is local time."""
    return round(moment.timestamp() * 1000)
