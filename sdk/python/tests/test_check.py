"""Replaying stored runs on new code with `app.check`, and the commands `check` and `debug`."""

import asyncio
import contextlib
import hashlib
import json
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, CancelAsked, CheckResult, RunNotFound, StepFailed, Task, TestApp
from flowfabric._check import checker, commands
from helpers import until
from servers import FfServer, running


def check_with(test: TestApp, function: Callable[..., Any], **options: Any) -> CheckResult:
    """Checks the only run of `order` with a new version of that task."""
    new = App("unused.db")
    new.stand_in = test
    new.task(name="order")(function)
    [result] = new.check(**options)
    return result


def order(task: Task, cents: int) -> None:
    task.step("charge", lambda: "receipt")
    task.options(key=7).step("mail", lambda: None)
    task.signal("shipped")


def as_number() -> int:
    raise AssertionError("a step was executed")


def catches_bad_value(task: Task, cents: int) -> None:
    with contextlib.suppress(Exception):
        task.step("charge", as_number)


def reorders(task: Task, cents: int, added: int = 0) -> None:
    task.options(key=7).step("mail", sys.exit)
    task.step("charge", lambda: sys.exit())
    task.signal("shipped")


@pytest.mark.parametrize(("stored", "same"), [("7", ["7"]), ("", [""]), (None, [None, "own"])])
def test_the_subject_of_an_open_listen(flowfabric_app: TestApp, stored: str | None, same: list[str | None]) -> None:
    def version(subject: str | None) -> Callable[..., Any]:
        return lambda task: [task.listen("paid", subject=subject), task.signal("shipped")]

    flowfabric_app.task(name="order")(version(stored)).options(subject="own").submit()
    flowfabric_app.advance()
    for subject in "7", "", None, "own":
        result = check_with(flowfabric_app, version(subject))
        assert (result.verdict, result.step) == (("ok", None) if subject in same else ("changed", "event paid"))
    flowfabric_app.publish("paid", subject=same[-1] or "")
    flowfabric_app.advance()
    assert check_with(flowfabric_app, version("other")).verdict == "ok"


def test_debug_names_events_and_requests(
    flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    @flowfabric_app.task
    async def waits(task: AsyncTask) -> None:
        await asyncio.gather(task.listen("paid"), task.request("add"), task.signal("request review"))

    run = waits.submit()
    flowfabric_app.advance()
    monkeypatch.setattr(commands, "load", lambda *_: flowfabric_app)
    assert commands.main("debug", ["shop:app", run.id]) == 0
    output, warnings = capfd.readouterr()
    assert "code outside steps runs" in warnings
    for wait in 'event "paid"', 'request "add"', 'signal "request review"':
        assert f"stopped: {wait} waiting" in output


def test_verdicts(flowfabric_app: TestApp) -> None:
    run = flowfabric_app.task(order).submit(5)
    flowfabric_app.advance()

    def replay_steps(task: Task) -> None:
        task.step("charge", lambda: None)
        task.options(key=7).step("mail", lambda: None)

    cases: list[tuple[Callable[..., Any], str, str | None, str]] = [
        (order, "ok", None, ""),
        (reorders, "ok", None, ""),
        (lambda task, euros: None, "undecodable", None, "euros"),
        (lambda task, cents: task.step("charge", as_number), "undecodable", "charge", "int"),
        (catches_bad_value, "undecodable", "charge", "int"),
        (lambda task, cents: cents / 0, "raises", None, "ZeroDivisionError"),
        (lambda task, cents: sys.exit(1), "raises", None, "SystemExit"),
        (lambda task, cents: task.step("fraud", as_number), "changed", "charge", 'new step "fraud"'),
        (lambda task, cents: task.step("charge", lambda: None), "changed", "mail", '"mail" (key 7)'),
        (lambda task, cents: task.sleep("charge", 1), "changed", "charge", "as a sleep"),
        (lambda task, cents: replay_steps(task), "changed", "shipped", "open step"),
        (lambda task, cents: task.continue_as_new(1), "changed", "charge", "saved step"),
    ]
    for function, verdict, step, message in cases:
        result = check_with(flowfabric_app, function)
        assert (result.run_id, result.verdict, result.step) == (run.id, verdict, step), result
        assert message in result.message


def test_it_calls_and_writes_nothing(flowfabric_app: TestApp) -> None:
    app, calls = flowfabric_app, list[object]()
    app.on_failure(calls.append)
    app.use(lambda activity: contextlib.nullcontext(calls.append(activity)))

    def fail() -> None:
        calls.append("step")
        raise ValueError

    @app.task(retries=5, backoff=["1h"], capture_logs=True)
    def busy(task: Task) -> None:
        task.charge("tokens", 3)
        task.signals("notes")
        task.log("line")
        task.progress(len(calls))
        task.emit(1)
        task.step("flaky", fail)

    @app.task(retries=5, backoff=["1h"])
    def plain(task: Task) -> None:
        fail()

    runs = [busy.submit(), plain.submit()]
    app.advance()
    until(lambda: sum(hasattr(call, "exception") for call in calls) == 2)
    before = [(run.describe(), run.steps()) for run in runs]
    calls.clear()
    assert [result.verdict for result in app.check()] == ["ok", "ok"]
    assert (calls, before) == ([], [(run.describe(), run.steps()) for run in runs])
    assert (app.check(run=runs[1])[0].verdict, calls) == ("ok", ["step"])  # its own error is expected


def test_a_new_step_stops_only_its_branch(flowfabric_app: TestApp) -> None:
    child = flowfabric_app.task(name="child")(lambda task: 1)

    async def race(task: AsyncTask) -> None:
        waits = [asyncio.create_task(task.signal("never")), asyncio.create_task(task.sleep("nap", "1h"))]
        await asyncio.wait(waits, return_when="FIRST_COMPLETED")
        waits[0].cancel()
        await task.all("parts", [child.call(), child.call()])
        await task.approval("ship", "Ship it?")

    async def extended(task: AsyncTask) -> None:
        await asyncio.gather(task.start("new child", child.call()), task.step("new", as_number), race(task))

    flowfabric_app.task(name="order")(race).submit()
    flowfabric_app.advance("2h")
    assert [result.verdict for result in asyncio.run(flowfabric_app.acheck())] == ["ok"]
    assert check_with(flowfabric_app, extended).verdict == "ok"


@pytest.mark.parametrize("ending", ["complete", "fail", "cancel", "ask", "expire", "continue", "bad signal"])
def test_unchanged_code_is_ok_in_every_status(flowfabric_app: TestApp, ending: str) -> None:
    child = flowfabric_app.task(name="child")(lambda task: task.signal("never"))

    @flowfabric_app.task(deadline="1d")
    async def trip(task: AsyncTask) -> None:
        with contextlib.suppress(StepFailed):
            await task.step("optional", as_number)
        watcher = asyncio.create_task(task.run("watch", child.call()))
        try:
            if (word := await task.signal("go", str)) == "continue":
                task.continue_as_new()
            await task.step("book", lambda: {"complete": 1}[word])
        except (CancelAsked, BadValue):
            await task.options(cleanup=True).sleep("refund", "1h")
        finally:
            watcher.cancel()

    run = trip.submit()
    flowfabric_app.advance()
    if ending in ("cancel", "ask"):
        run.cancel(ask=ending == "ask")
    elif ending != "expire":
        run.signal("go", 7 if ending == "bad signal" else ending)
    for duration in "0s", "2d":
        flowfabric_app.advance(duration)
        assert flowfabric_app.check(run=run) == [CheckResult(run.id, "trip", "ok")]


def test_requests_and_exposed_values(flowfabric_app: TestApp) -> None:
    def cart(kind: type, factor: int) -> Callable[[Task], None]:
        def serve(task: Task) -> None:
            for number in range(2):
                request: Any = task.options(key=number).request("add", kind)
                task.expose("total", request.value * factor)
                request.reply(request.value * factor)

        return serve

    run = flowfabric_app.task(name="order")(cart(int, 1)).submit()
    assert run.request("add", 5, timeout="1h") == 5
    flowfabric_app.advance()
    assert (check_with(flowfabric_app, cart(int, 2)).verdict, run.value("total")) == ("ok", 5)
    result = check_with(flowfabric_app, cart(list, 1))
    assert (result.verdict, result.step) == ("undecodable", "request add")
    result = check_with(flowfabric_app, lambda task: task.options(key=0).request("add").value)
    assert (result.verdict, result.step) == ("changed", "reply add")


def test_published_events(flowfabric_app: TestApp) -> None:
    def onboard(task: Task) -> None:
        assert task.subject == "ann"
        task.listen("ordered", int)
        task.listen("paid")

    flowfabric_app.task(name="order", on="joined")(onboard)
    flowfabric_app.publish("joined", {}, subject="ann")
    flowfabric_app.publish("ordered", 5, subject="ann")
    flowfabric_app.advance()
    assert check_with(flowfabric_app, onboard).verdict == "ok"
    assert check_with(flowfabric_app, lambda task: task.listen("ordered", list)).verdict == "undecodable"
    assert check_with(flowfabric_app, lambda task: task.listen("ordered")).step == "event paid"


def test_selection(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("flowfabric._check.histories.PAGE_RUNS", 2)
    app, task, runs = flowfabric_app, flowfabric_app.task(order), []
    other = app.task(name="other")(lambda task, text: task.signal("never")).submit("x" * 100_000)
    for number in range(4):
        app.advance(1)
        runs.append(task.options(key=f"a/b {number}").submit(number))
        task.options(delay="1h").submit(number)
    runs.pop(0).signal("shipped")
    app.advance()
    newest = [run.id for run in reversed(runs)]
    assert [(one.run_id, one.verdict) for one in app.check()] == [(one, "ok") for one in [*newest, other.id]]
    assert [one.run_id for one in app.check(task)] == newest
    assert [one.run_id for one in app.check(limit=2)] == newest[:2]
    assert app.check(run="a/b 0")[0].verdict == "ok"
    with pytest.raises(RunNotFound):
        app.check(run="missing")
    invalid: list[tuple[str, Any]] = [("task", "missing"), ("task", 1), ("run", ""), ("limit", 0), ("limit", "1")]
    for field, value in invalid:
        with pytest.raises(BadValue, match=field):
            app.check(**{field: value})


def test_a_history_that_changes_between_pages(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    @flowfabric_app.task
    def large(task: Task, name: str, size: int) -> None:
        for number in range(11):
            task.options(key=number).step(name, lambda: "x" * size)
        task.signal("go")
        task.continue_as_new("second", 1)

    run, paths, request = large.submit("first", 1_000_000), [], flowfabric_app.client.request
    flowfabric_app.advance()
    assert flowfabric_app.check()[0].verdict == "ok"

    def interfere(method: str, path: str) -> Any:
        paths.append(path)
        if "after=" in path:
            run.signal("go")
            flowfabric_app.advance()
        return request(method, path)

    monkeypatch.setattr(flowfabric_app.client, "request", interfere)
    assert flowfabric_app.check(run=run)[0].verdict == "ok"
    assert ["after=" in path for path in paths] == [False, True, False]


def test_the_time_limit(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    flowfabric_app.task(order).submit(5)
    flowfabric_app.advance()
    monkeypatch.setattr(checker, "TIME_LIMIT_S", 0.2)
    spinning = threading.Lock()

    def spins(task: Task, cents: int) -> None:
        with spinning:
            while True:
                abs(cents)

    async def hangs(task: AsyncTask, cents: int) -> None:
        await asyncio.sleep(3600)

    for function in spins, hangs:
        result = check_with(flowfabric_app, function)
        assert (result.verdict, result.message) == ("raises", "the code takes over 0.2 s")
    until(lambda: not spinning.locked())


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    hashes = [f"{one}:{hashlib.sha256(f'token-of-{one}'.encode()).hexdigest()}" for one in ("read", "read+submit+work")]
    settings = {"FF_API_TOKEN_HASHES": ",".join(hashes), "FF_SHUTDOWN_GRACE_MS": "300"}
    with running(FfServer("memory:", tmp_path / "log", settings)) as server:
        yield server.origin


NEW_CODE = """
import threading
from flowfabric import App
app = App({url!r}, token="token-of-read")

@app.task
async def order(task, cents):
    print("main thread:", threading.current_thread() is threading.main_thread())
    receipt = await task.step("charge", lambda: None)
    assert cents < 100, "too much \\x1b[2J"
    await task.options(key=7).step("mail", lambda: None)
    await task.signal("shipped")
"""


def test_the_commands_with_a_read_only_token(url: str, tmp_path: Path) -> None:
    app = App(url, token="token-of-read+submit+work")
    tasks = {"removed": app.task(name="removed")(order), "large": app.task(order), "small": app.tasks["order"]}
    renamed = app.task(name="renamed")(order)
    app.task(name="unused")(order)
    with app.worker():
        for key, task in tasks.items():
            run = task.options(key=key).submit(500 if key == "large" else 5)
            until(lambda: run.status == "awaiting_signal")  # noqa: B023 (called at once)
    renamed.submit(5)
    (tmp_path / "shop.py").write_text(NEW_CODE.format(url=url))
    (tmp_path / "broken.py").write_text("1 / 0")

    def command(words: str, status: int, typed: str = "") -> subprocess.CompletedProcess[str]:
        program = [sys.executable, "-m", "flowfabric", *words.split()]
        done = subprocess.run(program, cwd=tmp_path, input=typed, capture_output=True, text=True, check=False)
        assert done.returncode == status, done
        return done

    done = command("check shop:app --json", 1)
    assert [result["verdict"] for result in json.loads(done.stdout)] == ["ok", "raises"]
    assert "does not define the task 'removed'" in done.stderr
    assert "'renamed', so at least 1 of" in done.stderr and "'unused'" not in done.stderr
    assert "--limit" in command("check shop:app --task order --limit 1", 0).stderr
    assert "ZeroDivisionError" in command("check broken:app", 2).stderr
    assert "not found" in command("debug shop:app missing", 2).stderr
    output = command("debug shop:app large --pdb", 1, "p receipt * 2\n").stdout
    for part in "main thread: True", 'step "charge" completed "receipt"', "too much \\x1b", "receiptreceipt":
        assert part in output
    output = command("debug shop:app small --pdb", 0, "p cents * 1111\n").stdout
    assert 'stopped: signal "shipped" waiting' in output
    assert "5555" in output


def test_a_run_in_a_queue_that_the_new_code_lacks(flowfabric_app: TestApp) -> None:
    named = flowfabric_app.task(name="order", queue="old")(order).submit(1)
    unnamed = flowfabric_app.remote("order").submit(cents=1)
    flowfabric_app.advance()
    result = check_with(flowfabric_app, order, run=named)
    assert (result.verdict, 'queue "old"' in result.message) == ("ok", True)
    assert check_with(flowfabric_app, order, run=unnamed).message == ""
