"""`queue=` and `queues=`, and their aliases `lane=` and `lanes=`."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, BadValue, Run, Task, TestApp

PROGRAM = """
from flowfabric import App
app = App("queues.db")

@app.task
def greet(task):
    return "hello"
"""


def greet(task: Task) -> str:
    return "hello"


def queue_of(app: App, run: Run[Any]) -> str:
    return str(app.client.call("describe_execution", execution_id=run.id).body["execution"]["lane_id"])


@pytest.mark.parametrize(("one", "many"), [("queue", "queues"), ("lane", "lanes")])
def test_a_worker_takes_runs_only_from_its_queues(tmp_path: Path, one: str, many: str) -> None:
    app = App(tmp_path / "queues.db")
    mail: dict[str, Any] = {one: "mail"}
    urgent: dict[str, Any] = {one: "urgent"}
    only_urgent: dict[str, Any] = {many: ["urgent"]}
    task = app.task(**mail)(greet)
    usual, hurried = task.submit(), task.options(**urgent).submit()
    assert (task.queue, queue_of(app, usual), queue_of(app, hurried)) == ("mail", "mail", "urgent")
    with app.worker(**only_urgent):
        assert hurried.result(timeout=60) == "hello"
    assert usual.state == "waiting"


def test_a_name_and_its_alias_cannot_both_be_given(tmp_path: Path) -> None:
    app = App(tmp_path / "queues.db")
    with pytest.raises(BadValue, match="both queue='a' and its alias lane='b'"):
        app.task(queue="a", lane="b")
    with pytest.raises(BadValue, match="both queue='a' and its alias lane='a'"):
        app.task(greet).options(queue="a", lane="a")
    with pytest.raises(BadValue, match=r"both queues=\['a'\] and its alias lanes=\['b'\]"):
        app.worker(queues=["a"], lanes=["b"])
    command = [sys.executable, "-m", "flowfabric", "work", "shop:app", "--queue", "a", "--lanes", "b"]
    rejected = subprocess.run(command, capture_output=True, text=True)
    assert rejected.returncode == 2
    assert "--lanes: not allowed with argument --queue" in rejected.stderr


def test_an_invalid_queue_name_is_reported_under_the_argument_that_was_used(tmp_path: Path) -> None:
    app = App(tmp_path / "queues.db")
    with pytest.raises(BadValue, match=r"^queue: '' is not a valid queue name"):
        app.task(greet).options(queue="")
    with pytest.raises(BadValue, match=r"^queues: expected a list of queue names, got 'mail'"):
        app.worker(queues="mail")


@pytest.mark.parametrize("flags", [["--queue", "a", "--queue", "b,c"], ["--lanes", "a,b,c"]])
def test_the_worker_command_takes_queues(tmp_path: Path, flags: list[str]) -> None:
    (tmp_path / "shop.py").write_text(PROGRAM)
    task = App(tmp_path / "queues.db").task(greet)
    ignored, *taken = [task.options(queue=queue).submit() for queue in ("other", "a", "b", "c")]
    with subprocess.Popen([sys.executable, "-m", "flowfabric", "work", "shop:app", *flags], cwd=tmp_path) as worker:
        try:
            assert [run.result(timeout=60) for run in taken] == ["hello"] * 3
        finally:
            worker.terminate()
    assert ignored.state == "waiting"


def test_busy_queues_take_turns_among_idle_ones(tmp_path: Path) -> None:
    started: list[int] = []

    def record(task: Task, number: int) -> None:
        started.append(number)

    app = App(str(tmp_path / "turns.db"))
    tasks = [app.task(name=f"task-{number:02}")(record) for number in range(30)]
    runs = [tasks[number].submit(number) for number in (0, 1) for _ in range(10)]
    with app.worker(threads=1):
        for run in runs:
            run.result(timeout=60)
    assert 4 <= sum(started[:10]) <= 6, started


def test_a_test_app_explains_an_unserved_queue(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    app, remedy = flowfabric_app, "app.worker(queues=['imports'], threads=8)"
    routed = app.task(greet).options(queue="imports")
    app.remote("elsewhere").options(queue="remote").submit()
    run = app.task(name="parent")(lambda task: task.run("child", routed.call())).submit()
    app.advance()
    app.advance()
    assert caplog.text.count(remedy) == 1
    with pytest.raises(TimeoutError, match=re.escape(remedy)):
        run.result(timeout=0.01)
    with app.worker(queues=["imports"], threads=8):
        app.advance()
        assert run.status == "completed"
