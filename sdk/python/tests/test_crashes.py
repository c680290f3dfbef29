"""Many runs while workers and the server are killed: none is lost, and no saved step runs again."""

import os
import signal
import time
from collections import Counter
from pathlib import Path

from conftest import Start, server_of
from flowfabric import App, Task

RUNS = int(os.environ.get("FLOWFABRIC_RUNS", "100"))  # with 10,000 it takes minutes
KILLS = max(6, RUNS // 100)  # alternating between a worker and the server
THREADS = 4

PROGRAM = f"""
import os
from flowfabric import App, Task
app = App("many.db")
effects = os.open("effects", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
def note(what: str) -> None:
    os.write(effects, (what + "\\n").encode())
@app.task(retries=3)
def many(task: Task, run: int) -> int:
    for i in range(3):
        task.options(key=i).step("effect", note, f"did {{run}}.{{i}}")
        note(f"kept {{run}}.{{i}}")
    return run
if __name__ == "__main__":
    with app.worker(threads={THREADS}) as worker:
        worker.wait()
"""


def test_nothing_is_lost(start: Start, tmp_path: Path) -> None:
    app = App(tmp_path / "many.db")

    @app.task(retries=3)
    def many(task: Task, run: int) -> int:
        raise AssertionError("runs in the other processes")

    runs = [many.submit(i) for i in range(RUNS)]
    effects = tmp_path / "effects"
    worker = start(PROGRAM)
    for kill in range(KILLS):
        goal = (kill + 1) * RUNS * 3 // (KILLS + 1)  # of the steps
        while not effects.exists() or effects.read_text().count("kept") < goal:
            time.sleep(0.005)
        if kill % 2:
            os.kill(server_of(tmp_path), signal.SIGKILL)
            assert runs[0].state  # this call starts a new server
        else:
            worker.kill()
            worker = start(PROGRAM)
    assert [run.result(timeout="1h") for run in runs] == list(range(RUNS))

    kept: Counter[str] = Counter()
    did: Counter[str] = Counter()
    for line in effects.read_text().splitlines():
        what, step = line.split()
        if what == "did":
            assert not kept[step], f"{step} ran again after it was kept"
        (kept if what == "kept" else did)[step] += 1
    assert len(did) == RUNS * 3
    repeated = sum(did.values()) - len(did)
    assert repeated <= KILLS * THREADS  # the steps that were in progress
    print(f"{RUNS} runs, {KILLS} kills, {sum(did.values())} effects, {repeated} of them repeated, none that was kept")
