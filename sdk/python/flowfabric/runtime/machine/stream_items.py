"""Numbers and sends the items that an invocation emits, and sends them again after a database failover."""

import logging
from collections import deque

from ..._telemetry.log_context import log_fields
from ...context import StepInfo
from ..protocol.commands import MAX_RECENT_BYTES, Emit, StepEvents, error_of
from .history import Fields
from .invocation import Invocation

log = logging.getLogger("flowfabric")


class RecentEmits:
    """An invocation's latest emit commands, which it sends again if a database failover loses some of them."""

    def __init__(self) -> None:
        self._commands: deque[Emit] = deque()
        self._size = 0  # excludes the last command, which can still grow
        self._resent: list[Emit] = []  # the last copy for each gap

    def add(self, command: Emit) -> None:
        self._size += self._commands[-1].size if self._commands else 0
        self._commands.append(command)
        while self._size > MAX_RECENT_BYTES:
            self._size -= self._commands.popleft().size

    def copy_for_gap(self, source: object, position: int) -> list[Emit]:
        """Returns nothing if the command at `position` has already been sent again."""
        if any(last.source is source and last.position >= position for last in self._resent):
            return []
        copies = [one.part(0, len(one.values)) for one in self._commands if one.source is source]
        self._resent += copies[-1:]
        return copies


class StreamItems:
    def __init__(self, run: Invocation) -> None:
        self._run = run
        self._recent = RecentEmits()
        self._has_warned = self._has_checked_replay = False

    def emit(self, value: str, step: StepInfo | None) -> None:
        with self._run.lock:
            if step:
                step._events = step._events or StepEvents()
                step._events.add(value)
            if self._run.is_ended or (step and step._is_abandoned):
                return
            if step:
                position, step._emitted = step._emitted, step._emitted + 1
            else:
                position, self._run.emitted = self._run.emitted, self._run.emitted + 1
            if step or position >= self._run.claim.get("emitted", 0):
                self._send(value, step, position)
            elif not self._has_checked_replay and not self._run.is_replaying():
                self._has_checked_replay = True
                self._warn_if_item_is_new()

    def _warn_if_item_is_new(self) -> None:
        """A run that resumes from its only open wait has not emitted anything after that wait yet."""
        run, history = self._run, self._run.history
        last = history.by_seq.get(history.claimed)
        if last and last.kind in ("signal", "sleep") and all(step.seq for step in history.steps.values()):
            message = (
                "run %s emitted fewer stream items before the wait %r than it has stored, so readers may miss the "
                "next ones. Emit inside a step, or emit only what the steps return."
            )
            log.warning(message, run.run_id, last.id[0], extra=log_fields(run.claim))

    def _send(self, value: str, step: StepInfo | None, position: int) -> None:
        run = self._run

        def new_command() -> Emit:
            fields: Fields = {"name": step.name, "key": step.key, "attempt": step.attempt} if step else {}
            command = Emit(run.lease, check_gap, {**fields, "position": position}, step)
            self._recent.add(command)
            return command

        def check_gap(result: Fields) -> None:
            if result.get("error", {}).get("field") != "position" or not self._resend(step, position):
                self._check_result(result)

        if run.keys.encrypts:
            value = run.keys.encrypt(value, compared_as=None if step else f"{run.run_id}\0emit\0{position}")
        run.host.send_event(run.lease, step, value, new_command)

    def break_cycles(self) -> None:
        """The callbacks of the recent commands refer to this object."""
        self._recent = RecentEmits()

    def _resend(self, step: StepInfo | None, position: int) -> bool:
        """Fills the gap that a database failover left before `position`. Returns False if it is too late."""
        run = self._run
        with run.lock:
            is_over = step and all(operation.id != (step.name, step.key) for operation in run.executing)
            if is_over or run.is_ended or self._has_warned:
                return False
            for command in self._recent.copy_for_gap(step, position):
                command.on_result = self._check_result
                run.host.send(command)
            return True

    def _check_result(self, result: Fields) -> None:
        run = self._run
        with run.lock:
            run.note_result(result)
        if "error" in result and result["error"].get("code") != "lease_lost" and not self._has_warned:
            self._has_warned = True
            log.warning("events of run %s were dropped: %s", run.run_id, error_of(result), extra=log_fields(run.claim))
