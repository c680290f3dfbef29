"""Asks the server for tasks. One claim names 64 lanes at most: a worker with more has several that wait at once."""

import logging
import threading
import uuid
from collections.abc import Sequence
from typing import Any, TypeVar

from .client import Client, HungUp
from .errors import FlowFabricError
from .session import Session

T = TypeVar("T")

log = logging.getLogger("flowfabric")

LANES_MAX = 64
KINDS_MAX = 1000
CLAIM_MS = 20_000  # how long a claim waits for work


def turned(items: Sequence[T], turn: int) -> list[T]:
    turn %= len(items) or 1
    return [*items[turn:], *items[:turn]]


class Claims:
    """One thread asks; any may interrupt it."""

    def __init__(self, client: Client, terms: dict[str, Any]) -> None:
        self._client = client
        self._terms = terms
        self._turn = 0  # those in front are asked first
        self._changed = threading.Condition()
        self._lines: list[Client] = []  # of their own: claims that wait can be hung up
        self._busy: set[Client] = set()  # those of several on which a claim waits
        self._answers: list[list[Session]] | None = None  # None: no answer is expected
        self.interruptions = 0

    def ask(self, lanes: Sequence[str], kinds: Sequence[str], since: int, **terms: Any) -> list[Session]:
        """since: `interruptions` before lanes and kinds were looked at."""
        count = max(-(-len(lanes) // LANES_MAX), -(-len(kinds) // KINDS_MAX))
        self._turn += 1
        parts = [
            {"lane_ids": turned(lanes[i::count] or lanes[:1], self._turn // count), "kinds": kinds[i::count], **terms}
            for i in range(count)
        ]
        for part in turned(parts, self._turn) if count > 1 else ():
            if claimed := self._claim(self._client, part, uuid.uuid4().hex):
                return claimed
        with self._changed:
            if since != self.interruptions:
                return []
            self._lines += [Client(self._client.place) for _ in range(count - len(self._lines))]
            line = self._lines[0]
            if count > 1:
                return self._wait_for_first(parts)
        return self._wait(line, parts[0])

    def interrupt(self) -> None:
        with self._changed:
            self.interruptions += 1
            lines, self._lines = self._lines, []
        for line in lines:
            line.hang_up()
            line.close()

    def join(self) -> None:
        """After the last interruption: what has come in the last moment is given back."""
        with self._changed:
            self._changed.wait_for(lambda: not self._busy)

    def _wait_for_first(self, parts: list[dict[str, Any]]) -> list[Session]:
        """The others wait on: the server may hand a task to a claim that was just hung up."""
        for line, part in zip(self._lines, parts, strict=False):
            if line not in self._busy:
                self._busy.add(line)
                about = (line, {**part, "max": 1})  # there may be fewer places when it is answered
                threading.Thread(target=self._wait_beside, args=about, name="flowfabric-claims", daemon=True).start()
        answers: list[list[Session]] = []
        self._answers = answers
        self._changed.wait_for(lambda: answers)
        return answers[0]

    def _wait_beside(self, line: Client, part: dict[str, Any]) -> None:
        try:
            claimed = self._wait(line, part)
            with self._changed:
                if self._answers is not None:
                    return self._end(line, claimed)
            for session in claimed:  # perhaps no place is free
                session.give_back()
        except FlowFabricError as problem:  # the next claim meets it, too
            log.info("cannot claim runs: %s", problem)
        with self._changed:
            self._end(line, [])

    def _end(self, line: Client, claimed: list[Session]) -> None:
        self._busy.remove(line)
        if self._answers is not None:
            self._answers.append(claimed)
            self._answers = None
        self._changed.notify_all()

    def _wait(self, line: Client, part: dict[str, Any]) -> list[Session]:
        request_id = uuid.uuid4().hex
        try:
            return self._claim(line, {**part, "waiting_ms": CLAIM_MS, "max_wait_ms": CLAIM_MS}, request_id)
        except HungUp:  # what it may have got in the last moment
            return self._claim(self._client, part, request_id)

    def _claim(self, line: Client, part: dict[str, Any], request_id: str) -> list[Session]:
        claimed = line.call("claim_tasks", **self._terms, **part, request_id=request_id).body
        kept = {steps["execution_id"]: steps for steps in claimed.get("kept", [])}
        tasks = claimed.get("tasks", [])
        return [Session(self._client, {**task, "kept": kept.get(task["execution_id"], {})}) for task in tasks]
