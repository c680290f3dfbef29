"""A sync task's log lines don't wait for their commit, but they outlast its process."""

import os
import signal
import time
from pathlib import Path

import pytest
from conftest import Start, processes
from flowfabric import App
from helpers import log_of, until

PROGRAM = """
import os, signal, sys
from flowfabric import App, Task
app = App("runs.db")
@app.task(isolation={isolation!r})
def chatty(task: Task, count: int, size: int) -> None:
    if not os.path.exists("crashed"):
        open("crashed", "w").close()
        sys.setswitchinterval(10)  # the sender gets no turn unless this thread waits
        for number in range(count):
            task.log(number, "x" * size)
        os.kill(os.getpid(), signal.SIGKILL)
if __name__ == "__main__":
    with app.worker(module="program:app") as worker:
        worker.wait()
"""


@pytest.mark.parametrize("isolation", [None, "process"])
@pytest.mark.parametrize(("count", "size"), [(1, 1), (1500, 1), (300, 3000)])  # the last exceeds the shared memory
def test_every_line_arrives_once_and_in_order(
    start: Start, tmp_path: Path, isolation: str | None, count: int, size: int
) -> None:
    app = App(tmp_path / "runs.db")
    run = app.remote("chatty").submit(count=count, size=size)
    start(PROGRAM.format(isolation=isolation))
    expected = "".join(f"{number} {'x' * size}\n" for number in range(count))
    until(lambda: (tmp_path / "crashed").exists() and run.status != "running")
    about = {"execution_id": run.id, "attempt_index": 0, "from": "start", "to": "end", "count_limit": 2000}
    assert "".join(frame["payload"] for frame in app.connect().call("read_stream", **about).body["frames"]) == expected


def test_an_embedded_server_outlives_its_only_user(start: Start, tmp_path: Path) -> None:
    program = PROGRAM.format(isolation=None).replace("worker.wait()", 'chatty.options(key="k").run(50, 1)')
    assert start(program).wait() == -signal.SIGKILL
    until(lambda: not processes(os.environ["FLOWFABRIC_SERVER"], str(tmp_path)))
    app = App(tmp_path / "runs.db")
    assert log_of(app, app.find("k").id) == "".join(f"{number} x\n" for number in range(50))


def test_the_server_waits_for_a_slow_renewer(start: Start, tmp_path: Path) -> None:
    """A server on the worker's machine notices its death too, and would close the log first."""
    app = App(tmp_path / "runs.db")
    worker = start(PROGRAM.format(isolation=None))

    def renewers() -> list[int]:
        found = [Path(f"/proc/{pid}/status") for pid in processes("renewer.py")]
        return [int(status.parent.name) for status in found if is_ready_child(status, worker.pid)]

    until(renewers)
    [renewer] = renewers()
    os.kill(renewer, signal.SIGSTOP)
    try:
        run = app.remote("chatty").submit(count=50, size=1)
        worker.wait()
        time.sleep(0.5)
    finally:
        os.kill(renewer, signal.SIGCONT)
    until(lambda: run.status != "running")
    assert log_of(app, run.id) == "".join(f"{number} x\n" for number in range(50))


def is_ready_child(status: Path, parent: int) -> bool:
    try:
        lines = status.read_text().splitlines()
    except OSError:  # the renewer of another test has exited
        return False
    return f"PPid:\t{parent}" in lines and "Threads:\t1" not in lines
