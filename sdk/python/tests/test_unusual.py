"""Apps, names, functions and exceptions that are ordinary in Python, and not what the server expects."""

import datetime
import functools
import threading
import time
import uuid
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from flowfabric import App, AsyncTask, BadValue, FlowFabricError, RunExpired, RunFailed, StepFailed, Task, TestApp

if TYPE_CHECKING:
    from decimal import Context


@pytest.fixture
def app(flowfabric_app: TestApp) -> App:
    return App("never-opened.db")


def from_curl(app: App, kind: str, key: str, policy: str | None = None) -> Any:
    app.connect().call("submit", execution_kind=kind, offer_by_kind=True, idempotency_key=key, policy=policy)
    return app.find(key)


def test_many_tasks_of_any_name(app: App) -> None:
    names = [*(f"t{i}" for i in range(1100)), "größe", "grüße", "x" * 100]
    tasks = {name: app.task(name=name)(lambda task, name=name: name) for name in names}
    for name in ("t0", "t1", "t1099", *names[-3:]):
        assert tasks[name].submit().result("30s") == name
        assert from_curl(app, name, f"key {name}").result("30s") == name
    for name in names[::11]:  # each finds the claims waiting, or about to
        assert tasks[name].submit().result("30s") == name
    assert len({task.queue for task in tasks.values()}) == len(names)


def test_many_lanes_share_the_threads(tmp_path: Path) -> None:
    app = App(tmp_path / "shop.db")
    places = threading.Semaphore(2)

    def work(task: Task) -> bool:
        if has_place := places.acquire(blocking=False):
            time.sleep(0.01)
            places.release()
        return has_place

    tasks = [app.task(name=f"t{i}")(work) for i in range(200)]
    with app.worker(threads=2):
        runs = [task.options(delay="1s").submit() for task in tasks[::7]]
        assert all(run.result("60s") for run in runs)


def test_names_that_would_stop_a_worker(app: App) -> None:
    with pytest.raises(BadValue, match="lane: 'größe' is not a valid queue name"):
        app.task(lane="größe")(lambda task: None)
    with pytest.raises(BadValue, match="not a valid task name: pass a printable string of up to 256 bytes"):
        app.task(name="x" * 257)(lambda task: None)
    with pytest.raises(BadValue, match="lanes: '' is not a valid queue name"):
        app.worker(lanes=[""])


def test_the_timeout_of_a_task_holds_for_curl(tmp_path: Path) -> None:
    app, over = App(tmp_path / "shop.db"), threading.Event()
    app.task(name="slow", timeout="100ms")(lambda task: over.wait(60))
    with app.worker():
        own = from_curl(app, "slow", "own", '{"timeout_policy": {"attempt_timeout_ms": 600000}}')
        while own.state != "active":
            time.sleep(0.01)
        try:
            with pytest.raises(RunExpired):
                from_curl(app, "slow", "none").result("30s")
        finally:
            over.set()
        assert own.result("30s") is True


@pytest.mark.parametrize("in_step", [False, True])
@pytest.mark.parametrize(("policy", "tries"), [(None, 3), ('{"retry_policy": {"max_retries": 0}}', 1)])
def test_the_retries_of_a_task_hold_for_curl(
    app: App, flowfabric_app: TestApp, in_step: bool, policy: str | None, tries: int
) -> None:
    done = []

    def fails() -> None:
        done.append("try")
        raise ValueError("no")

    app.task(name="flaky", retries=2)(lambda task: task.step("s", fails) if in_step else fails())
    run = from_curl(app, "flaky", "k", policy)
    flowfabric_app.advance("1h")
    assert (run.state, len(done)) == ("failed", tries)


@pytest.mark.parametrize(("text", "shown"), [("a\0b", r"a\\x00b"), ("a\ud800b", r"a\\ud800b")])
def test_any_exception_is_told_with_its_cause(app: App, text: str, shown: str) -> None:
    def fails() -> None:
        try:
            raise KeyError("inner")
        except KeyError as cause:
            raise ValueError(text) from cause

    for handler in (lambda task: fails(), lambda task: task.step("s", fails)):
        with pytest.raises(RunFailed, match=f"(?s)ValueError: {shown}.*caused by: KeyError: 'inner'"):
            app.task(name=uuid.uuid4().hex)(handler).submit().result("30s")


def test_annotations_for_type_checkers(app: App) -> None:
    done = []

    def library(context: "Context | None" = None) -> "datetime.date":  # noqa: UP037
        return datetime.date(2027, 1, 2)

    def unreadable() -> "Context":  # noqa: UP037
        done.append("effect")

    assert app.task(name="a")(lambda task: task.step("s", library).year).run() == 2027
    with pytest.raises(RunFailed, match="import that name at run time"):
        app.task(name="b")(lambda task: task.step("s", unreadable)).run()
    assert not done


def test_functions_without_annotations(app: App, flowfabric_app: TestApp) -> None:
    @app.task()
    def stamps(task: Task) -> list[str]:
        given = [task.step("now", datetime.datetime.now), task.step("id", uuid.uuid4)]
        given.append(task.step("file", Path(__file__).read_bytes))
        task.sleep("rest", "1h")
        return [type(one).__name__ for one in given]

    run = stamps.submit()
    flowfabric_app.advance("1h")
    assert run.result() == ["datetime", "UUID", "bytes"]


def test_results_that_would_change(app: App) -> None:
    def gives() -> str | bytes:
        return b"hi"

    @app.task()
    def returns(task: Task) -> str | bytes:
        with pytest.raises(StepFailed, match="this bytes would be read back as str"):
            task.step("s", gives)
        return b"hi"

    with pytest.raises(RunFailed, match="result of returns: this bytes would be read back as str"):
        returns.run()


def test_a_run_that_has_ended(app: App) -> None:
    one, other = (app.task(name=name)(lambda task: 1) for name in ("one", "other"))
    run = one.submit()
    assert app.find(run.id).result() == one.find(run.id).result() == 1
    with pytest.raises(FlowFabricError, match="no run has the id"):
        other.find(run.id)
    with pytest.raises(FlowFabricError, match=r"cannot cancel run .* already finished \(completed\)") as caught:
        run.cancel()
    assert caught.value.code == "execution_not_active"


def test_links_and_long_names(tmp_path: Path) -> None:
    real = tmp_path / ("n" * 80)
    (tmp_path / "link.db").symlink_to(real)
    run = App(real).task(name="one")(lambda task: 1).submit()
    assert App(tmp_path / "link.db").find(run.id).state == "waiting"
    with pytest.raises(FlowFabricError, match="is 100 bytes long, and the limit is 80"):
        App(tmp_path / ("n" * 100)).count_runs()


def test_children_are_shown_by_their_keys(app: App) -> None:
    child = app.task(name="child")(lambda task: 1)
    keys = [7, "ü", (1, "a"), datetime.date(2027, 1, 2)]
    run = app.task(name="parent")(lambda task: list(task.all("k", dict.fromkeys(keys, child.call()))) == keys).submit()
    assert run.result("30s") is True
    steps = app.connect().call("list_steps", execution_id=run.id).body["steps"]
    assert {step["key"] for step in steps} == {"7", "ü", '[1,"a"]', "2027-01-02"}
    with pytest.raises(RunFailed, match="use keys of one type"):
        app.task(name="alike")(lambda task: task.all("k", {1: child.call(), "1": child.call()})).run()


def test_options_add_up(app: App) -> None:
    @app.task()
    def loop(task: Task) -> list[int]:
        return [task.options(key=i).options(retries=1).step("s", int, i) for i in range(2)]

    assert loop.run() == [0, 1]


def test_an_async_task_behind_a_plain_decorator(app: App) -> None:
    async def work(task: AsyncTask) -> int:
        return await task.step("s", lambda: 7)

    assert app.task(functools.wraps(work)(lambda task: work(task))).run() == 7


def test_progress_as_a_quotient(app: App) -> None:
    app.task(name="work")(lambda task: task.progress(100 * 2 / 3)).run()


def test_slips_say_what_to_write(app: App) -> None:
    with pytest.raises(BadValue, match=r"@app\.task\(name=…\)"):
        app.task("order")
    with pytest.raises(BadValue, match=r"use \['mail'\]"):
        app.worker(lanes="mail")
    with pytest.raises(RunFailed, match="-1 is not a valid number of retries"):
        app.task(name="early")(lambda task: task.options(retries=-1).step("s", int)).run()
    with pytest.raises(FlowFabricError, match=r"limit of 67108864 bytes.*pass its location"):
        app.task(name="large")(lambda task, text: None).submit("x" * 68_000_000)
