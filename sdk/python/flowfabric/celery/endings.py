"""Describes to Celery how a run ended, if the task's own code could not report it."""

from celery.exceptions import TaskRevokedError, TimeLimitExceeded, WorkerLostError

from .._encryption.responses import decrypt_description
from .revocation import ANNOUNCED, EXPIRED, REVOKED
from .store import Fields, Store

REPORTED = {"reported_to_celery": True}  # the details of an error that has reached the backend and the errbacks


def unreported_error(store: Store, run: Fields) -> Exception | None:
    """Takes a run from `GET /v1/runs/{run}`."""
    error = decrypt_description(store.client.keys, run).get("error", {})
    details, reason = error.get("details"), store.client.keys.decrypt_text(run.get("reason", ""), "error")
    found: Exception | None
    if run["status"] == "cancelled":
        found = TaskRevokedError(reason.removesuffix(ANNOUNCED) or REVOKED)
    elif run["status"] == "timed_out" and "started_at" not in run:
        found = TaskRevokedError(EXPIRED)
    elif run["status"] not in ("failed", "timed_out"):
        found = None
    elif "max_reclaims_exceeded" in (error.get("type"), reason):
        found = WorkerLostError("The task's worker has crashed too many times.")
    elif details == REPORTED:
        found = None
    elif error.get("type") == TimeLimitExceeded.__name__:
        found = TimeLimitExceeded(details)
    else:
        found = RuntimeError(error.get("message") or reason)
    return found
