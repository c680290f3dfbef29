"""Every setting is honored, is irrelevant for a stated reason, or stops the program."""

import fnmatch
import json
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from celery import chord, exceptions
from celery.app.defaults import NAMESPACES, flatten
from celery.contrib.abortable import AbortableAsyncResult
from deployment import PATIENCE_S, Deployment, eventually, get
from flowfabric.celery import settings
from kombu import Queue
from kombu.exceptions import OperationalError
from kombu.transport import redis
from servers import dev_server, running

Deploy = Callable[..., Deployment]
PAGE = Path(__file__).parents[3] / "doc/reference/celery-settings.md"
BOTH = pytest.mark.parametrize("system", ["celery", "adapter"])


def test_the_reference_lists_every_setting() -> None:
    first_cells = re.findall(r"^\| (.*?) \|", PAGE.read_text(), re.MULTILINE)
    listed = re.findall(r"`([\w*-]+)`", " ".join(first_cells))
    options = {*redis.Channel.from_transport_options, *settings.HONORED_OPTIONS, *settings.IRRELEVANT_OPTIONS}
    options |= {*settings.REJECTED_OPTIONS, *settings.ACCEPTED_QUEUE_ARGUMENTS, *settings.REJECTED_QUEUE_ARGUMENTS}
    names = options | {name for name, _ in flatten(NAMESPACES)}
    assert len(names) > 200
    assert [name for name in sorted(names) if not any(fnmatch.fnmatch(name, pattern) for pattern in listed)] == []


@pytest.mark.parametrize(
    ("chosen", "message"),
    [
        ({"broker_use_ssl": True}, "flowfabric+valkeys://"),
        ({"redis_backend_use_ssl": {"ssl_cert_reqs": 2}}, "the setting redis_backend_use_ssl"),
        ({"broker_vhost": "staging"}, "its own store"),
        ({"broker_password": "hunter"}, "in the broker URL"),
        ({"control_exchange": "staging"}, "the setting control_exchange"),
        ({"broker_transport_options": {"global_keyprefix": "staging:"}}, "'global_keyprefix' in broker_transport"),
        ({"result_backend_transport_options": {"global_keyprefix": "a"}}, "in result_backend_transport_options"),
        ({"broker_transport_options": {"tokn": "t"}}, "Check its spelling"),
        ({"broker_url": "flowfabric+http://127.0.0.1:1;flowfabric+http://127.0.0.1:2"}, "a list of broker URLs"),
        ({"task_queues": [Queue("mail", message_ttl=5)]}, "x-message-ttl of the queue 'mail'"),
        ({"result_chord_expires": 31 * 86_400}, "at most 30 days"),
    ],
)
def test_a_setting_that_would_be_ignored_is_rejected(deploy: Deploy, chosen: dict[str, Any], message: str) -> None:
    shop = deploy()
    shop.app.conf.update(chosen)
    with pytest.raises(exceptions.ImproperlyConfigured, match=re.escape(message)):
        shop.send("echo", 1)
    assert not list(shop.store.runs(queue=shop.queue))


@pytest.mark.parametrize(
    ("chosen", "message"),
    [
        ({"broker_transport_options": {"global_keyprefix": "staging:"}}, "its own store"),
        ({"task_default_priority": 5}, '"priority_order"'),
        ({"broker_transport_options": {"queue_order_strategy": "random"}}, '"round_robin"'),
    ],
)
def test_a_worker_does_not_start(deploy: Deploy, chosen: dict[str, Any], message: str) -> None:
    shop = deploy(**chosen)
    assert shop.spawn("-A", "shop", "worker").wait(PATIENCE_S) == 1
    assert message in shop.log() and "Traceback" not in shop.log()


@pytest.mark.parametrize(
    ("chosen", "first"),
    [
        ({"task_queue_max_priority": 10}, 9),
        ({"broker_transport_options": {"priority_steps": [0, 9], "visibility_timeout": 9, "global_keyprefix": ""}}, 1),
        ({}, None),
    ],
)
def test_a_priority_needs_a_stated_order(deploy: Deploy, chosen: dict[str, Any], first: int | None) -> None:
    shop = deploy(**chosen)
    if first is None:
        with pytest.raises(exceptions.ImproperlyConfigured, match=r"shop\.echo has the priority 1,"):
            shop.send("echo", 1, priority=1)
        return
    sent = {number: shop.send("echo", 1, priority=number).id for number in (1, 9)}
    runs = {number: shop.store.client.request("GET", f"/v1/runs/{key}") for number, key in sent.items()}
    assert max(runs, key=lambda number: runs[number].get("priority", 0)) == first


@BOTH
def test_queues_in_the_order_of_their_priority(deploy: Deploy, system: str) -> None:
    shop = deploy(system, broker_transport_options={"queue_order_strategy": "priority"}, worker_prefetch_multiplier=1)
    for name in ("a", "z"):
        for _ in range(4):
            shop.send("note", name, "order", queue=f"{shop.queue}.{name}")
    shop.start_worker("-c", "1", "-Q", f"{shop.queue}.z,{shop.queue}.a")
    assert shop.await_entries("order", 8) == ["z"] * 4 + ["a"] * 4


@BOTH
def test_states_priorities_and_limits(deploy: Deploy, system: str) -> None:
    options = {"priority_steps": [0, 3, 6, 9]}
    shop = deploy(system, broker_transport_options=options, worker_prefetch_multiplier=1, task_acks_late=True)
    shop.start_worker("-c", "1")
    result = shop.send("abortable", "abort")
    shop.await_entries("abort")
    AbortableAsyncResult(result.id, app=shop.app).abort()
    assert get(result) == "stopped"
    shop.send("retry_last", "order", priority=0)
    assert shop.await_entries("order", 5) == ["retry", "other", "other", "other", "retry"]
    shop.send("slow_once", "slow")
    shop.await_entries("slow", 2)


def test_expired_tasks_use_no_rate(deploy: Deploy) -> None:
    shop = deploy()
    stale = [shop.send("rare", 1, expires=0.05) for _ in range(3)]
    time.sleep(0.1)
    shop.start_worker()
    for result in stale:
        assert repr(get(result, propagate=False)) == "TaskRevokedError('expired')" and result.state == "REVOKED"
        assert shop.await_entries(result.id) == ["revoked expired"]
    assert shop.send("rare", "fresh").get(timeout=50) == "fresh"


def test_hidden_arguments_are_not_shown(deploy: Deploy) -> None:
    shop = deploy(result_extended=True)
    shop.start_worker()
    hidden = {"argsrepr": "(***)"}
    assert get(shop.send("flaky", "hunter", 1, **hidden)) == "sent"
    last = shop.s("flaky", "hunter", 0).set(immutable=True, **hidden)
    assert get((shop.s("echo", 1) | last.clone()).delay()) == "sent"
    assert get(chord([shop.s("echo", 1)])(last.clone())) == "sent"
    runs, client = [run.id for run in shop.store.runs(queue=shop.queue)], shop.store.client
    shown = json.dumps([client.request("GET", f"/v1/runs/{run}{part}") for run in runs for part in ("", "/steps")])
    assert len(runs) >= 6 and "(***)" in shown and "hunter" not in shown


def test_the_retention_of_failures(deploy: Deploy) -> None:
    assert deploy(result_failure_expires=60).app.backend.failure_retention_s == 60


def test_beat_outlasts_an_outage_but_a_sender_does_not(deploy: Deploy, tmp_path: Path) -> None:
    server = dev_server(f"sqlite:{tmp_path}/runs.db", tmp_path / "server.log")
    url, schedule = f"flowfabric+{server.origin}", {"tick": {"task": "shop.echo", "schedule": 0.1, "args": [1]}}
    shop = deploy(broker_url=url, beat_schedule=schedule, task_publish_retry=False, broker_connection_timeout=0.2)
    with pytest.raises(OperationalError):
        shop.send("echo", 1)
    beat = shop.spawn("-A", "shop", "beat", "-l", "INFO")
    eventually(lambda: "Connection error" in shop.log() or beat.poll())
    with running(server):
        eventually(lambda: "Sending due task" in shop.log() or beat.poll())
    assert beat.poll() is None
