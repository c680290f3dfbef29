"""What the server keeps of a task's steps."""

import math
import threading
from typing import Any

from .errors import BadValue, FlowFabricError
from .session import Session

PAGE = 1000


def kind_of(step: dict[str, Any]) -> str:
    if step.get("child_execution_id"):
        return "child"
    if step.get("signal"):
        return "signal"
    return "sleep" if step.get("due_at") else "step"


class Steps:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._kept: dict[tuple[str, str], dict[str, Any]] = {}
        self._called: set[tuple[str, str]] = set()
        self._asked: set[tuple[str, str]] = set()
        self._ended: set[int] = set()  # `saved` of those that are no children
        self._lock = threading.Lock()
        brought = session.claimed.get("kept", {})  # the first of them; without it there are none
        self.saved = brought.get("saved", 0)  # how many this worker knows of
        self._loaded = not brought.get("more", False)
        self._after: dict[str, Any] = {}  # the last one of those that were listed
        self._take(brought.get("steps", []))

    def call(self, name: str, key: str, apart: str = "task.options(key=…)") -> None:
        """Once in a pass: a second call would get what the first one gave. apart: how to write it instead."""
        with self._lock:
            if (name, key) in self._called:
                raise FlowFabricError(
                    f"{name} is called twice{f' with the key {key!r}' if key else ''}",
                    code="config",
                    field=name,
                    advice=f"tell the calls apart with {apart}",
                )
            self._called.add((name, key))

    def get(self, name: str, key: str, kind: str = "step") -> dict[str, Any] | None:
        """With its result, when it has one."""
        step = self.look(name, key)
        if step and kind_of(step) != kind:
            raise FlowFabricError(
                f"{name} is the name of a {kind_of(step)} of this run",
                code="config",
                field=name,
                advice=f"give this {kind} another one",
            )
        if step and step["result_size"] and "result" not in step:
            step = self.read(name, key)
        return step

    def look(self, name: str, key: str) -> dict[str, Any] | None:
        """The same, but a large result or that of a child may be missing."""
        if not isinstance(name, str):
            raise BadValue("name", f"{name!r} is no name", 'write it first, as in step("charge", charge, card)')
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
        return self.keep(answer.body["step"])

    def keep(self, step: dict[str, Any]) -> dict[str, Any]:
        self._kept[step["name"], step["key"]] = step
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
