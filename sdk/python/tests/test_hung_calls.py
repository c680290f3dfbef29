"""Calls that outlive their timeouts without isolation, and the replacement of worker processes by `work`."""

import asyncio
import contextlib
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, RunFailed, Task
from flowfabric.runtime.protocol.registration import process_start
from helpers import until


@pytest.fixture
def app(tmp_path: Path) -> App:
    return App(tmp_path / "shop.db")


@pytest.fixture
def recovered() -> Iterator[threading.Event]:
    event = threading.Event()
    yield event
    event.set()


def test_the_abandoned_calls_of_one_run_are_bounded(
    app: App, recovered: threading.Event, caplog: pytest.LogCaptureFixture
) -> None:
    calls = []

    @app.task()
    def report(task: Task) -> None:
        for key in range(10):
            with contextlib.suppress(Exception):
                task.options(key=key, timeout="20ms").step("query", lambda: calls.append(1) or recovered.wait())

    with app.worker(threads=2, grace="1h"):
        runs = [report.submit() for _ in range(10)]
        until(lambda: "occupy 2 of this worker's 2 slots" in caplog.text)
        with pytest.raises(TimeoutError):
            runs[-1].result(timeout="300ms")
        assert 4 <= len(calls) <= 5  # a call may start just before the other slot's call is abandoned
        recovered.set()
        for run in runs:
            run.result(timeout=120)


def test_an_embedded_worker_frees_the_slots_of_overdue_calls_up_to_a_cap(
    app: App, recovered: threading.Event, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flowfabric.runtime.execution.stragglers.MAX_OVERDUE_CALLS", 3)

    @app.task()
    def fetch(task: Task) -> None:
        with contextlib.suppress(Exception):
            task.options(timeout="20ms").step("query", recovered.wait)

    with app.worker(threads=1, grace="50ms"):
        for _ in range(5):  # the cap, one tolerated call, and one that occupies the slot
            fetch.submit().result(timeout=120)
        until(lambda: "calls are still running" in caplog.text)
        blocked = fetch.submit()
        with pytest.raises(TimeoutError):
            blocked.result(timeout="700ms")
        recovered.set()
        blocked.result(timeout=120)


@pytest.mark.parametrize("hangs_in", ["step", "to_thread"])
def test_a_retry_that_is_held_back_keeps_its_timeout(app: App, recovered: threading.Event, hangs_in: str) -> None:
    calls: list[bool] = []

    def fetch() -> None:
        calls.append(recovered.is_set())
        recovered.wait()

    @app.task(retries=1, backoff=["1ms"], timeout="2s")
    async def in_step(task: AsyncTask) -> None:
        step = task.options(timeout="200ms").step
        await (step("fetch", fetch) if hangs_in == "step" else step("fetch", asyncio.to_thread, fetch))

    with app.worker(grace="1h"):
        run = in_step.submit()
        until(lambda: calls)
        with pytest.raises(TimeoutError):
            run.result(timeout="3s")
        recovered.set()
        run.result(timeout=120)
    assert calls == [False, True]


def test_a_held_back_at_most_once_step_is_still_called(app: App, recovered: threading.Event) -> None:
    @app.task(timeout="1h")
    def prints(task: Task) -> str:
        for key in range(2):  # these abandoned calls occupy the only slot
            with contextlib.suppress(Exception):
                task.options(key=key, timeout="20ms").step("hang", recovered.wait)
        return task.options(at_most_once=True).step("print", str, "printed")

    with app.worker(threads=1):
        run = prints.submit()
        until(lambda: [step.status for step in run.steps()][:2] == ["failed"] * 2)
        with pytest.raises(TimeoutError):
            run.result(timeout="300ms")
        assert len(run.steps()) == 2  # a recorded start would fail the step if the worker stopped now
        recovered.set()
        assert run.result(timeout=120) == "printed"


def test_a_worker_whose_loop_is_blocked_claims_nothing_until_it_recovers(app: App, recovered: threading.Event) -> None:
    @app.task(timeout="2s")
    async def blocks_loop(task: AsyncTask) -> None:
        recovered.wait()

    @app.task()
    def quick(task: Task) -> bool:
        return recovered.is_set()

    with app.worker(lease="3s") as worker:
        blocks_loop.submit()
        until(worker._leases.running_steps.is_frozen)
        until(lambda: not app.client.call("list_workers", limit=9).body["workers"])
        run = quick.submit()
        with pytest.raises(TimeoutError):
            run.result(timeout="1s")
        recovered.set()
        assert run.result(timeout=120)


SHOP = """
import ctypes, os, time
from pathlib import Path
from flowfabric import App
app = App("shop.db")
ballast = []

def wait_for(name):
    Path(f"{name}-{os.getpid()}").touch()
    while not Path(name).exists():
        time.sleep(0.01)
    return os.getpid()

@app.task
def pid(task, megabytes=0):
    ballast.append(b"x" * megabytes * 1_000_000)
    return os.getpid()

@app.task
def waits(task):
    return task.step("wait", wait_for, "go")

@app.task
def nests(task, depth):
    return nests.run(depth - 1) if depth else "done"

@app.task
def hangs(task):
    task.options(timeout="20ms").step("hang", time.sleep, 3600)

def freeze(sleep):
    if not Path("frozen").exists():
        Path("frozen").touch()
        sleep(3600)

@app.task(retries=1)
def holds_gil(task):
    task.options(timeout="1s").step("freeze", freeze, ctypes.PyDLL(None).sleep)

@app.task(retries=1, timeout="2s")
async def blocks_loop(task):
    freeze(time.sleep)
"""


@contextlib.contextmanager
def work(folder: Path, *flags: str) -> Iterator[subprocess.Popen[bytes]]:
    (folder / "shop.py").write_text(SHOP)
    with subprocess.Popen([sys.executable, "-m", "flowfabric", "work", "shop:app", *flags], cwd=folder) as process:
        try:
            yield process
        finally:
            process.kill()


def test_work_recycles_by_count_and_by_memory(app: App, tmp_path: Path) -> None:
    with work(tmp_path, "--threads", "1", "--max-runs-per-process", "3", "--max-memory-per-process", "150MB"):
        pids = [app.remote("pid").submit(megabytes=size).result(timeout=120) for size in (0, 0, 0, 0, 150, 0, 0)]
    assert [pids.index(pid) for pid in pids] == [0, 0, 0, 3, 3, 5, 5]
    until(lambda: not any(map(process_start, pids)))  # the last one ends with its supervisor


def test_recycling_waits_for_a_long_step_while_the_replacement_works(app: App, tmp_path: Path) -> None:
    with work(tmp_path, "--max-runs-per-process", "1", "--grace", "100ms"):
        run = app.remote("waits").submit()
        until(lambda: list(tmp_path.glob("go-*")))
        other = app.remote("pid").submit().result(timeout=120)
        (tmp_path / "go").touch()
        pid = run.result(timeout=120)
    assert pid != other
    assert [path.name for path in tmp_path.glob("go-*")] == [f"go-{pid}"]


def test_nested_runs_do_not_deadlock_recycled_processes(app: App, tmp_path: Path) -> None:
    with work(tmp_path, "--threads", "1", "--max-runs-per-process", "1", "--grace", "100ms"):
        assert app.remote("nests").submit(depth=3).result(timeout=120) == "done"


@pytest.mark.parametrize("flags", [(), ("--max-runs-per-process", "100")], ids=["alone", "supervised"])
def test_work_replaces_a_process_without_usable_slots(app: App, tmp_path: Path, flags: tuple[str, ...]) -> None:
    with work(tmp_path, "--threads", "1", "--grace", "100ms", *flags) as process:
        first = app.remote("pid").submit().result(timeout=120)
        for _ in range(2):
            with pytest.raises(RunFailed, match="TimeoutError"):
                app.remote("hangs").submit().result(timeout=120)
        second = app.remote("pid").submit().result(timeout=120)
        until(lambda: not process_start(first) if flags else second == process.pid)


@pytest.mark.parametrize("culprit", ["holds_gil", "blocks_loop"])
def test_a_frozen_worker_restarts_under_its_process_id(app: App, tmp_path: Path, culprit: str) -> None:
    with work(tmp_path, "--lease", "3s") as process:
        for _ in range(2):
            app.remote(culprit).submit().result(timeout=120)
            (tmp_path / "frozen").unlink()
        assert app.remote("pid").submit().result(timeout=120) == process.pid
        process.terminate()
        assert process.wait(120) == 0


def test_a_frozen_worker_does_not_restart_after_sigterm(app: App, tmp_path: Path) -> None:
    app.remote("holds_gil").submit()
    with work(tmp_path, "--lease", "3s", "--grace", "1h") as process:
        until((tmp_path / "frozen").exists)
        process.terminate()
        process.wait(120)


def test_a_frozen_worker_gives_up_its_runs_and_is_replaced(app: App, tmp_path: Path) -> None:
    with work(tmp_path, "--lease", "3s", "--max-runs-per-process", "100") as supervisor:
        frozen = app.remote("pid").submit().result(timeout=120)
        neighbor = app.remote("waits").submit()
        until(lambda: list(tmp_path.glob("go-*")))
        run = app.remote("holds_gil").submit()
        until((tmp_path / "frozen").exists)
        until(lambda: not process_start(frozen))
        (tmp_path / "go").touch()
        assert neighbor.result(timeout=120) != frozen
        run.result(timeout=120)
        assert supervisor.poll() is None
