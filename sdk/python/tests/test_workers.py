"""Workers in the ways they are run: as a command, beside a web server, after a fork, with handlers that never pause."""

import asyncio
import contextvars
import json
import os
import signal
import subprocess
import sys
import threading
import time
import types
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import flowfabric
import pytest
from conftest import Start, processes
from flowfabric import App, AsyncTask, FlowFabricError, RunCancelled, Task
from flowfabric.runtime.liveness.running_steps import RunningSteps

SHOP = """
import os, time
from flowfabric import App, Task
app = App("shop.db")
@app.task(retries=1)
def version(task: Task) -> str:
    return "one"
"""


@pytest.fixture
def work(tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    (tmp_path / "shop.py").write_text(SHOP)
    command = [sys.executable, "-m", "flowfabric", "work", "shop:app", "--reload", "--processes", "2"]
    with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as process:
        yield process
        process.terminate()


def test_a_command_that_reloads(work: subprocess.Popen[str], tmp_path: Path) -> None:
    app = App(tmp_path / "shop.db")

    @app.task()
    def version(task: Task) -> str:
        raise AssertionError("runs in the other processes")

    def wait_for_both(line: str) -> None:
        assert work.stderr
        for _ in range(2):
            while line not in work.stderr.readline():
                assert work.poll() is None

    wait_for_both("flowfabric: version")
    assert version.run() == "one"
    (tmp_path / "shop.py").write_text(SHOP.replace('"one"', "two"))  # a mistake
    wait_for_both("shop.py has changed")
    (tmp_path / "shop.py").write_text(SHOP.replace('"one"', '"three"'))
    over = time.monotonic() + 60
    while version.options(key=str(time.monotonic())).run() != "three":
        assert time.monotonic() < over
        time.sleep(0.1)
    work.terminate()
    assert work.stderr
    work.stderr.read()
    assert work.wait() in (0, 143)  # 143: one of the two was still starting again


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("shop", "use a command such as `python -m flowfabric work shop:app"),
        ("none:app", "cannot find the module none"),
        ("shop:it", "use shop:app"),
    ],
)
def test_a_command_that_names_no_app(tmp_path: Path, name: str, advice: str) -> None:
    (tmp_path / "shop.py").write_text(SHOP)
    command = [sys.executable, "-m", "flowfabric", "work", name]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 1
    assert advice in done.stderr
    assert "Traceback" not in done.stderr


DJANGO = """
is_ready = False
def setup() -> None:
    global is_ready
    is_ready = True
"""


def test_a_command_for_tasks_that_use_django(tmp_path: Path) -> None:
    (tmp_path / "django/utils").mkdir(parents=True)
    (tmp_path / "django/__init__.py").write_text(DJANGO)
    (tmp_path / "django/conf.py").write_text("settings = object()  # a project needs no URLconf")
    (tmp_path / "django/utils/module_loading.py").write_text("def autodiscover_modules(name): ...")
    (tmp_path / "shop.py").write_text("import django\nassert django.is_ready\n")
    command = [sys.executable, "-m", "flowfabric", "work", "shop:app"]
    environment = {**os.environ, "DJANGO_SETTINGS_MODULE": "mysite.settings"}
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, env=environment)
    assert "shop:app is not an App: define one" in done.stderr


def test_beside_a_web_server(tmp_path: Path) -> None:
    app = App(tmp_path / "shop.db")
    loops = []

    @app.task()
    async def where(task: AsyncTask) -> int:
        loops.append(asyncio.get_running_loop())
        return len(loops)

    async def serve() -> None:
        async with app.lifespan():
            assert await where.submit() == 1
            assert loops == [asyncio.get_running_loop()]
            with pytest.raises(FlowFabricError, match=r"would block the event loop .*: use `await where\.submit"):
                where.run()

    asyncio.run(serve())


BUSY = """
import ctypes, sys, time
from flowfabric import App, Task
app = App("shop.db")
sleep = ctypes.PyDLL(None).sleep  # keeps the interpreter's lock
@app.task()
def busy(task: Task) -> int:
    print("begun", flush=True)
    return task.step("compute", sleep, 14)
with app.worker(lease="12s"):
    print(busy.run())
"""


def test_a_busy_interpreter_keeps_its_lease(start: Start) -> None:
    assert start(BUSY).communicate()[0] == "begun\n0\n"


HANGS = """
import time
from flowfabric import App, RunFailed, RunExpired, Task
app = App("shop.db")
@app.task(timeout="1s")
def hangs(task: Task) -> None:
    time.sleep(1000)
@app.task()
def works(task: Task) -> str:
    return "works"
with app.worker(threads=1):
    try:
        hangs.run()
    except RunExpired as problem:
        print("expired")
    print(works.run(), flush=True)
"""


def test_one_that_hangs_is_ended_by_its_timeout(start: Start) -> None:
    assert start(HANGS).communicate()[0] == "expired\nworks\n"


FORKS = """
import os, sys
from flowfabric import App, Task
app = App("shop.db")
@app.task()
def double(task: Task, n: int) -> int:
    return 2 * n
with app.worker():  # as in a server that loads the program first, and forks then
    print(double.run(1), flush=True)
    children = []
    for n in range(2, 5):
        child = os.fork()
        if child == 0:
            assert double.run(n) == 2 * n
            break  # leaves the block, too
        children.append(child)
    else:
        print([os.waitpid(child, 0)[1] for child in children])
        print(double.run(5))
"""


def test_forks_of_a_worker_take_nothing_from_it(start: Start) -> None:
    assert start(FORKS).communicate()[0] == "2\n[0, 0, 0]\n10\n"


def test_threads_are_used_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    dropped: list[int] = []
    django = types.SimpleNamespace(close_old_connections=lambda: dropped.append(threading.get_ident()))
    monkeypatch.setitem(sys.modules, "django.db", django)
    app = App(tmp_path / "shop.db")
    user: contextvars.ContextVar[str] = contextvars.ContextVar("user", default="nobody")

    @app.task()
    def whose(task: Task, name: str) -> tuple[int, str]:
        before = user.get()
        user.set(name)
        return threading.get_ident(), before

    with app.worker(threads=1):
        threads, users = zip(*(whose.run(f"user {n}") for n in range(20)), strict=True)
    assert len(set(threads)) <= 10  # a result may be there before its thread is idle
    assert set(users) == {"nobody"}
    assert threads[0] in dropped


def test_two_times_ctrl_c(start: Start) -> None:
    process = start(BUSY.replace("sleep, 5", "time.sleep, 1000"))
    assert process.stdout
    assert process.stdout.readline() == "begun\n"
    process.send_signal(signal.SIGINT)
    time.sleep(2)
    assert process.poll() is None
    process.send_signal(signal.SIGINT)
    assert process.wait(30) != 0


def test_who_waits_in_vain_is_told(start: Start, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    app = App(tmp_path / "shop.db")

    @app.task()
    def lonely(task: Task) -> None: ...

    run = lonely.submit()
    with pytest.raises(TimeoutError, match="waiting for a worker to poll that queue"):
        run.result(timeout="100ms")
    with ThreadPoolExecutor(1) as pool:
        waits = pool.submit(run.result, timeout="1m")
        over = time.monotonic() + 15  # less than a whole round of waiting
        while "queue lonely, waiting for a worker" not in caplog.text and time.monotonic() < over:
            time.sleep(0.05)
        run.cancel()
    assert "queue lonely, waiting for a worker" in caplog.text
    assert isinstance(waits.exception(), RunCancelled)


def test_the_renewer_ends_with_its_worker(start: Start, tmp_path: Path) -> None:
    process = start(BUSY.replace("sleep, 5", "sleep, 100"))
    assert process.stdout
    assert process.stdout.readline() == "begun\n"

    def is_its_child(found: int) -> bool:
        try:
            return f"PPid:\t{process.pid}\n" in Path(f"/proc/{found}/status").read_text()
        except OSError:  # that of another test, which has just ended
            return False

    [renewer] = filter(is_its_child, processes("renewer.py"))
    os.kill(process.pid, signal.SIGKILL)
    over = time.monotonic() + 10
    while Path(f"/proc/{renewer}").exists() and time.monotonic() < over:
        time.sleep(0.05)
    assert not Path(f"/proc/{renewer}").exists()


def test_a_renewer_that_begins_after_the_end_of_its_worker() -> None:
    program = Path(flowfabric.__file__).with_name("runtime") / "renewer.py"
    gone = subprocess.Popen(["true"])
    gone.wait()
    steps = RunningSteps()
    terms = {"pid": gone.pid, "worker": "w", "place": {"file": "none"}, "lease_ms": 3000, "steps": steps.source}
    for said in (json.dumps(terms) + "\n", ""):
        command = [sys.executable, "-I", "-S", program]
        subprocess.run(command, input=said, text=True, check=True, timeout=60, pass_fds=[int(steps.source)])
    steps.close()
