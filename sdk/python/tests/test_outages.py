"""Infrastructure errors between the SDK and the server. The conformance scenarios add seeded faults and restarts."""

import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import tcp_address
from flowfabric import App, FlowFabricError, RunCancelled, ServerAway, Task, TestApp
from flowfabric._transport.client import Client
from flowfabric._transport.connection import Request, Response
from helpers import until

sys.path.append(str(Path(__file__).parents[2] / "conformance"))
from proxy import FAULTS, Fault, Plan, Proxy


@pytest.fixture
def proxy() -> Iterator[Proxy]:
    proxy = Proxy()
    yield proxy
    proxy.close()


@pytest.fixture
def app(proxy: Proxy) -> Iterator[App]:
    with TestApp() as server:
        place = tcp_address(server)
        App.stand_in = None  # only its HTTP server is needed
        proxy.server = int(place["url"].rpartition(":")[2])
        yield App(f"http://127.0.0.1:{proxy.port}", token=place["token"])


def first_calls(fault: Fault, count: int, operations: set[str]) -> Plan:
    """Fails the first `count` calls of each of the operations."""
    seen: Counter[str] = Counter()

    def plan(operation: str) -> Fault | None:
        seen[operation] += 1
        return fault if operation in operations and seen[operation] <= count else None

    return plan


@pytest.mark.parametrize("fault", FAULTS, ids=str)
def test_every_call_survives_a_fault(app: App, proxy: Proxy, fault: Fault) -> None:
    effects: list[str] = []

    @app.task
    def pack(task: Task) -> None:
        task.step("pack", effects.append, "packed")

    @app.task
    def order(task: Task) -> tuple[int, str, list[str]]:
        task.step("charge", effects.append, "charged")
        task.all("parts", {1: pack.call()})
        task.log("waiting")
        return task.attempt, task.signal("address", str), task.options(key="repeats").signals("address", str)

    worker_calls = {"capabilities", "register", "claim", "commands"}
    caller_calls = {"runs", "send_signal", "wait_execution", "get_execution_result", "cancel_execution"}
    proxy.plan = first_calls(fault, 1, worker_calls | caller_calls)
    run = order.submit()
    address = "Main St" * 100  # too large for the response of wait_execution
    run.signal("address", address)
    with app.worker():
        assert run.result(timeout=60) == (0, address, [])
    unwanted = order.submit()
    unwanted.cancel()
    with pytest.raises(RunCancelled):
        unwanted.result(timeout=60)
    assert effects == ["charged", "packed"]
    assert proxy.injected == {fault: len(worker_calls | caller_calls)}
    assert len(app.client.call("query_executions").body["executions"]) == 3


@pytest.mark.parametrize("status", [502, 401, 404])
def test_a_worker_keeps_retrying_after_a_caller_would_give_up(app: App, proxy: Proxy, status: int) -> None:
    effects: list[str] = []

    @app.task
    def order(task: Task) -> int:
        task.step("charge", effects.append, "charged")
        return task.attempt

    app.client.patience_s = 0
    proxy.plan = first_calls(Fault(status, after_server=False), 4, {"commands"})
    with app.worker():
        assert order.submit().result(timeout=60) == 0
    assert (effects, proxy.injected.total()) == (["charged"], 4)


def test_a_caller_gets_server_away(app: App, proxy: Proxy) -> None:
    assert app.client.patience_s == 30
    app.client.patience_s = 3
    proxy.plan = lambda _operation: Fault(429, after_server=False)
    with pytest.raises(ServerAway, match=r"is unavailable \(HTTP 429\)"):
        app.find("order-7")
    assert proxy.requests["find_executions"] > 1


def test_a_worker_with_a_schedule_starts_during_an_outage(app: App, proxy: Proxy) -> None:
    @app.cron("0 9 * * *")
    def report(task: Task) -> None: ...

    app.client.patience_s = 0
    proxy.plan = first_calls(Fault(503, after_server=False), 1, {"register"})
    with app.worker():
        report.submit().result(timeout=60)
    assert [schedule["name"] for schedule in app.client.call("list_schedules").body["schedules"]] == ["report"]


def report_store_formats(monkeypatch: pytest.MonkeyPatch, responses: list[int | OSError]) -> None:
    """Replaces the responses to the next calls of `capabilities`."""
    exchange = Client._exchange

    def replace(client: Client, request: Request) -> object:
        if request.path != "/v1/ops/capabilities" or not responses:
            return exchange(client, request)
        if isinstance(response := responses.pop(0), OSError):
            raise response
        return Response(200, None, b'{"store_format": %d}' % response)

    monkeypatch.setattr(Client, "_exchange", replace)


def test_a_worker_checks_the_store_format_once(app: App, proxy: Proxy, monkeypatch: pytest.MonkeyPatch) -> None:
    first = app.task(name="first")(lambda task: 1)
    report_store_formats(monkeypatch, [10])
    with pytest.raises(FlowFabricError, match=r"store format 10, .* needs 11 .*`ff schema` of"), app.worker():
        pass
    assert proxy.requests["register"] == 0
    report_store_formats(monkeypatch, [12])
    with app.worker():
        second = app.task(name="second")(lambda task: 2)
        assert [task.submit().result(timeout=60) for task in (first, second)] == [1, 2]
    assert (proxy.requests["register"], proxy.requests["capabilities"]) == (2, 0)


def test_after_an_outage_a_worker_takes_no_runs_until_the_store_is_upgraded(
    app: App, proxy: Proxy, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    run = app.task(name="order")(lambda task: 1).submit()
    responses: list[int | OSError] = [ConnectionRefusedError(), *[10] * 1000]
    report_store_formats(monkeypatch, responses)
    with app.worker(lease="1s"):
        until(lambda: caplog.text.count("takes no runs: the server reports store format 10") >= 2)
        assert (proxy.requests["register"], proxy.requests["claim"]) == (0, 0)
        responses.clear()
        assert run.result(timeout=60) == 1


@pytest.mark.parametrize(
    ("status", "body", "is_retried"),
    [
        (500, b'{"error":"transport","code":"transport"}', True),
        (500, b'{"error":"store_busy","code":"store_busy"}', True),
        (504, b'{"error":"timeout: x","code":"timeout"}', True),
        (503, b'{"code":"UPSTREAM_DOWN","message":"from a gateway"}', True),
        (503, b'{"error":"unavailable","code":"unavailable","detail":"the engine is closing"}', True),
        (500, b'{"error":"store_full","code":"store_full"}', False),
        (503, b'{"error":"backend op unavailable: x","code":"unavailable"}', False),
        (400, b'{"error":"invalid_input","code":"invalid_input"}', False),
    ],
)
def test_which_errors_a_caller_retries(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, status: int, body: bytes, is_retried: bool
) -> None:
    responses = [Response(status, None, body), Response(200, None, b'"Created"')]
    monkeypatch.setattr(Client, "_exchange", lambda *_: responses.pop(0))
    client = App(tmp_path / "unused.db").client
    if is_retried:
        assert client.call("submit").outcome == "Created"
    else:
        with pytest.raises(FlowFabricError) as caught:
            client.call("submit")
        assert caught.value.code.encode() in body
