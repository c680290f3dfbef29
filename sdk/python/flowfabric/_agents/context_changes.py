"""Saves what a step changes in an agent's context object, and repeats those changes when the step is skipped.

The object itself is tracked, and so are the collections, dataclasses and Pydantic models in it. Other objects, such as
clients, are not saved. Only changes are stored, so credentials in the context stay out of the store.
"""

import asyncio
import functools
import math
import weakref
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any

from .. import AsyncTask, BadValue, annotate_failure
from .plain_objects import rejecting_changes
from .steps import async_task
from .typed_values import decode, encode, fields_of, is_record, set_field

SEQUENCES = (list, tuple, deque, set)
MISSING = object()

locks: weakref.WeakKeyDictionary[AsyncTask, dict[int, asyncio.Lock]] = weakref.WeakKeyDictionary()


def members_of(holder: Any) -> dict[Any, Any]:
    if isinstance(holder, dict):
        return dict(holder)
    if isinstance(holder, SEQUENCES):
        return dict(enumerate(holder))
    kind = type(holder)
    is_client = not is_record(kind) and (hasattr(kind, "close") or hasattr(kind, "aclose"))  # as the whole context
    return {name: value for name, value in fields_of(holder).items() if not (is_client and name.startswith("_"))}


def is_mutable(holder: Any) -> bool:
    if isinstance(holder, (dict, *SEQUENCES)):
        return not isinstance(holder, tuple)
    kind = type(holder)
    is_frozen = getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)
    return kind.__module__ != "builtins" and not (is_frozen or getattr(kind, "model_config", {}).get("frozen"))


def difference(holder: Any, old: dict[Any, Any], new: dict[Any, Any]) -> dict[str, Any]:
    changed = [key for key, value in new.items() if old.get(key, MISSING) is not value]
    removed = [key for key in old if key not in new]
    if not (changed or removed):
        return {}
    if isinstance(holder, SEQUENCES):
        start = 0 if isinstance(holder, set) else min(changed + removed)
        return {"start": start, "items": list(new.values())[start:]}
    return {"set": {key: new[key] for key in changed}, "removed": removed}


def apply_difference(holder: Any, change: dict[str, Any]) -> None:
    if "items" in change:
        items = list(holder)[: change["start"]] + change["items"]
        holder.clear()
        (holder.update if isinstance(holder, set) else holder.extend)(items)
    elif isinstance(holder, dict):
        for key in change["removed"]:
            holder.pop(key, None)
        for key, value in change["set"].items():
            holder[key] = value
    else:
        for name in fields_of(holder).keys() & change["removed"]:
            delattr(holder, name)
        for name, value in change["set"].items():
            set_field(holder, name, value)


class Snapshot:
    def __init__(self, context: Any, max_members: float = math.inf) -> None:
        self.paths: dict[int, list[Any]] = {id(context): []}
        self.mutable: list[tuple[Any, dict[Any, Any]]] = []
        self.untracked: list[object] = []
        pending = deque([context])
        while pending:
            holder = pending.popleft()
            members = members_of(holder)
            if (max_members := max_members - len(members)) < 0:
                break
            if is_mutable(holder):
                self.mutable.append((holder, members))
            for key, member in () if isinstance(holder, set) else members.items():
                kind = type(member)  # `isinstance` would load a lazy object
                if member is not None and not issubclass(kind, str | int | float) and id(member) not in self.paths:
                    self.paths[id(member)] = [*self.paths[id(holder)], key]
                    if issubclass(kind, (dict, *SEQUENCES)) or is_record(kind):
                        pending.append(member)
                    else:
                        self.untracked.append(member)

    def changes(self) -> list[dict[str, Any]]:
        found = ((holder, difference(holder, old, members_of(holder))) for holder, old in self.mutable)
        return [{"path": self.paths[id(holder)], **change} for holder, change in found if change]

    def roll_back(self) -> None:
        for holder, old in self.mutable:
            if change := difference(holder, members_of(holder), old):
                apply_difference(holder, change)


class ContextChanges:
    """Serves one step. Call `record` inside the step, and `restore` with the step's result."""

    def __init__(self, context: Any) -> None:
        self._context = context
        self._was_recorded = False

    async def record(self, execute: Callable[[], Awaitable[dict[str, Any]]]) -> dict[str, Any]:
        """Steps that share a mutable context take turns, or each would save a part of the other's changes."""
        if not is_mutable(self._context) and not (snapshot := Snapshot(self._context)).mutable:
            with rejecting_changes(snapshot.untracked):
                return await execute()
        async with locks.setdefault(async_task(), {}).setdefault(id(self._context), asyncio.Lock()):
            snapshot = Snapshot(self._context)
            try:
                with rejecting_changes(snapshot.untracked):
                    saved = await execute()
                try:
                    changes = encode(snapshot.changes(), "the agent's context", snapshot.paths)
                except BadValue as error:
                    raise annotate_failure(error, retryable=False) from None
            except BaseException:
                snapshot.roll_back()  # a later invocation would not see the changes of a failed attempt either
                raise
        self._was_recorded = True
        return {**saved, "context": changes} if changes else saved

    def restore(self, saved: dict[str, Any]) -> None:
        if self._was_recorded:
            return
        changes = decode(saved.get("context", []), self._resolve)
        for holder, change in [(self._resolve(change["path"]), change) for change in changes]:  # before any path moves
            apply_difference(holder, change)

    def _resolve(self, path: list[Any]) -> Any:
        try:
            return functools.reduce(lambda holder, key: members_of(holder)[key], path, self._context)
        except KeyError:
            advice = "create the same context in every invocation, and load its data in a step"
            raise BadValue("the agent's context", f"a saved step changed {path}, which is missing", advice) from None
