"""Sends requests to the server over pooled connections, and sends them again during an outage."""

import contextlib
import math
import threading
import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn, TypeVar

from .._embedded.location import InUse, Place, Url
from .._encryption.keyring import NO_KEYS
from .._util.forks import begin_anew_in_children
from ..errors import BadValue, FlowFabricError, ServerAway
from .connection import Connection, Request, Response, complete
from .exchange import Effect, Exchange, operation_request
from .long_polls import LongPolls, Waiter
from .placement import with_offered_ids
from .reconnect import backoff_delays, temporary_failure
from .responses import Answer, answer_of, read_json

if TYPE_CHECKING:
    from .._client.unserved_queues import UnservedQueues

T = TypeVar("T")

ANSWER_S = 60.0  # how long a response may take, besides the time that the request asks the server to wait
REUSED_ANSWER_S = 10.0  # the same on a pooled connection, which a proxy or firewall may have dropped silently
LAST_ANSWER_S = 2.0  # the same once a call has run out of time, so that a timeout of 0 still works
SLOW_UPLOAD_BYTES_PER_S = 64_000
MAX_IDLE_CONNECTIONS = 128
NO_TURN = contextlib.nullcontext()


class Outage(NamedTuple):
    """Why a request has to be sent again."""

    problem: str
    advice: str
    retry_after_s: float = 0


class Stream(NamedTuple):
    """A successful response whose body is still to be read. Pass the connection to `Client.discard` afterwards."""

    connection: Connection


class HungUp(Exception):
    """Another thread has called hang_up."""


class TimedOutInOutage(ServerAway, TimeoutError):
    """The call's own timeout has passed while the server was unavailable."""


class Patience:
    """How long one request is retried. The time that a long poll spent waiting does not count."""

    def __init__(self, started: float, request: Request, patience_s: float, waiter: Waiter | None) -> None:
        self._deadline = min(time.monotonic(), started + request.waiting_ms / 1000) + patience_s
        self._call_deadline = waiter.deadline + LAST_ANSWER_S if waiter else math.inf
        self._delays = backoff_delays()

    def retry_of(self, request: Request) -> Request:
        """A long poll starts its wait again, so the server's silence during that wait is not an outage."""
        deadline = request.deadline
        if request.waiting_ms and deadline != math.inf:
            deadline = min(self._deadline + request.waiting_ms / 1000 + LAST_ANSWER_S, self._call_deadline)
        return request._replace(is_retry=True, deadline=deadline)

    def next_delay_s(self, outage: Outage) -> float:
        remaining_s = min(self._deadline, self._call_deadline) - time.monotonic()
        if remaining_s <= 0:
            error = TimedOutInOutage if self._call_deadline <= time.monotonic() else ServerAway
            raise error(outage.problem, advice=outage.advice)
        return min(max(next(self._delays), outage.retry_after_s), remaining_s)


def time_left_s(deadline: float) -> float:
    """Rounded up, because each change of a socket's timeout costs a system call."""
    return max(LAST_ANSWER_S, round(deadline - time.monotonic() + 0.05, 1))


class Client:
    """Safe to use from any thread and event loop. A request may be sent twice, so it has to be idempotent."""

    is_inline = False  # sync tasks run on the thread of a test
    unserved_queues: UnservedQueues | None = None  # of a TestApp that is not inline

    def __init__(self, place: Place, patience_s: float = 30.0, timeout_s: float = ANSWER_S) -> None:
        self.place = place
        self.timeout_s = timeout_s
        self.patience_s = patience_s  # for a server that is unavailable or overloaded
        self.hung_up = False
        self.keys = NO_KEYS  # of the app
        self.clock_stands = False  # of a TestApp
        self.capabilities: dict[str, Any] | None = None  # cached by the code that needs them
        self._busy: set[Connection] = set()
        self.begin_anew()
        begin_anew_in_children(self)

    def __reduce__(self) -> NoReturn:
        raise BadValue(
            "value", "a Run or Task cannot be pickled or copied", "pass run.id, and look the run up with app.find"
        )

    def begin_anew(self) -> None:
        self._idle: list[Connection] = []
        for connection in self._busy:  # the frames of the parent's threads would keep them open
            connection.close()
        self._busy = set()
        self._lock = threading.Lock()
        self._hanging_up = threading.Event()
        self.long_polls = LongPolls()
        self.expects_result = False  # the last awaited run had already completed, so the next one probably has too

    def call(self, operation: str, /, *, waiting_ms: int = 0, **arguments: Any) -> Answer:
        """Calls a low-level operation. waiting_ms is how long the operation itself may wait."""
        return answer_of(self.send(operation_request(operation, arguments, waiting_ms)))

    def request(self, method: str, path: str, body: bytes | None = None, waiting_ms: int = 0) -> Any:
        return self.send(Request(method, path, body or b"", waiting_ms))

    def perform(self, exchange: Exchange[T], waiter: Waiter | None = None) -> T:
        with contextlib.closing(exchange):
            try:
                step = next(exchange)
                while True:
                    try:
                        if isinstance(step, Effect):
                            result = step.perform()
                        else:
                            result = self.send(self._with_deadline(step, waiter), waiter)
                    except FlowFabricError as problem:
                        step = exchange.throw(problem)
                    else:
                        step = exchange.send(result)
            except StopIteration as finished:
                value: T = finished.value
                return value

    async def aperform(self, exchange: Exchange[T], waiter: Waiter | None = None) -> T:
        with contextlib.closing(exchange):
            try:
                step = next(exchange)
                while True:
                    try:
                        if isinstance(step, Effect):
                            result = await step.aperform()
                        elif step.can_merge:
                            from .merging import submit_merged  # imports asyncio, which is slow

                            result = await submit_merged(self.asend, self._with_deadline(step, waiter))
                        else:
                            result = await self.asend(self._with_deadline(step, waiter), waiter)
                    except FlowFabricError as problem:
                        step = exchange.throw(problem)
                    else:
                        step = exchange.send(result)
            except StopIteration as finished:
                value: T = finished.value
                return value

    def wait_for_run(self, wait: Callable[[], T]) -> T:
        """Makes a call that blocks until a run progresses. An inline test executes its tasks in the meantime."""
        return wait()

    def await_for_run(self, waiting: Awaitable[T]) -> Awaitable[T]:
        return waiting

    def _with_deadline(self, request: Request, waiter: Waiter | None) -> Request:
        """Low-level calls get no deadline, because some take long. A client that never retries has `timeout_s`."""
        deadline = time.monotonic() + request.waiting_ms / 1000 + (self.patience_s or self.timeout_s)
        return request._replace(deadline=min(deadline, waiter.deadline + LAST_ANSWER_S) if waiter else deadline)

    def send(self, request: Request, waiter: Waiter | None = None) -> Any:
        """Returns the parsed response, or a `Stream` if the request asks for one."""
        started, patience = time.monotonic(), None
        while True:
            try:
                with waiter.turn() if waiter else NO_TURN:
                    response = self._exchange(request)
            except OSError as problem:
                outcome = self._outage_of(problem)
            else:
                outcome = self._outcome_of(response, was_resent=patience is not None)
                if not patience and isinstance(outcome, Outage) and isinstance(response, Response):
                    request = with_offered_ids(request, response, time.monotonic() - started)
            if not isinstance(outcome, Outage):
                return outcome
            if self.hung_up:
                raise HungUp
            patience = patience or Patience(started, request, self.patience_s, waiter)
            request = patience.retry_of(request)
            self._hanging_up.wait(patience.next_delay_s(outcome))

    async def asend(self, request: Request, waiter: Waiter | None = None) -> Any:
        import asyncio

        started, patience = time.monotonic(), None
        while True:
            try:
                async with waiter.aturn() if waiter else NO_TURN:
                    response = await self._aexchange(request)
            except OSError as problem:
                outcome = self._outage_of(problem)
            else:
                outcome = self._outcome_of(response, was_resent=patience is not None)
                if not patience and isinstance(outcome, Outage) and isinstance(response, Response):
                    request = with_offered_ids(request, response, time.monotonic() - started)
            if not isinstance(outcome, Outage):
                return outcome
            if self.hung_up:
                raise HungUp
            patience = patience or Patience(started, request, self.patience_s, waiter)
            request = patience.retry_of(request)
            await asyncio.sleep(patience.next_delay_s(outcome))

    def _outage_of(self, problem: OSError) -> Outage:
        self.close()  # the idle connections are probably broken too, and each would cost a retry
        if isinstance(problem, InUse):
            return Outage(str(problem), problem.advice)
        reason = str(problem) or type(problem).__name__
        return Outage(f"cannot reach {self.place.name} ({reason})", "check that ff-server is running there")

    def _outcome_of(self, response: Response | Stream, was_resent: bool) -> Any:
        if isinstance(response, Stream):
            return response
        if failure := temporary_failure(response):
            advice = "check the server's log, its database and any proxy in front of it"
            return Outage(f"{self.place.name} is unavailable ({failure})", advice, response.retry_after_s or 0)
        try:
            return read_json(response.status, response.body)
        except FlowFabricError as problem:
            problem._status, problem._was_resent = response.status, was_resent
            raise

    def hang_up(self) -> None:
        """Ends the requests that are waiting. No more can be made."""
        with self._lock:
            self.hung_up = True
            self._hanging_up.set()
            for connection in self._busy:
                with contextlib.suppress(OSError):
                    connection.hang_up()

    def close(self) -> None:
        """Closes the idle connections."""
        with self._lock:
            idle, self._idle = self._idle, []
        for connection in idle:
            connection.close()

    def discard(self, connection: Connection) -> None:
        connection.is_over = True
        self._release(connection)

    def _exchange(self, request: Request) -> Response | Stream:
        timeout_s = request.waiting_ms / 1000 + self.timeout_s
        connection = self._take_idle() or self._take(self._connect_timeout_s(timeout_s, request.deadline))
        try:
            connection.set_timeout(self._response_timeout_s(connection, request))
            response = complete(connection.exchange(request))
            if request.is_stream:
                connection.set_timeout(timeout_s)
        except BaseException:
            self.discard(connection)
            raise
        return self._finish(connection, request, response)

    async def _aexchange(self, request: Request) -> Response | Stream:
        from .async_io import acomplete, opener

        timeout_s = request.waiting_ms / 1000 + self.timeout_s
        connection = self._take_idle()
        if connection is None:
            connect_s = self._connect_timeout_s(self.timeout_s, request.deadline)
            connection = await opener.open(lambda: self._take(timeout_s), self._release, connect_s)
        try:
            response_timeout_s = self._response_timeout_s(connection, request)
            response = await acomplete(connection, connection.exchange(request), response_timeout_s)
        except BaseException:
            self.discard(connection)
            raise
        return self._finish(connection, request, response)

    def _connect_timeout_s(self, timeout_s: float, deadline: float) -> float:
        """An embedded server may have to start first."""
        return min(timeout_s, time_left_s(deadline)) if isinstance(self.place, Url) else timeout_s

    def _response_timeout_s(self, connection: Connection, request: Request) -> float:
        """For each read and write. After the timeout, the idle connections are closed and the request is sent again."""
        timeout_s, upload_s = self.timeout_s, len(request.body) // SLOW_UPLOAD_BYTES_PER_S
        if connection.is_reused and not request.is_retry and isinstance(self.place, Url):
            timeout_s = min(timeout_s, REUSED_ANSWER_S + upload_s)
        timeout_s += request.waiting_ms / 1000
        return timeout_s if request.deadline == math.inf else min(timeout_s, time_left_s(request.deadline) + upload_s)

    def _finish(self, connection: Connection, request: Request, response: Response) -> Response | Stream:
        if request.is_stream and response.status == 200:
            return Stream(connection)
        self._release(connection)
        return response

    def _release(self, connection: Connection) -> None:
        with self._lock:
            self._busy.discard(connection)
            if not connection.is_over and len(self._idle) < MAX_IDLE_CONNECTIONS:
                self._idle.append(connection)
                return
        connection.close()

    def _take_idle(self) -> Connection | None:
        with self._lock:
            if not self._idle or self.hung_up:
                return None
            connection = self._idle.pop()
            connection.is_reused = True
            self._busy.add(connection)
            return connection

    def _take(self, timeout_s: float) -> Connection:
        if connection := self._take_idle():
            return connection
        connection = self.place.connect(timeout_s)
        with self._lock:
            self._busy.add(connection)
            if self.hung_up:
                connection.hang_up()
        return connection
