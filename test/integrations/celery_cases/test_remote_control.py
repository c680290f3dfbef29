"""Remote commands, events and Flower, on Celery with Valkey and on the adapter."""

import contextlib
import hashlib
import json
import re
import signal
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import flowfabric
import pytest
from celery import exceptions
from deployment import PATIENCE_S, Deployment, eventually, get
from servers import dev_server, free_port, running, serving

Deploy = Callable[..., Deployment]


@pytest.fixture(scope="module", params=["celery", "adapter"])
def system(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def ask(shop: Deployment, command: str, worker: int = 0, **arguments: Any) -> Any:
    node = f"w{worker}@{shop.queue}"
    [reply] = shop.app.control.broadcast(command, arguments, [node], reply=True, timeout=PATIENCE_S)
    return reply[node]


def run_celery(shop: Deployment, *words: str) -> str:
    command = [sys.executable, "-m", "celery", "-A", "shop", *words]
    return subprocess.check_output(command, cwd=shop.folder, env=shop.environment, text=True, timeout=2 * PATIENCE_S)


def test_inspecting_a_worker(shop: Deployment) -> None:
    running_task, later = shop.send("block", "inspected"), shop.send("add", 1, 2, countdown=3000)
    [pid] = shop.await_entries("inspected")
    [active] = eventually(lambda: ask(shop, "active"))
    assert (active["id"], active["name"], active["args"]) == (running_task.id, "shop.block", ["inspected"])
    assert ask(shop, "query_task", ids=[running_task.id])[running_task.id][0] == "active"
    [scheduled] = eventually(lambda: ask(shop, "scheduled"))
    assert (scheduled["request"]["id"], scheduled["request"]["args"]) == (later.id, [1, 2])
    later.revoke()
    eventually(lambda: later.id in ask(shop, "revoked"))
    assert (ask(shop, "reserved"), "shop.add" in ask(shop, "registered")) == ([], True)
    assert {queue["name"] for queue in ask(shop, "active_queues")} == {shop.queue, f"{shop.queue}.other"}
    assert pid in ask(shop, "stats")["pool"]["processes"]
    assert ask(shop, "conf")["task_default_queue"] == shop.queue
    assert "pong" in run_celery(shop, "inspect", "ping", "-d", f"w0@{shop.queue}", "-t", str(PATIENCE_S))
    shop.ledger.add("inspected.released")


def test_changing_a_worker(deploy: Deploy, system: str) -> None:
    shop = deploy(system)
    worker = shop.start_worker("-c", "1", "--without-mingle", app="shop_extensions")
    if system == "celery":  # Redis drops a command if the worker has not subscribed yet
        eventually(lambda: shop.app.control.ping([f"w0@{shop.queue}"], timeout=2))
    assert (ask(shop, "restock", count=7), ask(shop, "stock")) == ({"ok": 1}, [7])
    assert "KeyError" in ask(shop, "unknown")["error"]

    extra = f"{shop.queue}.extra"
    ask(shop, "add_consumer", queue=extra)
    assert get(shop.send("echo", 1, queue=extra)) == 1
    ask(shop, "cancel_consumer", queue=extra)
    eventually(lambda: len(ask(shop, "active_queues")) == 1)
    unserved = shop.send("echo", 2, queue=extra)

    ask(shop, "pool_grow", n=2)
    results = [shop.send("block", "grown") for _ in range(3)]
    shop.await_entries("grown", 3)
    shop.ledger.add("grown.released")
    assert [get(result) for result in results] == ["released"] * 3

    # All tests share the store's limits, so no other test may limit this task.
    assert "ok" in ask(shop, "rate_limit", task_name="shop.repeat", rate_limit="1/h")
    first, throttled = shop.send("repeat", "a", 2), shop.send("repeat", "b", 2)
    assert (get(first), get(shop.send("echo", 3)), throttled.state) == ("aa", 3, "PENDING")
    assert "ok" in ask(shop, "rate_limit", task_name="shop.repeat", rate_limit=0)
    assert [get(shop.send("repeat", "c", 2)) for _ in range(3)] == ["cc"] * 3

    shop.app.control.shutdown([f"w0@{shop.queue}"])
    assert (worker.wait(PATIENCE_S), unserved.state) == (0, "PENDING")


def test_a_frozen_worker_and_one_without_remote_control_do_not_answer(deploy: Deploy, system: str) -> None:
    shop, deaf = deploy(system), deploy(system, worker_enable_remote_control=False)
    worker = shop.start_worker("-P", "threads", "--without-mingle")
    deaf.start_worker("-P", "solo", "--without-mingle")
    worker.send_signal(signal.SIGSTOP)
    assert shop.app.control.ping([f"w0@{shop.queue}", f"w0@{deaf.queue}"], timeout=0.5) == []
    worker.send_signal(signal.SIGCONT)
    eventually(lambda: shop.app.control.ping([f"w0@{shop.queue}"]))


def test_purge(deploy: Deploy, system: str) -> None:
    shop = deploy(system)
    for countdown in (None, None, 1):
        shop.send("note", 1, "purged", countdown=countdown)
    assert "Purged 3 messages" in run_celery(shop, "purge", "-f")
    shop.send("note", 2, "purged")
    with shop.app.connection() as connection:
        channel = connection.default_channel
        assert channel.queue_declare(shop.queue).message_count == 1
        shop.app.amqp.queues[shop.queue](channel).declare()
        channel.queue_delete(shop.queue)
        assert channel.queue_declare(shop.queue).message_count == 0
    shop.send("note", 2, "purged")
    shop.start_worker("-P", "solo", "--purge", "--without-mingle")
    assert (get(shop.send("note", 3, "purged")), shop.ledger.read("purged")) == (3, [3])


def test_purge_takes_a_retry_but_no_task_with_saved_steps(deploy: Deploy) -> None:
    shop = deploy()
    worker = shop.start_worker("-P", "solo")
    retrying, waiting = shop.send("count_down", "retrying", 1, {"countdown": 3600}), shop.send("approve", "waiting")
    run = shop.await_status(waiting.id, "awaiting_signal")
    worker.terminate()
    worker.wait(PATIENCE_S)
    run.signal("approved", "yes")
    shop.await_status(waiting.id, "queued")
    assert shop.app.control.purge() == 1
    shop.start_worker("-P", "solo")
    assert (type(get(retrying, propagate=False)), get(waiting)) == (exceptions.TaskRevokedError, [1, "yes"])


def test_a_receiver_gets_the_events_of_its_routing_key(deploy: Deploy, system: str) -> None:
    shop = deploy(system, task_send_sent_event=True)
    shop.start_worker("-E", "--without-mingle")
    events: list[dict[str, Any]] = []
    with shop.app.connection() as connection:
        receiver = shop.app.events.Receiver(connection, {"*": events.append}, routing_key="task.#")
        is_ready = threading.Event()
        receiver.on_iteration = is_ready.set
        thread = threading.Thread(target=receiver.capture, daemon=True)
        thread.start()
        assert is_ready.wait(PATIENCE_S)
        ask(shop, "ping")  # follows the receiver's announcement
        added, failed = shop.send("add", 1, 2), shop.send("fail", 1)

        def kinds(result: Any) -> set[str]:
            return {event["type"].removeprefix("task-") for event in list(events) if event.get("uuid") == result.id}

        eventually(lambda: kinds(added) == {"sent", "received", "started", "succeeded"})
        eventually(lambda: kinds(failed) == {"sent", "received", "started", "failed"})
        receiver.should_stop = True
        thread.join(PATIENCE_S)
    assert system == "celery" or all(event["type"].startswith("task-") for event in events)


def test_flower(deploy: Deploy, system: str) -> None:
    shop, port = deploy(system), free_port()
    shop.start_worker("--without-mingle")
    options = "--address=127.0.0.1", f"--port={port}", f"--inspect_timeout={10_000 if system == 'adapter' else 1000}"
    shop.spawn("-A", "shop", "flower", *options, FLOWER_UNAUTHENTICATED_API="true")

    def request(path: str, body: bytes | None = None) -> Any:
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/{path}", body) as response:
            return json.load(response)
        return {}

    node = f"w0@{shop.queue}"
    eventually(lambda: request("api/workers?status=1").get(node))
    eventually(lambda: request(f"api/workers?refresh=1&workername={node}").get(node, {}).get("stats"))
    eventually(lambda: "enabled by remote" in shop.log())
    added, blocked = shop.send("add", 1, 2), shop.send("block", "flower")
    eventually(lambda: request(f"api/task/info/{added.id}").get("result") == "3")
    eventually(lambda: request(f"api/task/info/{blocked.id}").get("state") == "STARTED")
    assert request(f"api/task/revoke/{blocked.id}?terminate=true", b"")
    eventually(lambda: request(f"api/task/info/{blocked.id}").get("state") == "REVOKED")
    assert isinstance(get(blocked, propagate=False), exceptions.TaskRevokedError)


def test_events_need_a_listener_and_everything_is_encrypted(deploy: Deploy, tmp_path: Path) -> None:
    url, options = f"flowfabric+sqlite:{tmp_path}/runs.db", {"encryption_keys": {"k1": "ab" * 32}}
    shop = deploy(broker_url=url, result_backend=url, broker_transport_options=options, task_send_sent_event=True)
    store = flowfabric.App(f"{tmp_path}/runs.db")
    shop.start_worker("-E", app="shop_extensions")
    assert get(shop.send("echo", "hunter", countdown=1)) == "hunter"
    assert (ask(shop, "restock", count="hunter"), ask(shop, "stock")) == ({"ok": 1}, ["hunter"])
    assert "abab" not in repr([ask(shop, command) for command in ("stats", "conf", "report")])
    assert list(store.runs(queue="celery.events")) == []
    shop.spawn("-A", "shop", "events", "--dump", PYTHONUNBUFFERED="1")
    eventually(lambda: get(shop.send("echo", "hunter")) and "task succeeded" in shop.log())
    stored = b"".join(path.read_bytes() for path in tmp_path.iterdir() if path.is_file())
    assert b"celery.events." in stored and b"hunter" not in stored


def test_commands_and_events_are_not_the_applications_work(deploy: Deploy, tmp_path: Path) -> None:
    with serving(f"sqlite:{tmp_path}/runs.db", tmp_path) as server:
        shop, store = deploy(broker_url=f"flowfabric+{server.origin}"), flowfabric.App(server.origin)
        worker = shop.start_worker("-P", "solo", "-E")
        shop.spawn("-A", "shop", "events", "--dump", PYTHONUNBUFFERED="1")
        eventually(lambda: get(shop.send("echo", 1)) and "task succeeded" in shop.log())
        worker.send_signal(signal.SIGSTOP)
        assert shop.app.control.ping(timeout=0.01) == []
        eventually(lambda: list(store.runs(queue="celery.control", status="timed_out")))
        assert list(store.runs(queue="celery.events", status="completed"))
        shop.app.control.heartbeat()  # stays queued
        eventually(lambda: "shop.echo" in str(store.client.request("GET", "/v1/stats")))
        for path in ("v1/overview", "v1/stats", "v1/runs", "v1/counts?status=queued,timed_out", "metrics"):
            with urllib.request.urlopen(f"{server.origin}/{path}") as response:
                text = response.read().decode()
            assert not re.search(r'celery\.(control|inspect|events)\.|(lane|queue)"?[:=]"celery\.[ce]', text), path
            assert not re.search('"timed_out":[1-9]', text), path


def test_only_an_operator_can_change_a_worker(deploy: Deploy, tmp_path: Path) -> None:
    server = dev_server(f"sqlite:{tmp_path}/runs.db", tmp_path / "server.log")
    scopes = {"a": "read+submit+work", "o": "operator"}
    hashes = (f"{scope}:{hashlib.sha256(letter.encode() * 32).hexdigest()}" for letter, scope in scopes.items())
    server.environment["FF_API_TOKEN_HASHES"] = ",".join(hashes)
    with running(server):
        shop, operator = (
            deploy(broker_url=f"flowfabric+{server.origin}", broker_transport_options={"token": letter * 32})
            for letter in scopes
        )
        operator.queue = shop.queue
        shop.start_worker("-P", "solo", app="shop_extensions")
        assert ask(shop, "ping") == {"ok": "pong"}
        with pytest.raises(flowfabric.FlowFabricError, match="the scope operate"):
            ask(shop, "restock", count=1)
        assert ask(operator, "restock", count=2) == {"ok": 1}

        # The sender's library decides which name it uses, so the worker must check too.
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr("flowfabric.celery.remote.commands.only_reads", lambda _command: True)
            assert "the scope operate" in ask(shop, "restock", count=3)["error"]

        # A schedule creates its runs without a token.
        store = flowfabric.App(server.origin, token="a" * 32)
        [sent] = [run for run in store.runs(queue="celery.control") if "control" in run.describe().task]
        schedule = {"name": "again", "cron": "every 1s", "task": sent.describe().task, "queue": "celery.control"}
        store.client.request("POST", "/v1/schedule", json.dumps(schedule | {"input": sent.input()}).encode())
        eventually(lambda: len(list(store.runs(task=sent.describe().task, status="completed"))) > 1)
        assert shop.ledger.read("stock") == [2]

        assert "ok" in ask(operator, "rate_limit", task_name="shop.add", rate_limit="1/s")
        assert "the scope admin" in ask(operator, "rate_limit", task_name="shop.add", rate_limit="2/s")["error"]
