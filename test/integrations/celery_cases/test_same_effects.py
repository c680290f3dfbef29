"""Each scenario runs on Celery with Valkey and on the adapter, and must have the same effects on both."""

import datetime
import decimal
import math
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from celery import chord, exceptions, group
from deployment import PATIENCE_S, Deployment, eventually, get

Deploy = Callable[..., Deployment]


@pytest.fixture(scope="module", params=["celery", "adapter", "adapter+redis"])
def system(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_a_success_with_its_signals(shop: Deployment) -> None:
    result = shop.s("add", 2, b=3).delay()
    assert (get(result), result.state, result.traceback) == (5, "SUCCESS", None)
    assert shop.await_entries(result.id, 4) == ["received", "prerun", "success", "postrun"]
    result.forget()
    assert shop.app.AsyncResult(result.id).state == shop.app.AsyncResult("unknown").state == "PENDING"


def test_values_keep_their_types(shop: Deployment) -> None:
    typed = [decimal.Decimal("1.10"), uuid.uuid4(), datetime.datetime(2030, 1, 2), b"\xff", 2**80, 1.0, "é\0😀", None]
    for value in (typed, math.inf, "x" * 300_000, {"$encoded": 1, "$record": 2}):
        assert repr(get(shop.send("echo", value))) == repr(value)
    assert get(shop.send("echo", typed, compression="gzip")) == typed
    assert get(shop.send("add", (1,), (2,), serializer="pickle")) == [1, 2]
    with pytest.raises(Exception, match="not JSON serializable"):
        get(shop.send("echo", {1}, serializer="pickle"))


@pytest.mark.parametrize("size", [1, 100_000])
def test_a_failure_is_stored_before_its_errbacks(shop: Deployment, size: int) -> None:
    result = shop.send("fail", "x" * size, link_error=[shop.s("note_error", f"errback{size}"), shop.s("note_state")])
    assert repr(get(result, propagate=False)) == repr(KeyError("x" * size))
    assert "raise KeyError(message)" in result.traceback
    assert shop.await_entries(f"{result.id}.state") == ["FAILURE"]
    assert shop.await_entries(result.id, 4) == ["received", "prerun", "failure KeyError", "postrun"]
    assert shop.ledger.read(f"errback{size}") == ["KeyError"]


def test_automatic_retries(shop: Deployment) -> None:
    assert get(shop.send("flaky", "recovers", 2)) == "sent"
    with pytest.raises(ConnectionError, match="provider down"):
        get(shop.send("flaky", "gives up", 3))
    assert shop.ledger.read("recovers") == shop.ledger.read("gives up") == [0, 1, 2]


def test_a_retry_with_other_arguments_and_another_queue(shop: Deployment) -> None:
    result = (shop.s("count_down", "moved", 2, {"queue": f"{shop.queue}.other"}) | shop.s("add", 10)).delay()
    assert get(result) == 12
    assert shop.ledger.read("moved") == [[2, ""], [1, "other"], [0, "other"]]


def test_a_retry_that_does_not_raise(shop: Deployment) -> None:
    shop.send("count_down", "quiet", 1, {"throw": False})
    assert shop.await_entries("quiet", 2) == [[1, ""], [0, ""]]


def test_many_retries(shop: Deployment) -> None:
    assert get(shop.send("count_down", "many", 103, {})) == 103
    assert [left for left, _ in shop.ledger.read("many")] == list(range(103, -1, -1))


def test_a_reused_id_executes_again(shop: Deployment) -> None:
    for number in range(5):
        shop.send("note", number, "reused", task_id=shop.queue)
    assert sorted(shop.await_entries("reused", 5)) == list(range(5))


def test_countdown_and_expiry(shop: Deployment) -> None:
    began = time.time()
    expired = shop.send("note", 1, "expired", countdown=1, expires=0.5)
    assert get(shop.send("echo", 1, countdown=1)) == 1
    assert time.time() - began >= 1
    assert repr(get(expired, propagate=False)) == "TaskRevokedError('expired')"
    eventually(lambda: "revoked expired" in shop.ledger.read(expired.id))
    assert shop.ledger.read("expired") == []


@pytest.mark.parametrize("size", [1, 100_000])
def test_progress(shop: Deployment, size: int) -> None:
    result = shop.send("report_progress", f"progress{size}", size)
    shop.await_entries(f"progress{size}")
    assert (result.state, result.info) == ("PROGRESS", {"done": 2, "text": "x" * size})
    with pytest.raises(exceptions.TimeoutError):
        result.get(timeout=0.1)
    shop.ledger.add(f"progress{size}.released")
    assert get(result) == "released"


def test_states_that_another_process_stores(shop: Deployment) -> None:
    result = shop.send("block", "foreign")
    for number in range(25):
        shop.app.backend.store_result(result.id, number, "SENT")
    assert (result.state, result.info) == ("SENT", 24)
    shop.ledger.add("foreign.released")
    assert get(result) == "released"


def test_ignore_and_reject(shop: Deployment) -> None:
    skipped, ignored = shop.send("skip"), shop.send("echo", 1, ignore_result=True)
    assert shop.await_entries(skipped.id, 3) == ["received", "prerun", "postrun"]
    shop.await_entries(ignored.id, 4)
    assert get(shop.send("reject_once", "requeued", True)) is True
    assert (skipped.state, skipped.info, ignored.state) == ("SKIPPED", {"why": "duplicate"}, "PENDING")


def test_the_request_and_children(shop: Deployment) -> None:
    result = shop.send("read_request", ["id", "tenant", "hostname", "is_eager"], headers={"tenant": "acme"})
    assert get(result) == [result.id, "acme", f"w0@{shop.queue}", False]
    get(parent := shop.send("send_child"))
    assert [get(child) for child in parent.children] == [[parent.id, parent.id]]


def test_chains_groups_and_chords(shop: Deployment) -> None:
    s = shop.s
    assert get((s("add", 1, 1) | group(s("add", 1), s("add", 2) | s("add", 3)) | s("add", [0])).delay()) == [3, 7, 0]
    assert get(chord([chord([s("echo", 1), s("echo", 2)], s("echo")), s("echo", 3)])(s("echo"))) == [[1, 2], 3]
    assert get((s("replace_with_group", 3) | s("echo")).delay()) == [1, 2, 3]
    assert sorted(get(chord([s("grow_chord"), s("echo", 2)])(s("echo")))) == [1, 2, 40]
    assert get(chord([s("echo", "x" * 100_000), s("echo", "")])(s("echo"))) == ["x" * 100_000, ""]
    saved = group(s("echo", 1), s("echo", 2)).delay().save()
    assert get(saved) == [member.result for member in shop.app.GroupResult.restore(saved.id)] == [1, 2]
    saved.delete()


def test_a_large_chord_calls_back_once_and_in_order(shop: Deployment) -> None:
    get(chord(shop.s("echo", number) for number in range(120))(shop.s("note", "large")))
    assert shop.ledger.read("large") == [list(range(120))]


def test_a_failure_stops_a_chain_and_a_chord(shop: Deployment) -> None:
    with pytest.raises(KeyError):
        get((shop.s("fail", 1) | shop.s("note", "unreached")).delay())
    callback = shop.s("note", "unreached").on_error(shop.s("note_error", "chord error"))
    result = chord([shop.s("fail", 1), shop.s("echo", 1)])(callback)
    assert isinstance(get(result, propagate=False), exceptions.ChordError)
    assert (shop.await_entries("chord error"), shop.ledger.read("unreached")) == (["ChordError"], [])


def test_a_group_reports_progress_and_fails_before_its_slowest_member(shop: Deployment) -> None:
    def release(message: dict[str, Any]) -> None:
        if message["status"] == "PROGRESS":
            shop.ledger.add("watched.released")

    assert get(group([shop.s("report_progress", "watched", 1)]).delay(), on_message=release) == ["released"]
    with pytest.raises(KeyError):
        get(group(*(shop.s("echo", 1).set(countdown=3000) for _ in range(25)), shop.s("fail", 1)).delay())


def test_revoking_spares_a_running_task_but_not_its_successor(shop: Deployment) -> None:
    result = (shop.s("block", "spared") | shop.s("note", "revoked")).delay()
    shop.await_entries("spared")
    assert shop.app.control.revoke([result.parent.id, result.id], reply=True, limit=1, timeout=PATIENCE_S)
    shop.ledger.add("spared.released")
    assert shop.await_entries(result.id) == ["revoked"]
    assert (result.state, shop.ledger.read("revoked"), shop.ledger.read("spared.done")) == ("REVOKED", [], [None])


def test_terminate_kills(shop: Deployment) -> None:
    result = shop.send("block", "terminated")
    [pid] = shop.await_entries("terminated")
    result.revoke(terminate=True, signal="SIGKILL")
    eventually(lambda: "revoked terminated" in shop.ledger.read(result.id) and not Path(f"/proc/{pid}").exists())
    assert result.state == "REVOKED"


def test_time_limits(shop: Deployment) -> None:
    frozen = shop.send("freeze", time_limit=1, link_error=shop.s("note_error", "frozen"))
    assert get(shop.send("clean_up_after_soft_limit")) == "cleaned up"
    assert isinstance(get(frozen, propagate=False), exceptions.TimeLimitExceeded)
    assert shop.await_entries("frozen")[0] == "TimeLimitExceeded"


def test_a_crash_reruns_only_a_task_with_acks_late(shop: Deployment) -> None:
    result = shop.send("crash", "early", 1, link_error=shop.s("note_error", "lost"))
    assert isinstance(get(result, propagate=False), exceptions.WorkerLostError)
    assert shop.await_entries(result.id, 3) == ["received", "prerun", "failure WorkerLostError"]
    assert get(shop.send("crash_late", "late", 1)) == "survived"
    assert [len(shop.ledger.read(name)) for name in ("early", "lost", "late")] == [1, 1, 2]


def test_ping(shop: Deployment) -> None:
    node = f"w0@{shop.queue}"
    assert shop.app.control.inspect([node], timeout=PATIENCE_S).ping() == {node: {"ok": "pong"}}
    assert shop.app.control.ping(["absent@host"], timeout=0.1) == []


@pytest.mark.parametrize("pool", ["prefork", "threads", "solo"])
def test_sigterm_waits_for_the_running_task(deploy: Deploy, system: str, pool: str) -> None:
    shop = deploy(system)
    worker = shop.start_worker("-P", pool, "-c", "1", "--pidfile", "pid", "--without-mingle")
    process = get(shop.send("describe_process"))
    assert (process["pid"] == worker.pid, process["is_main"]) == (pool != "prefork", pool != "threads")
    assert (shop.folder / "pid").read_text().strip() == str(worker.pid)
    result = shop.send("block", "running")
    shop.await_entries("running")
    worker.terminate()
    eventually(lambda: "worker_shutting_down" in shop.ledger.read("worker"))
    shop.ledger.add("running.released")
    assert (worker.wait(PATIENCE_S), get(result), (shop.folder / "pid").exists()) == (0, "released", False)
    of_pool = {"prefork": ["process_init", "process_shutdown"], "threads": [], "solo": ["process_init"]}[pool]
    expected = {f"worker_{name}" for name in ("init", "ready", "shutting_down", "shutdown", *of_pool)}
    assert set(shop.ledger.read("worker")) == expected


def test_recycled_processes_inherit_the_setup_and_beat_runs(deploy: Deploy, system: str) -> None:
    shop = deploy(system, beat_schedule={"tick": {"task": "shop.note", "schedule": 2, "args": [1, "tick"]}})
    shop.start_worker("--max-tasks-per-child", "1", "-B", "--without-mingle")
    processes: list[Any] = [get(shop.send("describe_process")) for _ in range(3)]
    assert len({process["pid"] for process in processes}) == 3
    assert {(one["setup"][0], one["locale"]) for one in processes} == {("worker_init", "worker_process_init")}
    assert shop.ledger.read("worker").count("worker_init") == 1
    shop.await_entries("tick", 2)


def test_priorities_in_the_order_of_redis(deploy: Deploy, system: str) -> None:
    shop = deploy(system, broker_transport_options={"priority_order": "redis"})
    for priority in (9, 3, None, 6):
        shop.send("note", priority, "order", priority=priority)
    shop.start_worker("-P", "solo", "--without-mingle")
    assert shop.await_entries("order", 4) == [None, 3, 6, 9]
