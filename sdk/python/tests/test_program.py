"""Whole programs against a server of their own: started, killed, and started again."""

import contextlib
import os
import re
import shlex
import shutil
import signal
import sqlite3
import time
from pathlib import Path

import pytest
from conftest import Start, processes, server_of
from flowfabric import App, FlowFabricError, ServerAway, Task
from flowfabric._embedded.programs import server_command
from flowfabric.version import VERSION

README = Path(__file__).parent.parent / "README.md"

CRASHES = """
import os, signal, sys
from flowfabric import App, Task
app = App("shop.db")
def write(text: str) -> int:
    with open("effects.txt", "a") as file:
        return file.write(text + "\\n")
@app.task()
def order(task: Task) -> str:
    for i in range(4):
        task.options(key=i).step("effect", write, str(i))
        if len(open("effects.txt").readlines()) == i + 1 and not os.path.exists(f"died{i}"):
            open(f"died{i}", "w").close()
            os.kill(os.getpid(), signal.SIGKILL)
    return "done"
with app.worker():
    print(order.options(key="7").run())
"""

DRAINS = """
import time
from flowfabric import App, Task
app = App("shop.db")
@app.task()
def slow(task: Task) -> None:
    print("begun", flush=True)
    time.sleep(1)
    task.step("end", print, "ended", flush=True)
with app.worker() as worker:
    worker.wait("1ms")  # from here on SIGTERM ends the wait, even if it comes before the next call
    slow.options(key="1").submit()
    worker.wait()
print("stopped")
"""


def wait_for_end(pattern: str) -> None:
    """Waits until every process with this text in its command line has exited."""
    over = time.monotonic() + 60
    while time.monotonic() < over:
        if not processes(pattern):
            return
        time.sleep(0.05)
    raise AssertionError(f"{pattern} is still running")


def test_the_first_program_of_the_readme(start: Start, tmp_path: Path) -> None:
    [program] = re.findall(r"```python\n(# shop.py\n.*?)```", README.read_text(), re.DOTALL)[:1]
    process = start(program)
    assert process.communicate()[0] == "paid 4200 with visa\n" * 2  # mailed, and the result
    assert process.returncode == 0
    wait_for_end(str(tmp_path))  # the server exits after its last user
    assert start(program).communicate()[0] == "paid 4200 with visa\n"  # only the saved result


def test_killed_between_steps(start: Start, tmp_path: Path) -> None:
    for _ in range(4):
        process = start(CRASHES)
        process.communicate()
        assert process.returncode == -signal.SIGKILL
    process = start(CRASHES)
    assert process.communicate()[0] == "done\n"
    assert (tmp_path / "effects.txt").read_text() == "0\n1\n2\n3\n"


def test_sigterm_lets_work_finish(start: Start) -> None:
    process = start(DRAINS)
    assert process.stdout
    assert process.stdout.readline() == "begun\n"
    process.terminate()
    assert process.stdout.read() == "ended\nstopped\n"
    assert process.wait() == 0


HANGS = """
import os, time
from flowfabric import App, Task
app = App("shop.db")
@app.task()
def hangs(task: Task) -> str:
    print("pass", flush=True)
    if not os.path.exists("again"):
        time.sleep(1000)
    return "ended"
with app.worker(grace="100ms"):
    print(hangs.options(key="1").run())
"""


def test_the_grace_ends(start: Start, tmp_path: Path) -> None:
    process = start(HANGS)
    assert process.stdout
    assert process.stdout.readline() == "pass\n"
    process.terminate()
    assert process.wait() == 128 + signal.SIGTERM
    (tmp_path / "again").touch()
    assert start(HANGS).communicate()[0] == "pass\nended\n"


CHILDREN = """
import multiprocessing, time
from flowfabric import App, Task
app = App("shop.db")
@app.task()
def ends_children(task: Task) -> set[int]:
    codes = set()
    for pause in [0] * 20 + [0.2]:  # before it has begun, and after
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(30,))
        child.start()
        time.sleep(pause)
        child.terminate()
        child.join()
        codes.add(child.exitcode)
        if not child.exitcode:
            break
    return codes
with app.worker() as worker:
    worker.wait("1ms")
    print(ends_children.run())
"""


def test_sigterm_ends_the_processes_that_a_task_forks(start: Start) -> None:
    assert start(CHILDREN).communicate()[0] == f"{{{-signal.SIGTERM}}}\n"


FORKS = """
import os
from flowfabric import App, Task
app = App("shop.db")
@app.task()
def double(task: Task, n: int) -> int:
    return 2 * n
first = double.submit(1)
child = os.fork()
if child == 0:
    with app.worker():
        first.result()
    os._exit(0)
print(first.result())
os.waitpid(child, 0)
print(first.state)
"""


def test_a_fork_connects_anew(start: Start) -> None:
    assert start(FORKS).communicate()[0] == "2\ncompleted\n"


def test_the_server_is_killed_under_way(start: Start, tmp_path: Path) -> None:
    process = start(DRAINS)
    assert process.stdout
    assert process.stdout.readline() == "begun\n"
    os.kill(server_of(tmp_path), signal.SIGKILL)
    assert process.stdout.readline() == "ended\n"
    process.terminate()
    assert process.stdout.read() == "stopped\n"


def test_two_processes_share_a_file(start: Start, tmp_path: Path) -> None:
    process = start(DRAINS)
    assert process.stdout
    assert process.stdout.readline() == "begun\n"
    run = App(tmp_path / "shop.db").find("1")
    process.terminate()
    assert run.result() is None  # the server outlives the process that started it


NEWER = """
import os, pathlib
from flowfabric import App
os.environ["FLOWFABRIC_SERVER"] = str(pathlib.Path("ff-server").resolve())
print(App("shop.db").find("1").result())
"""


def test_a_newer_package_takes_over(start: Start, tmp_path: Path) -> None:
    process = start(DRAINS)
    assert process.stdout
    assert process.stdout.readline() == "begun\n"
    before = server_of(tmp_path)
    newer = Path(shutil.copy(os.environ["FLOWFABRIC_SERVER"], tmp_path))
    newer.write_bytes(newer.read_bytes().replace(f"{VERSION}\0".encode(), f"9{VERSION[1:]}\0".encode()))
    assert start(NEWER).communicate()[0] == "None\n"
    assert processes(str(newer), "--users") not in ([], [before])
    assert process.stdout.readline() == "ended\n"
    process.terminate()
    assert process.stdout.read() == "stopped\n"


def test_what_cannot_be_opened(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(FlowFabricError, match="make sure that its directory exists"):
        App(tmp_path / "none" / "shop.db").find("1")
    (tmp_path / "text.db").write_text("no database, but a letter to somebody\n" * 100)
    with pytest.raises(FlowFabricError, match=r"text\.db is not a SQLite database: use a different file name"):
        App(tmp_path / "text.db").find("1")
    with contextlib.closing(sqlite3.connect(tmp_path / "other.db")) as other:
        other.execute("CREATE TABLE customers (name)")
        other.commit()
        with pytest.raises(FlowFabricError, match=r"other\.db is a database that belongs to another program"):
            App(tmp_path / "other.db").find("1")
    with pytest.raises(FlowFabricError, match="is not the URL of a FlowFabric server"):
        App("http://127.0.0.1:")
    monkeypatch.setenv("FLOWFABRIC_SERVER", str(tmp_path / "ff-server"))
    with pytest.raises(FlowFabricError, match="set FLOWFABRIC_SERVER to the path of ff-server"):
        App(tmp_path / "shop.db").find("1")


def test_a_file_that_another_program_uses(tmp_path: Path) -> None:
    app = App(tmp_path / "shop.db")
    app.client.patience_s = 0
    with contextlib.closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None)) as other:
        other.execute("BEGIN EXCLUSIVE")
        with pytest.raises(ServerAway, match=r"shop\.db is in use by another program: stop that program first"):
            app.find("1")


@pytest.mark.parametrize(
    ("said", "told"),
    [
        ('echo \'{"error":{"code":"store_full","message":"no space","advice":"","retryable":false}}\'', "no space"),
        ("echo 'ff-server: invalid option --join' >&2", "invalid option --join: install the version"),
    ],
)
def test_what_ff_server_refuses(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, said: str, told: str) -> None:
    server = tmp_path / "ff-server"
    server.write_text(f"#!/bin/sh\n{said}\nexit 1\n")
    server.chmod(0o755)
    monkeypatch.setenv("FLOWFABRIC_SERVER", str(server))
    app = App(tmp_path / "shop.db")

    @app.task()
    def order(task: Task) -> None: ...

    worker_waits = "store_full" in said  # for disk space to be freed
    for call in (order.submit,) if worker_waits else (order.submit, app.worker().__enter__):
        with pytest.raises(FlowFabricError, match=re.escape(told)):
            call()


def test_a_launcher_that_is_killed_is_started_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    server, starts = tmp_path / "ff-server", tmp_path / "starts"
    real_server = shlex.join(server_command())
    server.write_text(
        f'#!/bin/sh\necho >>{starts}\n[ "$(wc -l <{starts})" -gt 2 ] || kill -9 $$\nexec {real_server} "$@"\n'
    )
    server.chmod(0o755)
    monkeypatch.setenv("FLOWFABRIC_SERVER", str(server))
    app = App(tmp_path / "shop.db")
    with pytest.raises(FlowFabricError, match="no run has the key"):
        app.find("1")
    assert starts.read_text() == "\n" * 3


def test_no_server_at_the_url() -> None:
    import socket

    with socket.socket() as taken:  # bound but not listening, so connections fail
        taken.bind(("127.0.0.1", 0))
        app = App(f"http://127.0.0.1:{taken.getsockname()[1]}")
        app.client.patience_s = 0
        with pytest.raises(ServerAway, match="check that ff-server is running there"):
            app.find("1")
