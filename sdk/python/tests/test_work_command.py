"""`python -m flowfabric work` and its single worker behave like one process."""

import contextlib
import pty
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App
from helpers import until

SHOP = """
import os, signal, sys
from pathlib import Path
from flowfabric import App
app = App("shop.db")
signal.signal(signal.SIGHUP, lambda *_: Path("reloaded").touch())

@app.task
def about(task):
    return [os.getpid(), sys.flags.optimize]

@app.task
def debugs(task):
    secret = 6 * 7
    breakpoint()
    return secret

@app.task
def exits(task, status):
    os._exit(status) if status > 0 else os.kill(os.getpid(), -status)
"""
SUPERVISED = ("--max-runs-per-process", "100")
with_and_without_supervisor = pytest.mark.parametrize("flags", [(), SUPERVISED], ids=["alone", "supervised"])


@pytest.fixture
def app(tmp_path: Path) -> App:
    (tmp_path / "shop.py").write_text(SHOP)
    return App(tmp_path / "shop.db")


@contextlib.contextmanager
def work(folder: Path, *before: str, flags: tuple[str, ...] = (), **options: Any) -> Iterator[subprocess.Popen[Any]]:
    command = [sys.executable, *before, "-m", "flowfabric", "work", "shop:app", *flags]
    with subprocess.Popen(command, cwd=folder, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@with_and_without_supervisor
def test_the_worker_gets_interpreter_options_and_signals(app: App, tmp_path: Path, flags: tuple[str, ...]) -> None:
    with work(tmp_path, "-O", flags=flags) as process:
        pid, optimize = app.remote("about").submit().result(timeout=120)
        assert (pid != process.pid, optimize) == (flags == SUPERVISED, 1)
        process.send_signal(signal.SIGHUP)
        until((tmp_path / "reloaded").exists)
        process.terminate()
        assert process.wait(120) == 0


@pytest.mark.parametrize("status", [3, -signal.SIGKILL])
def test_the_command_ends_as_its_worker_does(app: App, tmp_path: Path, status: int) -> None:
    app.remote("exits").submit(status=int(status))
    with work(tmp_path, flags=SUPERVISED) as process:
        assert process.wait(120) == status


@with_and_without_supervisor
def test_a_task_can_be_debugged_in_a_terminal(app: App, tmp_path: Path, flags: tuple[str, ...]) -> None:
    keyboard, terminal = pty.openpty()
    take_terminal = "import os, sys; os.close(os.open(os.ttyname(0), os.O_RDWR)); os.execv(sys.argv[1], sys.argv[1:])"
    options = {"stdin": terminal, "stdout": terminal, "start_new_session": True}
    command = work(tmp_path, "-c", take_terminal, sys.executable, flags=flags, **options)
    with open(keyboard, "r+b", 0) as user, open(terminal, "rb"), command as process:
        user.write(b"p secret\nc\n")
        assert app.remote("debugs").submit().result(timeout=120) == 42
        assert any(b"42" in line for line in user)
        user.write(b"\x03")  # Ctrl-C
        assert process.wait(120) == 130


def test_a_profiled_worker_stays_in_the_first_process(app: App, tmp_path: Path) -> None:
    with work(tmp_path, "-m", "cProfile", "-o", "profile", flags=("--max-runs-per-process", "1")) as process:
        assert app.remote("about").submit().result(timeout=120)[0] == process.pid
        assert app.remote("about").submit().result(timeout=120)  # after the worker has replaced itself
