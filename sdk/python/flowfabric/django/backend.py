"""The class that the TASKS setting names."""

import dataclasses
import datetime
import functools
import json
import re
import secrets
import time
import weakref
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from django.db import DEFAULT_DB_ALIAS, connections
from django.db.backends.base.base import BaseDatabaseWrapper

from .. import App, Run, RunNotFound
from .._client.recording import UNSENT_ID, as_part_of_call, current_recorder
from .frameworks import Framework, default_framework, framework_of_backend, framework_of_task
from .project import get_project
from .results import Enqueued, build_result, import_task, to_timestamp

if TYPE_CHECKING:
    from django_tasks.backends.base import BaseTaskBackend
else:
    BaseTaskBackend = default_framework().base_backend

PRIORITY_OFFSET = 100  # Django's priorities start at -100, and FlowFabric's at 0
RESULT_ID = re.compile(r"[\w.-]{1,64}", re.ASCII)
ID_TAG = "django.id"  # the key expires after a day, but a tag finds the run for as long as it is stored
IN_TRANSACTION = "tx"  # starts the ID of a result whose run is created after a commit
CREATION_WAIT_S = 2.0


class AfterCommit:
    """An `on_commit` callback. Django drops it after a commit or rollback, which removes it from `uncommitted`."""

    def __init__(self, signal: Any, sender: type, result: Any) -> None:
        self.result = result
        self._send = functools.partial(signal.send, sender, task_result=result)

    def __call__(self) -> None:
        uncommitted.pop(self.result.id, None)
        self._send()


uncommitted: weakref.WeakValueDictionary[str, AfterCommit] = weakref.WeakValueDictionary()


class FlowFabricBackend(BaseTaskBackend):
    """Stores each enqueued task as a FlowFabric run."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        self._project = get_project(alias, self.options)

    @property
    def app(self) -> App:
        """The `App` that holds the runs. Use it to cancel, retry or list them."""
        return self._project.app

    @property
    def task_class(self) -> Any:  # type: ignore[override]
        return self._framework.base.Task

    @functools.cached_property
    def _framework(self) -> Framework:
        return framework_of_backend(self, self.alias)

    def validate_task(self, task: Any) -> None:
        framework = framework_of_task(task) or self._framework
        if not isinstance(task.run_after, datetime.datetime | None):  # Django's own check raises AttributeError
            raise framework.invalid_task(
                f"run_after must be a datetime, not {task.run_after!r}. For a delay, add it to timezone.now()."
            )
        framework.base_backend.validate_task(self, task)

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        self.validate_task(task)
        try:
            _, framework = import_task(task.module_path)
        except ImportError as error:
            raise self._framework.invalid_task(f"A worker could not import this task. {error}") from error
        enqueued = Enqueued(
            path=task.module_path,
            args=framework.normalize_json(args),
            kwargs=framework.normalize_json(kwargs),
            priority=int(task.priority),
            queue_name=task.queue_name,
            run_after=to_timestamp(task.run_after) if task.run_after else None,
            enqueued_at=time.time(),
        )
        if (recorder := current_recorder()) is None:
            return self._submit(task, framework, enqueued)
        calls = [(f"enqueue {enqueued.path}", None, json.dumps([enqueued.args, enqueued.kwargs]))]
        after = recorder.position()
        if recorded := recorder.match(calls, [UNSENT_ID, enqueued.enqueued_at]):
            result_id, enqueued_at = recorded[0]
            return build_result(self.alias, result_id, dataclasses.replace(enqueued, enqueued_at=enqueued_at), "READY")
        with as_part_of_call():
            result = self._submit(task, framework, enqueued)
        remember = functools.partial(recorder.remember, calls, [[result.id, enqueued.enqueued_at]], after)
        if connection := find_open_transaction():  # after a rollback, a replay must enqueue the task again
            connection.on_commit(remember)
        else:
            remember()
        return result

    def _submit(self, task: Any, framework: Framework, enqueued: Enqueued) -> Any:
        now, connection = time.time(), find_open_transaction()
        result_id = (IN_TRANSACTION if connection else "") + secrets.token_hex(16)
        result = build_result(self.alias, result_id, enqueued, "READY")
        handler = self._project.handler_for(enqueued.path).options(
            key=result_id,
            tags={ID_TAG: result_id},
            queue=task.queue_name,
            priority=int(task.priority) + PRIORITY_OFFSET,
            delay=enqueued.run_after - now + 0.001 if enqueued.run_after and enqueued.run_after > now else None,
            transaction=connection,
        )
        handler.submit(**vars(enqueued))
        after_commit = AfterCommit(framework.signals.task_enqueued, type(self), result)
        if connection:
            uncommitted[result_id] = after_commit
            connection.on_commit(after_commit)
        else:
            after_commit()
        return result

    def get_result(self, result_id: str) -> Any:
        result_id = str(result_id)
        if pending := uncommitted.get(result_id):
            return dataclasses.replace(pending.result, errors=[], worker_ids=[])
        run = self._find_run(result_id) if RESULT_ID.fullmatch(result_id) else None
        try:
            result = run and self._project.read_result(run, run.snapshot or run.describe())
        except RunNotFound:  # its retention has just ended
            result = None
        if result is None:
            raise self._framework.result_does_not_exist(result_id)
        return result

    def create_worker_app(self) -> App:
        """Imports the project's tasks, and returns the `App` that can run all of them."""
        self._project.define_all_tasks()
        return self.app

    def _find_run(self, result_id: str) -> Run[Any] | None:
        if "." in result_id:  # a run that was submitted without a key, such as from the console
            try:
                return self.app.find(result_id)
            except RunNotFound:
                return None
        deadline = time.monotonic() + (CREATION_WAIT_S if result_id.startswith(IN_TRANSACTION) else 0)
        while True:
            run = next(self.app.runs(tags={ID_TAG: result_id}, limit=1), None)
            if run or time.monotonic() >= deadline:
                return run
            time.sleep(0.05)


def find_open_transaction() -> BaseDatabaseWrapper | None:
    """Prefers the default database if several are in an atomic block."""
    in_transaction = [one for one in connections.all(initialized_only=True) if one.in_atomic_block]
    return min(in_transaction, key=lambda one: one.alias != DEFAULT_DB_ALIAS, default=None)
