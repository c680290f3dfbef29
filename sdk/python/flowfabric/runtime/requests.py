"""The steps with which a task takes a request and replies to it."""

import logging
from collections.abc import Callable
from typing import Any

from .._codec.message import MAX_VALUE_BYTES, check_text, dump_message
from .._definition.step_limits import MAX_NAME_BYTES
from .._telemetry.log_context import log_fields
from ..duration import Duration, milliseconds
from ..errors import UPGRADE_ADVICE, BadValue, FlowFabricError
from .history import Fields, Step
from .operations import Machine, Operation, Request
from .task_calls import Calls, Pending, failure_of, finished

log = logging.getLogger("flowfabric")

MAX_REASON_CHARACTERS = 2000


class RequestWait(Request):
    def check_result(self, machine: Machine, result: Fields) -> None:
        if result.get("error", {}).get("field") in ("type", "request"):  # the SDK has checked the name
            problem = "the server does not support requests"
            machine.resolve_with_error(self, FlowFabricError(problem, code="old_server", advice=UPGRADE_ADVICE))
        else:
            super().check_result(machine, result)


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
    """One call of `Task.request`."""

    def __init__(self, calls: Calls, name: str, key: str, kind: Any) -> None:
        self._calls = calls
        self._name = label = check_text(name, "name")
        self._key = key
        self._kind = kind
        if isinstance(kind, str | int | float):
            raise BadValue("kind", f"expected a type, got {kind!r}", f"to limit the wait, pass timeout={kind!r}")
        if len(f"request {name}".encode()) > MAX_NAME_BYTES:
            import hashlib  # slow to import

            label = hashlib.sha256(name.encode()).hexdigest()
        self.wait_name, self.reply_name = f"request {label}", f"reply {label}"

    def take(self, timeout: Duration | None) -> Pending:
        """The outcome is the completed wait, for `decode`."""
        fields: Fields = {"request": self._name}
        if self._calls._check_place(self.wait_name, self._key) and timeout is not None:
            fields["duration_ms"] = milliseconds(timeout, "timeout", may_be_negative=True)
        wait = RequestWait("signal", self.wait_name, self._key, "take_request", fields)

        def read() -> Step:
            if wait.step.state == "timed_out":
                raise TimeoutError(f"timed out waiting for the request {self._name!r}")
            return finished(wait.step)

        return Pending(wait, read)

    def decode(self, wait: Step) -> Pending:
        """The outcome is the request's value. If that doesn't fit its type, the invocation ends instead."""
        try:
            value = wait.value(self._kind, f"request {self._name}")
        except Exception as problem:  # a validator can raise anything
            self._reject_value(problem)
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

    def _reject_value(self, problem: Exception) -> None:
        """A caller's mistake must not interrupt the steps of other branches, so those finish first."""
        run, services = self._calls.session.invocation, self._calls.session.services
        reason = str(problem)[:MAX_REASON_CHARACTERS].replace("\0", " ").encode(errors="replace").decode()

        def report(result: Fields) -> None:
            run.check_ending(result)
            if result.get("action") == "failed":
                services.reports.report_failure(run.claim, None, problem, True)
            elif "action" in result:
                log.warning("run %s cannot decode a request: %s", run.run_id, reason, extra=log_fields(run.claim))

        def end() -> None:
            if not run.is_ended:
                run.end("reject", {"name": self.wait_name, "key": self._key, "message": reason}, None, report)

        with run.lock:
            drained = run.drain()
            if drained is None:
                end()
                return

        def end_after_steps() -> None:
            drained.wait()
            with run.lock:
                end()

        services.pool.run(end_after_steps)
