"""Rejects the features of Celery that the adapter leaves out. Each error names an alternative."""

import os
from typing import Any

import click
from celery.app.task import Task
from celery.bootsteps import ConsumerStep
from celery.exceptions import ImproperlyConfigured
from celery.utils.imports import symbol_by_name

from .store import SCHEME, is_flowfabric_url

KEEP_A_BROKER = "Remove it, or keep a message broker for this application."
POOLS = {f"celery.concurrency.{name}": name for name in ("prefork", "gevent", "thread", "solo")}


class BadSetting(click.ClickException, ImproperlyConfigured):
    """The `celery` command prints it without a traceback."""


def unsupported(feature: str, alternative: str = KEEP_A_BROKER) -> Exception:
    return BadSetting(f"FlowFabric does not support {feature}. {alternative}")


def check_result_backend(backend: Any, broker: str) -> None:
    advice = f'Set result_backend to "{SCHEME}".'
    if isinstance(backend, str) and backend.partition(":")[0] == "rpc":
        raise unsupported("the result backend rpc://", advice)
    if is_flowfabric_url(backend) and backend not in (SCHEME, f"{SCHEME}://", broker):
        raise unsupported("storing results in another store than the broker's", advice)


def check_exchange(name: str, kind: str) -> None:
    if kind not in ("direct", "topic"):
        raise unsupported(f"the {'broadcast' if kind == 'fanout' else kind} exchange {name!r}")


def check_pool(pool: type) -> str:
    """Returns "prefork", "gevent", "thread" or "solo", also for a subclass of these pools."""
    name = next((POOLS[base.__module__] for base in pool.__mro__ if base.__module__ in POOLS), None)
    if name is None:
        raise unsupported(f"the pool {pool.__module__}", "Use --pool threads or --pool gevent.")
    if name == "prefork" and not hasattr(os, "fork"):
        raise unsupported("the prefork pool on this system", "Use --pool threads.")
    return name


def check_worker(worker: Any) -> None:
    app, pool = worker.app, check_pool(worker.pool_cls)
    if getattr(worker, "pool_start_method", None) == "spawn" and pool == "prefork":
        raise unsupported("the pool start method 'spawn'", "Use 'fork', or --pool threads.")
    if app.conf.task_protocol != 2:
        raise unsupported(f"task_protocol={app.conf.task_protocol!r}")
    if app.conf.task_serializer == "auth":
        raise unsupported("message signing")
    steps: list[Any] = [*map(symbol_by_name, app.steps["consumer"])]
    for step in steps:
        if issubclass(step, ConsumerStep):
            raise unsupported(f"the bootstep {step.name}, which consumes its own queues")
    for queue in app.amqp.queues.consume_from.values():
        if queue.exchange:
            check_exchange(queue.exchange.name, queue.exchange.type)


def check_task(task: Any) -> None:
    if symbol_by_name(type(task).Strategy) is not symbol_by_name(Task.Strategy):
        raise unsupported(f"the custom Strategy of the task {task.name}")
