"""The steps that a run has saved, and a cache that keeps them between the run's invocations."""

import base64
import contextlib
import heapq
import json
import threading
from collections.abc import Iterable
from typing import Any

from ..._codec.decimals import is_untyped, restore_decimals
from ..._codec.decode import from_json
from ..._codec.deep_json import loads
from ..._codec.omissions import MARKER, MARKER_PREFIX, mark_listed_omissions
from ..._codec.unsaved import UnsavedOfChild, load_partly
from ..._codec.values import load_json, load_step
from ..._definition.step_limits import CALLS_STEP
from ..._encryption.keyring import Keyring, key_id_of
from ..._encryption.responses import decrypt_step
from ...errors import DecryptionFailed

type StepId = tuple[str, str]  # name and key
type Fields = dict[str, Any]  # a JSON object of the protocol

STEP_OVERHEAD_BYTES = 400
MIN_CACHED_BYTES = 32 << 10  # a claim includes a smaller history anyway
MAX_CACHE_BYTES = 64 << 20


def read_value(fields: Fields, name: str) -> Any:
    """Returns the field `input` or `value`. A value that is not JSON, such as a signal from a shell, becomes text."""
    if name in fields:
        return fields[name]
    if f"{name}_base64" in fields:
        return load_json(base64.b64decode(fields[f"{name}_base64"]))
    return load_json(fields.get(f"{name}_text", "").encode())


class Step:
    """A step, wait or child as the server last reported it. `seq` is 0 until it has finished."""

    __slots__ = (
        "_scalar", "_text", "_types", "attempts", "child", "digest", "error", "id", "inputs_digest", "key_id", "kind",
        "lacks_value", "request", "seq", "signal", "state", "unconfirmed",
    )  # fmt: skip

    def __init__(self, fields: Fields, text: str | None = None) -> None:
        """`text` is the value's JSON, if the worker has it and `fields` therefore does not."""
        self.id: StepId = fields["name"], fields.get("key", "")
        self.kind: str = fields.get("kind", "step")
        self.state: str = fields["state"]
        self.seq: int = fields.get("seq", 0)
        self.attempts: int = fields.get("attempts", 0)
        self.child: str = fields.get("child", "")
        self.inputs_digest: str = self.child and fields.get("inputs_digest", "")
        self.unconfirmed = "unconfirmed" in fields  # a retry of the failed child can still reopen the step
        self.digest: str = fields.get("digest", "")  # of an outcome that may hold messages
        self.signal: str = self.digest and fields.get("signal", "")  # the message that `Task.receive` took
        self.request: str = self.digest and fields.get("request", "")
        self.key_id: str | None = None  # of the stored value, if that is encrypted
        self.error: Fields | None = fields.get("error")
        self._scalar = read_value(fields, "value") if text is None else None
        self.lacks_value = text is None and self._scalar is None and "value" not in fields  # such as a skipped undo
        self._text = text
        self._types = fields.get("value_types")
        if type(self._scalar) in (dict, list):  # the task may modify its copy, and this one is cached
            with contextlib.suppress(RecursionError):  # a value that is too deep to encode is shared instead
                self._scalar, self._text = None, json.dumps(self._scalar)

    def size(self) -> int:
        return STEP_OVERHEAD_BYTES + len(self._scalar if isinstance(self._scalar, str) else self._text or "")

    def value(self, annotation: Any, where: str) -> Any:
        if self.kind == "child" and self._text and MARKER_PREFIX in self._text:
            return load_partly(loads(self._text), annotation, where, UnsavedOfChild)
        return from_json(self._scalar if self._text is None else loads(self._text), annotation, where)

    def step_result(self, annotation: Any, where: str) -> Any:
        """Like `value`, but also detects a renamed field of a pydantic model, and restores Decimal values."""
        if self._types and is_untyped(annotation):
            text = self._text or json.dumps(self._scalar)
            decode = load_partly if MARKER in text else from_json
            return decode(restore_decimals(loads(text), self._types), annotation, where)
        if self._text is None:
            return None if self.lacks_value else self.value(annotation, where)
        if MARKER in self._text:
            return load_partly(loads(self._text), annotation, where)
        return load_step(self._text, annotation, where)


class UndecryptableStep(Step):
    """Ends the invocation that receives it, and never becomes part of a history."""

    def __init__(self, fields: Fields, problem: DecryptionFailed) -> None:
        super().__init__(fields)
        self.problem = problem


def read_step(keys: Keyring, fields: Fields, text: str | None = None) -> Step:
    try:
        plain = decrypt_step(keys, fields)
        if "value_types" in plain and plain.get("kind") == "child":
            plain = {**plain, "value": mark_listed_omissions(read_value(plain, "value"), plain["value_types"])}
        step = Step(plain, text)
    except DecryptionFailed as problem:
        step = UndecryptableStep(fields, problem)
    if keys.ids:
        step.key_id = key_id_of(fields.get("value"))
    return step


def is_same_json(value: Any, text: str) -> bool:
    return json.dumps(value, sort_keys=True) == json.dumps(loads(text), sort_keys=True)


def newest_with_digest(steps: Iterable[Step]) -> list[Step]:
    return heapq.nlargest(1, (step for step in steps if step.digest), key=lambda step: step.seq)


class History:
    claimed = 0  # the highest seq at the claim; a failover that loses those steps loses the lease too
    received: list[Step] | None = None  # later steps with digests, which the next command has the server verify
    call_records: tuple[Step, ...] = ()  # they are in `steps` too, but are not steps of the function

    def __init__(self) -> None:
        self.id = ""  # the server changes it whenever it changes or deletes a finished step
        self.steps: dict[StepId, Step] = {}
        self.by_seq: dict[int, Step] = {}
        self.seen = 0  # every finished step up to this seq is known
        self.last = 0  # the highest seq that is known
        self.size = 0

    def record(self, step: Step) -> bool:
        """Returns False for old news. Responses and events can overtake each other, but a step finishes only once."""
        known = self.steps.get(step.id)
        if known and known.seq >= max(step.seq, 1):
            return False
        self.steps[step.id] = step
        if step.seq:
            self.size += step.size()
            self.by_seq[step.seq] = step
            if step.id[0] == CALLS_STEP:
                self.call_records += (step,)
            if step.digest and step.seq > self.claimed:
                self.received = self.received or []
                self.received.append(step)
            if step.seq > self.last:
                self.last = step.seq
            while self.seen + 1 in self.by_seq:
                self.seen += 1
        return True

    def take_received(self) -> list[Fields]:
        """The field `received` of a command. In later commands, the newest step stands for the others."""
        steps = self.received or []
        self.received = newest_with_digest(steps)
        return [{"name": step.id[0], "key": step.id[1], "digest": step.digest} for step in steps]

    def mark_seen(self, seq: int) -> None:
        """Called after a complete read, because retrying a run leaves gaps in the sequence."""
        self.seen = max(self.seen, seq)
        while self.seen + 1 in self.by_seq:
            self.seen += 1
        self.last = max(self.last, self.seen)


class HistoryCache:
    """The histories of the most recently suspended runs, so that resuming a run transfers only its new steps."""

    def __init__(self) -> None:
        self._histories: dict[str, History] = {}
        self._size = 0
        self._lock = threading.Lock()

    def put(self, run_id: str, history: History) -> None:
        if not history.id or history.size < MIN_CACHED_BYTES:
            return
        with self._lock:
            self._remove(run_id)
            self._histories[run_id] = history
            self._size += history.size
            while self._size > MAX_CACHE_BYTES:
                self._remove(next(iter(self._histories)))

    def take(self, run_id: str, history_id: str) -> History | None:
        """Returns the finished steps only, because the open ones may have changed."""
        with self._lock:
            history = self._remove(run_id)
        if not history or history.id != history_id:
            return None
        history.steps = {step_id: step for step_id, step in history.steps.items() if step.seq}
        history.received = newest_with_digest(history.steps.values())
        return history

    def _remove(self, run_id: str) -> History | None:
        history = self._histories.pop(run_id, None)
        if history:
            self._size -= history.size
        return history
