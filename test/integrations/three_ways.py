"""Runs a task function undisturbed, suspended after every step, and with its worker killed after every step.

    outcome = run_three_ways(converse)
    assert (outcome.result, outcome.effects) == ("Done.", ["refund 7"])

Workers are forked from the test, so a library is imported only once. Their memory is lost, so report effects with
`record`, keep files in `folder()`, and let a fake model choose its response from its input instead of counting calls.
"""

import contextlib
import dataclasses
import inspect
import json
import os
import signal
import tempfile
import time
import traceback
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any
from unittest import mock

from flowfabric import App, AsyncTask, Run, RunFailed, Task, TestApp
from flowfabric._definition.definition import Definition

TIMEOUT_S = 120
PAUSE = "pause after"
current: dict[str, Any] = {}


@dataclasses.dataclass
class Outcome:
    result: Any = None
    error: str | None = None
    effects: list[Any] = dataclasses.field(default_factory=list)  # sorted, because tools run in parallel
    questions: list[str] = dataclasses.field(default_factory=list)  # sorted
    steps: list[tuple[str, str]] = dataclasses.field(default_factory=list)  # sorted names and keys
    stream: list[Any] = dataclasses.field(default_factory=list)  # without the items that a reset has discarded


def folder() -> Path:
    """A directory that the workers of one run share."""
    return current["folder"]


def record(effect: Any) -> None:
    with (folder() / "effects").open("a") as ledger:
        ledger.write(json.dumps(effect) + "\n")


def crash_once() -> None:
    """Kills the worker in the middle of a step, in the run whose workers are killed."""
    if current["way"] == "killed" and not (folder() / "crashed").exists():
        (folder() / "crashed").touch()
        os.kill(os.getpid(), signal.SIGKILL)


def request_cancellation() -> None:
    """Cancels the run gracefully from one of its steps."""
    current["run"].cancel(ask=True)


def approve(run: Run, approval: Any) -> None:
    run.approve(approval.name)


def reject(run: Run, approval: Any) -> None:
    run.reject(approval.name)


def run_three_ways(function: Callable, *, answer: Callable | None = approve, **task_options: Any) -> Outcome:
    """Checks that the outcomes are equal. With `answer=None`, approvals time out."""
    expected = run_one_way("undisturbed", function, answer=answer, **task_options)
    for way in "suspended", "killed":
        outcome = run_one_way(way, function, answer=answer, **task_options)
        assert outcome == expected, f"\nundisturbed: {expected}\n{way}: {outcome}"
    return expected


def run_one_way(way: str, function: Callable, *, answer: Callable | None = approve, **task_options: Any) -> Outcome:
    app = App("never-opened.db")
    with tempfile.TemporaryDirectory() as path, TestApp(app) as test:
        current.update(way=way, folder=Path(path))
        (folder() / "effects").touch()
        run, questions, kills = submit(test, task_options), {}, 0
        current.update(run=run)
        worker = fork_worker(app, test, function, task_options)
        deadline = time.monotonic() + TIMEOUT_S
        try:
            while (described := run.describe()).status not in ("completed", "failed"):
                assert time.monotonic() < deadline, f"the {way} run is stuck: {described}"
                if ended := os.waitid(os.P_PID, worker, os.WEXITED | os.WNOHANG):
                    assert (way, ended.si_status) == ("killed", signal.SIGKILL), "the worker failed"
                    kills += 1
                    move_clock(test, test.now + timedelta(hours=1))
                    worker = fork_worker(app, test, function, task_options)
                elif described.status not in ("queued", "running"):
                    unanswered = [one for one in described.approvals if (one.name, one.key) not in questions]
                    for approval in unanswered:
                        questions[approval.name, approval.key] = approval.question
                        if answer:
                            answer(run, approval)
                    if not unanswered:
                        due = [step.due_at for step in run.steps() if step.due_at and not step.finished_at]
                        move_clock(test, min(due, default=test.now + timedelta(seconds=1)))
                time.sleep(0.02)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(worker, signal.SIGKILL)
                os.waitpid(worker, 0)
        if way != "undisturbed" and described.status == "completed":
            assert kills or any(step.name.startswith(PAUSE) for step in run.steps()), f"the run was never {way}"
        return read_outcome(run, sorted(questions.values()))


def submit(test: TestApp, task_options: dict[str, Any]) -> Run:
    """The default policy would fail the run at its sixth crash. A task of `test` would start a worker here."""
    client, policy = App("never-opened.db"), Definition.policy
    client.client = test.client
    with mock.patch.object(Definition, "policy", lambda self: policy(self) | {"max_reclaim_count": 100}):
        return client.task(name="idiom", **task_options)(lambda task: None).submit()


def move_clock(test: TestApp, to: datetime) -> None:
    """`test.advance` would wait for the killed worker."""
    test.client.call("advance_clock", to=round(max(to, test.now).timestamp() * 1000), has_wait_ms=True, wait_ms=0)


def read_outcome(run: Run, questions: list[str]) -> Outcome:
    outcome = Outcome(questions=questions)
    try:
        outcome.result = run.result()
    except RunFailed as failure:
        outcome.error = f"{failure.error_type}: {failure.message}"
    outcome.effects = [json.loads(line) for line in sorted((folder() / "effects").read_text().splitlines())]
    outcome.steps = sorted((step.name, step.key) for step in run.steps() if not step.name.startswith(PAUSE))
    items = []
    for item in run.stream():
        if item.reset:
            items = [old for old in items if (old.step, old.key) != (item.step, item.key) or old.id < item.discard_from]
        else:
            items.append(item)
    outcome.stream = [item.value for item in items]
    return outcome


def fork_worker(app: App, test: TestApp, function: Callable, task_options: dict[str, Any]) -> int:
    if pid := os.fork():
        return pid

    async def async_idiom(task):
        return await function(task)

    def sync_idiom(task):
        return function(task)

    try:
        disturb_steps(current["way"])
        idiom = async_idiom if inspect.iscoroutinefunction(function) else sync_idiom
        app.task(name="idiom", **task_options)(idiom)
        test.connect()  # starts the worker
        time.sleep(TIMEOUT_S)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


def disturb_steps(way: str) -> None:
    """A worker is killed only when no step is in progress, so that no effect may be repeated."""
    async_step, sync_step, in_progress = AsyncTask.step, Task.step, set()

    @contextlib.contextmanager
    def killing_afterwards(task, name):
        step_id = name, task._options.key
        saved = task._calls.session.invocation.history.steps.get(step_id)
        if is_new := not (saved and saved.seq):
            in_progress.add(step_id)
        try:
            yield
        finally:
            in_progress.discard(step_id)
        if way == "killed" and is_new and not in_progress:
            os.kill(os.getpid(), signal.SIGKILL)

    async def disturbed_async_step(task, name, /, *args, **kwargs):
        with killing_afterwards(task, name):
            result = await async_step(task, name, *args, **kwargs)
        if way == "suspended":
            await task.sleep(f"{PAUSE} {name[-100:]}", "1h")
        return result

    def disturbed_sync_step(task, name, /, *args, **kwargs):
        with killing_afterwards(task, name):
            result = sync_step(task, name, *args, **kwargs)
        if way == "suspended":
            task.sleep(f"{PAUSE} {name[-100:]}", "1h")
        return result

    AsyncTask.step, Task.step = disturbed_async_step, disturbed_sync_step
