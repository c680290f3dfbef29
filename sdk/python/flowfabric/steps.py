"""What the server keeps of a task's steps."""

import math
import threading
from collections.abc import Collection
from typing import Any

from .errors import BadValue, FlowFabricError
from .session import Session
from .step_limits import check_name_and_key, check_step_count

PAGE = 1000


def kind_of(step: dict[str, Any]) -> str:
    if step.get("child_execution_id"):
        return "child"
    if step.get("signal"):
        return "signal"
    return "sleep" if step.get("due_at") else "step"


def lacks_result(step: dict[str, Any]) -> bool:
    return bool(step["result_size"]) and "result" not in step


class Steps:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._kept: dict[tuple[str, str], dict[str, Any]] = {}
        self._called: set[tuple[str, str]] = set()
        self._asked: set[tuple[str, str]] = set()
        self._counted: set[tuple[str, str]] = set()  # stored, or about to be
        self._ended: set[int] = set()  # `saved` of those that are no children
        self._lock = threading.Lock()
        brought = session.claimed.get("kept", {})  # the first of them; without it there are none
        self.saved = brought.get("saved", 0)  # how many this worker knows of
        self._loaded = not brought.get("more", False)
        self._after: dict[str, Any] = {}  # the last one of those that were listed
        self._take(brought.get("steps", []))

    def call(self, name: str, key: str) -> None:
        """Once in a pass: a second call would get what the first one gave."""
        with self._lock:
            if (name, key) in self._called:
                raise FlowFabricError(
                    f"the step name {name!r} was used twice{f' with the key {key!r}' if key else ''}",
                    code="config",
                    field=name,
                    advice="give each call its own key with task.options(key=…)",
                )
            self._called.add((name, key))

    def get(self, name: str, key: str, kind: str = "step") -> dict[str, Any] | None:
        """With its result, when it has one. If the step is new and could not be stored, raises InvalidStep."""
        step = self.look(name, key)
        if step and kind_of(step) != kind:
            raise FlowFabricError(
                f"this run already has a {kind_of(step)} named {name!r}",
                code="config",
                field=name,
                advice=f"use a different name for this {kind}",
            )
        if step:
            return self.with_result(step)
        if (name, key) not in self._counted:
            check_name_and_key(name, key)
            with self._lock:
                check_step_count(name, len(self._counted) + 1)
                self._counted.add((name, key))
        return None

    def with_result(self, step: dict[str, Any]) -> dict[str, Any]:
        """Only read_step returns a result of more than 64 KiB."""
        return self.read(step["name"], step["key"]) if lacks_result(step) else step

    def reserve(self, name: str, keys: Collection[str]) -> None:
        """Checks several new steps as get checks one. It reserves none of them unless all can be stored."""
        for key in keys:
            check_name_and_key(name, key)
        with self._lock:
            new = {(name, key) for key in keys} - self._counted
            check_step_count(name, len(self._counted) + len(new))
            self._counted |= new

    def was_called(self, name: str, key: str) -> bool:
        """In this invocation."""
        return (name, key) in self._called

    def peek(self, name: str, key: str) -> dict[str, Any] | None:
        """Unlike look, it neither loads the steps nor marks this one as used."""
        return self._kept.get((name, key))

    def look(self, name: str, key: str) -> dict[str, Any] | None:
        """The same, but a large result or that of a child may be missing."""
        if not isinstance(name, str):
            raise BadValue(
                "name", f"expected a step name, got {name!r}", 'pass the name first, as in step("charge", charge, card)'
            )
        with self._lock:
            if not self._loaded:
                self._load()
            self._asked.add((name, key))
        return self._kept.get((name, key))

    def load(self) -> None:
        """Once more: children may have ended."""
        with self._lock:
            self._loaded, self._after = False, {}
            self._load()

    def mark_unused(self) -> None:
        """Those that this pass has not asked for. Not charges: one inside of a kept step is never made again."""
        with self._lock:
            self._load()
        for name, key in sorted(self._kept.keys() - self._asked):
            if not (key and name.startswith("charge ")):
                self._session.call("save_step", name=name, key=key, unused=True)

    def open_children(self) -> int:
        return sum(
            step["state"] == "waiting" and bool(step.get("child_execution_id")) for step in list(self._kept.values())
        )

    def read(self, name: str, key: str) -> dict[str, Any]:
        answer = self._session.ask("read_step", execution_id=self._session.run_id, name=name, key=key)
        return self.keep(answer.body["step"])

    def named(self, name: str) -> list[dict[str, Any]]:
        return [step for (known, _), step in list(self._kept.items()) if known == name]

    def save(self, name: str, key: str, result: str, took_ms: int = 0) -> dict[str, Any]:
        """What was saved first stays, and is returned."""
        about = {"name": name, "key": key, "behind": self.saved, "took_ms": took_ms}
        answer = self._session.call("save_step", **about, result=result, result_encoding="json")
        step = answer.body["step"]
        if answer.outcome == "Created" and lacks_result(step):
            step["result"] = result
        return self.with_result(self.keep(step))

    def keep(self, step: dict[str, Any]) -> dict[str, Any]:
        self._kept[step["name"], step["key"]] = step
        self._counted.add((step["name"], step["key"]))
        self.saved = max(self.saved, step["saved"])
        if kind_of(step) != "child":
            self._ended.add(step["saved"])
        return step

    def has_ended_between(self, after: float, before: float) -> bool:
        return not self._ended.isdisjoint(range(int(after) + 1, math.ceil(before)))

    def _load(self) -> None:
        while not self._loaded:
            page = self._session.ask("list_steps", execution_id=self._session.run_id, limit=PAGE, **self._after).body
            self._take(page["steps"])
            self._loaded = not page["more"]

    def _take(self, steps: list[dict[str, Any]]) -> None:
        for step in steps:
            self.keep(step)
            self._after = {"after_name": step["name"], "after_key": step["key"]}
