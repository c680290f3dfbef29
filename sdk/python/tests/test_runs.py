"""Submitting, finding and reading runs, from sync and async code."""

import asyncio
import datetime
import http.server
import os
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import tcp_address
from flowfabric import (
    App,
    BadValue,
    DuplicateRun,
    Failure,
    FlowFabricError,
    RunCancelled,
    RunFailed,
    Task,
    TestApp,
)

sys.path.append(str(Path(__file__).parents[2] / "conformance"))
from proxy import Fault, Proxy

UNKNOWN_FIELD = (
    b'{"error":"invalid_input","code":"invalid_input","context":{"field":"request_id"},'
    b'"detail":"request_id: unknown field; valid fields are task, input"}'
)


@pytest.fixture
def test(flowfabric_app: TestApp) -> TestApp:
    return flowfabric_app


@pytest.fixture
def proxy(test: TestApp) -> Iterator[Proxy]:
    proxy = Proxy()
    proxy.server = int(tcp_address(test)["url"].rpartition(":")[2])
    yield proxy
    proxy.close()


@pytest.fixture
def client(test: TestApp, proxy: Proxy) -> App:
    """An app without a worker, behind the proxy."""
    App.stand_in = None
    return App(f"http://127.0.0.1:{proxy.port}", token=tcp_address(test)["token"])


def order(task: Task, cents: int) -> str:
    receipt = task.step("charge", "paid {}".format, cents)
    return f"{receipt}, {task.approval('ship', 'Ship it?', timeout='1d')}"


def echo(task: Task, text: str) -> str:
    return text


def test_status_does_not_ask_for_the_position_in_the_queue(client: App, proxy: Proxy) -> None:
    run = client.task(echo).submit("hello")
    proxy.requests.clear()
    assert run.status == "queued"
    assert proxy.requests == {"describe_run": 1}


def test_describe_and_steps(test: TestApp) -> None:
    run = test.task(order).options(key="order-7", tags={"user": "ann"}, delay="1h").submit(42)
    submitted_at = test.now
    assert (run.status, run.describe().started_at, run.steps()) == ("scheduled", None, [])
    test.advance("1h")
    waiting = run.describe()
    assert (waiting.id, waiting.key, waiting.task, waiting.queue) == (run.id, "order-7", "order", "order")
    assert (waiting.status, waiting.tags, waiting.attempt) == ("awaiting_approval", {"user": "ann"}, 0)
    assert (waiting.created_at, waiting.started_at, waiting.finished_at) == (submitted_at, test.now, None)
    [approval] = waiting.approvals
    assert (approval.name, approval.question) == ("ship", "Ship it?")
    assert approval.due_at == test.now + datetime.timedelta(days=1)
    assert "Ship it?" in str(waiting.why)
    steps = [(step.name, step.kind, step.status, step.result) for step in run.steps()]
    assert steps == [("charge", "step", "completed", "paid 42"), ("ship", "signal", "waiting", None)]
    run.approve(approval.name)
    assert run.result() == "paid 42, True"
    finished = run.describe()
    assert (finished.status, finished.finished_at, finished.approvals) == ("completed", test.now, [])


def test_retry_skips_completed_steps(test: TestApp) -> None:
    calls: list[str] = []

    def ship() -> None:
        calls.append("ship")
        if calls.count("ship") == 1:
            raise KeyError("no courier")

    @test.task
    def deliver(task: Task) -> None:
        task.step("charge", calls.append, "charge")
        task.step("ship", ship)

    run = deliver.submit()
    with pytest.raises(RunFailed):
        run.result()
    assert run.describe().error == run.steps()[1].error == Failure("KeyError", "'no courier'", None)
    for retry, expected in [
        (run.retry, ["ship"]),
        (lambda: asyncio.run(run.aretry("ship", rerun=True)), ["ship"]),
        (lambda: run.retry(fresh=True, rerun=True), ["charge", "ship"]),
    ]:
        before = len(calls)
        retry()
        run.result()
        assert calls[before:] == expected
    with pytest.raises(FlowFabricError, match="from_step"):
        run.retry("unknown", rerun=True)
    with pytest.raises(FlowFabricError, match="has completed"):
        run.retry(force=True, keep_start=True)


def test_runs_are_filtered_and_paged(test: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("flowfabric._client.finding.PAGE_RUNS", 2)
    child = test.task(echo)
    parent = test.task(name="parent")(lambda task: task.all("children", {1: child.call("child")})).submit()
    parent.result()
    runs = []
    for number in range(5):
        test.advance("1s")
        tags = {"user": "a&b=c" if number % 2 else "bob"}
        runs.append(child.options(tags=tags, key=f"k{number}", delay="1d" if number else None).submit(str(number)))
    runs[0].result()
    ids = [run.id for run in reversed(runs)]
    cases: list[tuple[dict[str, Any], list[str]]] = [
        ({"task": child, "parent": "none"}, ids),
        ({"status": "scheduled"}, ids[:4]),
        ({"status": ["completed", "failed"], "parent": "none"}, [ids[4], parent.id]),
        ({"tags": {"user": "a&b=c"}}, [ids[1], ids[3]]),
        ({"key": "k2"}, [ids[2]]),
        ({"queue": "parent"}, [parent.id]),
        *(({"limit": limit}, ids[:limit]) for limit in (0, 1, 2, 3)),
    ]
    assert len(cases) == 10
    for filters, expected in cases:
        assert [run.id for run in test.runs(**filters)] == expected, filters
    [listed] = test.runs(parent=parent)
    assert listed.snapshot
    assert (listed.snapshot.parent, listed.snapshot.status, listed.result()) == (parent.id, "completed", "child")

    async def list_async() -> list[str]:
        return [run.id async for run in test.aruns(task="echo", limit=5)]

    assert asyncio.run(list_async()) == ids
    for field, value in [("status", "done"), ("status", []), ("limit", -1), ("tags", {"a": 1}), ("task", "")]:
        with pytest.raises(FlowFabricError) as caught:
            next(test.runs(**{field: value}))
        assert caught.value.field == field


@pytest.mark.parametrize(("count", "batches", "singles"), [(0, 0, 0), (999, 1, 0), (1000, 1, 0), (1001, 1, 1)])
def test_submit_many_in_batches(client: App, proxy: Proxy, count: int, batches: int, singles: int) -> None:
    task = client.task(echo)
    runs = task.submit_many(task.options(tags={"n": str(n)}).call("") for n in range(count))
    assert (proxy.requests["batch"], proxy.requests["runs"]) == (batches, singles)
    numbers = {run.id: run.snapshot.tags["n"] for run in client.runs() if run.snapshot}
    assert [numbers.pop(run.id) for run in runs] == [str(n) for n in range(count)]
    assert not numbers


def test_submit_many_with_large_inputs_and_errors(client: App, proxy: Proxy) -> None:
    task = client.task(echo)
    task.submit_many(task.call("x" * size) for size in (1 << 20, 1 << 20, 3 << 20))
    assert (proxy.requests["batch"], proxy.requests["runs"]) == (1, 1)
    unique = task.options(key="k", on_conflict="reject")
    with pytest.raises(DuplicateRun, match=r"^calls\[1\]: ") as caught:
        task.submit_many([unique.call("a"), unique.call("b")])
    assert caught.value.run_id == task.find("k").id
    with pytest.raises(BadValue, match="expected a call, got str"):
        task.submit_many(["a"])


def test_submit_many_reports_errors_in_the_order_of_its_batches(client: App, proxy: Proxy) -> None:
    task = client.task(echo)
    tags: dict[str, Any] = {}
    unique = task.options(key="k", on_conflict="reject").call("a")
    calls = [unique, *(task.call("b") for _ in range(150)), task.options(tags=tags).call("c")]
    tags["late"] = object()  # the second batch can't be encoded
    with pytest.raises(TypeError, match="not JSON serializable"):
        task.submit_many(calls)
    assert len(list(client.runs())) == 100
    with pytest.raises(DuplicateRun, match=r"^calls\[0\]: "):
        task.submit_many(calls)
    assert proxy.requests["batch"] == 2


def test_a_lost_response_creates_no_second_run_and_no_conflict(client: App, proxy: Proxy) -> None:
    proxy.plan = lambda route: Fault(None, True) if route in ("runs", "batch") and proxy.requests[route] % 2 else None
    task = client.task(echo)
    runs = [
        task.submit("a"),
        asyncio.run(task.asubmit("b")),
        task.options(key="c", on_conflict="reject").submit("c"),
        task.options(key="d", on_conflict="replace").submit("d"),
        *asyncio.run(task.asubmit_many([task.call("e"), task.call("f")])),
    ]
    assert proxy.injected.total() == 5
    assert {run.id for run in client.runs(status="queued")} == {run.id for run in client.runs()} == {r.id for r in runs}


def test_on_conflict_and_unique_until(test: TestApp) -> None:
    task = test.task(order).options(key="k")
    first = task.submit(1)
    assert task.options(on_conflict="use_existing").submit(2).id == first.id
    with pytest.raises(DuplicateRun) as caught:
        task.options(on_conflict="reject").submit(2)
    assert (caught.value.run_id, caught.value.code) == (first.id, "duplicate_run")
    second = task.options(on_conflict="replace", unique_until="finished").submit(2)
    with pytest.raises(RunCancelled):
        first.result()
    assert task.submit(3).id == task.find("k").id == second.id
    second.cancel()
    assert task.submit(3).id != second.id
    task = task.options(key="for ten minutes")
    third = task.options(unique_until="10m").submit(3)
    test.advance(seconds=599)
    assert task.submit(4).id == third.id
    test.advance(seconds=2)
    assert task.submit(4).id != third.id
    task = task.options(key="until started", unique_until="started", delay="1s")
    fourth = task.submit(4)
    assert task.submit(5).id == fourth.id
    test.advance("1s")
    assert task.submit(5).id != fourth.id


def test_debounce_runs_the_last_input(test: TestApp) -> None:
    task = test.task(echo).options(key="doc", debounce="30s", max_wait="1m")
    runs = []
    for text in "abc":
        runs.append(task.submit(text))
        test.advance("19s")
    assert ({run.id for run in runs}, runs[0].status) == ({runs[0].id}, "scheduled")
    test.advance("4s")  # max_wait ends before the delay does
    assert (runs[0].status, runs[0].result()) == ("completed", "c")
    assert task.submit("d").id != runs[0].id


def test_debounce_keeps_the_options_that_a_submission_omits(test: TestApp) -> None:
    task = test.task(queue="usual", limits=["db"], share="all")(echo).options(key="doc", debounce="1h")

    def submit(**options: Any) -> list[Any]:
        run = test.connect().request("GET", f"/v1/runs/{task.options(**options).submit('a').id}")
        return [run["queue"], run["limits"], run["share"], run.get("priority", 0), run.get("tags", {})]

    assert submit() == ["usual", ["db"], "all", 0, {}]
    chosen = submit(queue="urgent", extra_limits=["mail"], share="acme", priority=5, tags={"a": "1"})
    assert chosen == submit() == submit() == ["urgent", ["db", "mail"], "acme", 5, {"a": "1"}]
    restored = submit(queue="usual", limits=["db"], share="all", priority=0, tags={"b": "2"})
    assert restored == ["usual", ["db"], "all", 0, {"b": "2"}]


def test_debounce_derives_limits_from_the_last_input(test: TestApp) -> None:
    @test.task(limit_by={"tenant": "/name"})
    def index(task: Task, name: str) -> None: ...

    debounced = index.options(key="doc", debounce="1h")
    debounced.options(limits=["db"]).submit("a")
    assert test.connect().request("GET", f"/v1/runs/{debounced.submit('b').id}")["limits"] == ["db", "tenant:b"]


def test_signal_with_start(test: TestApp) -> None:
    @test.task
    def chat(task: Task, user: str) -> list[str]:
        return [user, *(task.options(key=str(n)).signal("message", str) for n in range(2))]

    ann = chat.options(key="ann")
    first = ann.signal_with_start("message", "hi", call=chat.options(tags={"a": "b"}).call("Ann"))
    same = asyncio.run(ann.asignal_with_start("message", "bye", call=chat.call("ignored")))
    assert (same.id, same.result(), same.describe().tags) == (first.id, ["Ann", "hi", "bye"], {"a": "b"})
    assert ann.signal_with_start("message", "again", call=chat.call("Ann")).id != first.id
    reset = chat.options(key="bob", priority=0).signal_with_start("message", call=chat.options(priority=5).call("Bob"))
    assert not test.client.request("GET", f"/v1/runs/{reset.id}").get("priority")


def test_bad_options_submit_nothing(test: TestApp) -> None:
    task, other = test.task(echo), test.task(order)
    cases: list[tuple[str, Callable[[], object]]] = [
        ("on_conflict", lambda: task.options(on_conflict="ignore")),
        ("unique_until", lambda: task.options(unique_until="done")),
        ("debounce", lambda: task.options(debounce="soon")),
        ("key", lambda: task.options(debounce="1s").submit("a")),
        ("key", lambda: task.signal_with_start("s", call=task.call("a"))),
        ("call", lambda: task.options(key="k").signal_with_start("s", call=other.call(1))),
        ("max_wait", lambda: task.options(key="k", max_wait="1s").submit("a")),
        ("transaction", lambda: task.options(transaction="tx")),
        ("remote", lambda: test.remote("remote").submit(1, 2)),
    ]
    assert len(cases) == 9
    for field, attempt in cases:
        with pytest.raises(FlowFabricError) as caught:
            attempt()
        assert caught.value.field == field
    assert not list(test.runs())


def test_a_remote_task_gets_its_registered_definition(test: TestApp, client: App) -> None:
    test.limit("tenant", each=True, running=1)

    @test.task(queue="dates")
    def tomorrow(task: Task, day: datetime.date) -> datetime.date:
        return day + datetime.timedelta(days=1)

    test.connect()  # starts the worker
    day = datetime.date(2030, 1, 31)
    assert client.remote("tomorrow").submit(day=day).result(60) == "2030-02-01"
    run = client.remote("tomorrow", returns=datetime.date).options(extra_limits=["tenant:a"]).submit({"day": day})
    assert (run.result(60), run.describe().queue) == (datetime.date(2030, 2, 1), "dates")


def test_async_calls(test: TestApp) -> None:
    task, quick = test.task(order), test.task(echo)

    async def main() -> None:
        approved, rejected, cancelled = [await task.options(key=key).asubmit(1) for key in "abc"]
        with pytest.raises(TimeoutError, match="has not finished yet"):
            await approved.aresult(timeout=0)
        await (await task.afind("a")).aapprove("ship")
        await (await test.afind(rejected.id)).areject("ship")
        await cancelled.asignal("unread", 1)
        await cancelled.acancel("unwanted")
        assert (await approved, await rejected) == ("paid 1, True", "paid 1, False")
        assert [step.name for step in await approved.asteps()] == ["charge", "ship"]
        assert await cancelled.astatus() == "cancelled"
        large = "x" * (6 << 20)  # more than a socket's buffer
        assert await quick.arun(large) == large

    asyncio.run(main())


@pytest.mark.parametrize("has_add_reader", [True, False])
def test_waiting_holds_no_thread_and_cancelling_leaks_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_add_reader: bool
) -> None:
    app = App(tmp_path / "shop.db")
    run = app.task(echo).submit("never started")
    threads = set(threading.enumerate())

    def unsupported(*_: object) -> None:
        raise NotImplementedError

    def descriptors() -> set[str]:
        app.client.close()
        return set(os.listdir("/proc/self/fd"))

    async def main() -> None:
        if not has_add_reader:
            monkeypatch.setattr(asyncio.get_running_loop(), "add_reader", unsupported)
        before = descriptors()
        waiters = [asyncio.ensure_future(run) for _ in range(50)]
        while len(app.client._busy) < 50 or set(threading.enumerate()) - threads:
            await asyncio.sleep(0.01)
        waiters += [asyncio.ensure_future(run) for _ in range(20)]
        await asyncio.sleep(0)  # these are cancelled while they connect
        for waiter in waiters:
            waiter.cancel()
        await asyncio.wait(waiters)
        while set(threading.enumerate()) - threads:
            await asyncio.sleep(0.01)
        assert not app.client._busy
        assert len(descriptors()) <= len(before)

    asyncio.run(asyncio.wait_for(main(), 60))
    assert run.status == "queued"


def test_the_loop_keeps_running_while_the_server_starts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    script = tmp_path / "slow-server"
    wait = f'touch "{script}.started"; until [ -e "{script}.go" ]; do sleep 0.02; done'
    script.write_text(f'#!/bin/sh\n{wait}\nexec "{os.environ["FLOWFABRIC_SERVER"]}" "$@"\n')
    script.chmod(0o755)
    monkeypatch.setenv("FLOWFABRIC_SERVER", str(script))

    async def main() -> str:
        submitting = asyncio.ensure_future(App(tmp_path / "shop.db").task(echo).asubmit("a"))
        while not Path(f"{script}.started").exists():
            await asyncio.sleep(0.01)
        Path(f"{script}.go").touch()
        return await (await submitting).astatus()

    assert asyncio.run(asyncio.wait_for(main(), 60)) == "queued"


def test_an_older_server_is_named() -> None:
    class Released(http.server.BaseHTTPRequestHandler):
        """Responds as release 6aa13a2f does."""

        def respond(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            status, body = (405, b'{"error":"requires POST"}') if self.command == "GET" else (400, UNKNOWN_FIELD)
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = respond

    with http.server.HTTPServer(("127.0.0.1", 0), Released) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        app = App(f"http://127.0.0.1:{server.server_port}")
        try:
            for call in (app.remote("order").submit, lambda: next(app.runs())):
                with pytest.raises(FlowFabricError, match=r"^the server is older than this SDK.*upgrade ff-server"):
                    call()
        finally:
            server.shutdown()
