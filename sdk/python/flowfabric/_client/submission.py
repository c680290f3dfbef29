"""Turns calls into runs. Every submission from this SDK passes through `submit_calls`."""

import functools
import json
import logging
import os
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from .._encryption.keyring import Keyring
from .._transport.client import Client
from .._transport.connection import Request
from .._transport.exchange import Exchange
from .._transport.responses import error_of, is_too_large
from .._util.django_transactions import count_atomic_blocks, warn_of_test_transaction
from .._util.forks import begin_anew_in_children
from .._util.lookahead import Lookahead
from ..call import Call
from ..errors import BadValue, FlowFabricError
from ..run import Run

BATCH_RUNS = 1000
KEYED_BATCH_RUNS = 100  # each claim reads the rest of such a batch to keep it in order
BATCH_BYTES = 4 << 20
MAX_ENCODINGS = 1000
UUID_VARIANT = dict(zip("0123456789abcdef", "89ab" * 4, strict=True))  # the two high bits are 10


class Encoding(NamedTuple):
    options: object
    policy: object
    definition: str | None
    text: str


log = logging.getLogger("flowfabric")
tasks_warned_of_deleted_runs: set[str] = set()
last_encodings: dict[str, Encoding] = {}  # by task


def submit_calls[R](client: Client, calls: list[Call[R]], transaction: Any = None) -> Exchange[list[Run[R]]]:
    """The one path of submit, submit_many and signal_with_start, sync or async, with or without a transaction."""
    checked = None
    for call in calls:
        if call.options is not checked or call.signal:
            check_options(call, transaction)
            checked = call.options
    if client.clock_stands and calls and transaction is None and not client.is_inline and count_atomic_blocks():
        warn_of_test_transaction(calls[0].task)
    if client.keys.encrypts:
        calls = [encrypt_call(client.keys, call) for call in calls]
    if transaction is not None:
        from .transactions import submit_in_transaction  # many programs never need it

        return (yield from submit_in_transaction(client, calls, transaction, send_calls))
    if len(calls) == 1:
        return [(yield from submit_one(client, calls[0]))]
    sender: BatchSender[Run[R]] = BatchSender(calls, functools.partial(read_run, client))
    return (yield from sender.send())


def submit_one[R](client: Client, call: Call[R]) -> Exchange[Run[R]]:
    """Skips the batching, which a single call doesn't need."""
    [request_id] = request_ids.take(1)
    body = request_body(encode_options_once(call), request_id, call)
    return read_run(client, call, request_id, (yield Request("POST", "/v1/runs", body, can_merge=not call.signal)))


def read_run[R](client: Client, call: Call[R], request_id: str, response: dict[str, Any]) -> Run[R]:
    run: Run[R] = Run(client, response["id"], call.returns)
    # A resend finds the run of its own first attempt, whose ID is the request ID.
    run.existed = bool(call.options.key) and not response.get("created") and not run.id.endswith(request_id)
    if run.existed and "status" not in response and not call.signal and call.task not in tasks_warned_of_deleted_runs:
        tasks_warned_of_deleted_runs.add(call.task)
        message = "no run of %s was created, because the deleted run %s still holds the key. To reuse keys, pass %s."
        log.warning(message, call.task, run.id, 'unique_until="finished"')
    return run


def encrypt_call[R](keys: Keyring, call: Call[R]) -> Call[R]:
    kind = call.signal_kind
    signal = call.signal and (call.signal[0], keys.encrypt_message(call.signal[1], f"{kind} {call.signal[0]}"))
    stored: Call[R] = object.__new__(Call)  # the constructor would copy the attributes twice more
    vars(stored).update(vars(call), input=keys.encrypt(call.input, pointers=call.limit_pointers), signal=signal)
    return stored


def check_options(call: Call[Any], transaction: Any) -> None:
    """The server checks these too, but its error would be lost for a run that is submitted after a commit."""
    options = call.options
    if options.transaction is not None and options.transaction is not transaction:
        advice = f"use {call.task}.options(transaction=…).submit_many(…)"
        raise BadValue("transaction", "a call has another transaction than the task that submits it", advice)
    if not (call.signal or options.on_conflict or options.unique_until or options.debounce or options.max_wait):
        return
    for name in [*options.uniqueness(), *([f"{call.signal_kind}_with_start"] if call.signal else [])]:
        if options.key is None:
            raise BadValue("key", f"{name} needs a key", 'add an option such as key="doc-7"')
        if transaction is not None and name != "unique_until":
            raise BadValue("transaction", f"{name} cannot be used in a transaction", "submit after the commit instead")


def send_calls(calls: list[Call[Any]]) -> Exchange[list[str]]:
    """Returns the IDs of the runs."""
    return BatchSender[str](calls, lambda _call, _request_id, response: response["id"]).send()


class BatchSender[R]:
    """Sends one batch at a time. While the server stores it, this encodes the next batch and reads the previous one."""

    def __init__(self, calls: list[Call[Any]], read: Callable[[Call[Any], str, dict[str, Any]], R]) -> None:
        self._calls = calls
        self._read = read
        self._ids: list[str] = []
        self._responses: list[dict[str, Any]] = []
        self._results: list[R] = []

    def send(self) -> Exchange[list[R]]:
        calls = self._calls
        max_runs = KEYED_BATCH_RUNS if any(call.options.key is not None for call in calls) else BATCH_RUNS
        unsent = Lookahead(batches(request_bodies(calls, self._take_ids()), max_runs))
        try:
            for batch in unsent:
                yield from send_batch(batch, self._responses, functools.partial(self._work_ahead, unsent))
        except FlowFabricError as problem:
            if len(calls) > 1:
                problem.args = (f"calls[{len(self._responses)}]: {problem}",)
            raise
        self._read_responses()
        return self._results

    def _take_ids(self) -> Iterator[str]:
        for request_id in request_ids.take(len(self._calls)):
            self._ids.append(request_id)
            yield request_id

    def _work_ahead(self, unsent: Lookahead[list[bytes]]) -> None:
        unsent.prepare()
        self._read_responses()

    def _read_responses(self) -> None:
        unread = slice(len(self._results), len(self._responses))
        self._results += map(self._read, self._calls[unread], self._ids[unread], self._responses[unread], strict=False)


def send_batch(batch: list[bytes], responses: list[dict[str, Any]], meanwhile: Callable[[], None]) -> Exchange[None]:
    """Appends to `responses`. A batch that exceeds the body limit of a proxy is sent in halves."""
    if len(batch) == 1:
        responses.append((yield Request("POST", "/v1/runs", batch[0])))
        return
    try:
        response = yield Request("POST", "/v1/runs/batch", b'{"runs":[%s]}' % b",".join(batch), meanwhile=meanwhile)
    except FlowFabricError as problem:
        if not is_too_large(problem):
            raise
    else:
        for run in response["runs"]:
            if "id" not in run:
                raise error_of(run["error"], 400)
            responses.append(run)
        return
    yield from send_batch(batch[: len(batch) // 2], responses, meanwhile)
    yield from send_batch(batch[len(batch) // 2 :], responses, meanwhile)


def batches(bodies: Iterable[bytes], max_runs: int) -> Iterator[list[bytes]]:
    batch: list[bytes] = []
    size = 0
    for body in bodies:
        if batch and (len(batch) == max_runs or size + len(body) > BATCH_BYTES):
            yield batch
            batch, size = [], 0
        batch.append(body)
        size += len(body)
    if batch:
        yield batch


def request_bodies(calls: list[Call[Any]], ids: Iterable[str]) -> Iterator[bytes]:
    """Consecutive calls usually differ only in their input, so they share the encoding of their other fields."""
    encoded: Call[Any] | None = None
    opening = ""
    for call, request_id in zip(calls, ids, strict=True):
        if encoded is None or not differs_only_in_input(call, encoded):
            encoded, opening = call, encode_options_once(call)
        yield request_body(opening, request_id, call)


def request_body(opening: str, request_id: str, call: Call[Any]) -> bytes:
    return f'{opening},"request_id":"{request_id}","input":{call.input}}}'.encode()


def differs_only_in_input(call: Call[Any], other: Call[Any]) -> bool:
    return (
        call.options is other.options
        and call.policy is other.policy
        and call.task == other.task
        and call.definition == other.definition
        and call.signal == other.signal
        and call.trace == other.trace
    )


def encode_options_once(call: Call[Any]) -> str:
    """Reuses the encoding of the task's previous submission. Tags rule that out, because the caller can modify them."""
    options = call.options
    if call.signal or call.trace or options.tags or options.transaction is not None:
        return encode_options(call)
    last = last_encodings.get(call.task)
    if not (last and last.options is options and last.policy is call.policy and last.definition == call.definition):
        if len(last_encodings) >= MAX_ENCODINGS:
            last_encodings.clear()
        text = encode_options(call)
        last = last_encodings[call.task] = Encoding(options, call.policy, call.definition, text)
    return last.text


def encode_options(call: Call[Any]) -> str:
    """Returns a JSON object without its closing brace."""
    options = call.options
    fields = {"task": call.task, **call.fields()}
    if options.key is not None:
        fields |= {"key": options.key, **options.uniqueness()}
    if options.debounce:
        fields["task_defaults"] = options.task_defaults() if call.definition else []
        if "priority" in options.chosen:
            fields.setdefault("priority", 0)
    if options.subject:
        fields["subject"] = options.subject
    if options.delay_ms:
        fields["delay"] = f"{options.delay_ms}ms"
    if not call.signal:
        return json.dumps(fields)[:-1]
    signal = {"name": call.signal[0]} | ({"key": call.signal_key} if call.signal_key else {})
    return f'{json.dumps(fields)[:-1]},"{call.signal_kind}":{json.dumps(signal)[:-1]},"value":{call.signal[1]}}}'


class RequestIds:
    """Increasing version 7 UUIDs. The server makes such a request ID the run's ID, so it stores nothing extra."""

    def __init__(self) -> None:
        self._tick = 0  # milliseconds, followed by a counter of 12 bits
        self.begin_anew()
        begin_anew_in_children(self)

    def begin_anew(self) -> None:
        self._lock = threading.Lock()

    def take(self, count: int) -> Iterator[str]:
        with self._lock:
            first = max(self._tick + 1, time.time_ns() // 1_000_000 << 12)
            self._tick = first + count - 1
        random = os.urandom(8 * count).hex()
        for index in range(count):
            clock, rest = f"{first + index:015x}", random[16 * index : 16 * index + 16]
            yield f"{clock[:8]}-{clock[8:12]}-7{clock[12:]}-{UUID_VARIANT[rest[0]]}{rest[1:4]}-{rest[4:]}"


request_ids = RequestIds()
