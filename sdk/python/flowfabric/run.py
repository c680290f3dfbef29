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
    def __init__(self, client: Client, run_id: str, returns: Callable[[], Any]) -> None:
        self.id = plain_id(run_id)
        self._client = client
        self._returns = returns

    def __repr__(self) -> str:
        return f"Run({self.id!r})"

    @property
    def state(self) -> str:
        """waiting, delayed, active, completed, failed, cancelled, expired …"""
        return str(self._describe()["public_state"])

    def result(self, timeout: Duration | None = None) -> R:
        """Waits until it has ended. TimeoutError: it has not yet; RunFailed: it never will with a result."""
        refuse_to_block(f"{self!r}.result()", "await run")
        over = None if timeout is None else time.monotonic() + milliseconds(timeout, "timeout") / 1000
        longest = HINT_MS
        while True:
            left = longest if over is None else max(0, min(longest, round((over - time.monotonic()) * 1000)))
            answer = self._client.call("wait_execution", waiting_ms=left, execution_id=self.id, timeout_ms=left)
            if answer.outcome != "TimedOut":
                return self._result_of(answer.body["execution"])
            if over is not None and time.monotonic() >= over:
                raise TimeoutError(f"{self.id} has not ended yet: {self._why()['sentence']}")
            if self._client.clock_stands and over is None:
                self._refuse_to_wait_for_time(is_first=longest == HINT_MS)
            if longest == HINT_MS and (why := self._why())["reason"] == "claimable":
                log.warning("%s waits: %s", self.id, why["sentence"])
            longest = ROUND_MS

    def __await__(self) -> Generator[Any, None, R]:
        """Its result, for async code."""
        from .in_thread import in_thread

        return in_thread(self.result).__await__()

    def signal(self, name: str, value: Any = None) -> None:
        """For the task.signal of that name, also before it is reached."""
        self._client.call(
            "send_signal",
            execution_id=self.id,
            name=name,
            payload=dump(value, f"signal {name}"),
            payload_encoding="json",
            idempotency_key=uuid.uuid4().hex,
        )

    def approve(self, name: str) -> None:
        self.signal(name, True)

    def reject(self, name: str) -> None:
        self.signal(name, False)

    def cancel(self, reason: str = "", *, ask: bool = False) -> None:
        """ask: its function gets CancelAsked from its next step or wait, and may clean up."""
        if not isinstance(reason, str | None):
            raise BadValue("reason", f"{reason!r} is no text", "write str(…) of it")
        try:
            self._client.call("cancel_execution", execution_id=self.id, reason=reason or None, ask=ask or None)
        except FlowFabricError as problem:
            if problem.code != "execution_not_active":
                raise
            state = self.state
            if state == "cancelled" and problem._was_resent:
                return
            said = f"{self.id} cannot be cancelled, it has ended as {state}"
            raise FlowFabricError(said, code=problem.code, field="run", advice="run.result() tells how") from None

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
        said = f"the clock of a TestApp stands still, and {self.id} waits ({why['sentence']})"
        if may_be_told and is_first:
            log.warning("%s", said)
            return
        advice = f"submit it, {'answer it or ' if may_be_told else ''}advance(…), then result()"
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
            f"{call} would hold up the async tasks on this event loop",
            code="config",
            field="run",
            advice=f"write: {instead}",
        )


def epoch_ms(moment: datetime.datetime) -> int:
    """A datetime without a zone is local time."""
    return round(moment.timestamp() * 1000)
