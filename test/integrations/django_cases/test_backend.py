"""The backend as a Django project uses it."""

import asyncio
import contextlib
import datetime
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import flowfabric
import pytest
from conftest import WAIT_S, finish, wait_until
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.test import override_settings
from django.utils import timezone
from shop import elsewhere, exceptions, framework, lazy, signals, tasks

pytestmark = pytest.mark.usefixtures("worker")
backend = framework.default_task_backend
InvalidTask = getattr(exceptions, "InvalidTask", None) or exceptions.InvalidTaskError
Sent = Callable[[Any], list[tuple[Any, ...]]]


def with_options(**options: Any) -> Any:
    default = settings.TASKS["default"]
    return override_settings(TASKS={"default": {**default, "OPTIONS": {**default["OPTIONS"], **options}}})


def test_a_result(sent: Sent) -> None:
    result = tasks.echo.using(priority=-7).enqueue((1, None), "é\0", path="a keyword of the user")
    assert (result.status, result.attempts, result.started_at) == ("READY", 0, None)
    stored = tasks.echo.get_result(finish(result).id)
    assert stored.return_value == {"args": [[1, None], "é\0"], "kwargs": {"path": "a keyword of the user"}}
    assert (stored.task, stored.args, stored.kwargs) == (result.task, result.args, result.kwargs)
    assert (stored.status, stored.errors, stored.attempts) == (framework.TaskResultStatus.SUCCESSFUL, [], 1)
    assert stored.enqueued_at <= stored.started_at == stored.last_attempted_at
    assert timezone.is_aware(stored.finished_at)
    assert sorted(sent(result)) == [
        ("enqueued", "READY", 0, None),
        ("finished", "SUCCESSFUL", 1, None),
        ("started", "RUNNING", 1, None),
    ]
    assert backend.app.find(result.id).describe().task == "shop.tasks.echo"
    with pytest.raises(exceptions.TaskResultMismatch):
        tasks.fail.get_result(result.id)


def test_unknown_results() -> None:
    foreign = backend.app.remote("not-django").submit(user=7)
    for result_id in "missing", "", "a b\0", "x" * 999, 7, "7.550e8400-e29b-41d4-a716-446655440000", foreign.id:
        with pytest.raises(exceptions.TaskResultDoesNotExist):
            backend.get_result(result_id)


def test_async_tasks_and_callers() -> None:
    async def enqueue_and_read() -> None:
        result = await tasks.double.aenqueue(21)
        await asyncio.to_thread(finish, result)
        assert (await tasks.double.aget_result(result.id)).return_value == [42, result.id]

    asyncio.run(enqueue_and_read())


def test_priorities() -> None:
    priorities = [0, -100, 100, -1, 1, -99]
    results = [tasks.echo.using(priority=one, queue_name="ordered").enqueue("priority", one) for one in priorities]
    with backend.app.worker(queues=["ordered"], threads=1):
        for result in results:
            finish(result)
    assert [call[1] for call in tasks.calls if call[0] == "priority"] == [100, 1, 0, -1, -99, -100]


@pytest.mark.parametrize("use_tz", [True, False])
def test_run_after(use_tz: bool) -> None:
    with override_settings(USE_TZ=use_tz):
        now = timezone.now()
        past, soon, later = (
            tasks.echo.using(run_after=now + datetime.timedelta(seconds=seconds)).enqueue("delayed")
            for seconds in (-60, 0.5, 7200)
        )
        assert finish(past).status == "SUCCESSFUL"
        assert finish(soon).started_at >= soon.task.run_after
        stored = backend.get_result(later.id)
        assert (stored.status, stored.task.run_after) == ("READY", later.task.run_after)
        with pytest.raises(InvalidTask, match=r"must be a datetime, not datetime\.timedelta\(seconds=5\)"):
            tasks.echo.using(run_after=datetime.timedelta(seconds=5)).enqueue("delayed")
    assert backend.app.find(later.id).status == "scheduled"


def test_a_retry_that_succeeds(sent: Sent) -> None:
    result = finish(tasks.fail.enqueue(2))
    assert (result.return_value, result.attempts) == ([3, 2], 3)
    assert [error.exception_class for error in result.errors] == [tasks.OutOfStock] * 2
    assert result.errors[1].traceback.endswith("OutOfStock: attempt 2\n")
    assert result.started_at < result.last_attempted_at
    assert [(name, attempts) for name, _, attempts, _ in sent(result) if name != "enqueued"] == [
        ("started", 1),
        ("started", 2),
        ("started", 3),
        ("finished", 3),
    ]


def test_a_snooze_is_not_an_error() -> None:
    result = finish(tasks.snooze_and_fail.enqueue())
    assert (result.attempts, [error.exception_class for error in result.errors]) == (1, [tasks.OutOfStock])


def test_only_a_task_with_its_own_steps_records_its_calls(tmp_path: Path) -> None:
    options = with_options(STORE=tmp_path / "calls.db", STRICT=1, TASK_DEFAULTS={"retries": 1, "backoff": ["1ms"]})
    with options, backend.create_worker_app().worker(queues=["default"]):
        for name, has_step, count in ("job", False, 2), ("workflow", True, 1):
            result = finish(tasks.send_work.enqueue(has_step, name))
            assert finish(backend.get_result(result.return_value)).status == "SUCCESSFUL"
            sent = [run.input()["args"] for run in backend.app.runs(task=tasks.echo.module_path)]
            assert (sent.count([name]), sent.count([f"{name} in a transaction"])) == (count, 1)
            assert len(list(backend.app.runs(task=name))) == count


def test_a_failure_and_a_manual_retry(sent: Sent) -> None:
    result = finish(tasks.fail.enqueue(3))
    assert (result.status, result.attempts, len(result.errors)) == ("FAILED", 3, 3)
    wait_until(lambda: any(one[0] == "finished" for one in sent(result)))
    assert [one for one in sent(result) if one[0] == "finished"] == [("finished", "FAILED", 3, tasks.OutOfStock)]
    backend.app.find(result.id).retry()
    assert finish(result).return_value == [4, 3]


def test_a_permanent_error_is_not_retried() -> None:
    result = finish(tasks.fail.enqueue(1, permanently=True))
    assert (result.status, [error.exception_class for error in result.errors]) == ("FAILED", [flowfabric.NonRetryable])


def test_a_result_that_json_cannot_hold_does_not_fail_the_task() -> None:
    for how in "return an object", "return NaN":
        result = finish(tasks.misbehave.enqueue(how))
        assert (result.status, result.errors) == ("SUCCESSFUL", [])
        with pytest.raises(flowfabric.BadValue, match="was not saved"):
            str(result.return_value)


def test_a_timeout() -> None:
    try:
        result = finish(tasks.hang.enqueue())
    finally:
        tasks.released.set()
    assert (result.status, result.errors[-1].exception_class) == ("FAILED", flowfabric.RunExpired)


def test_tasks_that_misbehave(sent: Sent) -> None:
    for how, error in ("exit", SystemExit), ("return too much", flowfabric.BadValue):
        result = finish(tasks.misbehave.enqueue(how))
        assert (result.status, [one.exception_class for one in result.errors]) == ("FAILED", [error])
        assert all(status != "SUCCESSFUL" for _, status, _, _ in sent(result))


def test_the_size_of_a_result_includes_its_encryption(sent: Sent, monkeypatch: pytest.MonkeyPatch) -> None:
    def pad_result(_keys: object, text: str, **_options: object) -> str:
        return text + " " * (16 << 20) if text == "[1,0]" else text

    monkeypatch.setattr("flowfabric._encryption.keyring.Keyring.encrypt", pad_result)
    result = finish(tasks.fail.enqueue(0))
    assert result.status == "FAILED"
    assert all(status != "SUCCESSFUL" for _, status, _, _ in sent(result))


def test_a_failing_receiver_does_not_fail_the_task() -> None:
    def receive(**_: object) -> None:
        raise RuntimeError

    signals.task_started.connect(receive)
    signals.task_finished.connect(receive)
    try:
        assert finish(tasks.echo.enqueue("received")).status == "SUCCESSFUL"
    finally:
        signals.task_started.disconnect(receive)
        signals.task_finished.disconnect(receive)


def test_a_cancelled_task() -> None:
    result = tasks.echo.using(queue_name="idle").enqueue()
    backend.app.find(result.id).cancel("obsolete")
    assert (finish(result).status, result.errors[0].exception_class) == ("FAILED", flowfabric.RunCancelled)


def test_a_cancellation_request_reaches_the_cleanup_in_a_later_attempt() -> None:
    result = tasks.book.enqueue("suite", is_refundable=True)
    run = backend.app.find(result.id)
    wait_until(lambda: run.status == "retrying")
    run.cancel(ask=True)
    assert (finish(result).status, tasks.calls.count("refund suite")) == ("FAILED", 1)


def test_a_retry_resumes_a_cancelled_task() -> None:
    result = tasks.book.enqueue("attic", is_refundable=False)
    run = backend.app.find(result.id)
    wait_until(lambda: run.status not in ("queued", "running"))
    run.cancel(ask=True)
    finish(result)
    run.retry(force=True)
    run.signal("confirm")
    assert (finish(result).status, tasks.calls.count("book attic")) == ("SUCCESSFUL", 1)
    assert [warning.code for warning in run.describe().warnings] == ["dismissed_run"]


def test_the_stored_traceback_omits_the_backend() -> None:
    run = backend.app.find(finish(tasks.fail.enqueue(99)).id)
    with pytest.raises(flowfabric.RunFailed) as failure:
        run.result()
    assert "shop/tasks.py" in failure.value.reason and "flowfabric/django" not in failure.value.reason


def test_steps_inside_a_task(sent: Sent) -> None:
    result = finish(tasks.charge_and_ship.enqueue())
    assert result.errors[-1].exception_class is flowfabric.RunFailed
    assert "ZeroDivisionError" in result.errors[-1].traceback
    backend.app.find(result.id).retry()
    assert (finish(result).return_value, tasks.calls.count("charge")) == (1, 1)
    assert [attempts for name, _, attempts, _ in sent(result) if name == "started"] == [1, 2]


def test_a_run_that_was_submitted_outside_django() -> None:
    run = backend.app.remote("shop.tasks.echo").submit(args=["outside"])
    assert finish(backend.get_result(run.id)).return_value["args"] == ["outside"]


def test_only_tasks_can_run() -> None:
    with pytest.raises(InvalidTask, match="could not import"):
        framework.task()(elsewhere.undecorated).enqueue()
    with pytest.raises(InvalidTask, match="Queue 'unknown'"):
        tasks.echo.using(queue_name="unknown")
    with pytest.raises(TypeError, match="Unsupported type"):
        tasks.echo.enqueue(object())
    with pytest.raises(flowfabric.RunFailed, match="is not a Django task"):
        backend.app.remote("django.task").submit(path="shop.elsewhere.undecorated").result(WAIT_S)


def test_a_result_outlives_its_key() -> None:
    with with_options(TASK_DEFAULTS={}), flowfabric.TestApp(backend.create_worker_app()) as test:
        result = finish(elsewhere.listed.enqueue())
        assert backend.app.find(result.id).describe().task == "shop.elsewhere.listed"
        test.advance("29d")
        assert backend.get_result(result.id).return_value == "listed"


@contextlib.contextmanager
def worker_process(*command: str) -> Iterator[subprocess.Popen[bytes]]:
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parent)}
    with subprocess.Popen([sys.executable, "-m", *command, "--queue", "crashing"], env=environment) as worker:
        try:
            yield worker
        finally:
            worker.kill()


def test_a_worker_that_is_killed() -> None:
    result = tasks.crash_once.enqueue()
    with worker_process("flowfabric", "work", "flowfabric.django.worker:app") as worker:
        assert worker.wait(WAIT_S) == -signal.SIGKILL
    with worker_process("django", "flowfabric_worker", "--use-full-grace") as worker:
        assert (finish(result).return_value, len(set(result.worker_ids)), result.errors) == (2, 2, [])
        assert finish(lazy.unlisted.enqueue()).return_value == "unlisted"
        worker.terminate()
        assert worker.wait(WAIT_S) == 0


@pytest.mark.parametrize("command", ["django flowfabric_worker", "flowfabric work flowfabric.django.worker:app"])
def test_an_isolated_task(command: str) -> None:
    with worker_process(*command.split(), "--max-runs-per-process", "1") as worker:
        first, second = (finish(tasks.process_id.enqueue()).return_value for _ in range(2))
        assert len({first, second, worker.pid}) == 3
        worker.terminate()
        assert worker.wait(WAIT_S) == 0


def test_invalid_settings() -> None:
    cases = [
        ({"STORE": None}, 'needs a "STORE"'),
        ({"RETRIES": 3}, "unknown option 'RETRIES'. Use STORE"),
        ({"TASK_DEFAULTS": {"retries": -1}}, r'\["TASK_DEFAULTS"\]: .*retries'),
        ({"TASK_OPTIONS": ["shop.tasks.echo"]}, "must be a dict"),
        ({"TASK_OPTIONS": {"shop.tasks.echo": {"batch": 2}}}, "unknown option 'batch'"),
        ({"TASK_OPTIONS": {"shop.tasks.ecco": {}}}, "'shop.tasks.ecco' is not a Django task"),
    ]
    for options, message in cases:
        with with_options(**options), pytest.raises(ImproperlyConfigured, match=message):
            backend.create_worker_app()


@pytest.mark.parametrize(
    ("option", "message"), [("--queue=mail", "Unknown queue 'mail'"), ("--backend=mail", r'Set TASKS\["mail"\]')]
)
def test_invalid_worker_options(option: str, message: str) -> None:
    with pytest.raises(CommandError, match=message):
        call_command("flowfabric_worker", option)
