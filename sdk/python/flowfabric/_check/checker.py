"""Selects the runs to check, and replays each within the time limit."""

import collections
import concurrent.futures
import contextlib
import ctypes
import dataclasses
import threading
from typing import Any

from .._client.schedules import check_string, task_name_of
from .._definition.limits import check_count
from .._definition.registry import Tasks
from .._transport.client import Client
from ..check_result import CheckResult
from ..errors import BadValue, DecryptionFailed, RunNotFound, TaskEnded
from ..handler import Handler
from ..run import Run
from ..runtime.machine.ending import release
from ..runtime.machine.history import Fields
from .histories import count_other_runs, list_open_runs, read_run
from .replayer import Replayer
from .verdicts import result_of

TIME_LIMIT_S: float = 10
MAX_REREADS = 3


class Checker:
    is_cut_short = False

    def __init__(self, client: Client, tasks: Tasks) -> None:
        self.undefined: collections.Counter[str] = collections.Counter()  # the runs that were left out, by task
        self.client = client
        self._tasks = tasks
        self._replayer = Replayer(self.client)

    def check(self, task: object, run: object, limit: int) -> list[CheckResult]:
        check_count(limit, "limit", 1000)
        if name := task_name_of(task):
            self.find_task(name)
        try:
            if run is None:
                return self._check_open_runs(name, limit)
            return [self._check_run(self.read(run, name), is_named=True)]
        finally:
            self._replayer.close()

    def count_unstarted_runs(self) -> None:
        """Completes `undefined`, because a run that has not started has no history to list."""
        for name, count in count_other_runs(self.client, self._tasks):
            self.undefined[name] = max(self.undefined[name], count)

    def read(self, run: object, task: str | None) -> Fields:
        return read_run(self.client, run.id if isinstance(run, Run) else check_string(run, "run"), task)

    def find_task(self, name: str) -> Handler[..., Any]:
        if name not in self._tasks:
            raise BadValue("task", f"this app does not define the task {name!r}", "use the app that defines it")
        return self._tasks[name]

    def _check_open_runs(self, task: str | None, limit: int) -> list[CheckResult]:
        results: list[CheckResult] = []
        for stored in list_open_runs(self.client, task):
            if stored.get("task", "") not in self._tasks:
                self.undefined[stored.get("task", "")] += 1
            elif len(results) == limit:
                self.is_cut_short = True
                break
            else:
                with contextlib.suppress(RunNotFound):  # it was deleted after it was listed
                    results.append(self._check_run(self.read(stored["run"], None) if "more" in stored else stored))
        return results

    def _check_run(self, stored: Fields, is_named: bool = False) -> CheckResult:
        """A read can miss a step that finishes meanwhile, so a finding counts only if the run has not moved on."""
        result = self._replay(stored, is_named)
        for _ in range(MAX_REREADS):
            if result.verdict == "ok":
                break
            previous, stored = stored, self.read(stored["run"], None)
            if progress_of(stored) == progress_of(previous):
                break
            result = self._replay(stored, is_named)
        return dataclasses.replace(result, message=self._describe_queue(stored)) if result.verdict == "ok" else result

    def _describe_queue(self, stored: Fields) -> str:
        """Doesn't affect the verdict, because a worker can be given other queues."""
        queue = stored.get("queue")
        if not stored.get("names_queue") or any(task.definition.queue == queue for task in self._tasks.values()):
            return ""
        return f'the run stays in the queue "{queue}", which no task of this code uses; keep a worker on that queue'

    def _replay(self, stored: Fields, is_named: bool) -> CheckResult:
        task, replayer = self.find_task(stored.get("task", "")), self._replayer
        try:
            replay, threads = replayer.prepare(stored), list[int]()
        except DecryptionFailed as problem:
            return CheckResult(stored["run"], task.name, "undecodable", None, str(problem))
        done: concurrent.futures.Future[None] = concurrent.futures.Future()

        def call_function() -> None:
            threads.append(threading.get_ident())
            try:
                # The function of a task without steps is its side effect, which a check must not repeat unasked.
                replayer.run(task, replay, only_input=not replay.steps and not is_named)
            except BaseException as problem:
                done.set_exception(problem)
            else:
                done.set_result(None)

        replayer.pool.run(call_function)
        with contextlib.suppress(concurrent.futures.TimeoutError):
            done.result(TIME_LIMIT_S)
            return result_of(replay)
        release([replay])
        if threads and not concurrent.futures.wait([done], 0.1).done:
            interrupt(threads[0])
        replayer.close()
        self._replayer = Replayer(self.client)
        return CheckResult(replay.run_id, task.name, "raises", None, f"the code takes over {TIME_LIMIT_S:g} s")


def progress_of(stored: Fields) -> object:
    history = stored.get("history", {})
    return history.get("id"), history.get("last"), len(history.get("steps", ())), stored.get("error_type")


def interrupt(thread_id: int) -> None:
    """Ends an endless loop, which would slow down all later replays. A blocking call cannot be interrupted."""
    if api := getattr(ctypes, "pythonapi", None):
        api.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread_id), ctypes.py_object(TaskEnded))
