"""Unsupported features, invalid settings and unusual messages."""

import random
import re
from collections.abc import Callable
from typing import Any

import pytest
from celery.exceptions import ImproperlyConfigured
from deployment import PATIENCE_S, Deployment, get
from flowfabric import FlowFabricError, RunFailed
from kombu.common import Broadcast

Deploy = Callable[..., Deployment]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"broker_url": "flowfabric+sqlite:///runs.db"}, "flowfabric+sqlite:runs.db"),
        ({"broker_url": "flowfabric://"}, "Invalid broker URL 'flowfabric://'"),
        ({"broker_url": "flowfabric+"}, "the store is empty"),
        ({"broker_url": "memory://"}, "needs a FlowFabric broker_url"),
        ({"result_backend": "rpc://"}, 'Set result_backend to "flowfabric"'),
        ({"result_backend": "flowfabric+sqlite:other.db"}, "another store"),
        ({"broker_transport_options": {"priority_order": "low"}}, "Invalid priority_order 'low'"),
        ({"broker_transport_options": {"outage_timeout": "soon"}}, "outage_timeout"),
        ({"task_protocol": 1}, "task_protocol=1"),
        ({"task_queues": [Broadcast("all")], "task_default_queue": "all"}, "the broadcast exchange 'all'"),
    ],
)
def test_a_producers_settings(deploy: Deploy, settings: dict[str, Any], message: str) -> None:
    shop = deploy()
    shop.app.conf.update(settings)
    with pytest.raises(ImproperlyConfigured, match=re.escape(message)):
        shop.send("echo", 1).ready()


@pytest.mark.parametrize(
    ("code", "options", "message"),
    [
        ("", ["-Q", "q" * 65], "1 to 64 printable ASCII characters"),
        ("app.conf.worker_pool = 'celery.concurrency.base:BasePool'", [], "Use --pool threads"),
        ("app.conf.task_serializer = 'auth'", [], "message signing"),
        ("app.steps['consumer'].add(celery.bootsteps.ConsumerStep)", [], "consumes its own queues"),
        ("app.task(name='odd', Strategy=object)(celery.uuid)", [], "the custom Strategy of the task odd"),
        ("app.task(name='odd', rate_limit='5/week')(celery.uuid)", [], "rate_limit '5/week' of the task odd"),
    ],
)
def test_a_workers_settings(deploy: Deploy, code: str, options: list[str], message: str) -> None:
    shop = deploy()
    (shop.folder / "custom.py").write_text(f"import celery.bootsteps\nfrom shop import app\n{code}")
    assert shop.spawn("-A", "custom", "worker", *options).wait(PATIENCE_S) == 1
    assert message in shop.log() and "Traceback" not in shop.log()


def test_stamps_consumers_and_limits(deploy: Deploy) -> None:
    shop = deploy(task_send_sent_event=True)
    with pytest.raises(ImproperlyConfigured, match="celery worker"), shop.app.connection() as connection:
        shop.app.amqp.TaskConsumer(connection).consume()
    with pytest.raises(ImproperlyConfigured, match="ff cancel"):
        shop.app.control.revoke_by_stamped_headers({"batch": 1})
    with pytest.raises(FlowFabricError, match="16777216"):
        shop.send("echo", "x" * (16 << 20))
    shop.send("echo", 1)
    assert len(list(shop.store.runs(queue=shop.queue))) == 1


def test_eager_mode_needs_no_store(deploy: Deploy) -> None:
    app = deploy(broker_url="flowfabric+sqlite:/dev/null/runs.db", task_always_eager=True).app
    assert app.task(shared=False)(re.escape).delay("a.").get() == r"a\."


def random_value(source: random.Random, depth: int) -> Any:
    texts = ["", "$encoded", "$record", "$jwe", "\0", "\ud800", "😀", '"\\', "args"]
    if not depth or source.random() < 0.3:
        return source.choice([*texts, None, True, 0, -0.0, 1e308, float("nan"), -(2**70), b"\x80"])
    items = [random_value(source, depth - 1) for _ in range(source.randrange(4))]
    return source.choice([items, {source.choice(texts): item for item in items}])


def test_random_values_and_malformed_runs(deploy: Deploy) -> None:
    shop, source = deploy(), random.Random(1)
    shop.start_worker()
    for value in (random_value(source, 3) for _ in range(80)):
        assert repr(get(shop.send("echo", value))) == repr(value)
    malformed: list[dict[str, Any]] = [{name: 1} for name in ("args", "kwargs", "canvas", "message", "body")]
    for headers in {"expires": "soon"}, {"timelimit": ["a", 1]}, {"timelimit": 1}, {"stamped_headers": [[]]}:
        malformed.append({"args": [1], "message": {"headers": headers}})
    for fields in malformed:
        with pytest.raises(RunFailed):
            shop.store.remote("shop.echo").options(queue=shop.queue).submit(**fields).result(PATIENCE_S)
    assert "16777216" in str(get(shop.send("repeat", "x", 17 << 20), propagate=False))
