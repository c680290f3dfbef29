"""Programs of their own processes, for what happens when one dies."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from flowfabric import App
from flowfabric.app import apps_with_schedules, apps_with_subscriptions
from flowfabric.pytest_plugin import flowfabric_app as flowfabric_app  # pytest finds it in a package that is installed

sys.path.append(str(Path(__file__).resolve().parents[3] / "test"))  # for the package `servers`

Start = Callable[[str], "subprocess.Popen[str]"]


@pytest.fixture(autouse=True)
def forget_other_schedules() -> None:
    """`flowfabric_app` fires the schedules of every app in the process, and these tests define many unrelated apps."""
    apps_with_schedules.clear()
    apps_with_subscriptions.clear()


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Runs Python text in the folder of the test."""
    started: list[subprocess.Popen[str]] = []

    def run(text: str) -> subprocess.Popen[str]:
        program = tmp_path / "program.py"
        program.write_text(text)
        process = subprocess.Popen([sys.executable, str(program)], cwd=tmp_path, stdout=subprocess.PIPE, text=True)
        started.append(process)
        return process

    yield run
    for process in started:
        process.kill()
        process.wait()
        if process.stdout:
            process.stdout.close()


def processes(*words: str) -> list[int]:
    """Those that have all of these in their command lines."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has just ended
            command = (process / "cmdline").read_text()
            if all(word in command for word in words):
                found.append(int(process.name))
    return found


def server_of(folder: Path) -> int:
    """The process that serves the file in this folder."""
    [found] = processes(os.environ["FLOWFABRIC_SERVER"], str(folder))
    return found


def tcp_address(app: App) -> dict[str, str]:
    """The URL and token of the app's embedded server, whose console also serves the API."""
    url, _, token = app.console_url().partition("/#token=")
    return {"url": url, "token": token}
