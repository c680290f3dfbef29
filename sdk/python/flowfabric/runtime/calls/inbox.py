"""The step with which a task takes the oldest of several signals and requests."""

from collections.abc import Iterable, Mapping
from typing import Any

from ..._codec.message import check_text
from ...duration import Duration, milliseconds
from ...errors import BadValue
from ..failures.failure import wait_timeout
from ..machine.history import Fields, Step
from ..machine.operations import Request
from .requests import RequestSteps, request_label
from .task_calls import Calls, Pending, finished, signal_value

MessageNames = Iterable[str] | Mapping[str, Any]


class Receive(Request):
    def names_missing_from(self, stored: Mapping[str, list[str]]) -> list[str]:
        """`stored` has the signals and requests that the wait was opened with."""
        return [name for kind, names in stored.items() for name in self._fields[kind] if name not in names]


class Inbox:
    """One call of `Task.receive`. `decode` sets the name of the message, and `request` if it is one."""

    message_name = ""
    request: RequestSteps | None = None

    def __init__(self, calls: Calls, name: str, key: str, signals: MessageNames, requests: MessageNames) -> None:
        self._calls = calls
        self._name = name
        self._key = key
        self._signals = kinds_by_name(signals, "signals")
        self._requests = kinds_by_name(requests, "requests")

    def with_key(self, key: str) -> Inbox:
        self._key = key
        return self

    def take(self, timeout: Duration | None) -> Pending:
        """The outcome is the completed wait, for `decode`."""
        fields: Fields = {"signals": list(self._signals), "requests": list(self._requests)}
        if self._calls._check_place(self._name, self._key) and timeout is not None:
            fields["duration_ms"] = milliseconds(timeout, "timeout", may_be_negative=True)
        wait = Receive("signal", self._name, self._key, "wait", fields)
        wait.rival_names = [*self._signals, *(f"request {request_label(name)}" for name in self._requests)]

        def read() -> Step:
            if wait.step.state == "timed_out":
                raise wait_timeout(wait.id, f"a message in {self._name!r}")
            return finished(wait.step)

        return Pending(wait, read)

    def decode(self, wait: Step) -> Pending:
        """The outcome is the message's value. A wait that `Task.signal` opened is named after its signal."""
        name = self.message_name = wait.request or wait.signal or self._name
        if not wait.request:
            return Pending(None, lambda: signal_value(wait, self._signals.get(name, Any), f"signal {name}"))
        self.request = RequestSteps(self._calls, name, self._key, self._requests.get(name, Any), inbox=self._name)
        return self.request.decode(wait)


def kinds_by_name(names: MessageNames, field: str) -> dict[str, Any]:
    advice = f'pass a value such as {field}=["add"] or {field}={{"add": Item}}'
    if isinstance(names, str) or not isinstance(names, Iterable):
        raise BadValue(field, f"expected a list of names or a mapping to types, got {names!r:.80}", advice)
    kinds = {check_text(name, field): names[name] if isinstance(names, Mapping) else Any for name in names}
    for name, kind in kinds.items():
        if isinstance(kind, str | int | float):
            raise BadValue(field, f"expected a type for {name!r}, got {kind!r:.80}", advice)
    return kinds
