"""The caller's side of exposed values and requests."""

import math
import time
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import quote

from .._codec.decode import from_foreign_json
from .._codec.message import check_text, dump_message
from .._definition.step_limits import MAX_KEY_BYTES
from .._encryption.keyring import Keyring
from .._transport.connection import Request
from .._transport.exchange import Exchange, call_operation
from .._transport.long_polls import Waiter
from ..duration import Duration, milliseconds
from ..errors import BadValue, RequestRejected, RequestUnanswered
from .recording import choose_request_key

POLL_MS = 20_000

FindRun = Callable[[float | None], Exchange[str]]  # returns the run's ID once the run exists, or fails at a deadline


def read_value(
    keys: Keyring, find_run: FindRun, waiter: Waiter, name: str, kind: Any, timeout: Duration | None
) -> Exchange[Any]:
    check_text(name, "name")
    if isinstance(kind, str | int | float):
        raise BadValue("kind", f"expected a type, got {kind!r}", f"to wait for the value, pass timeout={kind!r}")
    deadline = waiter.deadline = deadline_after(timeout)
    run_id = yield from find_run(deadline)
    for wait_ms in [0] if timeout is None else polls_until(deadline, waiter):
        path = f"/v1/runs/{run_id}/values/{quote(name, safe='')}?wait={wait_ms}ms"
        found = yield Request("GET", path, waiting_ms=wait_ms)
        if "value" in found:
            return from_foreign_json(keys.decrypt(found["value"], f"value {name}"), kind, f"value {name}")
        if timeout is None or found.get("finished"):
            return None
    raise TimeoutError(f"run {run_id} has not exposed {name!r} yet: {(yield from explain(run_id))}")


def send_request(
    keys: Keyring,
    find_run: FindRun,
    waiter: Waiter,
    name: str,
    value: object,
    *,
    key: str | None,
    kind: Any,
    timeout: Duration | None,
    key_option: str = "key",
) -> Exchange[Any]:
    """Each poll sends the whole request, so it is stored again if a database failover has lost it."""
    check_text(name, "name")
    key = None if key is None else check_text(key, "key", MAX_KEY_BYTES)
    text = dump_message(value, f"request {name}")
    body = keys.encrypt_message(text, f"request {name}").encode()
    deadline = waiter.deadline = deadline_after(timeout)
    run_id = yield from find_run(deadline)
    key = key or choose_request_key(run_id, name, text)
    for wait_ms in polls_until(deadline, waiter):
        path = f"/v1/runs/{run_id}/requests/{quote(name, safe='')}?key={quote(key, safe='')}&wait={wait_ms}ms"
        reply = yield Request("POST", path, body, wait_ms)
        if reply["status"] == "replied":
            return from_foreign_json(keys.decrypt(reply.get("value"), "reply"), kind, f"reply to {name}")
        if reply["status"] == "rejected":
            raise RequestRejected(name, keys.decrypt_text(reply.get("reason", ""), "reply"))
        if reply["status"] == "unanswered":
            raise RequestUnanswered(reply["reason"], code="request_unanswered", field=name)
    problem = f"run {run_id} has not replied to {name!r} yet: {(yield from explain(run_id))}"
    raise TimeoutError(f"{problem}. To keep waiting, repeat the call with {key_option}={key!r}.")


def deadline_after(timeout: Duration | None) -> float:
    return math.inf if timeout is None else time.monotonic() + milliseconds(timeout, "timeout") / 1000


def polls_until(deadline: float, waiter: Waiter) -> Iterator[int]:
    """Yields how long each poll may wait, at least once."""
    while True:
        yield waiter.poll_ms(math.ceil(max(0, min(POLL_MS, (deadline - time.monotonic()) * 1000))))
        if time.monotonic() >= deadline:
            return


def explain(run_id: str) -> Exchange[str]:
    return str((yield from call_operation("why", execution_id=run_id)).body["sentence"])
