"""An invocation that delivers a run's stored outcomes, starts no operation and sends no command.

Replaying relies only on what all operations have in common, so a new kind of step needs no code here.
"""

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any

from .._definition.events import subject_of
from .._encryption.responses import decrypt_step
from ..errors import FlowFabricError
from ..runtime.calls.inbox import Receive
from ..runtime.calls.requests import RequestWait
from ..runtime.machine.cancel_delivery import CancelDelivery
from ..runtime.machine.history import Fields, Step, StepId
from ..runtime.machine.invocation import Host, Invocation
from ..runtime.machine.operations import Listen, Operation


class ReplayedStep(Step):
    """Remembers that its value could not be decoded, even if the task function catches that error."""

    decode_error: Exception | None = None

    def __init__(self, fields: Fields) -> None:
        super().__init__(fields)
        self.unconfirmed = False
        self.subject: str = fields.get("subject", "")  # of an open wait for an event
        self.inbox: dict[str, list[str]] = fields.get("inbox", {})  # the names of an open receive

    def value(self, annotation: Any, where: str) -> Any:
        with self._decoding():
            return super().value(annotation, where)

    def step_result(self, annotation: Any, where: str) -> Any:
        with self._decoding():
            return super().step_result(annotation, where)

    @contextlib.contextmanager
    def _decoding(self) -> Iterator[None]:
        try:
            yield
        except Exception as problem:
            self.decode_error = problem
            raise


class Replay(Invocation):
    is_live = False
    on_step: Callable[[StepId], None] | None = None  # called before the function receives a step's outcome
    on_end: Callable[[], object] | None = None
    ending = ""  # the command that would have released the lease
    result: str | None = None  # as JSON
    error: BaseException | None = None  # that left the task function, which includes a suspension
    conflict: tuple[Step, str] | None = None  # a stored step, and the kind that the function used it as

    def __init__(self, stored: Fields, host: Host) -> None:
        # A history has no creation time or retries, so the function sees the last attempt of a new run.
        super().__init__({"created_at": int(time.time() * 1000), **stored, "lease": ""}, host)
        history = stored.get("history", {})
        self.input = self.read_input()  # raises DecryptionFailed before the function is called
        self.steps = [ReplayedStep(decrypt_step(self.keys, fields)) for fields in history.get("steps", ())]
        self.ending_fields: Fields = {}
        self.stopped_at: list[StepId] = []
        self.subjects: dict[StepId, str] = {}  # that the code listens for
        self.receives: dict[StepId, Receive] = {}
        self.request_waits: set[StepId] = set()
        for step in self.steps:
            self.history.record(step)
        self.history.mark_seen(history.get("last", 0))

    def skipped_steps(self) -> list[Step]:
        """In the order in which they finished, followed by the open ones."""
        unused = {(step["name"], step["key"]) for step in self.unused_steps()}
        return [step for step in self.steps if step.id in unused]

    def new_steps(self) -> list[StepId]:
        return [step_id for step_id in self._used if step_id not in self.history.steps]

    def open(self, operation: Operation, **options: Any) -> None:
        if isinstance(operation, Listen):
            default = subject_of(self.claim.get("tags", {}))
            self.subjects[operation.id] = default if operation.subject is None else operation.subject
        elif isinstance(operation, Receive):
            self.receives[operation.id] = operation
        elif isinstance(operation, RequestWait):
            self.request_waits.add(operation.id)
        try:
            super().open(operation, **options)
        except FlowFabricError:
            for step in filter(None, map(self.history.steps.get, operation.step_ids)):
                if step.kind != operation.kind:
                    self.conflict = self.conflict or (step, operation.kind)
            raise

    def replay(self, step_id: StepId, kind: str) -> Step | None:
        return None if self.on_step else super().replay(step_id, kind)

    def schedule(self, operation: Operation) -> None:
        """The operation's branch stops here, and must not hold back the other branches."""
        if operation in self._unordered:
            self._unordered.remove(operation)

    def post(
        self,
        kind: str,
        fields: Fields,
        on_result: Callable[[Fields], None],
        value: str | None = None,
        *,
        is_lasting: bool = False,
    ) -> None:
        on_result({})

    def end(self, kind: str, fields: Fields | None = None, value: str | None = None, on_result: object = None) -> None:
        self.ending, self.ending_fields, self.result = kind, fields or {}, value
        self.stopped_at = [step_id for operation in self.pending for step_id in operation.step_ids]
        super().end(kind)
        if self.on_end:
            self.on_end()

    def _deliver(self, operation: Operation) -> None:
        if self.on_step:
            for step_id in operation.step_ids:
                self.on_step(step_id)
        super()._deliver(operation)

    def _advance_cancellation(self, cancellation: CancelDelivery) -> float | None:
        """A request that has no record yet is not part of the history."""
        return cancellation.finish(self) if cancellation.end_run else self.wait_for_outcomes()

    def withdraw(self, operation: Operation) -> None:
        pass

    def send_request(self, *_command: Any, **_options: Any) -> None:
        pass
