"""Steps, waits and children, under the clock of a TestApp."""

import asyncio
import datetime
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import pytest
from flowfabric import App, CancelAsked, FlowFabricError, RunCancelled, RunExpired, RunFailed, StepFailed, Task, TestApp
from flowfabric._codec.values import dump
from flowfabric.runtime.protocol.link import Link
from flowfabric.runtime.supervision.reload import load as load_app

app = App("never-opened.db")
done: list[str] = []


@dataclass
class Shipment:
    parcel: int


@pytest.fixture(scope="module", autouse=True)
def test_app() -> Iterator[TestApp]:
    with TestApp(app) as running:
        yield running


@pytest.fixture(autouse=True)
def forget() -> None:
    done.clear()


def note(what: str) -> str:
    done.append(what)
    return what


@app.task()
def refund(task: Task, order: int) -> str:
    task.step("take back", note, f"take back {order}")
    task.sleep("cool-off", "3d")
    task.step("pay", note, "pay")
    return "refunded"


def test_sleep_runs_no_step_again(test_app: TestApp) -> None:
    began = test_app.now
    run = refund.submit(7)
    test_app.advance(days=2)
    assert done == ["take back 7"]
    with pytest.raises(TimeoutError):
        run.result(timeout=0)
    assert run.state == "delayed"
    test_app.advance(days=1)
    assert run.result() == "refunded"
    assert done == ["take back 7", "pay"]
    assert test_app.now - began == datetime.timedelta(days=3)


@app.task()
def ship(task: Task) -> str:
    if not task.approval("ship", "Ship it?", timeout="7d"):
        return "rejected"
    return f"parcel {task.signal('shipped', Shipment, timeout='14d').parcel}"


@pytest.mark.parametrize("answer", ["no", "No", "no\n", "nope", "", None, False, {"approved": False}])
def test_only_a_yes_approves(answer: Any) -> None:
    run = ship.submit()
    run.signal("ship", answer)
    assert run.result() == "rejected"


@app.task()
def renamed(task: Task) -> None:
    task.step("new" if done else "old", note, "step")
    task.sleep("rest", "1h")


def test_a_step_that_is_not_asked_for_is_unused(test_app: TestApp) -> None:
    run = renamed.submit()
    test_app.advance(hours=2)
    run.result()
    steps = run._client.call("list_steps", execution_id=run.id).body["steps"]
    assert [step["name"] for step in steps if step.get("unused")] == ["old"]


def test_signal_and_approval(test_app: TestApp) -> None:
    run = ship.submit()
    run.signal("shipped", Shipment(42))  # before the run waits for it
    test_app.advance(days=6)
    run.approve("ship")
    assert run.result() == "parcel 42"
    run = ship.submit()
    run.reject("ship")
    assert run.result() == "rejected"


def test_nobody_answers(test_app: TestApp) -> None:
    run = ship.submit()
    test_app.advance(days=8)
    with pytest.raises(RunFailed) as caught:
        run.result()
    assert caught.value.category == "TimeoutError"
    assert "timed out waiting for the signal or approval 'ship'" in caught.value.reason


@app.task(retries=2)
def fragile(task: Task) -> str:
    def fails() -> None:
        note("try")
        raise ValueError("no")

    try:
        task.step("fails", fails)
    except StepFailed as failed:
        assert (failed.category, failed.reason.splitlines()[0]) == ("ValueError", "ValueError: no")
        task.step("compensate", note, "compensate")
    task.sleep("pause", "1h")  # in the next invocation, the step fails immediately
    return "answered"


def test_a_step_fails_for_good_and_is_answered(test_app: TestApp) -> None:
    run = fragile.submit()
    test_app.advance("2h")
    assert run.result() == "answered"
    assert done == ["try", "try", "try", "compensate"]


@app.task()
def resize(task: Task, photo: int, width: int) -> str:
    if photo == 13:
        raise ValueError("no such photo")
    task.sleep("later", "1h")
    return f"{photo} at {width}"


@app.task()
def album(task: Task, photos: list[int]) -> dict[int, str]:
    note("pass")
    return task.all("resize", {p: resize.call(p, 640) for p in photos})


def test_children(test_app: TestApp) -> None:
    run = album.submit([1, 2, 3])
    test_app.advance("2h")
    assert run.result() == {1: "1 at 640", 2: "2 at 640", 3: "3 at 640"}
    assert done == ["pass", "pass"]
    run = album.submit([4, 13])
    test_app.advance("2h")
    with pytest.raises(RunFailed, match="no such photo"):
        run.result()
    assert album.run([]) == {}


@app.task()
def keys(task: Task) -> list[str]:
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(lambda i: task.options(key=i).step("note", note, str(i)), range(8)))


def test_keys_and_threads() -> None:
    assert keys.run() == [str(i) for i in range(8)]
    assert len(done) == 8


together = threading.Barrier(2)


@app.task()
def gather(task: Task) -> str:
    def slow() -> str:
        together.wait(30)
        return note("slow")

    with ThreadPoolExecutor(1) as pool:
        step = pool.submit(task.step, "slow", slow)
        if not done:
            together.wait(30)
        task.sleep("pause", "1h")  # must not lose the step that has begun
        return step.result()


def test_a_wait_loses_no_step_of_other_threads(test_app: TestApp) -> None:
    run = gather.submit()
    test_app.advance("2h")
    assert run.result() == "slow"
    assert done == ["slow"]


@app.task()
def asks_both(task: Task, photos: list[str]) -> list[object]:
    def ask(who: str) -> object:
        return task.approval(who, "Ship it?", timeout="7d")

    def look() -> object:
        return task.all("look", {photo: letters.call(photo) for photo in photos})

    with ThreadPoolExecutor(3) as pool:
        return [answer.result() for answer in (pool.submit(ask, "ann"), pool.submit(ask, "bob"), pool.submit(look))]


@app.task()
def letters(task: Task, photo: str) -> int:
    task.sleep("develop", "1h")
    return len(photo)


def test_waits_on_threads_begin_at_once(test_app: TestApp) -> None:
    run = asks_both.submit(["a", "bc"])
    over = time.monotonic() + 60
    while len(test_app.connect().call("list_waits").body["waits"]) < 2:  # not answered yet
        assert time.monotonic() < over
        time.sleep(0.01)
    run.approve("bob")
    test_app.advance("2h")
    run.reject("ann")
    assert run.result() == [False, True, {"a": 1, "bc": 2}]


@app.task()
def swallows(task: Task) -> str:
    try:
        task.sleep("pause", "1h")
    except BaseException:
        note("swallowed")
        return "too early"
    return "in time"


def test_swallowed_unwinding_does_no_harm(test_app: TestApp) -> None:
    run = swallows.submit()
    test_app.advance("2h")
    assert run.result() == "in time"
    over = time.monotonic() + 10  # the first invocation's thread may outlast the second invocation
    while not done and time.monotonic() < over:
        time.sleep(0.01)
    assert done == ["swallowed"]


@app.task()
def nested(task: Task) -> None:
    task.step("outer", lambda: task.sleep("inner", "1h"))


def test_a_wait_inside_of_a_step() -> None:
    with pytest.raises(RunFailed, match="'inner' was called inside another step"):
        nested.run()


@app.task()
def confused(task: Task) -> None:
    task.approval("buy", "Buy it?")
    task.step("buy", note, "bought")


def test_one_name_for_two_things() -> None:
    run = confused.submit()
    run.approve("buy")
    with pytest.raises(RunFailed, match="has a signal or approval named 'buy': use a different name for this step"):
        run.result()


def test_mistakes_of_the_first_day() -> None:
    def run(wrong: Callable[[Task], Any]) -> str:
        app.tasks.pop("wrong", None)
        with pytest.raises(RunFailed) as caught:
            app.task(name="wrong")(wrong).run()
        return caught.value.reason

    assert 'pass the name first, as in step("charge"' in run(lambda task: task.step(note, "x"))  # type: ignore[arg-type]
    assert "expected a function, got None" in run(lambda task: task.step("hello", print("hello")))  # type: ignore[arg-type]
    assert "expects a dict of calls" in run(lambda task: task.all("greet", greet.call("Ann")))  # type: ignore[arg-type]
    assert "a dict of calls" in run(lambda task: task.all("greet", {1: greet.submit("Ann")}))  # type: ignore[dict-item]
    assert "'hello' was used twice: give each call its own key with task.options(key=" in run(
        lambda task: [task.step("hello", note, name) for name in "ab"]
    )
    assert "'rest' was used twice with the key '1'" in run(
        lambda task: [task.options(key=1).step("rest", note, name) for name in "ab"]
    )
    assert "'greet' was used twice with the key 'Ann': give each call its own key with task.options(key=" in run(
        lambda task: [task.all("greet", {"Ann": greet.call(name)}) for name in "ab"]
    )
    with pytest.raises(FlowFabricError, match=r"greet is a task and cannot be called directly: use greet\.run"):
        greet("Ann")  # type: ignore[call-overload]

    @app.task
    def bare(task: Task, n: int) -> int:
        return n + 1

    assert bare.run(1) == 2
    with pytest.raises(FlowFabricError, match=r"pass \(n\) and leave out task, which the worker supplies"):
        bare.run(1, 2)  # type: ignore[call-arg]
    with pytest.raises(FlowFabricError, match="budget: expected a dict of units and limits, got 1000"):
        app.task(budget=1000)  # type: ignore[call-overload]
    with pytest.raises(FlowFabricError, match="threads: '3' is not a valid number"):
        app.worker(threads="3")  # type: ignore[arg-type]
    with pytest.raises(FlowFabricError, match="write memory: for a store in memory"):
        App(":memory:").count_runs()
    with pytest.raises(FlowFabricError, match=r"'shop\.py:app' does not have the form MODULE:APP"):
        load_app("shop.py:app", "shop:app")
    forgotten = asyncio.sleep(0)
    with pytest.raises(FlowFabricError, match="not awaited"):
        dump(forgotten, "result")
    forgotten.close()


@app.task()
def asks_twice(task: Task) -> list[bool]:
    first = task.options(key=1).approval("tool", "Read the file?")
    task.sleep("think", "1h")
    return [first, task.options(key=2).approval("tool", "Delete the database?")]


def test_a_repeated_answer_serves_no_other_question(test_app: TestApp) -> None:
    run = asks_twice.submit()
    test_app.advance(seconds=1)
    run.approve("tool")
    with pytest.raises(FlowFabricError, match="waitpoint_closed"):
        run.approve("tool")
    test_app.advance(days=1)
    run.reject("tool")
    assert run.result() == [True, False]


def test_a_plain_signal_may_have_the_name_of_a_closed_question(test_app: TestApp) -> None:
    @test_app.task
    def ask_then_confirm(task: Task) -> list[bool]:
        approved = task.options(key="ask").approval("ship", "Ship it?")
        task.sleep("pack", "1h")
        return [approved, task.options(key="confirm").signal("ship", bool)]

    run = ask_then_confirm.submit()
    test_app.advance(seconds=1)
    run.approve("ship")
    run.signal("ship", False)
    test_app.advance(days=1)
    assert run.result() == [True, False]


def test_nobody_waits_for_a_clock_that_stands(monkeypatch: pytest.MonkeyPatch, test_app: TestApp) -> None:
    monkeypatch.setattr("flowfabric.run.HINT_MS", 10)
    run = refund.submit(7)
    test_app.advance(seconds=1)
    with pytest.raises(FlowFabricError, match=r"clock does not advance automatically.*then call advance"):
        run.result()
    test_app.advance(days=3)
    assert run.result() == "refunded"
    asked = ship.submit()
    test_app.advance(seconds=1)
    threading.Timer(0.5, asked.reject, ["ship"]).start()  # despite its timeout, the clock needn't move
    assert asked.result() == "rejected"
    monkeypatch.setattr("flowfabric.run.ROUND_MS", 20)
    forgotten = ship.submit()
    test_app.advance(seconds=1)
    with pytest.raises(FlowFabricError, match=r"does not advance automatically.*signal the run or call advance"):
        forgotten.result()


def test_another_exception_for_the_unwinding_is_told(test_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    @app.task
    def wraps(task: Task) -> None:
        try:
            task.sleep("rest", "1h")
        except BaseException as caught:
            raise RuntimeError("wrapped") from caught

    run = wraps.submit()
    test_app.advance(hours=2)
    run.result()
    over = time.monotonic() + 60
    while "wraps caught TaskEnded" not in caplog.text:  # its thread may say so later
        assert time.monotonic() < over
        time.sleep(0.01)


def test_a_task_that_is_defined_while_a_worker_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    request = Link.request

    def claim_without_timeout(link: Link, name: str, fields: Any, *args: Any, **options: Any) -> Any:
        while True:
            response = request(link, name, fields, *args, **options)
            if name != "claim" or not fields.get("wait_ms") or response.get("runs"):
                return response

    monkeypatch.setattr(Link, "request", claim_without_timeout)
    greet.run("Ann")
    time.sleep(0.1)  # the next claim waits until it is interrupted

    @app.task()
    def late(task: Task) -> str:
        return "in time"

    assert late.run() == "in time"


CELLS = """
from flowfabric import App, Task, TestApp
app = App("never-opened.db")
with TestApp() as test:
    for cell in ("first", "second"):
        @app.task()
        def order(task: Task, cell: str = cell) -> str:
            return cell
        print(order.run())
"""


def test_a_cell_of_a_notebook_that_runs_again() -> None:
    done = subprocess.run([sys.executable, "-c", CELLS], stdout=subprocess.PIPE, text=True, check=True)
    assert done.stdout == "first\nsecond\n"


@app.task()
def unkept(task: Task) -> Any:
    return task.step("object", lambda: note("happened") and object())


def test_a_result_without_json_runs_once() -> None:
    result = unkept.run()
    with pytest.raises(FlowFabricError, match="object is not JSON serializable"):
        str(result)
    assert done == ["happened"]


@app.task(deadline="1h")
def hurry(task: Task) -> None:
    task.progress(40, "waiting")
    task.signal("never")


@app.task(retries=1, backoff=["1h"])
def bounce(task: Task) -> None:
    raise ConnectionError("mailbox full")


def test_a_cancellation_after_a_failed_attempt_has_its_own_reason(test_app: TestApp) -> None:
    run = bounce.submit()
    test_app.advance()
    assert run.status == "retrying"
    run.cancel("unsubscribed")
    with pytest.raises(RunCancelled) as raised:
        run.result()
    assert raised.value.reason == "unsubscribed"


def test_cancelled_and_expired(test_app: TestApp) -> None:
    run = hurry.submit()
    run.cancel("not needed")
    with pytest.raises(RunCancelled, match="not needed"):
        run.result()
    run = hurry.submit()
    test_app.advance("2h")
    with pytest.raises(RunExpired):
        run.result()


@app.task()
def cleans_up(task: Task) -> None:
    task.step("charge", note, "charge")
    try:
        task.signal("shipped")
    except CancelAsked as asked:
        task.options(cleanup=True).sleep("think", "1h")
        task.options(cleanup=True).step("refund", note, f"refund: {asked.reason}")
        raise


def test_who_is_asked_to_end_cleans_up(test_app: TestApp) -> None:
    run = cleans_up.submit()
    test_app.advance("1h")
    run.cancel("unwanted", ask=True)
    test_app.advance("2h")
    with pytest.raises(RunCancelled, match="unwanted"):
        run.result()
    assert done == ["charge", "refund: unwanted"]


@app.task()
def greet(task: Task, name: str) -> str:
    return note(f"hello {name}")


def test_a_key_names_one_run() -> None:
    first = greet.options(key="ann").submit("Ann")
    assert greet.options(key="ann").submit("Bob").id == first.id
    assert first.id.replace("-", "").replace(".", "").isalnum()
    assert app.find("ann").result() == greet.find("ann").result() == "hello Ann"
    with pytest.raises(FlowFabricError, match="no run has the key 'eve'") as caught:
        app.find("eve")
    assert caught.value.code == "execution_not_found"


def test_input_that_others_have_sent(test_app: TestApp) -> None:
    about = {"lane_id": "greet", "execution_kind": "greet", "payload_encoding": "json"}
    sent = test_app.client.call("submit", **about, input_payload=dump({"nome": "Ann"}, "input"), idempotency_key="nome")
    assert sent.outcome == "Created"
    with pytest.raises(RunFailed, match=r"greet\.nome: unknown parameter \(known parameters: name\)$"):
        greet.find("nome").result()


def test_delay(test_app: TestApp) -> None:
    run = greet.options(delay="1d", tags={"team": "a"}, priority=3).submit("Ann")
    test_app.advance("23h")
    assert not done
    test_app.advance("2h")
    assert run.result() == "hello Ann"


def test_limits_and_shares(test_app: TestApp) -> None:
    run = greet.options(limits=["openai", "tenant:acme"], share="acme", lane="nobody").submit("Ann")
    assert "limit \"openai\", which isn't defined" in test_app.client.call("why", execution_id=run.id).body["sentence"]
    with pytest.raises(FlowFabricError, match="expected a list of limit names, got 'openai'"):
        greet.options(limits="openai")
    with pytest.raises(FlowFabricError, match="letters, digits"):
        greet.options(limits=["open ai"]).submit("Ann")


def test_refusals_name_the_field() -> None:
    with pytest.raises(FlowFabricError) as caught:
        greet.options(lane="x" * 100).submit("Ann")
    assert (caught.value.code, caught.value.field) == ("invalid_input", "queue")
    with pytest.raises(FlowFabricError, match=r"greet\.name: 7 is not a valid str"):
        greet.submit(7)  # type: ignore[arg-type]
    with pytest.raises(FlowFabricError, match="a task named 'greet' is already defined"):
        app.task()(greet.function)


@app.task(lane="shared")
def first(task: Task) -> str:
    return "first"


@app.task(lane="shared")
def second(task: Task) -> str:
    return "second"


def test_no_task_gets_the_run_of_another() -> None:
    run = first.options(key="both").submit()
    assert first.options(key="both").submit().id == run.id
    other = second.options(key="both").submit()
    assert other.id != run.id
    assert (first.find("both").result(), second.find("both").result()) == ("first", "second")
