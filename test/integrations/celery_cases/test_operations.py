"""Killed workers, outages, the move from another broker, and settings that apply to a whole deployment."""

import ctypes
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from celery import chord, exceptions
from deployment import PATIENCE_S, Deployment, Servers, eventually, get, is_running
from kombu import Exchange, Queue
from servers import Postgres, Valkey, running, temporary_folder

Deploy = Callable[..., Deployment]


def test_a_stalled_worker_exits_after_sigterm(deploy: Deploy) -> None:
    """The signal interrupts a wait of the main thread, and is handled only after that wait's deadline."""
    shop = deploy()
    worker = shop.start_worker()
    assert get(shop.send("add", 1, 2)) == 3
    worker.send_signal(signal.SIGSTOP)
    os.waitpid(worker.pid, os.WUNTRACED)
    assert ctypes.CDLL(None).tgkill(worker.pid, worker.pid, signal.SIGTERM) == 0
    time.sleep(0.5)
    worker.send_signal(signal.SIGCONT)
    assert worker.wait(PATIENCE_S) == 0


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGQUIT])
def test_an_interrupted_worker(deploy: Deploy, number: int) -> None:
    shop = deploy()
    worker = shop.start_worker()
    early, late = shop.send("block", "early"), shop.send("block_late", "late")
    pids = [*shop.await_entries("early"), *shop.await_entries("late")]
    worker.send_signal(number)
    worker.wait(PATIENCE_S)
    eventually(lambda: not any(map(is_running, pids)))
    shop.ledger.add("late.released")
    shop.start_worker()
    assert (type(get(early, propagate=False)), get(late)) == (exceptions.WorkerLostError, "released")
    assert [len(shop.ledger.read(name)) for name in ("early", "late")] == [1, 2]


def test_sighup_restarts_the_worker(deploy: Deploy) -> None:
    shop = deploy()
    worker = shop.start_worker()
    worker.send_signal(signal.SIGHUP)
    eventually(lambda: shop.ledger.read("worker").count("worker_ready") == 2)
    assert get(shop.send("describe_process"))["parent"] == worker.pid


def test_draining_the_old_broker(deploy: Deploy, servers: Servers) -> None:
    new = deploy("adapter+redis")
    old = deploy("celery", task_default_queue=new.queue)
    result = chord([old.s("flaky", "drained", 1), old.s("add", 1, 1) | old.s("add", 1)])(old.s("echo"))
    draining = new.start_worker(CELERY_BROKER_READ_URL=servers.valkey)
    eventually(lambda: len(list(new.store.runs(queue=new.queue))) == 2)
    assert old.app.control.ping([f"w0@{new.queue}"], timeout=PATIENCE_S)
    draining.terminate()
    assert draining.wait(PATIENCE_S) == 0
    new.start_worker()
    assert (get(result), new.ledger.read("drained")) == (["sent", 3], [0, 1])


def test_the_class_is_plain_celery_on_another_broker(deploy: Deploy, servers: Servers) -> None:
    shop = deploy("adapter+redis", broker_url=servers.valkey)
    shop.start_worker()
    assert get(shop.send("add", 1, 2)) == 3
    assert shop.app.control.inspect([f"w0@{shop.queue}"], timeout=PATIENCE_S).stats()


def test_a_rate_limit_covers_all_workers(deploy: Deploy) -> None:
    shop = deploy(task_annotations={"shop.add": {"rate_limit": "1/h"}})
    for _ in range(2):
        shop.start_worker("-P", "threads")
    assert get(shop.send("add", 1, 1)) == 2
    run = shop.store.find(shop.send("add", 2, 2).id)
    eventually(lambda: run.status == "throttled")
    assert "rate_limit 1/h of shop.add applies to all workers" in shop.log()


def test_a_topic_exchange_and_priorities(deploy: Deploy) -> None:
    shop = deploy(broker_transport_options={"priority_order": "amqp"})
    shop.app.conf.task_queues = [Queue(shop.queue, Exchange("media", "topic"), "video.#")]
    result = shop.send("flaky", "routed", 1, exchange="media", routing_key="video.hd")
    with pytest.raises(exceptions.ImproperlyConfigured, match=r"No queue is bound .* 'audio'"):
        shop.send("echo", 1, exchange="media", routing_key="audio")
    for priority in (3, None, 200):
        shop.send("note", priority, "order", priority=priority)
    with shop.app.connection() as connection:
        assert connection.default_channel.queue_declare(shop.queue, passive=True).message_count == 4
    shop.start_worker("-P", "solo")
    assert (get(result), shop.await_entries("order", 3)) == ("sent", [200, 3, None])


def test_an_encrypted_file_and_a_content_type_that_is_not_accepted(deploy: Deploy, tmp_path: Path) -> None:
    url, options = f"flowfabric+sqlite:{tmp_path}/runs.db", {"encryption_keys": {"k1": "ab" * 32}}
    shop = deploy(broker_url=url, result_backend=url, broker_transport_options=options, accept_content=["json"])
    shop.start_worker()
    members = [shop.s("echo", "hunter" * 6000), shop.s("flaky", "hunter", 1)]
    assert get(chord(members)(shop.s("echo"))) == ["hunter" * 6000, "sent"]
    assert repr(get(shop.send("fail", "hunter"), propagate=False)) == "KeyError('hunter')"
    assert isinstance(get(shop.send("freeze", time_limit=0.2), propagate=False), exceptions.TimeLimitExceeded)
    assert "ContentDisallowed" in repr(get(shop.send("echo", 1, serializer="pickle"), propagate=False))
    stored = b"".join(path.read_bytes() for path in tmp_path.iterdir() if path.is_file())
    assert b"shop.flaky" in stored and b"hunter" not in stored


def test_a_chord_whose_members_finish_one_by_one(deploy: Deploy) -> None:
    """The collector wakes so often that it continues as new."""
    shop = deploy()
    shop.start_worker("-P", "solo")
    members = [shop.s("echo", number).set(countdown=number * 0.3) for number in range(5)]
    members += [shop.s("echo", number) for number in range(5, 45)]
    result = chord(members)(shop.s("note", "slow"))
    assert [get(result)] == shop.ledger.read("slow") == [list(range(45))]
    assert len(shop.store.find(result.parent.id).steps()) < 80


def test_a_member_can_be_retried_while_its_chord_is_open(deploy: Deploy) -> None:
    shop = deploy()
    shop.start_worker()
    result = chord([shop.s("crash", "retried", 1), shop.s("block", "sibling")])(shop.s("note", "repaired"))
    shop.retry_failed_run(result.parent[0].id)
    shop.ledger.add("sibling.released")
    assert get(result) == [get(member) for member in result.parent]


def test_a_failed_chord_stays_failed(deploy: Deploy) -> None:
    shop = deploy()
    shop.start_worker()
    result = chord([shop.s("crash", "member", 1), shop.s("echo", 1)])(shop.s("note", "callback"))
    assert isinstance(get(result, propagate=False), exceptions.ChordError)
    shop.retry_failed_run(result.parent[0].id)
    assert len(list(shop.store.runs(task="celery.collect_chord", queue=shop.queue))) == 1

    result = chord([shop.s("echo", 1).set(countdown=3600), shop.s("echo", 1)])(shop.s("note", "callback"))
    eventually(lambda: list(shop.store.runs(key=result.parent.id)))[0].cancel()
    assert isinstance(get(result, propagate=False), exceptions.ChordError)
    assert shop.ledger.read("callback") == []


@pytest.mark.parametrize("database", [Postgres, Valkey])
def test_a_database_url_and_an_outage(deploy: Deploy, database: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FLOWFABRIC_SERVER", os.environ["FFSERVER"])  # the tests' wheel lacks the stores' modules
    with temporary_folder() as work, running(database(work)) as server:
        shop = deploy(broker_url=f"flowfabric+{server.url}", broker_transport_options={"lease": "5m"})
        shop.start_worker()
        result = chord([shop.s("block", "outage") | shop.s("add", "!"), shop.s("echo", 1)])(shop.s("note", "after"))
        shop.await_entries("outage")
        server.stop()
        shop.ledger.add("outage.released")
        shop.await_entries("outage.done")
        impatient = deploy(broker_url=shop.app.conf.broker_url, broker_transport_options={"outage_timeout": "1s"})
        with pytest.raises(exceptions.OperationalError):
            impatient.send("echo", 1)
        server.start()
        assert [get(result)] == shop.ledger.read("after") == [["released!", 1]]
        assert len(shop.ledger.read("outage")) == 1
