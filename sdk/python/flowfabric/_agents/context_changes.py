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
import operator
import weakref
import zlib
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from .. import AsyncTask, BadValue, annotate_failure
from .conversations import Conversation, watching_conversations
from .plain_objects import rejecting_changes
from .steps import async_task, fail_run
from .typed_values import decode, encode, fields_of, is_record, set_field

SEQUENCES = (list, tuple, deque, set)
MISSING = object()
EMPTY: dict[Any, Any] = {}  # the members of every empty list or dict, which most fields of a message are

locks: weakref.WeakKeyDictionary[AsyncTask, dict[int, asyncio.Lock]] = weakref.WeakKeyDictionary()


class Traits(NamedTuple):
    """How a snapshot treats the instances of a class."""

    is_scalar: bool
    is_tracked: bool
    is_mutable: bool
    read_members: Callable[[Any], dict[Any, Any]]


@functools.lru_cache(maxsize=1024)
def traits_of(kind: type) -> Traits:
    """A long conversation has thousands of objects but few classes, and every step inspects all of its objects."""
    if issubclass(kind, dict):
        return Traits(False, True, True, dict)
    if issubclass(kind, SEQUENCES):
        return Traits(False, True, not issubclass(kind, tuple), read_items)
    is_frozen = getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)
    is_client = not is_record(kind) and (hasattr(kind, "close") or hasattr(kind, "aclose"))  # as the whole context
    return Traits(
        is_scalar=issubclass(kind, str | int | float),
        is_tracked=is_record(kind),
        is_mutable=kind.__module__ != "builtins" and not (is_frozen or is_frozen_model(kind)),
        read_members=read_public_fields if is_client else fields_of,
    )


def is_frozen_model(kind: type) -> bool:
    config = getattr(kind, "model_config", None)
    return isinstance(config, dict) and bool(config.get("frozen"))


def read_items(sequence: Any) -> dict[Any, Any]:
    return dict(enumerate(sequence))


def read_public_fields(client: Any) -> dict[Any, Any]:
    return {name: value for name, value in fields_of(client).items() if not name.startswith("_")}


def traits_of_holder(holder: Any) -> Traits:
    """The context itself can be a proxy for a collection."""
    kind: type = type(holder)
    traits = traits_of(kind)
    return traits_of(holder.__class__) if not traits.is_tracked and isinstance(holder, (dict, *SEQUENCES)) else traits


def members_of(holder: Any) -> dict[Any, Any]:
    return traits_of_holder(holder).read_members(holder)


def is_mutable(holder: Any) -> bool:
    return traits_of_holder(holder).is_mutable


def has_same_members(old: dict[Any, Any], new: dict[Any, Any]) -> bool:
    return all(map(operator.is_, old.values(), new.values(), strict=False)) and list(old) == list(new)


def difference(holder: Any, old: dict[Any, Any], new: dict[Any, Any]) -> dict[str, Any]:
    if has_same_members(old, new):
        return {}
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
        paths = self.paths
        pending = deque([(context, traits_of_holder(context))])
        while pending:
            holder, traits = pending.popleft()
            members = traits.read_members(holder)
            if traits.is_mutable:
                self.mutable.append((holder, members))
            if not members or isinstance(holder, set):
                continue
            path = paths[id(holder)]
            for key, member in members.items():
                kind: type = type(member)  # `isinstance` would load a lazy object
                if member is None or kind is str or id(member) in paths:
                    continue
                if (kind is dict or kind is list) and not member:
                    self.mutable.append((member, EMPTY))
                elif (traits := traits_of(kind)).is_scalar:
                    continue
                elif traits.is_tracked:
                    pending.append((member, traits))
                else:
                    self.untracked.append(member)
                paths[id(member)] = [*path, key]

    def possibly_changed(self) -> list[tuple[Any, dict[Any, Any]]]:
        return [entry for entry in self.mutable if entry[1] is not EMPTY or entry[0]]

    def changed(self) -> list[Any]:
        return [holder for holder, old in self.possibly_changed() if difference(holder, old, members_of(holder))]

    def changes(self) -> list[dict[str, Any]]:
        lengths = {id(holder): len(old) for holder, old in self.mutable}
        return [
            {"path": self.paths[id(holder)], **change, "before": checksum(change, old, lengths)}
            for holder, old in self.mutable
            if (change := difference(holder, old, members_of(holder)))
        ]

    def roll_back(self) -> None:
        for holder, old in self.possibly_changed():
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
