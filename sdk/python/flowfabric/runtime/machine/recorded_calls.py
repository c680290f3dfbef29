"""The submissions, events and signals that a task function has sent outside its steps.

They are saved in steps of a reserved name, which the function never receives. A replayed call that matches a record
returns the recorded result instead of being sent again. The format of the records must not change.
"""

import contextlib
import datetime
import re
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol

from ..._codec.values import ENCODER
from ...context import OutgoingCall
from ...errors import BadValue
from .history import Fields, History

MAX_CALLS_PER_STEP = 500
MAX_UNDIGESTED_BYTES = 16 << 20  # a job without steps needs no digests, unless it holds this much input
DAY_S = 86_400
HOUR_S = 3600
TIME = re.compile(
    r"(?P<minute>\d{4}-\d\d-\d\d[T ]\d\d:\d\d)(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?"
    r"|(?<![\d.])\d{10,19}(?:\.\d+)?(?:[eE]\+?\d+)?(?!\d)|(?<![\d.])\d\.\d+[eE]\+?\d\d(?!\d)"
)


class Progress(Protocol):
    """The part of an invocation that the records use."""

    delivered: int
    history: History
    is_live: bool

    def count_call_in_flight(self, change: int) -> None: ...


class SentCalls(NamedTuple):
    calls: Sequence[OutgoingCall]
    results: Sequence[Any]
    after: int
    sent_at: float


class RecordedCalls:
    """Thread-safe. The invocation may call `take_unsaved` with its own lock."""

    def __init__(self, run: Progress, fail_run: Callable[[Exception], Exception]) -> None:
        """`fail_run` returns the error to raise."""
        history = run.history
        self._run = run
        self.has_unsaved = False
        self._fail_run = fail_run
        self._lock = threading.Lock()
        self._undigested: list[SentCalls] = []
        self._undigested_bytes = 0
        self._unsaved: list[Fields] = []
        self._last_key = max((int(step.id[1]) for step in history.call_records), default=0)
        self._index: defaultdict[tuple[object, ...], deque[Fields]] = defaultdict(deque)
        self._unkeyed: defaultdict[tuple[str, int], list[Fields]] = defaultdict(list)
        for step in sorted(history.call_records, key=lambda step: step.seq):
            for record in step.value(Any, step.id[0]):
                self._add_to_index(record)

    def position(self) -> int:
        """The highest seq that the function has received."""
        return self._run.delivered

    @contextlib.contextmanager
    def sending(self) -> Iterator[None]:
        """Surrounds sending and remembering a call, so that another branch doesn't end the invocation in between."""
        self._run.count_call_in_flight(1)
        try:
            yield
        finally:
            self._run.count_call_in_flight(-1)

    def match(self, calls: Sequence[OutgoingCall], placeholder: object) -> dict[int, Any]:
        """Returns the recorded results by the index of their calls. The caller must send the other calls.

        While a run is only being checked, those get `placeholder` as their result instead.
        """
        results: dict[int, Any] = {}
        if self._index:
            with self._lock:
                self._match_records(calls, results)
        return results if self._run.is_live else dict.fromkeys(range(len(calls)), placeholder) | results

    def remember(self, calls: Sequence[OutgoingCall], results: Sequence[Any], after: int) -> None:
        with self._lock:
            if self._undigested_bytes > MAX_UNDIGESTED_BYTES:
                self._digest_calls()
            self._undigested.append(SentCalls(calls, results, after, time.time()))
            self._undigested_bytes += sum([len(text) for _, _, text in calls])
            self.has_unsaved = True

    def take_unsaved(self) -> Iterator[tuple[str, int, str]]:
        """Yields the key, the `started_after` and the value of each step to save."""
        by_position: defaultdict[int, list[Fields]] = defaultdict(list)
        with self._lock:
            self._digest_calls()
            records, self._unsaved, self.has_unsaved = self._unsaved, [], False
        for record in records:
            by_position[record["after"]].append(record)
        for after, group in by_position.items():
            for first in range(0, len(group), MAX_CALLS_PER_STEP):
                self._last_key += 1
                yield str(self._last_key), after, ENCODER.encode(group[first : first + MAX_CALLS_PER_STEP])

    def _digest_calls(self) -> None:
        for sent in self._undigested:
            for (target, key, text), result in zip(sent.calls, sent.results, strict=True):
                record = {"target": target, "key": key, "after": sent.after, "result": result}
                if key is None:
                    record |= {"digest": digest_of(text), "timeless_digest": timeless_digest_of(text, sent.sent_at)}
                self._unsaved.append(record)
        self._undigested, self._undigested_bytes = [], 0

    def _add_to_index(self, record: Fields) -> None:
        target = record["target"]
        if record["key"] is not None:
            self._index[target, "key", record["key"]].append(record)
            return
        self._index[target, "digest", record["digest"]].append(record)
        self._index[target, record["after"], record["timeless_digest"]].append(record)
        self._unkeyed[target, record["after"]].append(record)

    def _match_records(self, calls: Sequence[OutgoingCall], results: dict[int, Any]) -> None:
        """Each rule is applied to all calls before the next, so a new item cannot take the record of an old one."""
        after, now = self.position(), time.time()
        for index, (target, key, text) in enumerate(calls):
            if record := self._use_record((target, "digest", digest_of(text)) if key is None else (target, "key", key)):
                results[index] = record["result"]
        unkeyed = [(index, target, text) for index, (target, key, text) in enumerate(calls) if key is None]
        for index, target, text in unkeyed:
            if index not in results and (record := self._use_record((target, after, timeless_digest_of(text, now)))):
                results[index] = record["result"]
        for index, target, _ in unkeyed:
            records = self._unkeyed.get((target, after), ())
            if index not in results and len(records) == 1 and "is_used" not in records[0]:
                raise self._fail_run(changed_call_error(target))

    def _use_record(self, entry: tuple[object, ...]) -> Fields | None:
        records = self._index.get(entry)
        while records:
            if "is_used" not in (record := records.popleft()):
                record["is_used"] = True
                return record
        return None


def changed_call_error(target: str) -> BadValue:
    problem = "an earlier invocation made this call with another input, so it is unknown whether this one is new"
    return BadValue(target, problem, "give the call a key, or make it or compute its input in a step")


def digest_of(text: str) -> str:
    import hashlib  # slow to import

    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()[:32]


def timeless_digest_of(text: str, now: float) -> str:
    """Ignores readings of the clock, which differ in every invocation."""
    return digest_of(TIME.sub(lambda found: "" if is_current_time(found, now) else found[0], text))


def is_current_time(found: re.Match[str], now: float) -> bool:
    if not found["minute"]:
        return any(abs(float(found[0]) / unit - now) <= HOUR_S for unit in (1, 1e3, 1e6, 1e9))
    try:
        moment = datetime.datetime.fromisoformat(found["minute"]).replace(tzinfo=datetime.timezone.utc)
    except ValueError:
        return False
    return abs(moment.timestamp() - now) <= DAY_S  # which covers every time zone
