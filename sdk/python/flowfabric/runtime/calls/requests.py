"""The steps with which a task takes a request and replies to it."""

from collections.abc import Callable
from typing import Any

from ..._codec.message import MAX_VALUE_BYTES, check_text, dump_message
from ..._definition.step_limits import MAX_NAME_BYTES
from ...duration import Duration, milliseconds
from ...errors import BadValue
from ..failures.failure import wait_timeout
from ..machine.ending import reject
from ..machine.history import Fields, Step
from ..machine.operations import Operation, Request
from .task_calls import Calls, Pending, failure_of, finished

MAX_REASON_CHARACTERS = 2000


def request_label(name: str) -> str:
    """The part of a step's name that follows "request " or "reply "."""
    if len(f"request {name}".encode()) <= MAX_NAME_BYTES:
        return name
    import hashlib  # slow to import

    return hashlib.sha256(name.encode()).hexdigest()


class RequestWait(Request):
    """A wait for a request."""


class Reply(Request):
    """A caller is waiting, so a cancellation request doesn't stop the reply."""

    is_cleanup = True
    is_withdrawable = False


class Parked(Operation):
    """Holds a branch until its invocation ends."""

    is_cleanup = True
    is_withdrawable = False

    def __init__(self) -> None:
        super().__init__("step", "", "")
        self.step_ids = ()


class RequestSteps:
    """One call of `Task.request`, or a request that the `Task.receive` named `inbox` has taken."""

    def __init__(self, calls: Calls, name: str, key: str, kind: Any, inbox: str = "") -> None:
        self._calls = calls
        self._name = check_text(name, "name")
        self._key = key
        self._kind = kind
        if isinstance(kind, str | int | float):
            raise BadValue("kind", f"expected a type, got {kind!r}", f"to limit the wait, pass timeout={kind!r}")
        self.wait_name = inbox or f"request {request_label(name)}"
        self.reply_name = "reply " + request_label(f"to {inbox}" if inbox else name)

    def take(self, timeout: Duration | None) -> Pending:
        """The outcome is the completed wait, for `decode`."""
        fields: Fields = {"request": self._name}
        if self._calls._check_place(self.wait_name, self._key) and timeout is not None:
            fields["duration_ms"] = milliseconds(timeout, "timeout", may_be_negative=True)
        wait = RequestWait("signal", self.wait_name, self._key, "take_request", fields)

        def read() -> Step:
            if wait.step.state == "timed_out":
                raise wait_timeout(wait.id, f"the request {self._name!r}")
            return finished(wait.step)

        return Pending(wait, read)

    def decode(self, wait: Step) -> Pending:
        """The outcome is the request's value. If that doesn't fit its type, the invocation ends instead."""
        try:
            value = wait.value(self._kind, f"request {self._name}")
        except Exception as problem:  # a validator can raise anything
            run = self._calls.session.invocation
            reason = str(problem)[:MAX_REASON_CHARACTERS].replace("\0", " ").encode(errors="replace").decode()
            with run.lock:
                reject(run, problem, reason, wait.id)
            return Pending(Parked(), lambda: None)
        return Pending(None, lambda: value)

    def reply(self, value: object) -> Pending:
        keys, field = self._calls.session.invocation.keys, f"reply to {self._name}"
        return self._answer(lambda: ({}, keys.check_message_size(dump_message(value, field), field)))

    def reject(self, reason: str) -> Pending:
        return self._answer(lambda: ({"error": {"message": check_text(reason, "reason", MAX_VALUE_BYTES)}}, None))

    def _answer(self, encode: Callable[[], tuple[Fields, str | None]]) -> Pending:
        fields, text = encode() if self._calls._check_place(self.reply_name, self._key) else ({}, None)
        reply = Reply("step", self.reply_name, self._key, "reply", {**fields, "wait": self.wait_name}, text)

        def read() -> None:
            if reply.step.state == "failed":
                raise failure_of(self.reply_name, reply.step)

        return Pending(reply, read, is_repeatable=True)
