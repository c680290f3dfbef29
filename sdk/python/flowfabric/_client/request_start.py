"""A request that is sent with a submission."""

import dataclasses
from typing import Any, TypeVar

from .._codec.message import check_text, dump_message
from .._definition.step_limits import MAX_KEY_BYTES
from .._transport.exchange import Exchange
from .._transport.long_polls import Waiter
from ..call import Call
from ..duration import Duration, milliseconds
from ..run import Run
from .recording import choose_request_key
from .run_messages import send_request

R = TypeVar("R")


class StartRequest:
    """Checks all arguments first, so that an invalid call starts nothing."""

    def __init__(
        self, receiver: str, name: str, value: object, key: str | None, kind: Any, timeout: Duration | None
    ) -> None:
        if timeout is not None:
            milliseconds(timeout, "timeout")
        self._name = check_text(name, "name")
        self._text = dump_message(value, f"request {name}")
        key = choose_request_key(receiver, name, self._text) if key is None else key
        self._key = check_text(key, "request_key", MAX_KEY_BYTES)
        self._value = value
        self._kind = kind
        self._timeout = timeout

    def add_to(self, call: Call[R]) -> Call[R]:
        return dataclasses.replace(call, signal=(self._name, self._text), signal_key=self._key, signal_kind="request")

    def read_reply(self, run: Run[Any], waiter: Waiter) -> Exchange[Any]:
        return send_request(
            run._client.keys,
            run._created_id,
            waiter,
            self._name,
            self._value,
            key=self._key,
            kind=self._kind,
            timeout=self._timeout,
            key_option="request_key",
        )
