"""Revokes a task by cancelling its runs. A record stands in for a task that has not been sent yet, as in a chain."""

import itertools
from typing import Any

from celery import states
from celery.backends.base import DisabledBackend

from ..errors import FlowFabricError
from .store import DAY_S, FINISHED, ID_TAG, PAGE_RUNS, RECORD_TASK, Fields, Store, store_of, translating_outages

REVOKED_TAG = "celery.revoked"
REMEMBER_S = 14 * DAY_S
SAME_REQUEST_MS = 10_000  # a plain revocation doesn't replace a termination that a worker may not have read yet

# The reasons of cancellations, which are also the messages of Celery's TaskRevokedError.
REVOKED, TERMINATED, EXPIRED, PURGED = "revoked", "terminated", "expired", "purged"
ANNOUNCED = " (reported to Celery)"  # ends the reason if the worker has already sent task_revoked


def revoke(app: Any, task_id: str, signal_name: str | None) -> None:
    """With a signal, the worker also terminates a running task."""
    store, terminate = store_of(app), bool(signal_name)
    # First, so that a run that is not listed finds the record.
    store.write_record(REVOKED_TAG, task_id, signal_name or True, REMEMBER_S)
    runs = list_unfinished_runs(store, task_id)
    are_stopped = [cancel_run(store, run, cancellation_reason(run, terminate)) for run in runs]
    # A worker reports the cancellation too, but it may be busy for a long time.
    backend = app.backend
    if all(are_stopped) and not isinstance(backend, DisabledBackend) and backend.get_state(task_id) == states.PENDING:
        backend.mark_as_revoked(task_id, cancellation_reason(runs[0], terminate) if runs else REVOKED)


def list_unfinished_runs(store: Store, task_id: str) -> list[Fields]:
    runs = store.list_runs(tag=f"{ID_TAG}={task_id}")
    return [run for run in runs if run["task"] != RECORD_TASK and run["status"] not in FINISHED]


def cancellation_reason(run: Fields, terminate: bool) -> str:
    return TERMINATED if terminate and run["status"] == "running" else REVOKED


def cancel_run(store: Store, run: Fields, reason: str) -> bool:
    """Returns False if the task may still finish, or has just done so."""
    try:
        with translating_outages():
            response = store.client.call("cancel_execution", execution_id=run["id"], reason=reason, ask=True)
    except FlowFabricError as error:
        if error.code != "execution_not_active":
            raise
        return False
    return bool(response.body.get("public_state") == "cancelled")


def purge(store: Store, queue: str) -> int:
    """Cancels the Celery tasks that wait for an attempt, unless they have saved steps. Returns their number."""
    runs = store.list_runs(queue=queue, status="queued,throttled,scheduled,retrying", limit=1000)
    messages = (run for run in runs if ID_TAG in run.get("tags", ()) and not has_own_steps(store, run))
    # A run that has had an attempt is only asked to cancel, and the next worker ends it.
    return sum(cancel_run(store, run, PURGED) or "started_at" in run for run in messages)


def has_own_steps(store: Store, run: Fields) -> bool:
    steps = store.get(f"/v1/runs/{run['id']}/steps")["steps"] if "started_at" in run else ()
    return any(not step["name"].startswith("celery.") for step in steps)


def find_termination_signal(store: Store, task_id: str) -> str | None:
    """A run's reason cannot name the signal, because a termination may follow a plain revocation."""
    records = list(itertools.islice(store.list_runs(tag=f"{REVOKED_TAG}={task_id}"), PAGE_RUNS))
    recent = (record for record in records if record["created_at"] >= records[0]["created_at"] - SAME_REQUEST_MS)
    return next((value for record in recent if isinstance(value := store.read_record(record["id"]), str)), None)


def was_revoked_before_sending(store: Store, request: Fields) -> bool:
    """Only a task that another task has sent pays for this request."""
    return bool(request.get("parent_id") and store.find_record(REVOKED_TAG, request["id"]))
