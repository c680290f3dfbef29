"""Defines a FlowFabric task for each Celery task, and the adapter's auxiliary tasks."""

import contextlib
import fractions
import logging
from collections.abc import Callable
from typing import Any

from celery.exceptions import ImproperlyConfigured
from celery.utils.time import rate

from ..._definition.names import check_queue, lane_of
from ...app import App
from ...errors import FlowFabricError
from ...failed_run import FailedRun
from ...handler import Handler
from ...task import Task
from ..results.backend import Backend
from ..results.chords import COLLECTOR_TASK
from ..store import DAY_S, RECORD_TASK, Fields
from ..unsupported import check_task
from .chord_collector import ChordCollector
from .node import Node
from .reporting import report_ending

log = logging.getLogger("flowfabric")

RUN_RETRIES = 9999  # Celery decides whether to retry, so the run only needs enough
AUXILIARY_RETRIES = 100  # about an hour and a half, for an outage of the result backend


def define_tasks(node: Node) -> None:
    """Call it again after the application has registered further tasks."""
    app = node.definitions
    options: Fields = {"isolation": "process"}  # leaves the runs to the feeder
    is_first = not app.tasks
    if is_first:
        app.task(name=RECORD_TASK, **options)(describe_record)
    if isinstance(backend := node.app.backend, Backend):
        options |= {"retention": backend.retention_s, "failure_retention": backend.failure_retention_s}
        if is_first:
            define_collector(app, node, options)
    for celery_task in list(node.app.tasks.values()):
        if celery_task.name not in app.tasks:
            check_task(celery_task)
            define_task(app, node, celery_task, options)


def describe_record(task: Task, value: Any) -> None:
    """Only declares the input. The feeder completes a record without calling any function."""


def describe_message(
    task: Task, args: Any = None, kwargs: Any = None, canvas: Any = None, body: Any = None, message: Any = None
) -> Any:
    """Only declares the input. execution.py has the function that is called."""


def define_task(app: App, node: Node, celery_task: Any, options: Fields) -> None:
    limits = [] if node.disables_rate_limits else define_rate_limit(app, celery_task)
    queue = default_queue(node.app, celery_task)
    define = app.task(name=celery_task.name, queue=queue, retries=RUN_RETRIES, limits=limits, **options)
    add_failure_report(define(describe_message), lambda _task, failure: report_ending(node, celery_task, failure))


def define_collector(app: App, node: Node, options: Fields) -> None:
    def collect(task: Task, group_id: str, callback: Any, members: Any = None, size: int | None = None) -> None:
        ChordCollector(node.app, task, group_id, callback).collect(members or {}, size)

    def fail_chord(task: Task, failure: FailedRun) -> None:
        collector = ChordCollector(node.app, task, failure.input["group_id"], failure.input["callback"])
        collector.fail_unless_finished(f"The chord's run {failure.run_id} did not complete: {failure.message}")

    queue = node.app.conf.task_default_queue
    define = app.task(name=COLLECTOR_TASK, queue=queue, retries=AUXILIARY_RETRIES, no_retry=[TimeoutError], **options)
    add_failure_report(define(collect), fail_chord)


def add_failure_report(handler: Handler[..., Any], report: Callable[[Task, FailedRun], None]) -> None:
    def after_failure(task: Task, failure: FailedRun) -> None:
        # Without `undoes`, a retry of the failed run would need --force.
        task.options(undoes=[], retries=AUXILIARY_RETRIES).step("report to Celery", report, task, failure)

    # Errbacks and signal receivers are application code, which must run in the pool.
    handler.after_failure(after_failure).definition.is_isolated = True


def default_queue(celery_app: Any, task: Any) -> str:
    """Applies only to runs from outside Celery, because a message names its queue."""
    with contextlib.suppress(Exception):  # a router may need the task's arguments
        options = {"queue": task.queue} if getattr(task, "queue", None) else {}
        return check_queue(celery_app.amqp.router.route(options, task.name, task_type=task)["queue"].name, "queue")
    return str(celery_app.conf.task_default_queue)


def update_rate_limit(node: Node, celery_task: Any) -> None:
    """Applies a `rate_limit` that has changed since the task was defined."""
    if node.disables_rate_limits:
        return
    tasks = node.definitions.tasks
    known = dict(tasks.limits)
    names = define_rate_limit(node.definitions, celery_task)
    for name in names:
        if known.get(name, tasks.limits[name]) != tasks.limits[name]:
            try:  # without the scope admin, the registration would only log a warning
                node.store.client.call("set_limit", limit=name, per=tasks.limits[name]["per"])
            except FlowFabricError:
                tasks.limits[name] = known[name]
                raise
    tasks[celery_task.name].definition.set_limits(tuple(names))
    tasks.note_change()


def read_rate(task: Any) -> float:
    try:
        return float(rate(task.rate_limit))
    except KeyError, ValueError:
        problem = f"Invalid rate_limit {task.rate_limit!r} of the task {task.name}"
        raise ImproperlyConfigured(f'{problem}. Use a value such as "5/s", "100/m" or "10/h".') from None


def define_rate_limit(app: App, task: Any) -> list[str]:
    """Celery spaces tasks evenly, so this uses the shortest window that gives the rate. 100/m is 5 in 3 seconds."""
    per_second = read_rate(task)
    if not per_second:
        return []
    count, window_s = fractions.Fraction(per_second).limit_denominator(30 * DAY_S).as_integer_ratio()
    name = f"celery:{lane_of(task.name).replace(' ', '_')}"
    app.limit(name, per={window_s: count})
    log.warning("the rate_limit %s of %s applies to all workers together, not to each", task.rate_limit, task.name)
    return [name]
