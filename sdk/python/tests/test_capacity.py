"""A worker's slots, threads and requests, and runs that misbehave."""

import asyncio
import json
import os
import subprocess
import sys
import threading
import types
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from conftest import Start
from flowfabric import App, AsyncTask, FlowFabricError, RunFailed, Task
from flowfabric._transport.client import Client
from flowfabric._transport.connection import Request, Response
from helpers import until


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("capacity") / "shared.db"


@pytest.fixture
def app(store: Path) -> App:
    return App(store)


@pytest.fixture
def traffic(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """The worker's requests by name, and the bytes of their responses."""
    counts: Counter[str] = Counter()
    exchange = Client._exchange

    def counted(client: Client, request: Request) -> Response:
        response = exchange(client, request)
        if request.path.startswith("/v1/worker/"):
            counts.update({request.path.rpartition("/")[2]: 1, "bytes": len(response.body)})
        return response

    monkeypatch.setattr(Client, "_exchange", counted)
    return counts


@pytest.mark.parametrize(
    ("options", "expected"),
    [({}, {"sync": 8, "async": 100}), ({"threads": 2, "concurrency": 5}, {"sync": 2, "async": 5})],
)
def test_sync_and_async_tasks_have_their_own_slots(app: App, options: Any, expected: dict[str, int]) -> None:
    started: list[str] = []
    may_return, threads = threading.Event(), threading.active_count()

    @app.task(name=f"sync {len(options)}")
    def blocks(task: Task) -> None:
        started.append("sync")
        may_return.wait(120)

    @app.task(name=f"async {len(options)}")
    async def awaits(task: AsyncTask) -> None:
        started.append("async")
        while not may_return.is_set():
            await asyncio.sleep(0.02)

    runs = blocks.submit_many(blocks.call() for _ in range(expected["sync"] + 1))
    runs += awaits.submit_many(awaits.call() for _ in range(expected["async"] + 1))
    with app.worker(**options):
        until(lambda: Counter(started) >= Counter(expected))
        assert [len(list(app.runs(task=one.name, status="queued"))) for one in (blocks, awaits)] == [1, 1]
        assert threading.active_count() - threads < 20
        may_return.set()
        assert [run.result(timeout=120) for run in runs] == [None] * len(runs)


def test_threads_alone_bounds_all_tasks_together(app: App) -> None:
    may_return = threading.Event()
    first = app.task(name="first")(lambda task: may_return.wait(120)).submit()

    @app.task
    async def second(task: AsyncTask) -> None: ...

    with app.worker(threads=1):
        until(lambda: first.status == "running")
        with pytest.raises(TimeoutError):
            (run := second.submit()).result(timeout="100ms")
        may_return.set()
        run.result(timeout=120)


def test_a_task_that_waits_for_another_run_lends_its_slot(app: App) -> None:
    inner = app.task(name="inner")(lambda task: 7)

    @app.task
    def outer(task: Task) -> int:
        return task.step("call", inner.run)

    @app.task
    async def async_outer(task: AsyncTask) -> int:
        return await outer.submit()

    with app.worker(threads=1):
        assert async_outer.submit().result(timeout=120) == 7


@pytest.mark.parametrize("place", ["step", "body", "branch"])
def test_sys_exit_fails_only_its_run(app: App, place: str) -> None:
    async def leave() -> None:
        sys.exit(3)

    @app.task(name=f"exit in {place}")
    async def exits(task: AsyncTask, is_leaving: bool) -> None:
        if is_leaving:
            await (
                task.step("tool", leave) if place == "step" else leave() if place == "body" else asyncio.gather(leave())
            )

    with app.worker():
        with pytest.raises(RunFailed, match="SystemExit: 3"):
            exits.submit(True).result(timeout=120)
        exits.submit(False).result(timeout=120)


@pytest.mark.parametrize("grace", ["2m", "200ms"])
def test_the_next_holder_of_a_limit_waits_for_a_cancelled_step(
    app: App, grace: str, caplog: pytest.LogCaptureFixture
) -> None:
    may_return, events = threading.Event(), []
    app.limit("deploy", open=1)

    def work(name: str) -> None:
        events.append(f"start {name}")
        if name == "first":
            may_return.wait(120)
        events.append(f"end {name}")

    deploy = app.task(name=f"deploy {grace}", limits=["deploy"])(lambda task, name: task.step("work", work, name))
    with app.worker(grace=grace):
        first = deploy.submit("first")
        until(lambda: events)
        second = deploy.submit("second")
        first.cancel()
        if grace == "2m":
            until(lambda: second.status == "running")
            with pytest.raises(TimeoutError):
                second.result(timeout="100ms")
            may_return.set()
        second.result(timeout=120)
        assert ("is still running after 0.2 s" in caplog.text, events[1]) == (
            (False, "end first") if grace == "2m" else (True, "start second")
        )
        may_return.set()


def test_async_tasks_drop_old_django_connections(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    closed = threading.Event()

    def sync_to_async(function: Callable[[], None]) -> Any:
        async def on_the_shared_thread() -> None:
            assert function is close
            closed.set()

        return on_the_shared_thread

    def close() -> None: ...

    monkeypatch.setitem(sys.modules, "django.db", types.SimpleNamespace(close_old_connections=close))
    monkeypatch.setitem(sys.modules, "asgiref.sync", types.SimpleNamespace(sync_to_async=sync_to_async))

    @app.task
    async def query(task: AsyncTask) -> None: ...

    with app.worker():
        query.submit()
        assert closed.wait(120)


def test_lifespan_takes_the_options_of_a_worker(app: App) -> None:
    @app.task
    async def on_loop(task: AsyncTask) -> int:
        return await task.step("loop", id, asyncio.get_running_loop())

    async def serve() -> None:
        loop = asyncio.get_running_loop()
        async with app.lifespan(queues=["web"], concurrency=2)(object()):  # as a web framework calls it
            assert await on_loop.options(queue="web").submit() == id(loop)
        assert "call_soon" not in vars(loop)

    asyncio.run(serve())


def test_events_share_requests(app: App, traffic: Counter[str]) -> None:
    @app.task
    def tokens(task: Task) -> None:
        for number in range(5000):
            task.emit(number)

    with app.worker():
        assert [event.value for event in tokens.submit().stream()] == list(range(5000))
    assert traffic["commands"] < 500


def test_resuming_transfers_only_new_steps(app: App, traffic: Counter[str]) -> None:
    turns, size = 10, 100_000

    @app.task
    def agent(task: Task) -> None:
        for turn in range(turns):
            task.options(key=turn).step("think", lambda: "x" * size)
            task.options(key=turn).signal("go")

    with app.worker():
        run = agent.submit()
        for _ in range(turns):
            until(lambda: run.status == "awaiting_signal")
            run.signal("go")
        run.result(timeout=120)
    assert traffic["steps"] == turns
    # A claim can overtake the response that caches the history. Without the cache, 55 results are transferred.
    assert traffic["bytes"] < 2 * turns * size


def test_a_run_with_a_long_history_lingers_and_hears_its_signal(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"LINGER_MIN_STEPS": 1, "LINGER_S_PER_STEP": 120, "LINGER_MAX_S": 120}.items():
        monkeypatch.setattr(f"flowfabric.runtime.machine.invocation.{name}", value)
    invocations: list[str] = []

    @app.task
    def lingers(task: Task) -> str:
        invocations.append(task.id)
        return task.signal("go", str)

    with app.worker():
        run = lingers.submit()
        until(run.steps)
        run.signal("go", "heard")
        assert (run.result(timeout=120), invocations) == ("heard", [run.id])


def test_deeply_nested_values(app: App) -> None:
    nested: Any = json.loads("[" * 200 + "]" * 200)

    @app.task
    def nest(task: Task) -> Any:
        value = task.step("nest", lambda: nested)
        task.sleep("resume", "5ms")
        return value

    with app.worker():
        assert nest.submit().result(timeout=120) == nested


def test_a_worker_names_a_server_that_is_too_old(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Client, "_exchange", lambda *_: Response(404, None, b'{"error": "no such route"}'))
    app.task(name="any")(lambda task: None)
    with pytest.raises(FlowFabricError, match="the server is older than this SDK"), app.worker():
        pass


def test_children_share_requests(app: App, traffic: Counter[str]) -> None:
    part = app.task(name="part")(lambda task, number: number)
    whole = app.task(name="whole")(lambda task: sum(task.all("part", map(part.call, range(300)))))
    with app.worker(threads=256):
        assert whole.submit().result(timeout=120) == sum(range(300))
    assert traffic["commands"] + traffic["claim"] + traffic["steps"] < 150


HANGS = """
import time
from flowfabric import App
app = App({store!r})
@app.task
def hang(task):
    print("started", flush=True)
    time.sleep(1000)
with app.worker(lease="1h") as worker:
    worker.wait()
"""


def test_the_runs_of_a_killed_worker_resume_before_it_is_reaped(app: App, store: Path, start: Start) -> None:
    run = app.task(name="hang")(lambda task: task.attempt).submit()
    process = start(HANGS.format(store=str(store)))
    assert process.stdout
    assert process.stdout.readline() == "started\n"
    process.kill()
    os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
    with app.worker():
        assert run.result(timeout=120) == 1


EXITS = """
import os
from flowfabric import App
app = App({store!r})
@app.task
def leave(task):
    return task.attempt if task.attempt == 2 else os._exit(task.attempt)
"""


def test_worker_processes_that_exit_are_replaced(app: App, store: Path, tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(EXITS.format(store=str(store)))
    command = [sys.executable, "-m", "flowfabric", "work", "--processes", "2"]
    with subprocess.Popen([*command, "shop:app"], cwd=tmp_path) as supervisor:
        try:
            assert app.remote("leave").submit().result(timeout=120) == 2
        finally:
            supervisor.terminate()
    assert subprocess.run([*command, "shop:missing"], cwd=tmp_path, timeout=120).returncode == 1
