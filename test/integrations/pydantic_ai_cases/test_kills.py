"""An agent's worker is killed during one of three parallel tools, and its successor in mid-stream."""

import contextlib
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

from flowfabric import App

TIMEOUT_S = 240


def until(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not holds():
        assert time.monotonic() < deadline, "timed out waiting for a condition"
        time.sleep(0.1)


@contextlib.contextmanager
def worker_until_killed(folder: Path, *hang_at: str) -> Iterator[None]:
    with subprocess.Popen([sys.executable, Path(__file__).parent / "killed_agent.py", *hang_at], cwd=folder) as worker:
        try:
            yield
        finally:
            worker.kill()


def test_only_the_interrupted_calls_are_repeated(tmp_path: Path) -> None:
    log = tmp_path / "calls"
    log.touch()
    run = App(tmp_path / "agents.db").remote("forecast").submit()

    def saved_tools() -> int:
        return sum(step.name == "bot.tool.weather" and step.status == "completed" for step in run.steps())

    with worker_until_killed(tmp_path, "Oslo"):
        until(lambda: saved_tools() == 2 and "Oslo" in log.read_text())
    with worker_until_killed(tmp_path, "answer"):
        until(lambda: "answer" in log.read_text())
        with contextlib.closing(run.stream()) as events:
            assert next(events).value == "LIMA "
    with worker_until_killed(tmp_path):
        output, tokens = run.result(TIMEOUT_S)

    assert output == "LIMA OSLO ROME "
    assert Counter(log.read_text().split()) == {"plan": 1, "Lima": 1, "Oslo": 2, "Rome": 1, "answer": 2}
    shown = ["reset" if event.reset else event.value for event in run.stream()]
    assert shown == ["LIMA ", "reset", "LIMA ", "OSLO ", "ROME "]
    totals = [step.result for step in run.steps() if step.name == "charge tokens"]
    assert len(totals) == 2
    assert totals[-1] == tokens > 0
