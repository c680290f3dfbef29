"""Saves what a step changes in an agent's context object, and repeats those changes when the step is skipped.

The object itself is tracked, and so are the collections, dataclasses and Pydantic models in it. Other objects, such as
clients, are not saved. Only changes are stored, so credentials in the context stay out of the store.

Hooks run again and repeat their own changes, so those must keep their order among the saved ones. The adapters ensure
that within a conversation. A change is rejected if it is concurrent with other hooks, or if a resumed run would apply
it to other values than the step saw.
"""

import asyncio
import functools
import numbers
import weakref
import zlib
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any

from .. import AsyncTask, BadValue, annotate_failure
from .conversations import Conversation, watching_conversations
from .plain_objects import rejecting_changes
from .steps import async_task, fail_run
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


def checksum(change: dict[str, Any], old: dict[Any, Any], lengths: dict[int, int]) -> int:
    """Covers the numbers, strings and lengths that a change overwrites. `lengths` has earlier ones, by `id`."""

    def summarize(value: Any) -> Any:
        if issubclass(type(value), (dict, *SEQUENCES)):
            return lengths.get(id(value), len(value))
        return value if issubclass(type(value), str | numbers.Number) else None

    keys = range(change["start"], len(old)) if "items" in change else [*change["set"], *change["removed"]]
    summaries = sorted(ascii(summarize(old.get(key))) for key in keys)  # a set's order differs between processes
    return zlib.crc32(repr([len(old) if "items" in change else None, summaries]).encode())


class Snapshot:
    def __init__(self, context: Any) -> None:
        self.paths: dict[int, list[Any]] = {id(context): []}
        self.mutable: list[tuple[Any, dict[Any, Any]]] = []
        self.untracked: list[object] = []
        pending = deque([context])
        while pending:
            holder = pending.popleft()
            members = members_of(holder)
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

    def changed(self) -> list[Any]:
        return [holder for holder, old in self.mutable if difference(holder, old, members_of(holder))]

    def changes(self) -> list[dict[str, Any]]:
        lengths = {id(holder): len(old) for holder, old in self.mutable}
        return [
            {"path": self.paths[id(holder)], **change, "before": checksum(change, old, lengths)}
            for holder, old in self.mutable
            if (change := difference(holder, old, members_of(holder)))
        ]

    def roll_back(self) -> None:
        for holder, old in self.mutable:
            if change := difference(holder, members_of(holder), old):
                apply_difference(holder, change)


def are_shared_with_hooks(holders: list[Any], conversations: list[Conversation]) -> bool:
    """A conversation that a tool has started is not concurrent with that tool's own conversation."""
    ids = set(map(id, holders))
    by_caller: dict[str, Conversation] = {}
    for conversation in conversations if len(conversations) > 1 else ():
        if not ids.isdisjoint(Snapshot(conversation.context).paths):
            other = by_caller.setdefault(conversation.caller, conversation)
            if other is not conversation and (other.may_have_hooks or conversation.may_have_hooks):
                return True
    return False


def describe_change(change: dict[str, Any]) -> str:
    return ".".join(map(str, ["context", *change["path"], *list(change.get("set", ()))[:1]]))


class ContextChanges:
    """Serves one step. Call `record` inside the step, and `restore` with the step's result."""

    def __init__(self, context: Any, has_parallel_nodes: Callable[[], bool] = lambda: False) -> None:
        self._context = context
        self._has_parallel_nodes = has_parallel_nodes
        self._was_recorded = False

    async def record(self, execute: Callable[[], Awaitable[dict[str, Any]]]) -> dict[str, Any]:
        """Steps that share a mutable context take turns, or each would save a part of the other's changes."""
        if not is_mutable(self._context) and not (snapshot := Snapshot(self._context)).mutable:
            with rejecting_changes(snapshot.untracked):
                return await execute()
        async with locks.setdefault(async_task(), {}).setdefault(id(self._context), asyncio.Lock()):
            snapshot = Snapshot(self._context)
            try:
                with rejecting_changes(snapshot.untracked), watching_conversations() as conversations:
                    try:
                        saved = await execute()
                    except Exception:
                        self._reject_concurrent_changes(snapshot, conversations)  # a rollback would undo a hook's
                        raise
                self._reject_concurrent_changes(snapshot, conversations)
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
        targets = [(self._resolve(change["path"]), change) for change in changes]  # before any path moves
        for holder, change in targets:
            if change["before"] != checksum(change, members_of(holder), {}):
                raise fail_run(
                    f"A saved step changed {describe_change(change)}, but started from other values than the resumed "
                    "run has. Create the context inside the task, with the same values in every invocation, and "
                    "don't change it from concurrent code."
                )
        for holder, change in targets:
            apply_difference(holder, change)

    def _reject_concurrent_changes(self, snapshot: Snapshot, conversations: list[Conversation]) -> None:
        changed = snapshot.changed()
        if changed and (self._has_parallel_nodes() or are_shared_with_hooks(changed, conversations)):
            raise fail_run(
                f"{describe_change(snapshot.changes()[0])} changed while concurrent conversations or nodes shared it, "
                "so a resumed run could lose or repeat a change. Run them one at a time, give each conversation its "
                "own context, or return a state update from each node."
            )

    def _resolve(self, path: list[Any]) -> Any:
        try:
            return functools.reduce(lambda holder, key: members_of(holder)[key], path, self._context)
        except KeyError:
            advice = "create the same context in every invocation, and load its data in a step"
            raise BadValue("the agent's context", f"a saved step changed {path}, which is missing", advice) from None
