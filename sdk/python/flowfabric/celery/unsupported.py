"""Rejects the features of Celery that the adapter leaves out. Each error names an alternative."""

import os
from collections.abc import Mapping
from typing import Any

from celery.app.task import Task
from celery.exceptions import ImproperlyConfigured
from celery.utils.imports import symbol_by_name

from .store import SCHEME, is_flowfabric_url

KEEP_A_BROKER = "Remove it, or keep a message broker for this application."
POOLS = {f"celery.concurrency.{name}": name for name in ("prefork", "thread", "solo")}


def unsupported(feature: str, alternative: str = KEEP_A_BROKER) -> Exception:
    error: Exception = ImproperlyConfigured(f"FlowFabric does not support {feature}. {alternative}")
    return error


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
    """Returns "prefork", "thread" or "solo"."""
    name = POOLS.get(pool.__module__)
    if name is None:
        raise unsupported(f"the pool {pool.__module__}", "Use --pool threads.")
    if name == "prefork" and not hasattr(os, "fork"):
        raise unsupported("the prefork pool on this system", "Use --pool threads.")
    return name


def check_worker(app: Any, options: Mapping[str, Any]) -> None:
    if options.get("autoscale"):
        raise unsupported("--autoscale", "Set a fixed --concurrency. Processes start on demand up to that number.")
    if (options.get("pool_start_method") or app.conf.get("worker_pool_start_method")) == "spawn":
        raise unsupported("the pool start method 'spawn'", "Use 'fork', or --pool threads.")
    if app.conf.task_protocol != 2:
        raise unsupported(f"task_protocol={app.conf.task_protocol!r}")
    if app.conf.task_serializer == "auth":
        raise unsupported("message signing")
    for step in (*app.steps["worker"], *app.steps["consumer"]):
        advice = "Move its code to a worker signal such as worker_init, or keep a message broker."
        raise unsupported(f"the bootstep {getattr(step, 'name', step)}", advice)
    for queue in app.amqp.queues.consume_from.values():
        if queue.exchange:
            check_exchange(queue.exchange.name, queue.exchange.type)
    for task in app.tasks.values():
        for hook in ("Request", "Strategy"):
            if symbol_by_name(getattr(type(task), hook)) is not symbol_by_name(getattr(Task, hook)):
                raise unsupported(f"the custom {hook} of the task {task.name}")
