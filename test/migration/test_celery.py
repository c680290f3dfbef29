"""Each Celery row of the migration guide, on both systems. A result that depends on the system is stated in the row."""

import base64
import contextlib
import functools
import itertools
import json
import os
import sys
import time
import urllib.request
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import celery
import django.conf
import flowfabric
import ledger
import pytest
import with_celery
import with_flowfabric
from celery_once import AlreadyQueued
from django.db import connection, transaction
from ledger import read, release
from servers import Daemon, free_port, running, until

django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
CELERY = ["celery", "-A", "with_celery"]
HANG_S = 240


def row(first_cell: str) -> pytest.MarkDecorator:
    """Runs the test on both systems. rows.py looks for `first_cell` in the guide."""
    return pytest.mark.usefixtures("system")


def start_module(*arguments: str) -> contextlib.AbstractContextManager[Daemon]:
    log = ledger.FOLDER / f"{uuid.uuid4()}.log"
    return running(Daemon([sys.executable, "-m", *arguments], ledger.FOLDER, log, lambda: True))


class System:
    def __init__(self, name: str) -> None:
        self.name, self.is_celery = name, name == "celery"
        self.tasks: Any = with_celery if self.is_celery else with_flowfabric

    def worker(self, queue: str, slots: int, *options: str) -> contextlib.AbstractContextManager[Daemon]:
        if self.is_celery:
            return start_module(*CELERY, "worker", "-n", queue, "-Q", queue, "-c", str(slots), *options)
        own = ["--queues", queue, "--threads", str(slots)]
        return start_module("flowfabric", "work", "with_flowfabric:app", *own, *options)

    def submit(self, name: str, *arguments: object, queue: str = "", **plan: object) -> Any:
        task = getattr(self.tasks, name)
        if self.is_celery:
            return task.apply_async(arguments, plan, queue=queue) if queue else task.delay(*arguments, **plan)
        return (task.options(queue=queue) if queue else task).submit(*arguments, **plan)

    def result(self, run: Any, timeout: float = HANG_S) -> Any:
        return run.get(timeout=timeout) if self.is_celery else run.result(timeout=timeout)

    def outcome(self, run: Any) -> Any:
        """Returns the result, or the name of the exception."""
        try:
            return self.result(run)
        except Exception as error:
            return error.error_type if type(error) is flowfabric.RunFailed else type(error).__name__

    def run(self, name: str, *arguments: object, **plan: Any) -> Any:
        return self.outcome(self.submit(name, *arguments, **plan))


@pytest.fixture(scope="module", params=["celery", "flowfabric"])
def system(request: pytest.FixtureRequest) -> Iterator[System]:
    system = System(request.param)
    with system.worker("main", 2) as main, system.worker("math", 2) as math:
        for queue, worker in (("main", main), ("math", math)):
            assert system.run("job", system.name + queue, queue=queue) == 1, worker.output()
        yield system


@pytest.fixture
def name() -> Iterator[str]:
    name = uuid.uuid4().hex
    yield name
    release(name)


@row("`@app.task(bind=True)` and `self`")
def test_bound_task(system: System) -> None:
    for run in (system.submit("identify"), system.submit("identify")):
        assert system.result(run) == [run.id, 0]


@row("`add.delay(2, 3)`")
def test_duplicates_run_and_failures_are_not_retried(system: System, name: str) -> None:
    assert [system.run("job", name, 1) for _ in range(3)] == ["ConnectionError", 2, 3]


@row('`add.apply_async((2, 3), countdown=60, queue="math")`')
def test_countdown(system: System, name: str) -> None:
    for calls, seconds in enumerate([1, 1, -1], 1):
        due = time.time() + seconds
        if system.is_celery:
            run = with_celery.job.apply_async((name,), countdown=seconds, queue="math")
        else:
            run = with_flowfabric.job.options(delay=seconds, queue="math").submit(name)
        assert system.result(run) == calls
        assert read(name, "time")[-1] > due - 0.1


@row("`result.get(timeout=10)`")
def test_result(system: System, name: str) -> None:
    with pytest.raises(ValueError if system.is_celery else flowfabric.RunFailed, match="bug"):
        system.result(system.submit("job", name, has_bug=True))
    run = system.submit("job", name, blocks=True)
    with pytest.raises(celery.exceptions.TimeoutError if system.is_celery else TimeoutError):
        system.result(run, 0.1)
    release(name)
    assert [system.result(run), system.result(run)] == [2, 2]


@row("`AsyncResult(id)`")
def test_find(system: System, name: str) -> None:
    find = with_celery.app.AsyncResult if system.is_celery else with_flowfabric.app.find
    for expected in ("ConnectionError", 2):
        run = system.submit("job", name, 1)
        assert system.outcome(run) == system.outcome(find(run.id)) == expected
    if system.is_celery:
        assert find(name).state == "PENDING"
    else:
        with pytest.raises(flowfabric.RunNotFound):
            find(name)


@row("`result.revoke()`")
def test_revoke(system: System, name: str) -> None:
    started, other = (system.submit("job", name, blocks=True) for _ in range(2))
    until(lambda: len(read(name)) == 2)
    queued = system.submit("job", f"{name}.queued")
    for run in (queued, queued, started):
        (run.revoke if system.is_celery else run.cancel)()
    if system.is_celery:
        until(lambda: started.id in str(with_celery.app.control.inspect(["celery@main"], timeout=HANG_S).revoked()))
    release(name)
    until(lambda: len(read(f"{name}.done")) == 2)
    assert system.result(other)
    assert system.outcome(queued) == ("TaskRevokedError" if system.is_celery else "RunCancelled")
    assert system.is_celery or started.status == "cancelled"
    assert system.run("job", f"{name}.queued") == 1


@row("`autoretry_for`, `max_retries`, `retry_backoff`")
def test_autoretry(system: System, name: str) -> None:
    plans: list[dict[str, Any]] = [{"failures": 2}, {"failures": 9}, {"has_bug": True}]
    runs = [system.submit("flaky", f"{name}{index}", **plan) for index, plan in enumerate(plans)]
    assert [system.outcome(run) for run in runs] == [3, "ConnectionError", "ValueError"]
    assert [len(read(f"{name}{index}")) for index in range(3)] == [3, 3, 1]
    assert (with_celery.job.max_retries, with_celery.job.default_retry_delay) == (3, 180)


@row("`add.apply_async((2, 3), eta=noon, expires=evening)`")
def test_start_and_expiry(system: System, name: str) -> None:
    now, outcomes = datetime.now(UTC), []
    for window in ((1, 3600), (-20, -10), (-20, 3600)):
        start, end = (now + timedelta(seconds=seconds) for seconds in window)
        if system.is_celery:
            run = with_celery.job.apply_async((name,), eta=start, expires=end)
        else:
            run = with_flowfabric.job.options(start_at=start, expires=end).submit(name)
        outcomes.append(system.outcome(run))
    assert outcomes == [1, "TaskRevokedError" if system.is_celery else "RunExpired", 2]
    assert read(name, "time")[0] > now.timestamp() + 0.9


@row("`self.retry(countdown=60)`")
def test_explicit_retry(system: System, name: str) -> None:
    assert system.run("polling", name, failures=6) == ("MaxRetriesExceededError" if system.is_celery else "RetryAfter")
    assert [later - earlier > 0.4 for earlier, later in itertools.pairwise(read(name, "time"))] == [True] * 3
    assert system.run("polling", name, failures=6) == 7
    assert (system.run("polling", name, has_bug=True), len(read(name))) == ("ValueError", 8)


@row("`time_limit`")
def test_time_limit(system: System, name: str) -> None:
    for _ in range(2):
        assert system.run("killable", name, blocks=True) == ("TimeLimitExceeded" if system.is_celery else "RunExpired")
        until(lambda: not Path(f"/proc/{read(name, 'pid')[-1]}").exists(), "the end of the process")
    assert system.run("job", name) == 3


@row("`soft_time_limit`")
def test_soft_time_limit(system: System, name: str) -> None:
    assert [system.run("tidy", name) for _ in range(2)] == ["cleaned up"] * 2
    assert (len(read(name)), read(f"{name}.done")) == (2, [])


def calls_per_process(name: str) -> list[int]:
    return [len(list(calls)) for _, calls in itertools.groupby(read(name, "pid"))]


@row("`max_tasks_per_child`")
def test_recycling_by_count(system: System, name: str) -> None:
    with system.worker(name, 1, "--max-tasks-per-child" if system.is_celery else "--max-runs-per-process", "2"):
        assert [system.run("job", name, 1, queue=name) for _ in range(5)] == ["ConnectionError", 2, 3, 4, 5]
    assert calls_per_process(name) == [2, 2, 1]


@row("`max_memory_per_child`")
def test_recycling_by_memory(system: System, name: str) -> None:
    option = "--max-memory-per-child=150000" if system.is_celery else "--max-memory-per-process=150MB"
    with system.worker(name, 1, option):
        assert [system.run("leak", name, megabytes, queue=name) for megabytes in (0, 160, 160, 0)] == [None] * 4
    assert calls_per_process(name) == [2, 1, 1]


@row("`rate_limit`")
def test_rate_limit(system: System, name: str) -> None:
    expected = {"main": 1, "math": 1} if system.is_celery else {"main": 2, "math": 0}
    for queue, calls in expected.items():
        runs = [system.submit("limited", name + queue, 9, queue=queue) for _ in range(3)]
        assert [system.outcome(run) for run in runs[:calls]] == ["ConnectionError"] * calls
        assert system.result(system.submit("job", name, queue=queue))  # overtakes the throttled runs
    assert {queue: len(read(name + queue)) for queue in expected} == expected


@row("`delay_on_commit`")
def test_transaction(system: System, name: str) -> None:
    for commits in (False, True, True):
        with transaction.atomic():
            if system.is_celery:
                with_celery.job.delay_on_commit(f"{name}{commits}")
            else:
                with_flowfabric.job.options(transaction=connection).submit(f"{name}{commits}")
            transaction.set_rollback(not commits)
    until(lambda: len(read(f"{name}True")) == 2)
    assert not read(f"{name}False")


@row("celery-singleton")
def test_singleton(system: System, name: str) -> None:
    unique = with_flowfabric.job.options(key=name, unique_until="finished")
    submit = functools.partial(with_celery.singleton.delay if system.is_celery else unique.submit, name, 1, False, True)

    def submit_after(previous: Any) -> Any:
        """Celery releases its lock after it has stored the result."""
        return until(lambda: [run for run in [submit()] if run.id != previous.id])[0]

    failed = submit()
    assert system.outcome(failed) == "ConnectionError"
    second = submit_after(failed)
    until(lambda: len(read(name)) == 2)
    assert submit().id == second.id
    release(name)
    assert system.result(submit_after(second)) == 3


@row("celery-once")
def test_once(system: System, name: str) -> None:
    unique = with_flowfabric.job.options(key=name, unique_until="finished", on_conflict="reject")

    def submit() -> Any:
        with contextlib.suppress(AlreadyQueued, flowfabric.DuplicateRun):
            return (with_celery.once.delay if system.is_celery else unique.submit)(name, 1, False, True)
        return None

    assert system.outcome(submit()) == "ConnectionError"
    until(submit)
    until(lambda: len(read(name)) == 2)
    assert submit() is None
    release(name)
    assert system.result(until(submit)) == 3


@row("celery-batches")
def test_batches(system: System, name: str) -> None:
    failed = [system.submit("flush", name) for _ in range(3)]
    until(lambda: read(f"{name}.sizes") and read(name))
    for _ in range(3):
        system.submit("flush", name)
    sizes = [3, 3] if system.is_celery else [1, 1, 1, 3, 3]
    until(lambda: len(read(f"{name}.done")) == len(sizes) - 1)
    assert sorted(read(f"{name}.sizes")) == sizes
    assert system.is_celery or [system.outcome(run) for run in failed] == [None] * 3


@row("`on_failure`, the `task_failure` signal")
def test_failure_hook(system: System, name: str) -> None:
    recovered, failed = system.submit("flaky", f"{name}1", 1), system.submit("flaky", name, 9)
    assert system.result(recovered) == 2
    assert until(lambda: read(f"{failed.id}.final")) == ["ConnectionError"]
    assert not read(f"{recovered.id}.final")
    assert system.is_celery or len(read(f"{failed.id}.retried")) == 2


@row("`self.update_state(…)`")
def test_progress(system: System, name: str) -> None:
    run = system.submit("reporting", name)
    until(lambda: read(name))
    if system.is_celery:
        assert run.info["percent"] == 80
    else:  # task.progress doesn't wait for its commit
        until(lambda: (progress := run.describe().progress) and progress.percent == 80)


@row("Celery beat")
def test_schedule(system: System) -> None:
    """The first run fails, and the later ones block."""
    name = f"{system.name}-tick"
    with contextlib.ExitStack() as stack:
        if system.is_celery:
            stack.enter_context(start_module(*CELERY, "beat"))
        else:
            app = flowfabric.App(os.environ["STORE"])
            app.cron("every 1s")(app.task(name="tick")(lambda task: ledger.perform(name, 1, blocks=True)))
            stack.enter_context(app.worker())
        stack.callback(release, name)
        expected = 3 if system.is_celery else 2
        until(lambda: len(read(name)) >= expected)
        time.sleep(2.5)
        assert len(read(name)) == expected
        release(name)
        until(lambda: len(read(name)) > expected)


@row("`celery -A proj worker -Q math -c 8`")
def test_worker(system: System, name: str) -> None:
    system.submit("job", name, queue="unserved")
    runs = [system.submit("job", name, queue="math", blocks=True) for _ in range(3)]
    until(lambda: len(read(name)) >= 2)
    assert system.run("job", f"{name}.main") == 1
    assert calls_per_process(name) == ([1, 1] if system.is_celery else [2])
    release(name)
    assert max(system.result(run) for run in runs) == 3


def fetch(url: str, **headers: str) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, headers=headers), timeout=HANG_S) as response:
        return str(response.read().decode())


@row("Flower")
def test_dashboard(system: System, name: str) -> None:
    """Reads the page, and the list of failures from its API."""
    with contextlib.ExitStack() as stack:
        origin, page, failures, headers = os.environ["STORE"], "/console", "/v1/runs?status=failed", {}
        if system.is_celery:
            port, login = free_port(), f"test:{name}"
            options = ["--address=127.0.0.1", f"--port={port}", f"--basic_auth={login}"]
            stack.enter_context(start_module(*CELERY, "flower", *options))
            origin, page, failures = f"http://127.0.0.1:{port}", "/", "/api/tasks?state=FAILURE"
            headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
            until(lambda: json.loads(fetch(f"{origin}/api/workers?status=1", **headers)), "Flower's first event")
        assert "<html" in fetch(origin + page, **headers)
        completed = system.submit("job", name)
        assert system.result(completed) == 1
        failed = system.submit("job", name, has_bug=True)
        until(lambda: failed.id in fetch(origin + failures, **headers))
        assert completed.id not in fetch(origin + failures, **headers)


@row("`task_always_eager`")
def test_eager(system: System) -> None:
    def insert(task: object, fails: bool = False) -> None:
        connection.cursor().execute("INSERT INTO orders VALUES (1)")
        if fails:
            raise ConnectionError

    def count() -> int:
        return len(connection.cursor().execute("SELECT * FROM orders").fetchall())

    with transaction.atomic():  # as in Django's TestCase
        connection.cursor().execute("CREATE TABLE orders (id int)")
        if system.is_celery:
            eager = celery.Celery(broker="memory://", set_as_current=False, task_always_eager=True)
            job = eager.task(bind=True, shared=False, autoretry_for=(ConnectionError,), max_retries=1)(insert)
            job.delay()
            assert job.delay(True).failed()
            assert count() == 3
            job.apply_async(countdown=60)
        else:
            app = flowfabric.App("never-opened.db")
            job = app.task(retries=1)(insert)
            with flowfabric.TestApp(app, inline=True) as test:
                job.submit()
                with pytest.raises(ConnectionError):
                    job.submit(True)
                job.options(delay=60).submit()
                assert count() == 3
                test.advance(60)
        assert count() == 4
        transaction.set_rollback(True)


def test_replacement_for_temporals_workflow_now() -> None:
    app, start = flowfabric.App("never-opened.db"), datetime(2031, 5, 6, tzinfo=UTC)

    @app.task(retries=1)
    def daily(task: flowfabric.Task) -> list[datetime]:
        times = []
        for day in range(2):
            times.append(task.options(key=day).now("now"))
            task.options(key=day).sleep("wait", "1d")
        if task.attempt == 0:
            raise ConnectionError
        return times

    with flowfabric.TestApp(app, start=start) as test:
        run = daily.submit()
        test.advance("3d")
        assert run.result() == [start, start + timedelta(days=1)]
