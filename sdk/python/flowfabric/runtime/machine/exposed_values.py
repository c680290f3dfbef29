"""Sends the values that a task function exposes, numbered so that the server can drop replayed ones."""

import logging

from ..._codec.message import check_text, dump_message
from ..._telemetry.log_context import log_fields
from ...context import running_step
from ...errors import BadValue
from ..execution.session import Session
from ..protocol.commands import error_of
from .history import Fields

log = logging.getLogger("flowfabric")

MAX_NAMES = 100


class ExposedValues:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._writes: dict[str, tuple[int, int]] = {}  # by name: the last seq delivered, and the writes since then
        self._writes_in_steps = 0
        self._has_warned = False

    def expose(self, name: str, value: object) -> None:
        text = dump_message(value, f"value {check_text(name, 'name')}")
        invocation, step = self._session.invocation, running_step.get()
        invocation.keys.check_message_size(text, f"value {name}")
        with invocation.lock:
            if name not in self._writes and len(self._writes) >= MAX_NAMES:
                problem = f"cannot expose {name!r}, because the run already has {MAX_NAMES} values"
                raise BadValue("name", problem, "combine several values in one dict")
            after, count = self._writes.setdefault(name, (0, 0))
            if step:
                fields = {"name": name, "position": self._writes_in_steps}
                self._writes_in_steps += 1
                is_wanted = not step._is_abandoned
            else:
                position = count if after == invocation.delivered else 0
                self._writes[name] = invocation.delivered, position + 1
                fields = {"name": name, "position": position, "started_after": invocation.delivered}
                is_wanted = invocation.delivered >= invocation.claim.get("exposed_after", 0)
            for run in self._session.runs:
                if is_wanted and not run.is_ended:
                    run.post("expose", fields, self._check_result, text)

    def _check_result(self, result: Fields) -> None:
        if "error" not in result or result["error"].get("code") == "lease_lost" or self._has_warned:
            return
        self._has_warned = True
        run, error = self._session.runs[0], error_of(result)
        log.warning("an exposed value of run %s was dropped: %s", run.run_id, error, extra=log_fields(run.claim))
