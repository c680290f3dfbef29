"""Delivers a cancellation request if the server lacks `step_lifecycle`, as 0.2.0 and stores in its format do.

The worker chooses one receiver itself, and saves that choice as a failed step before it raises the request.
"""

from collections.abc import Collection

from ...errors import CancelAsked
from .cancellation import Cancellable, cancel_step_id
from .history import Fields
from .operations import Operation


def record_cancel(run: Cancellable, candidates: Collection[Operation]) -> bool:
    """Returns True if one of the candidates receives the request. This needs the run's lock."""
    if run.has_lifecycle or run.cancel_reason is None or run.is_cancel_raised:
        return False
    if any(isinstance(operation.error, CancelAsked) for operation in run.pending):
        return False
    target = next((one for one in candidates if one.is_interruptible and not one.is_cleanup), None)
    if target is None:
        return False

    def recorded(result: Fields) -> None:
        run.barriers -= 1
        run.push_outcome(target, result.get("step", {}).get("seq") or run.history.seen + 0.5)

    run.detach(target)
    target.error = CancelAsked(run.cancel_reason)
    run.barriers += 1
    error = {"type": "CancelAsked", "message": run.cancel_reason}
    run.request("fail_step", cancel_step_id(target), {"error": error, "final": True}, recorded)
    return True
