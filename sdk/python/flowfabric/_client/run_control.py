"""The requests that pause, unpause, edit, start and dismiss a run."""

import datetime
import json
from collections.abc import Callable

from .._definition.start_window import read_time
from .._encryption.keyring import Keyring
from .._transport.connection import Request
from .._transport.exchange import Exchange, json_body
from ..call import Call
from ..duration import Duration, milliseconds
from ..errors import BadValue

EARLIEST_TIME_MS = 100_000_000_000  # the server rejects a smaller number, which may be meant as seconds

FindId = Callable[[float | None], Exchange[str]]


def time_field(time: object, field: str) -> int:
    return max(EARLIEST_TIME_MS, read_time(time, field))


def send_start_now(find_id: FindId) -> Exchange[None]:
    run_id = yield from find_id(None)
    yield Request("POST", f"/v1/runs/{run_id}/retry-now", json_body({"end_delay": True}))


def send_action(find_id: FindId, action: str, reason: object = None) -> Exchange[None]:
    if not isinstance(reason, str | None):
        raise BadValue("reason", f"expected a string, got {reason!r}", "convert it with str(…)")
    run_id = yield from find_id(None)
    yield Request("POST", f"/v1/runs/{run_id}/{action}", json_body({"reason": reason} if reason else {}))


def send_edit(
    keys: Keyring, find_id: FindId, call: object, start_at: datetime.datetime | None, delay: Duration | None
) -> Exchange[None]:
    fields: dict[str, str] = {}  # the values are JSON text
    if isinstance(call, Call):
        fields["input"] = keys.encrypt(call.input, pointers=call.limit_pointers) if keys.encrypts else call.input
        fields["definition"] = json.dumps(call.definition)
    elif call is not None:
        raise BadValue("call", f"expected a call of the run's task, got {call!r}", "use a value such as order.call(…)")
    if start_at is not None:
        fields["start_at"] = str(time_field(start_at, "start_at"))
    if delay is not None:
        fields["delay"] = f'"{milliseconds(delay, "delay", may_be_negative=True)}ms"'
    body = ",".join(f'"{name}":{value}' for name, value in fields.items())
    run_id = yield from find_id(None)
    if call is not None:
        task = (yield Request("GET", f"/v1/runs/{run_id}?input=false")).get("task")
        if task != call.task:
            raise BadValue("call", f"expected a call of {task}, got a call of {call.task}", "call the run's own task")
    yield Request("POST", f"/v1/runs/{run_id}/edit", f"{{{body}}}".encode())
