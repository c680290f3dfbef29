"""Tasks with isolation="process": they behave like other tasks, but can be killed and recycled."""

import importlib
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import server_of
from flowfabric import App, BadValue, FlowFabricError, RunFailed
from flowfabric.runtime.isolation.isolated_process import IsolatedProcess
from flowfabric.runtime.protocol.registration import process_start
from flowfabric.testing import TestApp
from helpers import log_of, until

ABORT_WAIT_S = 3  # longer than a worker takes to notice a cancellation and to abort the run

JOBS = """
import asyncio, ctypes, os, subprocess, threading, time
from pathlib import Path
from flowfabric import *

HERE = Path(__file__).parent
app = App(HERE / "jobs.db")
isolated = lambda **options: app.task(isolation="process", **options)
ballast = []

def note(*words):
    with open(HERE / "notes", "a") as file:
        print(*words, file=file)

def noted(first):
    return [line.split()[1:] for line in (HERE / "notes").read_text().splitlines() if line.startswith(first)]

@app.on_failure
def note_failure(failure):
    note("failure", type(failure.exception).__name__, failure.step, failure.will_retry)

def freeze_once():
    '''Returns the processes of the first call that are still alive.'''
    from flowfabric.runtime.protocol.registration import process_start
    if earlier := noted("frozen"):
        return [pid for pid in earlier[0][:1] if process_start(int(pid))]
    children = [subprocess.Popen(["sleep", "3600"], start_new_session=own) for own in (False, True)]
    note("frozen", os.getpid(), *(child.pid for child in children))
    ctypes.PyDLL(None).sleep(3600)  # holds the GIL

async def freeze_loop_once():
    return freeze_once()

@isolated(retries=1, backoff=["1ms"])
async def freezes(task, timeout=None):
    await task.step("before", note, "before")
    return await task.options(timeout=timeout).step("freeze", freeze_loop_once)

@isolated(timeout="2s")
def expires(task):
    freeze_once()

@isolated()
def pid(task, megabytes=0):
    ballast.append(b"x" * megabytes * 1_000_000)
    return os.getpid()

@isolated(capture_logs=True)
def everything(task, text):
    assert threading.current_thread() is threading.main_thread()
    size = task.step("closure", lambda: note("closure") or text * 2)
    print("printed")
    for number in range(300):
        task.emit(number)
    task.sleep("nap", "1ms")
    return [len(size), task.signal("go"), task.run("child", pid.call()) != 0, pid.run() != os.getpid()]

@isolated()
async def race(task):
    step = asyncio.ensure_future(task.step("slow", asyncio.sleep, 3600))
    value = await task.signal("go")
    step.cancel()
    return value

@isolated(batch=3, batch_wait="1h", retries=0)
def halve(task, numbers: list[int]):
    return [ValueError("odd") if number % 2 else [number // 2, os.getpid()] for number in numbers]

@isolated()
def leaves_a_thread(task):
    threading.Thread(target=task.step, args=("hang", freeze_gently), daemon=True).start()
    while not noted("frozen"):
        time.sleep(0.01)
    raise NonRetryable("gave up")

def wait_for_note(name):
    while not noted(name):
        time.sleep(0.01)

def wait_for_go(name):
    note(name)
    wait_for_note("go")

async def look_up(kind):
    if kind == "subprocess":
        note("frozen", subprocess.Popen(["sleep", "3600"]).pid)
    try:
        await asyncio.sleep(3600)
    finally:
        note("go")

@isolated()
async def checkout(task, kind):
    async def recommend():
        await task.step("after charge", wait_for_note, "charge")
        await task.options(timeout="100ms").step("look up", look_up, kind)
    await asyncio.gather(task.step("charge", wait_for_go, "charge"), recommend(), return_exceptions=True)

@isolated()
def books(task):
    try:
        task.step("book", wait_for_go, "book")
        task.signal("never")
    except CancelAsked:
        task.step("refund", note, "refund")
        raise

@isolated()
def pays_once(task):
    task.options(at_most_once=True).step("pay", lambda: note("pay") or os.kill(os.getpid(), 9))

@pays_once.after_failure
def undo(task, failure):
    note("undo", failure.status)

@isolated()
async def abandons_a_call(task):
    step = asyncio.ensure_future(task.step("hang", freeze_gently))
    await task.step("started", wait_for_note, "frozen")
    step.cancel()
    await task.step("next", note, "next")
    raise ValueError("declined")

abandons_a_call.after_failure(lambda task, failure: None)

async def charge_slowly():
    note("charging")
    while not noted("go"):
        await asyncio.sleep(0.01)
    return "receipt"

@isolated()
def sync_order(task):
    task.step("charge", lambda: asyncio.run(charge_slowly()))

@isolated()
async def async_order(task):
    await task.step("charge", charge_slowly)

@isolated()
def hung_order(task):
    task.step("charge", freeze_gently)

for order in sync_order, async_order, hung_order:
    order.after_failure(lambda task, failure: note("undo", failure.step_result("charge"), *failure.interrupted))

def sync_payment(task):
    note("charged", asyncio.run(charge_slowly()))

async def async_payment(task):
    note("charged", await charge_slowly())

def step_payment(task):
    task.step("charge", sync_payment, None)

payments = {}
for function in sync_payment, async_payment, step_payment:
    payments[function.__name__] = app.task(function)
    payments[f"isolated_{function.__name__}"] = isolated(name=f"isolated_{function.__name__}")(function)

@app.task
def purchase(task, payment):
    task.run("pay", payments[payment].call())

purchase.after_failure(lambda task, failure: note("undo", len(noted("charged"))))

def freeze_gently():
    note("frozen", os.getpid())
    time.sleep(3600)
"""


@pytest.fixture
def jobs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    (tmp_path / "jobs.py").write_text(JOBS)
    (tmp_path / "notes").touch()
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("jobs")
    del sys.modules["jobs"]


def wait_until_killed(jobs: Any) -> None:
    until(lambda: jobs.noted("frozen"))
    until(lambda: not any(process_start(int(pid)) for pid in jobs.noted("frozen")[0]))


def test_an_isolated_task_has_every_feature(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", threads=1):
        run = jobs.everything.submit("x" * 1_000_000)
        run.signal("go", "went")
        assert run.result(timeout=120) == [2_000_000, "went", True, True]
        assert [event.value for event in run.stream()] == list(range(300))
        assert log_of(jobs.app, run.id) == "printed\n"
        assert jobs.noted("closure") == [[]]

        run = jobs.race.submit()
        until(lambda: run.steps())
        run.signal("go", 7)
        assert run.result(timeout=120) == 7

        two, three, four = jobs.halve.submit_many(map(jobs.halve.call, (2, 3, 4)))
        [one, pid] = two.result(timeout=120)
        assert (one, four.result(timeout=120)) == (1, [2, pid])
        assert pid != os.getpid()
        with pytest.raises(RunFailed, match="odd"):
            three.result(timeout=120)
    assert jobs.noted("failure") == [["ValueError", "None", "False"]]
    assert not process_start(pid)


def test_a_step_timeout_kills_a_process_whose_event_loop_is_frozen(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", lease="1h", grace="1h"):
        run = jobs.freezes.submit("2s")
        assert run.result(timeout=120) == []
        wait_until_killed(jobs)
    assert (run.describe().attempt, jobs.noted("before")) == (0, [[]])
    assert jobs.noted("failure") == [["TimeoutError", "freeze", "True"]]


@pytest.mark.parametrize("kind", ["coroutine", "subprocess"])
def test_a_step_timeout_does_not_repeat_a_healthy_step(jobs: Any, kind: str) -> None:
    with jobs.app.worker(module="jobs:app", lease="1h", grace="1h"):
        run = jobs.checkout.submit(kind)
        run.result(timeout=120)
        if kind == "subprocess":
            wait_until_killed(jobs)
    assert (jobs.noted("charge"), jobs.noted("failure")) == ([[]], [["TimeoutError", "look", "up", "False"]])


def test_a_result_is_saved_late_if_the_process_returns_it_before_the_kill(
    jobs: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    send = IsolatedProcess._on_command

    def lose_lease_and_send(process: IsolatedProcess, *arguments: Any) -> None:
        run.cancel()
        process.kill()
        send(process, *arguments)

    monkeypatch.setattr(IsolatedProcess, "_on_command", lose_lease_and_send)
    jobs.note("go")
    run = jobs.books.submit()
    with jobs.app.worker(module="jobs:app"):
        until(lambda: [step.status for step in run.steps()] == ["completed"])
    assert run.status == "cancelled"


def test_a_crash_is_logged_and_reaches_the_failure_handler(jobs: Any, caplog: pytest.LogCaptureFixture) -> None:
    with jobs.app.worker(module="jobs:app", lease="1h"):
        with pytest.raises(RunFailed, match="runs at most once"):
            jobs.pays_once.submit().result(timeout=120)
        until(lambda: jobs.noted("undo"))
    assert (jobs.noted("pay"), jobs.noted("undo")) == ([[]], [["failed"]])
    assert "was killed by SIGKILL" in caplog.text


@pytest.mark.parametrize("task", ["sync_order", "async_order"])
def test_a_cancelled_step_finishes_before_its_undo(jobs: Any, task: str, caplog: pytest.LogCaptureFixture) -> None:
    with jobs.app.worker(module="jobs:app", lease="6s", grace="1h"):
        run = getattr(jobs, task).submit()
        until(lambda: jobs.noted("charging"))
        run.cancel()
        until(lambda: "handler is waiting for step" in caplog.text or jobs.noted("undo"))
        jobs.note("go")
        until(lambda: jobs.noted("undo"))
    assert jobs.noted("undo") == [["receipt"]]


@pytest.mark.parametrize("prefix", ["", "isolated_"])
@pytest.mark.parametrize("payment", ["sync_payment", "async_payment"])
def test_a_cancelled_child_without_steps_finishes_before_its_undo(jobs: Any, prefix: str, payment: str) -> None:
    with jobs.app.worker(module="jobs:app", grace="1h"):
        run = jobs.purchase.submit(prefix + payment)
        until(lambda: jobs.noted("charging"))
        run.cancel()
        time.sleep(ABORT_WAIT_S)
        jobs.note("go")
        until(lambda: jobs.noted("undo"))
    assert jobs.noted("undo") == [["1"]]


@pytest.mark.parametrize("payment", ["step_payment", "async_payment"])
def test_a_stopping_worker_waits_for_a_child_that_its_parent_will_undo(jobs: Any, payment: str) -> None:
    with jobs.app.worker(module="jobs:app", grace="1h") as worker:
        run = jobs.purchase.submit(payment)
        until(lambda: jobs.noted("charging"))
        run.cancel()
        stopping = threading.Thread(target=worker.stop)
        stopping.start()
        stopping.join(ABORT_WAIT_S)
        was_waiting = stopping.is_alive()
        jobs.note("go")
        stopping.join()
    assert (was_waiting, jobs.noted("charged")) == (True, [["receipt"]])


def test_a_cancelled_step_is_killed_when_the_grace_period_ends(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", lease="1h", grace="1s"):
        run = jobs.hung_order.submit()
        until(lambda: jobs.noted("frozen"))
        run.cancel()
        wait_until_killed(jobs)
        until(lambda: jobs.noted("undo"))
    assert jobs.noted("undo") == [["None", "charge"]]


def test_a_run_timeout_kills_the_process_while_the_server_is_paused(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", lease="1h", grace="1h"):
        jobs.expires.submit()
        until(lambda: jobs.noted("frozen"))
        os.kill(server := server_of(jobs.HERE), signal.SIGSTOP)
        try:
            wait_until_killed(jobs)
        finally:
            os.kill(server, signal.SIGCONT)


def test_an_abandoned_step_is_killed_after_the_grace_period(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", threads=1, grace="100ms"):
        with pytest.raises(RunFailed, match="gave up"):
            jobs.leaves_a_thread.run()
        assert [[str(jobs.pid.submit().result(timeout=120))]] != jobs.noted("frozen")
        wait_until_killed(jobs)


def test_processes_are_recycled_by_count_and_by_memory(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", threads=1, max_runs_per_process=3, max_memory_per_process="150MB"):
        runs = [jobs.pid.submit(megabytes) for megabytes in (0, 0, 0, 0, 150, 0, 0)]
        pids = [run.result(timeout=120) for run in runs]
        assert [pids.index(pid) for pid in pids] == [0, 0, 0, 3, 3, 5, 5]
        until(lambda: not process_start(pids[0]) and not process_start(pids[3]))


def test_a_backlog_reuses_one_process_for_each_slot(jobs: Any) -> None:
    runs = jobs.pid.submit_many(jobs.pid.call() for _ in range(200))
    with jobs.app.worker(module="jobs:app", threads=2):
        assert len({run.result(timeout=120) for run in runs}) <= 2


def test_a_test_app_runs_isolated_tasks_in_its_own_process(jobs: Any) -> None:
    with TestApp(jobs.app):
        assert jobs.pid.run() == os.getpid()


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("raise KeyError('broken')", "KeyError: 'broken'"),
        ("import flowfabric; app = flowfabric.App('other.db')", "does not define the isolated task 'abandons_a_call'"),
        ("from jobs import app\nwith app.worker(): pass", "start the worker under `if __name__"),
        (None, "'freezes' is isolated, so its processes need a module"),
    ],
)
def test_a_worker_does_not_start_without_a_usable_module(jobs: Any, source: str | None, message: str) -> None:
    (jobs.HERE / "other.py").write_text(source or "")
    with pytest.raises(FlowFabricError, match=message) as caught, jobs.app.worker(module=source and "other:app"):
        pass
    assert caught.value.field == "module"


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("module", "shop"),
        ("module", "__main__:app"),
        ("max_runs_per_process", 0),
        ("max_memory_per_process", "a lot"),
        ("max_memory_per_process", 200_000),
        ("isolation", "thread"),
    ],
)
def test_invalid_options(field: str, value: Any) -> None:
    app = App("unused.db")
    with pytest.raises(BadValue, match=f"{field}: .*{value}"):
        (app.task if field == "isolation" else app.worker)(**{field: value})


def test_ctrl_c_lets_an_isolated_run_finish(jobs: Any) -> None:
    source = "@isolated()\ndef waits(task):\n note('began')\n while not noted('go'): time.sleep(.01)"
    (jobs.HERE / "more.py").write_text(f"from jobs import *\n{source}")
    run = jobs.app.remote("waits").submit()
    command = [sys.executable, "-m", "flowfabric", "work", "more:app", "--grace", "1h"]
    with subprocess.Popen(command, cwd=jobs.HERE, stderr=subprocess.PIPE, text=True, start_new_session=True) as work:
        try:
            until(lambda: jobs.noted("began"))
            os.killpg(work.pid, signal.SIGINT)  # as a terminal does
            assert any("Press Ctrl-C" in line for line in work.stderr or ())
            jobs.note("go")
            assert work.wait(120) == 130
        finally:
            work.kill()
    assert (run.status, jobs.noted("began")) == ("completed", [[]])


def test_the_abandoned_call_of_a_failed_run_does_not_delay_shutdown(jobs: Any) -> None:
    with jobs.app.worker(module="jobs:app", grace="1h"), pytest.raises(RunFailed, match="declined"):
        jobs.abandons_a_call.submit().result(timeout=120)
    wait_until_killed(jobs)
