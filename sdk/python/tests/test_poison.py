"""A task that kills its process each time: its neighbours die with it twice at most, and it fails soon."""

from collections import Counter
from pathlib import Path

import pytest
from conftest import Start
from flowfabric import App, RunFailed, Task

TASKS = 11
POISON = 4
LIVES = 6  # max_reclaim_count, 5, and the first

PROGRAM = f"""
import os, time
from flowfabric import App, Task
app = App("poison.db")
begun = os.open("begun", os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o600)
first = os.fstat(begun).st_size == 0
@app.task()
def work(task: Task, number: int) -> int:
    os.write(begun, b"%d\\n" % number)
    while first and (number != {POISON} or len(open("begun").readlines()) < {TASKS}):
        time.sleep(0.01)
    if number == {POISON}:
        os._exit(3)
    time.sleep(1.5)
    return number
if __name__ == "__main__":
    with app.worker(threads={TASKS}) as worker:
        worker.wait()
"""


def test_neighbours_die_twice_at_most(start: Start, tmp_path: Path) -> None:
    app = App(tmp_path / "poison.db")

    @app.task()
    def work(task: Task, number: int) -> int:
        raise AssertionError("runs in the other processes")

    runs = [work.submit(i) for i in range(TASKS)]
    for _ in range(LIVES):
        assert start(PROGRAM).wait(60) == 3
    start(PROGRAM)
    for i, run in enumerate(runs):
        if i != POISON:
            assert run.result(timeout="1m") == i
    with pytest.raises(RunFailed, match="max_reclaims_exceeded"):
        runs[POISON].result(timeout="1m")
    begun = Counter((tmp_path / "begun").read_text().split())
    assert begun.pop(str(POISON)) == LIVES
    assert set(begun.values()) <= {2, 3}
