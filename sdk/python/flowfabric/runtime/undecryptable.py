"""Ends an invocation that has met a value which it cannot decrypt. The task function never sees that error."""

import logging

from .._telemetry.log_context import log_fields
from ..errors import DecryptionFailed
from .failure import failure_fields
from .history import Fields
from .invocation import Invocation
from .pool import Pool
from .reports import Reports

log = logging.getLogger("flowfabric")

OLD_SERVER_DELAY_MS = 10_000


def end_undecryptable(run: Invocation, problem: DecryptionFailed, pool: Pool, reports: Reports) -> None:
    """Leave the run for a worker with the key, or fail it if the value is damaged. This needs the run's lock."""

    def report(result: Fields) -> None:
        run.check_ending(result)
        if "error" not in result:
            reports.report_failure(run.claim, None, problem, is_permanent=True)

    def end() -> None:
        if run.is_ended:
            return
        if not problem.missing_key:
            run.end("finish", failure_fields(problem, (), is_permanent=True), None, report)
            return
        log.warning("run %s is left for another worker: %s", run.run_id, problem, extra=log_fields(run.claim))
        if run.has_encryption:
            run.end("reject", {"missing_key": problem.missing_key})
        else:
            run.end("release", {"delay_ms": OLD_SERVER_DELAY_MS})

    drained = run.drain()  # the running steps are saved first, so that none is repeated
    if drained is None:
        end()
        return

    def end_after_steps() -> None:
        drained.wait()
        with run.lock:
            end()

    pool.run(end_after_steps)
