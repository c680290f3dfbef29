"""Applies a program's ledger to a provider that deduplicates by key, and checks that each outcome is truthful.

The harness adds its own entries to those of the drivers: `episode`, `outcome`, `abandon` and its actions. The two
exemptions link to the text in doc/ that allows them.
"""

from collections import Counter
from collections.abc import Iterator

from ledger import Entry, Violation
from recovery_generator import AFTER_EDIT, OUTAGES, Program
from saga_generator import walk

UNDO = "undo "


class Audit:
    def __init__(self, program: Program, entries: list[Entry]) -> None:
        self.counts: Counter[str] = Counter()
        self._program = program
        self._entries = entries
        self._nodes = {node["id"]: node for node, _ in walk(program.body)}
        self._parents = {node["id"]: parents for node, parents in walk(program.body)}
        self._outcomes = {entry["call"]: entry["event"] for entry in entries if "call" in entry}
        self._used_keys: set[str] = set()
        self._standing: dict[str, Entry] = {}  # the effects that the provider holds, by idempotency key
        self._open: dict[str, Entry] = {}  # by call
        self._without_lease: set[str] = set()  # calls
        self._overtaken: set[str] = set()  # calls that were open when their undo began
        self._exempt: set[str] = set()  # effects
        self._versions: dict[str, str] = {}  # of the code that completed each saga
        self._has_compensated = False
        self._is_edited = False
        self._paused_run = ""
        self._last_outcome = ""
        self._is_retry_futile = False  # a bulk retry has started although an undo in the family had failed
        self._episode: Counter[tuple[str, str, str]] = Counter()  # entries by event, run and step
        self._has_lost_lease = False  # in this episode
        self._is_losing_lease = False  # the outage happens between its `await` entry and its own

    def violations(self) -> Iterator[Violation]:
        for entry in self._entries:
            event = entry["event"]
            self._episode[event, entry.get("run", ""), entry["id"]] += 1
            if event == "start":
                yield from self._start_call(entry)
            elif "call" in entry:
                yield from self._end_call(self._open.pop(entry["call"]), event)
            elif event == "outcome":
                yield from self._check_outcome(entry["id"])
            elif event == "commit":
                self._versions[entry["id"]] = entry["version"]
            elif event == "edit":
                self._is_edited = True
            elif event in ("paused", "unpause"):
                self._paused_run = entry["id"]
            elif event == "bulk":
                self._is_retry_futile = self._last_outcome == "undo failed"
            elif event == "episode":
                self._episode.clear()
                self._has_lost_lease = False
            elif event == "abandon":  # Exception: guides/cancellation.md#fresh-after-failed-handler
                self.counts["exempt fresh retries"] += 1
                self._exempt.update(effect["id"] for effect in self._standing.values())
            elif event == "await" and (entry["id"] != "deploy" or self._program.time_limit == "timeout"):
                self._has_lost_lease = self._is_losing_lease = True
            elif event in OUTAGES:
                self._is_losing_lease = False
            if self._is_losing_lease:
                self._without_lease.update(self._open)

    def _start_call(self, call: Entry) -> Iterator[Violation]:
        name = call["id"].removeprefix(UNDO)
        if name == call["id"]:
            if call["run"] == self._paused_run and not self._has_lost_lease:
                yield Violation("started while paused", name)
            if self._is_retry_futile:
                yield Violation("redone before an undo was repaired", name)
            if self._nodes[name]["at_most_once"] and self._episode["start", call["run"], name] > 1:
                yield Violation("started twice", name)
        else:
            self._has_compensated = True
            undone = self._undone_by(call)
            self._overtaken.update(number for number, other in self._open.items() if other["id"] in undone)
            has_returned = self._episode["end", call.get("failed_run", ""), name]
            if has_returned and not call.get("receipt") and not self._has_lost_lease:
                yield Violation("result lost", name)
        self._open[call["call"]] = call
        if self._outcomes[call["call"]] == "start" and self._program.loses_responses:  # its worker will crash
            self._apply(call)

    def _end_call(self, call: Entry, outcome: str) -> Iterator[Violation]:
        name, number = call["id"], call["call"]
        if outcome != "end" and not self._program.loses_responses:
            return
        if number in self._overtaken and number not in self._without_lease:
            yield Violation("compensated too early", name)
        elif number in self._overtaken:  # Exception: reference/guarantees.md#late-call
            self.counts["exempt late calls"] += 1
            self._exempt.add(name)
        if not name.startswith(UNDO) and self._episode["end", call["run"], name] > 1 and not self._has_lost_lease:
            yield Violation("happened twice", name)
        self._apply(call)

    def _undone_by(self, undo: Entry) -> set[str]:
        node = self._nodes[undo["id"].removeprefix(UNDO)]
        block = node["branches"][int(undo["step_key"])] if node["op"] == "children" else [node]
        return {inner["id"] for inner, _ in walk(block)}

    def _apply(self, call: Entry) -> None:
        """An undo without a receipt looks for the effects of its run, or of its child's branch."""
        if call["key"] in self._used_keys:
            self.counts["deduplicated calls"] += 1
            return
        self._used_keys.add(call["key"])
        if not call["id"].startswith(UNDO):
            self._standing[call["key"]] = call
        elif call.get("receipt"):
            self._standing.pop(call["receipt"], None)
        else:
            undone, run = self._undone_by(call), call.get("failed_run", call["run"])
            for key, effect in list(self._standing.items()):
                if effect["id"] in undone and (call.get("step_key") or effect["run"] == run):
                    del self._standing[key]

    def _check_outcome(self, outcome: str) -> Iterator[Violation]:
        self.counts[outcome] += 1
        self._last_outcome, self._is_retry_futile = outcome, False
        standing = Counter(effect["id"] for effect in self._standing.values())
        if outcome == "completed" and self._has_compensated and not self._program.has_undoes:
            yield Violation("request forgotten", "the run", "completed after it had begun to compensate")
        if outcome == "undo failed":
            failures = (n for (event, _, name), n in self._episode.items() if event == "fail" and name.startswith(UNDO))
            if max(failures, default=0) < 2:
                yield Violation("not retried", "the compensation", "failed before it had used its retry")
        for name, node in self._nodes.items():
            if node["op"] != "effect" or name in self._exempt:
                continue
            if outcome == "compensated" and standing[name]:
                yield Violation("not compensated", name)
            if outcome == "completed" and standing[name] > 1:
                yield Violation("applied twice", name)
            if outcome == "completed" and not standing[name] and self._is_required(name):
                yield Violation("completed without its effect", name)

    def _is_required(self, name: str) -> bool:
        """Whether the code that completed the run has this step, and doesn't ignore its failure."""
        if self._parents[name][-1]["op"] == "catch":
            return False
        if self._nodes[name].get("version") == AFTER_EDIT:
            return self._is_edited
        saga = next(parent["id"] for parent in reversed(self._parents[name]) if parent["op"] == "saga")
        return self._nodes[name].get("version") in (None, self._versions.get(saga))
