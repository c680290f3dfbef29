"""Stores a task's state with its run, so that a successful task needs no extra write. reader.py finds it again."""

import functools
from collections.abc import Iterable
from typing import Any

from celery import states
from celery.backends.base import BaseBackend
from celery.result import result_from_tuple

from ..delivery import delivery_from
from ..payloads import hides_arguments, pack, unpack
from ..store import DAY_S, ID_TAG, SCHEME, Store, store_of
from . import chords
from .large_values import shrink
from .reader import StateReader
from .waiting import await_tasks

GROUP_TAG = "celery.group"
FOLLOW_UPS = ("chord", "chain", "callbacks", "errbacks")  # attributes of a request
FOREVER_S = 3650 * DAY_S
MIN_FAILURE_RETENTION_S = 14 * DAY_S


class Backend(BaseBackend):
    supports_autoexpire = True
    supports_failure_expires = True
    supports_native_join = True

    @functools.cached_property
    def store(self) -> Store:
        return store_of(self.app)

    @property
    def retention_s(self) -> float:
        return float(self.expires or FOREVER_S)

    @property
    def failure_retention_s(self) -> float:
        if (chosen := self.app.conf.get("result_failure_expires")) is not None:
            return float(self.prepare_expires(chosen) or FOREVER_S)
        return max(self.retention_s, MIN_FAILURE_RETENTION_S)

    def as_uri(self, include_password: bool = False) -> str:
        return SCHEME

    # ---- task states ----

    def _store_result(
        self, task_id: str, result: Any, state: str, traceback: Any = None, request: Any = None, **_options: Any
    ) -> Any:
        meta = self._get_result_meta(result, state, traceback, request) | {"task_id": task_id}
        is_hidden = "args" in meta and hides_arguments(getattr(request, "properties", None))  # with result_extended
        packed, delivery = pack(meta, self.serializer, is_hidden=is_hidden), delivery_from(self.store)
        if not (delivery and delivery.has_id(task_id)):
            self.store.write_record(ID_TAG, task_id, packed, self.retention_s)
            return result
        delivery.state = packed
        # A successor may read this state before the run has completed, and a crash in a hook must not call an errback.
        if delivery.expose_state and (state != states.SUCCESS or any(map(delivery.request.get, FOLLOW_UPS))):
            delivery.expose_state(shrink(self.store, packed, max(self.retention_s, self.failure_retention_s)))
        return result

    def _get_task_meta_for(self, task_id: str) -> Any:
        if not task_id:
            raise ValueError(f"task_id must not be empty, got {task_id!r}")
        return self.meta_from_decoded(StateReader(self, task_id).read())

    def _forget(self, task_id: str) -> None:
        self.store.sent.pop(task_id, None)
        self.store.write_record(ID_TAG, task_id, None, max(self.retention_s, self.failure_retention_s))

    # ---- waiting ----

    def get_many(self, task_ids: Iterable[str], *args: Any, **options: Any) -> Any:
        return await_tasks(self, task_ids, *args, **options)

    def wait_for(self, task_id: str, *args: Any, **options: Any) -> Any:
        self._ensure_not_eager()
        return next(await_tasks(self, [task_id], *args, **options))[1]

    def wait_for_pending(
        self, result: Any, *args: Any, callback: Any = None, propagate: bool = True, **options: Any
    ) -> Any:
        """The base class rejects `on_message`."""
        result._maybe_set_cache(self.wait_for(result.id, *args, **options))
        return result.maybe_throw(propagate=propagate, callback=callback)

    # ---- groups and chords ----

    def _save_group(self, group_id: str, result: Any) -> Any:
        self.store.write_record(GROUP_TAG, group_id, pack({"result": result.as_tuple()}), self.retention_s)
        return result

    def _restore_group(self, group_id: str) -> Any:
        saved = self.store.find_record(GROUP_TAG, group_id)
        return saved and {"result": result_from_tuple(unpack(saved)["result"], self.app)}

    def _delete_group(self, group_id: str) -> None:
        self.store.write_record(GROUP_TAG, group_id, None, self.retention_s)

    def apply_chord(self, header_result_args: Any, body: Any, **_options: Any) -> None:
        chords.save_nesting(self.store, *header_result_args)

    def set_chord_size(self, group_id: str, chord_size: int) -> None:
        chords.save_size(self.store, group_id, chord_size)

    def add_to_chord(self, chord_id: str, result: Any) -> None:
        chords.add_member(self, self.app.current_task.request, result.id)

    def on_chord_part_return(self, request: Any, state: str, result: Any, **_options: Any) -> None:
        if request.id and request.group and request.chord:
            chords.report_member(self, request, state, result)
