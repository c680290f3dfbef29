"""Reports the endings that Celery's worker doesn't see, such as a lost machine or a cancellation in the console."""

import contextlib
import logging
import signal
from collections.abc import Iterator
from typing import Any

from billiard.einfo import ExceptionInfo
from celery import signals, states
from celery.app.task import Context
from celery.exceptions import Retry, TaskRevokedError, TimeLimitExceeded

from ...failed_run import FailedRun
from ..delivery import Delivery, current_delivery
from ..endings import unreported_error
from ..messages import decode_body, decode_headers
from ..remote.events import outbox_of
from ..revocation import ANNOUNCED, EXPIRED, TERMINATED
from ..store import Fields, store_of
from .journal import last_input
from .node import Node

log = logging.getLogger("celery.worker.request")


def report_ending(node: Node, task: Any, failure: FailedRun) -> None:
    """Called after every unsuccessful run, including one that was cancelled in the console or killed."""
    run = node.store.get(f"/v1/runs/{failure.run_id}", input="false")
    if run.get("reason", "").endswith(ANNOUNCED) or not (error := unreported_error(node.store, run)):
        return
    fields = last_input(failure)
    request = decode_headers({}, task.name, failure.key or failure.run_id, run["queue"]) | {"hostname": node.name}
    with contextlib.suppress(Exception):  # an unreadable message may be why the run has failed
        request |= decode_headers(fields, task.name, request["id"], run["queue"])
        request |= decode_body(fields, node.accept)
    current_delivery.set(Delivery(node.store, failure.run_id, run["queue"], request))
    report = report_revocation if isinstance(error, TaskRevokedError) else report_failure
    report(task, request, error)


def report_revocation(task: Any, request: Fields, error: Exception) -> None:
    context, reason = Context(request), str(error)
    log.info("Task %s[%s] was revoked: %s", task.name, context.id, reason)
    task.backend.mark_as_revoked(context.id, reason, request=context, store_result=stores_errors(task, request))
    signum = signal.SIGTERM if reason == TERMINATED else None
    signals.task_revoked.send(task, request=context, terminated=bool(signum), signum=signum, expired=reason == EXPIRED)
    send_event(task, "task-revoked", request, terminated=bool(signum), signum=signum, expired=reason == EXPIRED)


def report_failure(task: Any, request: Fields, error: Exception) -> None:
    log.error("Task %s[%s] failed: %r", task.name, request["id"], error)
    with handling(task, request, error) as (context, info):
        task.backend.mark_as_failure(context.id, error, request=context, store_result=stores_errors(task, request))
        if isinstance(error, TimeLimitExceeded):
            call_hook(task.on_failure, error, context.id, context.args, context.kwargs, info)
            call_hook(task.after_return, states.FAILURE, error, context.id, context.args, context.kwargs, None)
        fields = {"task_id": context.id, "args": context.args, "kwargs": context.kwargs}
        signals.task_failure.send(task, exception=error, traceback=error.__traceback__, einfo=info, **fields)
        send_event(task, "task-failed", request, exception=repr(error), traceback=info.traceback)


def retry_lost_task(task: Any, request: Fields, error: Exception) -> None:
    with handling(task, request, error) as (context, info):
        retry: Retry = task.retry(exc=error, throw=False)
        if stores_errors(task, request):
            task.backend.mark_as_retry(context.id, error, request=context)
        call_hook(task.on_retry, error, context.id, context.args, context.kwargs, info)
        signals.task_retry.send(task, request=context, reason=retry, einfo=info)


@contextlib.contextmanager
def handling(task: Any, request: Fields, error: Exception) -> Iterator[tuple[Any, Any]]:
    """Receivers expect to find the request in `task.request`, and the error in `sys.exc_info()`."""
    task.push_request(request, called_directly=False)
    try:
        raise error
    except Exception:
        yield task.request, ExceptionInfo()
    finally:
        task.pop_request()


def send_event(task: Any, kind: str, request: Fields, **fields: Any) -> None:
    """A monitor would otherwise show the task as running forever."""
    if task.send_events:
        with task.app.events.default_dispatcher(hostname=request.get("hostname")) as dispatcher:
            dispatcher.send(kind, uuid=request["id"], name=request.get("shadow") or task.name, **fields)
        outbox_of(store_of(task.app)).flush()  # a pool process can exit without calling exit handlers


def call_hook(hook: Any, *args: Any) -> None:
    """An error must not make the report run again, because that would repeat the errbacks."""
    try:
        hook(*args)
    except Exception:
        log.exception("%r raised an exception", hook)


def stores_errors(task: Any, request: Fields) -> bool:
    is_ignored = task.ignore_result if request.get("ignore_result") is None else request["ignore_result"]
    return bool(task.store_errors_even_if_ignored or not is_ignored)
