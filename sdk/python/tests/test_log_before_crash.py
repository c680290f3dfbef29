"""A sync task's log lines don't wait for their commit, but they outlast its process."""

from pathlib import Path

import pytest
from conftest import Start
from flowfabric import App
from helpers import until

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
