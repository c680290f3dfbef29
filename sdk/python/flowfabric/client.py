"""Calls of the server's operations over kept connections."""

import contextlib
import json
import threading
import time
from typing import Any, NamedTuple, NoReturn

from .connection import Connection, Response
from .errors import BadValue, FlowFabricError, ServerAway
from .forks import begin_anew_in_children
from .place import InUse, Place
from .retrying import backoff_delays, temporary_failure

ANSWER_S = 60.0  # how long an answer may take, besides what the call itself waits for


class Answer(NamedTuple):
    outcome: str  # "Created", "Duplicate" …; "Ok" where there is nothing to say
    body: dict[str, Any]


class Outage(NamedTuple):
    """Why a call has to be sent again."""

    problem: str
    advice: str
    retry_after_s: float = 0


class HungUp(Exception):
    """Another thread has called hang_up."""


class Client:
    """Any thread may call. Every call may be sent twice: it carries a key of its own, a handle, or only reads."""

    def __init__(self, place: Place, patience_s: float = 30.0, timeout_s: float = ANSWER_S) -> None:
        self.place = place
        self._timeout_s = timeout_s
        self.patience_s = patience_s  # for a server that is away or full
        self.hung_up = False
        self.clock_stands = False  # of a TestApp
        self._is_known = False
        self.begin_anew()
        begin_anew_in_children(self)

    def __reduce__(self) -> NoReturn:
        raise BadValue(
            "value", "a Run or Task cannot be pickled or copied", "pass run.id, and look the run up with app.find"
        )

    def begin_anew(self) -> None:
        self._idle: list[Connection] = []
        self._busy: set[Connection] = set()
        self._lock = threading.Lock()
        self._hanging_up = threading.Event()

    def call(self, operation: str, /, *, waiting_ms: int = 0, **arguments: Any) -> Answer:
        """waiting_ms: how long the operation itself may wait before it answers."""
        body = json.dumps({name: value for name, value in arguments.items() if value is not None}).encode()
        started = time.monotonic()
        outcome = self._try_call(operation, body, waiting_ms)
        if isinstance(outcome, Answer):
            return outcome
        # The time that a long poll spent waiting does not count as part of the outage.
        deadline = min(time.monotonic(), started + waiting_ms / 1000) + self.patience_s
        delays = backoff_delays()
        while isinstance(outcome, Outage):
            if self.hung_up:
                raise HungUp
            remaining_s = deadline - time.monotonic()
            if remaining_s <= 0:
                raise ServerAway(outcome.problem, advice=outcome.advice)
            self._hanging_up.wait(min(max(next(delays), outcome.retry_after_s), remaining_s))
            try:
                outcome = self._try_call(operation, body, waiting_ms)
            except FlowFabricError as problem:
                problem._was_resent = True
                raise
        return outcome

    def _try_call(self, operation: str, body: bytes, waiting_ms: int) -> Answer | Outage:
        try:
            response = self._exchange(operation, body, waiting_ms / 1000 + self._timeout_s)
        except InUse as problem:
            return Outage(str(problem), "stop that program first")
        except OSError as problem:
            reason = str(problem) or type(problem).__name__
            return Outage(f"cannot reach {self.place.name} ({reason})", "check that ff-server is running there")
        if failure := temporary_failure(response):
            advice = "check the server's log, its database and any proxy in front of it"
            return Outage(f"{self.place.name} is unavailable ({failure})", advice, response.retry_after_s or 0)
        return read_answer(response.status, response.body)

    def refuse_old_server(self) -> None:
        """Before it takes or hands out work with which it cannot do what this package promises."""
        if self._is_known:
            return
        try:
            self.call("find_executions", idempotency_key="-")
        except FlowFabricError as problem:
            if problem.code in FOR_GOOD:
                raise  # else its token may not read, but it knows what was asked
        self._is_known = True

    def hang_up(self) -> None:
        """Ends calls that wait; no more can be made."""
        with self._lock:
            self.hung_up = True
            self._hanging_up.set()
            for connection in self._busy:
                with contextlib.suppress(OSError):
                    connection.hang_up()

    def close(self) -> None:
        with self._lock:
            idle, self._idle = self._idle, []
        for connection in idle:
            connection.close()

    def _exchange(self, operation: str, body: bytes, timeout_s: float) -> Response:
        connection = self._take(timeout_s)
        try:
            response = connection.call(operation, body, timeout_s)
        except BaseException:
            connection.is_over = True
            raise
        finally:
            with self._lock:
                self._busy.discard(connection)
                if not connection.is_over:
                    self._idle.append(connection)
            if connection.is_over:
                connection.close()
        return response

    def _take(self, timeout_s: float) -> Connection:
        with self._lock:
            if self._idle and not self.hung_up:
                connection = self._idle.pop()
                self._busy.add(connection)
                return connection
        connection = self.place.connect(timeout_s)
        with self._lock:
            self._busy.add(connection)
            if self.hung_up:
                connection.hang_up()
        return connection


def read_answer(status: int, text: bytes) -> Answer:
    try:
        body = json.loads(text.decode())
    except ValueError:
        if status == 413:  # from a proxy
            raise error_of({"error": "payload_too_large"}, status) from None
        problem = f"the server's response (HTTP {status}) is not JSON"
        raise FlowFabricError(problem, code="transport", advice="check that the URL points to an ff-server") from None
    if status >= 400:
        raise error_of(body if isinstance(body, dict) else {}, status)
    if isinstance(body, str):
        return Answer(body, {})
    if len(body) == 1:
        [(outcome, inner)] = body.items()
        if outcome[:1].isupper() and isinstance(inner, dict):
            return Answer(outcome, inner)
    return Answer("Ok", body)


ADVICE = {
    "http_401": "pass a valid token= to App, or set FF_API_TOKEN",
    "http_403": "pass a token= with the required scope to App",
    "payload_too_large": "put large data in a file or object storage, and pass its location",
    "target_not_signalable": "call run.result() to get its outcome",
    "store_full": "free up space in the server's store",
}

FOR_GOOD = {"config", "http_401", "old_server", "store_full", "transport"}  # a worker would ask again in vain

HERE = {"idempotency_key": "key", "lane_id": "lane"}  # what the server's fields are called in this package


def error_of(body: dict[str, Any], status: int) -> FlowFabricError:
    said = str(body.get("error", ""))
    if said == "no such route":
        return FlowFabricError(
            "the server is older than this SDK, or the path in its URL is wrong",
            code="old_server",
            advice="upgrade ff-server or correct the URL",
        )
    code = str(body.get("code") or (said if said.isidentifier() else f"http_{status}"))
    named = str((body.get("context") or {}).get("field", ""))
    field = HERE.get(named, named)
    if "limit_bytes" in body:
        said = (
            f"the request exceeds the server's limit of {body['limit_bytes']} bytes (encoding adds a third to a value)"
        )
    parts = [code, field, str(body.get("detail") or said).replace(f"{named}:", f"{field}:", 1)]
    if parts[2].startswith((field + ":", code)):  # it has named that itself
        parts[1 if parts[2] != code else 2] = ""
    message = ": ".join(part for part in parts if part)
    advice = ADVICE.get(code) or ADVICE.get(f"http_{status}", "")
    return FlowFabricError(message, code=code, field=field, advice=advice)
