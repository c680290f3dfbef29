"""Stops the program if a setting that was written for a message broker would be ignored.

doc/reference/celery-settings.md lists every setting of Celery and kombu, and a test keeps that page complete.
"""

import re
from collections.abc import Mapping
from typing import Any

from .results.chords import CHORD_LIFETIME_S
from .store import APP_OPTIONS, is_flowfabric_url
from .unsupported import BadSetting, unsupported

USE_TLS = (
    "Remove it, and ask for TLS in the broker URL, as in flowfabric+https://host, flowfabric+valkeys://host "
    "or flowfabric+postgres://host/shop?sslmode=verify-full."
)
USE_A_STORE = (
    "Remove it, and give each environment its own store, as in flowfabric+valkey://host?prefix=staging "
    "or flowfabric+postgres://host/shop?schema=staging."
)
USE_THE_URL = "Remove it, and put the address and the credentials in the broker URL."

REJECTED_SETTINGS = {
    "broker_use_ssl": USE_TLS,
    "broker_vhost": USE_A_STORE,
    "broker_transport": USE_THE_URL,
    "broker_host": USE_THE_URL,
    "broker_port": USE_THE_URL,
    "broker_user": USE_THE_URL,
    "broker_password": USE_THE_URL,
    "broker_login_method": USE_THE_URL,
    "beat_enable_remote_control": "Remove it, and check the process of `celery beat` instead.",
}
REJECTED_OPTIONS = {
    "global_keyprefix": USE_A_STORE,
    "queue_name_prefix": USE_A_STORE,
    "master_name": USE_THE_URL,
    "sentinel_kwargs": USE_THE_URL,
    "deadletter_queue": "Remove it. Sending a task that matches no queue raises an error.",
}
HONORED_OPTIONS = frozenset(
    (
        *APP_OPTIONS,
        *("lease", "priority_order", "priority_steps", "queue_order_strategy"),
        *("max_retries", "interval_start", "interval_step", "interval_max", "connect_retries_timeout"),
        *("errback", "callback"),
    )
)
IRRELEVANT_OPTIONS = frozenset(
    (
        *("visibility_timeout", "ack_emulation", "unacked_key", "unacked_index_key", "unacked_mutex_key"),
        *("unacked_mutex_expire", "unacked_restore_limit", "unacked_restore_interval", "unacked_restore_throttle"),
        *("sep", "fanout_prefix", "fanout_patterns", "sentinel_fanout_compat", "body_encoding"),
        *("polling_interval", "wait_time_seconds", "confirm_publish", "result_chord_ordered"),
        *("socket_timeout", "socket_connect_timeout", "socket_keepalive", "socket_keepalive_options"),
        *("socket_settings", "read_timeout", "write_timeout", "retry_on_timeout", "retry_policy"),
        *("health_check_interval", "reauth_check_interval", "max_connections", "min_other_sentinels"),
        *("client_name", "client_properties"),
    )
)
REJECTED_QUEUE_ARGUMENTS = {
    "x-message-ttl": "Remove it, and set `expires` on the tasks.",
    "x-max-length": "Remove it. A queue has no maximum length.",
    "x-max-length-bytes": "Remove it. A queue has no maximum length.",
    "x-dead-letter-exchange": "Remove it. Failed tasks stay in the store, where `ff retry` can start them again.",
    "x-single-active-consumer": "Remove it, and run one worker with --concurrency 1 for this queue.",
}
ACCEPTED_QUEUE_ARGUMENTS = frozenset(("x-max-priority", "x-queue-type", "x-queue-mode", "x-expires", "x-ha-policy"))


def check_broker_settings(app: Any) -> None:
    conf = app.conf
    if not (is_flowfabric_url(conf.broker_read_url) and is_flowfabric_url(conf.broker_write_url)):
        return  # a worker that drains the old broker still needs that broker's settings
    for name, advice in REJECTED_SETTINGS.items():
        if conf.get(name):
            raise unsupported(f"the setting {name}", advice)
    if conf.control_exchange != "celery":  # commands reach every worker of the store
        raise unsupported("the setting control_exchange", USE_A_STORE)
    check_options("broker_transport_options", conf.broker_transport_options)
    for queue in list(app.amqp.queues.values()):
        check_queue_arguments(queue)


def check_failover(url: Any) -> None:
    """kombu takes a list, or URLs that are separated by semicolons."""
    urls = url if isinstance(url, list | tuple) else re.split(r";(?=[\w+]+://)", str(url))
    if urls != [url] and any(map(is_flowfabric_url, urls)):
        raise unsupported("a list of broker URLs", "Use one URL, such as that of a load balancer or a database.")


def check_backend_settings(conf: Any) -> None:
    """For the result backend `flowfabric`, whose results use the broker's connection."""
    if conf.get("redis_backend_use_ssl"):
        raise unsupported("the setting redis_backend_use_ssl", USE_TLS)
    check_options("result_backend_transport_options", conf.result_backend_transport_options)
    lifetime = conf.get("result_chord_expires") or 0
    if (lifetime if isinstance(lifetime, int | float) else lifetime.total_seconds()) > CHORD_LIFETIME_S:
        raise unsupported(f"result_chord_expires={lifetime}", "Use at most 30 days.")


def check_options(setting: str, options: Mapping[str, Any] | None) -> None:
    for name, value in (options or {}).items():
        if value and name not in HONORED_OPTIONS and name not in IRRELEVANT_OPTIONS:
            advice = REJECTED_OPTIONS.get(name, "Check its spelling, or remove it.")
            raise unsupported(f"the option {name!r} in {setting}", advice)


def queue_arguments(queue: Any) -> dict[str, Any]:
    """kombu has attributes for some arguments."""
    attributes = ("message_ttl", "max_length", "max_length_bytes", "max_priority")
    arguments = {f"x-{name.replace('_', '-')}": getattr(queue, name) for name in attributes}
    arguments |= (queue.queue_arguments or {}) | (queue.consumer_arguments or {})
    return {name: value for name, value in arguments.items() if value is not None}


def check_queue_arguments(queue: Any) -> None:
    for name in sorted(queue_arguments(queue).keys() - ACCEPTED_QUEUE_ARGUMENTS):
        advice = REJECTED_QUEUE_ARGUMENTS.get(name, "Remove it.")
        raise unsupported(f"the argument {name} of the queue {queue.name!r}", advice)


def priority_order(app: Any) -> str | None:
    """Returns "amqp", "redis" or None. Each broker's own setting for priorities states the order too."""
    options = app.conf.broker_transport_options or {}
    if (order := options.get("priority_order")) is not None:
        if order not in ("amqp", "redis"):
            raise BadSetting(f'Invalid priority_order {order!r}. Use "amqp" or "redis".')
        return str(order)
    queues = list(app.amqp.queues.values())
    is_amqp = bool(app.conf.task_queue_max_priority) or any("x-max-priority" in queue_arguments(one) for one in queues)
    if is_amqp == bool(options.get("priority_steps")):
        return None
    return "amqp" if is_amqp else "redis"


def unstated_priority_order(task: str, priority: object) -> Exception:
    return BadSetting(
        f"The task {task} has the priority {priority}, which means the opposite on Redis and on RabbitMQ. In "
        'broker_transport_options, set "priority_order" to "redis" if 0 starts first, or to "amqp" if the highest '
        "number starts first."
    )


def queue_order(app: Any) -> str:
    strategy = (app.conf.broker_transport_options or {}).get("queue_order_strategy") or "round_robin"
    if strategy not in ("round_robin", "priority", "sorted"):
        raise unsupported(f"queue_order_strategy={strategy!r}", 'Use "round_robin", "priority" or "sorted".')
    return str(strategy)


def check_worker_settings(app: Any) -> None:
    """Also finds the priorities that would otherwise raise an error only when a task is sent."""
    check_broker_settings(app)
    queue_order(app)
    for task in app.tasks.values():
        if task.priority and not priority_order(app):
            raise unstated_priority_order(task.name, task.priority)
