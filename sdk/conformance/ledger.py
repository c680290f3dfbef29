"""The oracle of the random sagas. It judges a program by the order in which its effects started and ended."""

import asyncio
import itertools
import json
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from saga_generator import Node, Saga, walk

Entry = dict[str, Any]

CHILD_GRACE_S = 30
WAITS = ("sleep", "signal", "race")


class Ledger:
    """The file that all drivers append to."""

    def __init__(self, path: Path) -> None:
        self.entries: defaultdict[str, list[Entry]] = defaultdict(list)  # by program
        self.changed: defaultdict[str, asyncio.Event] = defaultdict(asyncio.Event)
        self.path = path
        self.progress = 0  # counts entries other than those that every replay repeats
        self._offset = 0
        path.touch()

    def read(self) -> None:
        with self.path.open("rb") as file:
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):  # a driver is still writing it
                    break
                self._offset += len(line)
                entry = json.loads(line)
                self.progress += entry["event"] not in ("invoke", "result")
                self.entries[entry["program"]].append(entry)
                self.changed[entry["program"]].set()


@dataclass
class Call:
    """One call of a step's function. Its positions are indexes into the program's entries."""

    started: int
    outcome: str = ""  # end, fail or stop
    ended: int = 0


@dataclass
class Observation:
    """What the harness saw of one program."""

    entries: list[Entry]
    status: str = ""
    retried_at: int = 0  # the number of entries at the last manual retry
    cancel_took_s: float = 0
    steps: dict[str, str] = field(default_factory=dict)  # the final status of each step of the run and its children

    def sent_rows(self) -> list[str]:
        return [entry["id"] for entry in self.entries if entry["event"] == "result" and entry["id"].startswith("send")]

    def deliveries(self) -> Counter[str]:
        return Counter(entry["id"] for entry in self.entries if entry["event"] == "deliver")

    def calls(self) -> defaultdict[str, list[Call]]:
        by_step: defaultdict[str, list[Call]] = defaultdict(list)
        by_number: dict[str, Call] = {}
        for position, entry in enumerate(self.entries):
            if entry["event"] == "start":
                by_number[entry["call"]] = Call(position)
                by_step[entry["id"]].append(by_number[entry["call"]])
            elif "call" in entry:
                call = by_number[entry["call"]]
                call.outcome, call.ended = entry["event"], position
        return by_step


class Violation(NamedTuple):
    kind: str
    step: str
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.kind}: {self.step} {self.detail}".rstrip()


class Audit:
    """Checks one program. `counts` shows how much there was to check."""

    def __init__(self, saga: Saga, seen: Observation, abandons_branches: bool) -> None:
        self.counts: defaultdict[str, int] = defaultdict(int)
        self._abandons_branches = abandons_branches
        self._seen = seen
        self._calls = seen.calls()
        self._saga = saga
        self._top = saga.body[0]["id"]
        self._nodes = list(walk(saga.body))
        self._last_invocation: dict[str, list[Entry]] = {}  # by the outermost saga of each run
        for entry in seen.entries:
            if entry["event"] == "invoke":
                self._last_invocation[entry["top"]] = []
            self._last_invocation.setdefault(entry["top"], []).append(entry)

    def violations(self) -> Iterator[Violation]:
        for name, status in self._seen.steps.items():
            if status == "running":
                yield Violation("still running", name)
        for node, parents in self._nodes:
            undos = itertools.pairwise(self._calls[f"undo {node['id']}"])
            if not all(self._may_repeat_cleanup(first, repeat, parents) for first, repeat in undos):
                yield Violation("compensated twice", node["id"])
            if node["op"] == "effect" and self._calls[node["id"]] and not self._is_cut_off(parents):
                yield from self._check_effect(node, parents)
            if node["op"] == "send" and not self._is_cut_off(parents):
                yield from self._check_mail(node, parents)
            if self._seen.status == "completed" and self._is_required(node, parents):
                self.counts["forgotten effects"] += parents[-1]["op"] == "forget"
                if not any(call.outcome == "end" for call in self._calls[node["id"]]):
                    yield Violation("completed without its effect", node["id"])

    def _is_required(self, node: Node, parents: tuple[Node, ...]) -> bool:
        """A step that lost a race may be left undone."""
        is_contender = "patience_ms" in node or (parents[-1:] and parents[-1].get("join") == "first")
        return node["op"] == "effect" and not is_contender and not self._may_be_abandoned(parents)

    def _may_be_abandoned(self, parents: tuple[Node, ...]) -> bool:
        """A promise doesn't show whether it was forgotten or lost a race against a wait or a failure."""
        if not self._abandons_branches or (parents[-1]["op"] != "forget" and parents[-1].get("join") != "first"):
            return False
        run = self._runs_of(parents)[-1]
        waits = (around for node, around in self._nodes if node["op"] in WAITS or "patience_ms" in node)
        return self._has_error(run) or any(self._runs_of(around)[-1] == run for around in waits)

    def _check_mail(self, node: Node, parents: tuple[Node, ...]) -> Iterator[Violation]:
        count = self._seen.deliveries()[node["id"]]
        self.counts["calls outside steps"] += count > 0
        if count > 1 and not self._may_send_again(self._runs_of(parents)[-1]):
            yield Violation("sent twice", node["id"])

    def _may_send_again(self, run: str) -> bool:
        """A job without steps stores no calls. A manual retry repeats the calls that follow a step that it clears."""
        events = [entry["event"] for entry in self._seen.entries if entry["top"] == run]
        has_failed_without_steps = "error" in events and "start" not in events[: events.index("error")]
        return has_failed_without_steps or (self._seen.retried_at > 0 and "fail" in events)

    def _check_effect(self, node: Node, parents: tuple[Node, ...]) -> Iterator[Violation]:
        name, calls = node["id"], self._calls[node["id"]]
        status, last = self._seen.steps.get(name, "not listed"), calls[-1]
        # Exception: reference/guarantees.md#interrupted-step
        is_excused = "patience_ms" in node or self._saga.is_hasty or self._may_be_abandoned(parents)
        may_stop = is_excused or any(parent.get("join") == "group" for parent in parents)
        completed = [call for call in calls if call.outcome == "end"]
        if not may_stop and any(call.outcome == "stop" for call in calls):
            yield Violation("stopped within the grace period", name)
        if node["at_most_once"] and len(calls) > 1 and not self._seen.retried_at:
            yield Violation("started twice", name)
        is_unsaved = last.outcome == "stop" or (last.outcome == "end" and is_excused and status != "completed")
        if status == "interrupted" or (is_unsaved and node["at_most_once"] and status == "failed"):  # StepInterrupted
            self.counts["interrupted steps"] += 1
        elif is_unsaved and last.started >= self._seen.retried_at:  # a manual retry clears unfinished steps
            yield Violation("not shown as interrupted", name, f"is {status}")
        if is_excused:
            return
        if node.get("release") and last.outcome != "stop" and self._needs_release(node, parents):
            self.counts["releases"] += 1
            if not self._is_undone(name):
                yield Violation("not released", name)
        if not completed:
            return
        self.counts["effects"] += 1
        if len(completed) > 1:
            yield Violation("happened twice", name)
        if status != "completed":
            yield Violation("not saved", name, f"is {status}")
        # Exception: reference/retries-and-warnings.md#slow-child-cleanup
        waiting = parents if self._seen.cancel_took_s < CHILD_GRACE_S else ()
        for undone in [name, *(parent["id"] for parent in waiting if parent["op"] == "children")]:
            if any(undo.started < completed[-1].ended for undo in self._calls[f"undo {undone}"]):
                yield Violation("compensated too early", name, f"ended after 'undo {undone}' had started")
        if self._needs_compensation(parents):
            self.counts["compensations"] += 1
            if not self._is_undone(name):
                yield Violation("not compensated", name)

    def _may_repeat_cleanup(self, first: Call, repeat: Call, parents: tuple[Node, ...]) -> bool:
        """A failure in another branch interrupts cleanup that outlasts the grace period. A cancellation never does."""
        if self._saga.is_hasty:  # Exception: reference/guarantees.md#late-call
            return any(entry["event"] == "error" for entry in self._seen.entries[: repeat.started])
        # Exception: reference/retries-and-warnings.md#parent-fails-during-cleanup
        # Even then, a marked step runs to its end.
        is_marked = next(parent["marked"] for parent in reversed(parents) if parent["op"] == "saga")
        is_retried_child = len(self._runs_of(parents)) > 1 and self._seen.retried_at > 0
        return is_retried_child and (first.outcome == "end" or not is_marked)

    def _is_undone(self, name: str) -> bool:
        return any(undo.outcome == "end" for undo in self._calls[f"undo {name}"])

    def _needs_release(self, node: Node, parents: tuple[Node, ...]) -> bool:
        """Only an error in another branch can end the run before the step that releases."""
        entries = self._last_invocation[self._runs_of(parents)[-1]]
        return all(entry["id"] == node["id"] for entry in entries if entry["event"] == "error")

    def _is_cut_off(self, parents: tuple[Node, ...]) -> bool:
        """A run that fails cancels its children outright, which is like a kill."""
        # Exception: reference/guarantees.md#parent-fails
        *ancestors, _ = self._runs_of(parents)
        return bool(ancestors) and (self._seen.retried_at > 0 or any(map(self._has_error, ancestors)))

    def _needs_compensation(self, parents: tuple[Node, ...]) -> bool:
        run = self._runs_of(parents)[-1]
        saga = next(parent["id"] for parent in reversed(parents) if parent["op"] == "saga")
        is_committed = any(entry["event"] == "commit" and entry["id"] == saga for entry in self._last_invocation[run])
        return self._seen.status == "cancelled" and not is_committed and not self._has_error(run)

    def _has_error(self, run: str) -> bool:
        """The programs compensate only for a cancellation, and not for a failure."""
        return any(entry["event"] == "error" for entry in self._last_invocation.get(run, ()))

    def _runs_of(self, parents: tuple[Node, ...]) -> list[str]:
        """The outermost saga of each run, from the top run to the one that contains the node."""
        pairs = itertools.pairwise(parents)
        return [self._top, *(inner["id"] for outer, inner in pairs if outer["op"] == "children")]
