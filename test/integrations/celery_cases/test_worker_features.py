"""Celery's pools, bootsteps, Request classes and test worker have the same effects on Valkey and on the adapter."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import flowfabric
import pytest
from celery import chord, exceptions
from deployment import PATIENCE_S, Deployment, eventually, get, is_running

Deploy = Callable[..., Deployment]


@pytest.fixture(scope="module", params=["celery", "adapter"])
def system(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_a_request_class_sees_failures_crashes_and_timeouts(deploy: Deploy, system: str) -> None:
    shop = deploy(system)
    shop.start_worker("--without-mingle", app="shop_extensions")
    expected = {
        shop.send("call_with_request", "fail", 1).id: ["accepted", "KeyError"],
        shop.send("call_with_request", "crash", "request", 1).id: ["accepted", "WorkerLostError"],
        shop.send("call_with_request", "freeze", time_limit=1).id: ["accepted", "TimeLimitExceeded", "timeout after 1"],
    }
    for task_id, calls in expected.items():
        assert shop.await_entries(f"{task_id}.request", len(calls)) == calls


def test_terminate_runs_the_cleanup(shop: Deployment) -> None:
    result = shop.send("clean_up", "terminated")
    [pid] = shop.await_entries("terminated")
    result.revoke()
    result.revoke(terminate=True)
    assert isinstance(get(result, propagate=False), exceptions.TaskRevokedError)
    eventually(lambda: not is_running(pid))
    assert shop.ledger.read("terminated.cleanup") == [None]


def test_terminate_can_raise_the_soft_limit(shop: Deployment) -> None:
    result = shop.send("clean_up", "soft", link=shop.s("note", "after soft"))
    shop.await_entries("soft")
    result.revoke(terminate=True, signal="SIGUSR1")
    result.revoke()
    assert shop.await_entries("after soft") == ["stopped early"]


def test_the_gevent_pool(deploy: Deploy, system: str) -> None:
    shop = deploy(system)
    worker = shop.start_worker("-P", "gevent", "-c", "20", "--without-mingle")
    blocked = [shop.send("block", "green") for _ in range(15)]
    assert shop.await_entries("green", 15) == [worker.pid] * 15
    assert get(chord([shop.s("flaky", "green retry", 1), shop.s("add", 1, 2)])(shop.s("echo"))) == ["sent", 3]
    assert isinstance(get(shop.send("block", "slow", time_limit=1), propagate=False), exceptions.TimeLimitExceeded)
    terminated = shop.send("clean_up", "killed", link_error=shop.s("note_error", "killed.error"))
    shop.await_entries("killed")
    terminated.revoke(terminate=True)
    assert isinstance(get(terminated, propagate=False), exceptions.TaskRevokedError)
    shop.await_entries("killed.cleanup")
    worker.terminate()
    eventually(lambda: "worker_shutting_down" in shop.ledger.read("worker"))
    shop.ledger.add("green.released")
    assert (worker.wait(PATIENCE_S), [get(result) for result in blocked]) == (0, ["released"] * 15)
    assert (shop.ledger.read(terminated.id).count("revoked terminated"), shop.ledger.read("killed.error")) == (1, [])


def test_autoscale_grows_from_no_process_and_bootsteps_run(deploy: Deploy, system: str) -> None:
    shop = deploy(system)
    worker = shop.start_worker("--autoscale", "3,0", "--without-mingle", app="shop_extensions")
    result = chord(shop.s("block", "scaled") for _ in range(5))(shop.s("echo"))
    shop.await_entries("scaled", 3)
    shop.ledger.add("scaled.released")
    assert (get(result), len(set(shop.ledger.read("scaled")))) == (["released"] * 5, 3)
    shop.await_entries("alive", 2)
    worker.terminate()
    assert (worker.wait(PATIENCE_S), shop.ledger.read("bootsteps")) == (0, [[shop.queue], "stopped"])


def test_a_task_can_finish_during_a_soft_shutdown(deploy: Deploy, system: str) -> None:
    shop = deploy(system, worker_soft_shutdown_timeout=5)
    worker = shop.start_worker("--without-mingle")
    finishing, _ = shop.send("block", "finishing"), shop.send("clean_up", "interrupted")
    shop.await_entries("finishing")
    shop.await_entries("interrupted")
    worker.send_signal(signal.SIGQUIT)
    eventually(lambda: "terminate all running tasks" in shop.log())
    shop.ledger.add("finishing.released")
    assert (get(finishing), shop.await_entries("interrupted.cleanup")) == ("released", [None])


TESTS = """
import json, os, pytest
from celery.contrib.testing.worker import start_worker
from deployment import eventually

pytest_plugins = ["celery.contrib.pytest", "flowfabric.pytest_plugin"]

def get(result):  # with `get`, Celery 5.6 trips over Valkey's reply to its second unsubscribe
    eventually(result.ready)
    return result.result

@pytest.fixture(scope="session")
def celery_config():
    settings = json.loads(os.environ["SHOP_SETTINGS"])
    return settings | ({} if os.environ["SHOP_LIBRARY"] == "celery" else {"broker_url": "flowfabric+memory:"})

def test_the_fixtures(celery_app, celery_worker):
    @celery_app.task
    def double(number):
        return 2 * number

    celery_worker.reload()
    assert get((double.s(2) | double.s()).delay()) == 8

@pytest.mark.parametrize("pool", ["solo", "threads", "prefork"])
def test_start_worker(pool):
    import shop

    with start_worker(shop.app, pool=pool, perform_ping_check=False, shutdown_timeout=90):
        assert get(shop.add.delay(1, 2)) == 3
"""


def test_celerys_test_worker(deploy: Deploy, system: str) -> None:
    shop = deploy(system)
    (shop.folder / "test_shop.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "test_shop.py"]
    done = subprocess.run(command, cwd=shop.folder, env=shop.environment, capture_output=True, timeout=4 * PATIENCE_S)
    assert b"4 passed" in done.stdout, done.stdout.decode()


@pytest.mark.parametrize("pool", ["gevent", "threads", "solo"])
def test_steps_and_crashes_in_the_workers_own_process(deploy: Deploy, pool: str) -> None:
    shop = deploy()
    worker = shop.start_worker("-P", pool)
    assert (get(shop.send("order", "order")), shop.ledger.read("order.charges")) == (1, [None])
    assert isinstance(get(shop.send("exit_process"), propagate=False), exceptions.WorkerLostError)
    result = shop.send("succeed_and_die", 7, link_error=shop.s("note_error", "refund"))
    assert worker.wait(PATIENCE_S) == -signal.SIGKILL
    shop.start_worker("-P", pool)
    shop.await_status(result.id, "completed")
    assert (get(result), shop.ledger.read("refund")) == (7, [])


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_a_cold_shutdown_does_not_fail_the_running_step(deploy: Deploy, pool: str) -> None:
    shop, other_deployment = deploy(), deploy()
    other_deployment.start_worker("-P", "solo")
    worker = shop.start_worker("-P", pool)
    result = shop.send("two_steps", "cold")
    shop.await_entries("cold")
    worker.send_signal(signal.SIGQUIT)
    worker.wait(PATIENCE_S)
    shop.ledger.add("cold.released")
    shop.start_worker("-P", "solo")
    assert (get(result), len(shop.ledger.read("cold"))) == (None, 2)


@pytest.mark.parametrize("acks_late", [False, True])
def test_a_slow_task_neither_holds_nor_reorders_runs_that_were_claimed_ahead(deploy: Deploy, acks_late: bool) -> None:
    shop = deploy(task_acks_late=acks_late)
    for number in range(200):
        shop.send("echo", number)
    shop.send("block", "slow")
    followers = [shop.send("note", number, "order") for number in range(30)]
    shop.start_worker("-P", "solo")
    shop.await_entries("slow")
    followers += [shop.send("note", number, "order") for number in range(30, 40)]
    eventually(lambda: len(list(shop.store.runs(queue=shop.queue, status="queued"))) == len(followers))
    shop.ledger.add("slow.released")
    assert shop.await_entries("order", 40) == list(range(40))
    shop.send("send_notes", "sent by a task", 60)
    assert shop.await_entries("sent by a task", 60) == list(range(60))


def test_one_request_is_one_trace(deploy: Deploy) -> None:
    shop = deploy()
    shop.start_worker(app="shop_traces")
    code = """
import shop, shop_steps, shop_traces
with shop_traces.provider.get_tracer("web").start_as_current_span("request"):
    shop_steps.order.delay("traced").get()
    shop.fail.delay(1).get(propagate=False)
"""
    subprocess.run([sys.executable, "-c", code], cwd=shop.folder, env=shop.environment, check=True, timeout=PATIENCE_S)
    eventually(lambda: list(shop.store.runs(task="shop.fail.after_failure", queue=shop.queue, status="completed")))
    names, traces = map(set, zip(*shop.ledger.read("spans"), strict=True))
    assert len(traces) == 1 and {"run/shop.order", "step charge", "run/shop.fail"} <= names


def test_runs_that_the_last_release_left_open(deploy: Deploy, tmp_path: Path) -> None:
    """It needs its own store, because the runs of a 0.6.0 worker would follow their tasks to another deployment."""
    shop = deploy(broker_url=f"flowfabric+sqlite:{tmp_path}/runs.db")
    shop.store = flowfabric.App(f"{tmp_path}/runs.db")
    assert list(shop.store.runs()) == []  # starts this release's server
    old_sdk = f"{os.environ['PREVIOUS_RELEASE']}/sdk/python"
    old = {"PYTHONPATH": os.pathsep.join([old_sdk, shop.environment["PYTHONPATH"]])}
    code = """
import json, celery, flowfabric, shop, shop_steps
members = [shop.echo.s(1), shop.block_late.s("member")]
sent = [celery.chord(members)(shop.echo.s()), shop.block.delay("early"), shop_steps.approve.delay("waiting")]
sent += [shop.count_down.delay("retried", 1, {"countdown": 3600}), shop.echo.apply_async([5], countdown=3600)]
print(json.dumps([flowfabric.__file__, *(result.id for result in sent)]))
"""
    worker = shop.start_worker("-c", "3", **old)
    output = subprocess.check_output([sys.executable, "-c", code], cwd=shop.folder, env=shop.environment | old)
    path, *task_ids = json.loads(output)
    assert path.startswith(old_sdk)
    callback, early, waiting, retried, queued = map(shop.app.AsyncResult, task_ids)
    shop.await_entries("member")
    shop.await_entries("early")
    shop.await_status(waiting.id, "awaiting_signal")
    shop.await_status(retried.id, "retrying")
    eventually(lambda: list(shop.store.runs(task="celery.collect_chord", queue=shop.queue, status="awaiting_signal")))
    worker.kill()
    shop.start_worker()
    shop.ledger.add("member.released")
    shop.store.find(waiting.id).signal("approved", "yes")
    for result in retried, queued:
        shop.store.find(result.id).start_now()
    assert [get(result) for result in (callback, waiting, retried, queued)] == [[1, "released"], [1, "yes"], 1, 5]
    assert (type(get(early, propagate=False)), len(shop.ledger.read("early"))) == (exceptions.WorkerLostError, 1)
