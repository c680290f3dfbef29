"""The submissions, events and signals that a task function has sent outside its steps.

They are saved in steps of a reserved name, which the function never receives. A replayed call that matches a record
returns the recorded result instead of being sent again. The format of the records must not change.
"""

import contextlib
import functools
import re
import threading
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol

from ..._codec.values import ENCODER
from ...context import OutgoingCall
from ...errors import BadValue
from .history import Fields, History
from .input_fields import FieldDigests, ReshapedInputs, digest_fields

MAX_CALLS_PER_STEP = 500
MAX_UNDIGESTED_BYTES = 16 << 20  # a job without steps needs no digests, unless it holds this much input
HOUR_S = 3600
EPOCH_UNITS = (1, 1e3, 1e6, 1e9)  # per second
TIME = re.compile(
    r"(?P<minute>\d{4}-\d\d-\d\d[T ]\d\d:\d\d)(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?"
    r"|(?<![\d.])\d{10,19}(?:\.\d+)?(?:[eE]\+?\d+)?(?!\d)|(?<![\d.])\d\.\d+[eE]\+?\d\d(?!\d)"
)


class Progress(Protocol):
    """The part of an invocation that the records use."""

    claim: Fields
    delivered: int
    history: History
    is_live: bool

    def count_call_in_flight(self, change: int) -> None: ...
    def is_lenient(self) -> bool: ...


class SentCalls(NamedTuple):
    calls: Sequence[OutgoingCall]
    results: Sequence[Any]
    after: int
    sent_at: float


class Neighbors:
    """The records without a key that have the same target and position."""

    def __init__(self) -> None:
        self.records: list[Fields] = []

    def find_similar(self, fields: FieldDigests) -> Fields | None:
        """Returns an unused record of which the call may be a changed version."""
        paths, by_field = self._identifying_fields
        if not paths:
            return next((record for record in self.records if not is_used(record)), None)
        agreements = Counter(index for field in fields.items() for index in by_field.get(field, ()))
        similar = [index for index, count in agreements.items() if 2 * count >= len(paths)]
        return next((self.records[index] for index in sorted(similar) if not is_used(self.records[index])), None)

    @functools.cached_property
    def _identifying_fields(self) -> tuple[set[str], dict[tuple[str, str], list[int]]]:
        """The paths whose values differ among the records, and the indexes of the records with each such value."""
        by_field: defaultdict[tuple[str, str], list[int]] = defaultdict(list)
        for index, record in enumerate(self.records):
            for field in record["fields"].items():
                by_field[field].append(index)
        differing = {field: indexes for field, indexes in by_field.items() if len(indexes) < len(self.records)}
        return {path for path, _ in differing}, differing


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
        self._neighbors: defaultdict[tuple[str, int], Neighbors] = defaultdict(Neighbors)
        self._reshaped: defaultdict[str, ReshapedInputs[Fields]] = defaultdict(ReshapedInputs)
        self._submissions: dict[str, Fields] = {}  # by the ID of their run
        self._discarded: set[tuple[str, str | None]] = set()  # the target and the timeless digest of each
        for step in sorted(history.call_records, key=lambda step: step.seq):
            for record in step.value(Any, step.id[0]):
                self._load(record)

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

    def discard_submission(self, run_id: str) -> None:
        """That run's failure ends the attempt, so the next attempt submits again. The record may be saved already."""
        with self._lock:
            self._digest_calls()
            if record := self._submissions.get(run_id):
                self._unsaved.append({"discards": run_id, "after": record["after"]})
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
                    blank = functools.partial(self._blank_times, now=sent.sent_at)
                    record |= {"digest": digest_of(text), "timeless_digest": digest_of(blank(text))}
                    record["fields"] = digest_fields(text, blank)
                self._note_submission(record)
                self._unsaved.append(record)
        self._undigested, self._undigested_bytes = [], 0

    def _blank_times(self, text: str, now: float) -> str:
        """Removes what may be a reading of the clock, which differs in every invocation."""
        earliest, latest = min(self._run.claim["created_at"] / 1000, now) - HOUR_S, now + HOUR_S

        def is_time(found: re.Match[str]) -> bool:
            return bool(found["minute"]) or any(earliest <= float(found[0]) / unit <= latest for unit in EPOCH_UNITS)

        return TIME.sub(lambda found: "" if is_time(found) else found[0], text)

    def _note_submission(self, record: Fields) -> None:
        if record["target"].startswith("submit ") and isinstance(record["result"], list):
            self._submissions[record["result"][0]] = record

    def _load(self, record: Fields) -> None:
        if "discards" in record:
            if submission := self._submissions.get(record["discards"]):
                submission["is_used"] = True
                self._discarded.add((submission["target"], submission.get("timeless_digest")))
            return
        self._note_submission(record)
        target = record["target"]
        if record["key"] is not None:
            self._index[target, "key", record["key"]].append(record)
            return
        self._index[target, "digest", record["digest"]].append(record)
        self._index[target, "timeless", record["timeless_digest"]].append(record)
        self._reshaped[target].add(record["fields"], record)
        self._neighbors[target, record["after"]].records.append(record)

    def _match_records(self, calls: Sequence[OutgoingCall], results: dict[int, Any]) -> None:
        """Each rule is applied to all calls before the next, so a new item cannot take the record of an old one."""
        blank = functools.partial(self._blank_times, now=time.time())
        for index, (target, key, text) in enumerate(calls):
            if record := self._use_record((target, "digest", digest_of(text)) if key is None else (target, "key", key)):
                results[index] = record["result"]
        changed: list[tuple[int, str, FieldDigests]] = []
        for index, (target, key, text) in enumerate(calls):
            if index in results or key is not None or target not in self._reshaped:
                continue
            timeless_digest = digest_of(blank(text))
            if record := self._use_record((target, "timeless", timeless_digest)):
                results[index] = record["result"]
            elif (target, timeless_digest) not in self._discarded:
                changed.append((index, target, digest_fields(text, blank)))
        for index, target, fields in changed:
            if record := self._reshaped[target].find(fields, is_used):
                results[index], record["is_used"] = record["result"], True
        for index, target, fields in changed:
            if index not in results and (record := self._neighbors[target, self.position()].find_similar(fields)):
                if not self._run.is_lenient():
                    raise self._fail_run(changed_call_error(target))
                results[index], record["is_used"] = record["result"], True

    def _use_record(self, entry: tuple[object, ...]) -> Fields | None:
        records = self._index.get(entry)
        while records:
            if not is_used(record := records.popleft()):
                record["is_used"] = True
                return record
        return None


def is_used(record: Fields) -> bool:
    return "is_used" in record


def changed_call_error(target: str) -> BadValue:
    problem = "an earlier invocation made this call with another input, so it is unknown whether this one is new"
    return BadValue(target, problem, "give the call a key, or make it or compute its input in a step")


def digest_of(text: str) -> str:
    import hashlib  # slow to import

    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()[:32]
