"""Ends an invocation that has met a value which it cannot decrypt. The task function never sees that error."""

import contextlib
import logging

from ..._encryption.keyring import key_id_of
from ..._telemetry.log_context import log_fields
from ...errors import DecryptionFailed
from ..failures.failure import failure_fields, reason_of
from .ending import end_after_steps, reject
from .history import Fields, Step
from .invocation import Invocation

log = logging.getLogger("flowfabric")


def end_undecryptable(run: Invocation, problem: DecryptionFailed, step: Step | None) -> None:
    """Leave the run for a worker with the key, or fail it if the value is damaged. This needs the run's lock."""
    wait = step if step and step.kind == "signal" else None

    def report(result: Fields) -> None:
        run.check_ending(result)
        if "error" not in result:
            run.host.reports.report_failure(run.claim, None, problem, is_permanent=True)

    def end() -> None:
        if not problem.missing_key:
            cause = {"name": wait.id[0], "key": wait.id[1]} if wait else {}
            run.end("finish", failure_fields(problem, (), is_permanent=True) | cause, None, report)
            return
        log.warning("run %s is left for another worker: %s", run.run_id, problem, extra=log_fields(run.claim))
        run.end("reject", {"missing_key": problem.missing_key})

    if wait and wait.key_id and has_decrypted_with(run, wait.key_id):  # so the sender has the wrong key
        reject(run, problem, reason_of(problem), wait.id)
    else:
        end_after_steps(run, end)


def has_decrypted_with(run: Invocation, key_id: str) -> bool:
    if key_id_of(run.claim.get("input")) == key_id:
        with contextlib.suppress(DecryptionFailed):
            run.read_input()
            return True
    return any(step.key_id == key_id for step in run.history.steps.values())
